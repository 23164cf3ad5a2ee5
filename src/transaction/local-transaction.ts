/** The snapshots and reads of a transaction whose store is wholly in this process. They go straight to the engine. */
import { END, maxTimestamp, ROW, type Step, type Timestamp, WAIT } from '../base/index.ts'
import type { Engine, EngineCursor, Found, Span } from '../storage/index.ts'
import { ReadSet } from './read-set.ts'
import type { StoreState } from './store-state.ts'
import { type LatestScan, TransactionState } from './transaction-state.ts'

/** Public members are documented in transaction.ts. */
export abstract class LocalTransaction<
  Store extends StoreState & { readonly visible: Timestamp },
> extends TransactionState<Store> {
  readonly batch = undefined
  readonly snapshotKind = 'certain'
  snapshot: Timestamp = 0
  protected engine: Pick<Engine, 'get' | 'cursor'> = this.store.engine
  protected firstSuspended: Timestamp = 0
  protected reads: ReadSet | undefined
  #secondFound: Found | undefined

  /** For reads that must not overwrite `found`. */
  get probe(): Found {
    this.#secondFound ??= this.store.engine.found()
    return this.#secondFound
  }

  get oldestSnapshot(): Timestamp {
    return this.firstSuspended || this.snapshot
  }

  protected takeSnapshot(): Timestamp {
    return this.store.visible
  }

  protected nextStatement(): void {
    this.reads?.keep()
    if (this.snapshot === 0 || this.isolation === 'read committed') this.snapshot = this.takeSnapshot()
  }

  suspendStatement(): () => void {
    const { statement, snapshot } = this
    this.firstSuspended ||= snapshot
    this.reads?.keep()
    return () => {
      this.statement = statement
      this.reads?.keep()
      if (this.isolation === 'read committed') this.snapshot = snapshot
    }
  }

  protected refreshSnapshot(): void {
    this.snapshot = this.takeSnapshot()
  }

  fixSnapshot(): Step {
    return ROW
  }

  passBarrier(): Step {
    return ROW
  }

  readAt(timestamp: Timestamp): void {
    this.store.requireReadable(timestamp, this.store.visible)
    this.snapshot = timestamp
  }

  shareSnapshot(spans: readonly Span[], readsOnlyThese = false): Timestamp | undefined {
    if (this.mayHaveWritten(readsOnlyThese ? spans : undefined)) return undefined
    if (this.isolation === 'serializable')
      for (const { start, end } of spans) (this.reads ??= new ReadSet()).add(start, end)
    return this.snapshot
  }

  // A standalone node has one way to read, and its table locks exclude all DDL.
  boundStaleness(): void {}
  declare(): void {}
  require(): void {}

  get(key: Uint8Array): Step {
    if (this.isolation === 'serializable') (this.reads ??= new ReadSet()).add(key, undefined)
    return this.readOwn(key, this.statement) ?? this.#read(key, this.snapshot, this.found)
  }

  getLatest(key: Uint8Array): Step {
    const own = this.readOwn(key, Number.POSITIVE_INFINITY)
    return own ?? (this.isMade(key) ? END : this.#read(key, maxTimestamp, this.found))
  }

  newest(key: Uint8Array): Timestamp {
    const appended = this.tails === undefined ? END : this.findAppended(key)
    if (appended !== END) return appended === WAIT ? -1 : 0
    const { probe } = this
    probe.timestamp = 0
    return this.#read(key, maxTimestamp, probe) === WAIT ? -1 : probe.timestamp
  }

  #read(key: Uint8Array, at: Timestamp, found: Found): Step {
    const step = this.engine.get(key, at, found)
    return step === WAIT ? this.waitFor(found) : step
  }

  protected scanSnapshot(span: Span, reverse: boolean): EngineCursor {
    if (this.isolation === 'serializable') (this.reads ??= new ReadSet()).add(span.start, span.end)
    return this.engine.cursor(span, this.snapshot, { reverse, fillCache: this.fillCache })
  }

  protected scanLatest(span: Span, reverse: boolean, isLocked = false): LatestScan {
    const { engine, visible } = this.store
    return { cursor: engine.cursor(span, maxTimestamp, { reverse, fillCache: !isLocked }), read: { at: visible } }
  }

  discardReads(): void {
    this.reads?.discardRecent()
  }

  hasRead(storage: number): boolean {
    return this.reads?.hasStorage(storage) ?? false
  }
}
