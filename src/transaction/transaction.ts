/**
 * One transaction: a snapshot, buffered writes, locks, and the validated set that decides at commit.
 *
 *   READ COMMITTED    a new snapshot for every statement; written keys are validated
 *   REPEATABLE READ   one snapshot; a key that changed after it cannot be locked for writing (40001)
 *   SERIALIZABLE      the same, and all that was read must be unchanged up to the commit timestamp (40001)
 *
 * Not here: SQL, what keys mean; PROTOCOLS "Transactions" has the rules for several partitions.
 */
import { assert, DbError, END, maxTimestamp, ROW, type Step, type Timestamp, WAIT } from '../base/index.ts'
import type { EngineCursor, Found, Span } from '../storage/index.ts'
import { keyText, textKey, withOwnWrites } from './cursor.ts'
import { forKeyShare, type LockOwner } from './lock-table.ts'
import { Overlay, type OverlayVersion, storageId } from './overlay.ts'
import { addParts } from './parts.ts'
import { heldStep, type TransactionStore } from './store.ts'

export type Isolation = 'read committed' | 'repeatable read' | 'serializable'

/** So many rows are checked or released in one turn of the loop. */
const sliceRows = 4096

/** Above this many entries the read set of a serializable transaction widens to whole storages. */
const maxReadSet = 10_000

export interface ReadSpan extends Span {
  readonly at: Timestamp
}

/**
 * Thrown out of a statement under READ COMMITTED that must be run again from its start with a newer snapshot: nothing of
 * it has been seen, its locks stay.
 */
export const rerunStatement = Symbol('rerun')

/** Makes what is sent along to nodes that scan for us, when it is needed; undefined: nothing. */
export type ScanProgram = () => Uint8Array | undefined

export interface Savepoint {
  readonly overlay: number
  readonly rowLocks: number
  readonly tableLocks: number
  readonly statement: number
  readonly hooks: number
}

/** Most transactions put nothing into most of their maps: these begin with one that stays empty. */
const none = new Map<any, any>()

/** The map to put something into. */
export function own<K, V>(map: Map<K, V>): Map<K, V> {
  return map === none ? new Map() : map
}

/** A large commit on its way to its last step. */
interface Preparing {
  /** What stands in the log. */
  settled: readonly Uint8Array[] | undefined
  failure: { readonly error: unknown } | undefined
  promise: Promise<void>
}

export class Transaction {
  readonly store: TransactionStore
  readonly owner: LockOwner
  readonly id: number
  isolation: Isolation
  readOnly: boolean
  /** What reads see; 0 before the first statement. */
  snapshot: Timestamp = 0
  /** Sequence number of the current statement, from 1. */
  statement = 0
  /** The highest number that a statement has had. */
  protected statements = 0
  readonly overlay = new Overlay()
  /** Result of the last `get`; shared, overwritten by the next. */
  readonly found: Found
  /** Where it stands among the transactions under way. */
  place = -1
  readonly startMicros: number
  /** What the last WAIT waits for. */
  blocker: { ready(): Promise<void> } | undefined
  commitTimestamp: Timestamp = 0
  /** Rows changed and locked, for the store's count. */
  #held = 0
  /** Whether whoever drives the current statement takes `rerunStatement`. */
  rerunnable = false
  #second: Found | undefined
  protected readonly rowLocks: string[] = []
  protected readonly lockedAt: Timestamp[] = []
  protected readonly rowModes: number[] = []
  /** Where a row's lock stands in these lists. */
  protected rowPlaces: Map<string, number> = none
  readonly #tableLocks: string[] = []
  readonly #tableModes: number[] = []
  protected reads: ReadSpan[] = []
  /** Spans that were empty when this transaction began to append to them. */
  protected tails: Map<number, ReadSpan> = none
  #readStorages: Map<number, Timestamp> = none
  readonly #onCommit: (() => void)[] = []
  readonly #onEnd: (() => void)[] = []
  protected state: 'active' | 'committing' | 'committed' | 'aborted' = 'active'
  #done: (() => void) | undefined
  #donePromise: Promise<void> | undefined

  constructor(store: TransactionStore, owner: LockOwner, id: number, isolation: Isolation, readOnly: boolean) {
    this.store = store
    this.owner = owner
    this.id = id
    this.isolation = isolation
    this.readOnly = readOnly
    this.found = store.engine.found()
    this.startMicros = store.io.clock.wallMicros()
  }

  /** For reads whose answer must not disturb `found`. */
  get #probe(): Found {
    this.#second ??= this.store.engine.found()
    return this.#second
  }

  /** On its way to the log. */
  get committing(): boolean {
    return this.state === 'committing'
  }

  get ended(): boolean {
    return this.state === 'committed' || this.state === 'aborted'
  }

  /** Nothing older will be read; 0 before the first statement. */
  get oldestSnapshot(): Timestamp {
    return this.#firstSuspended || this.snapshot
  }
  #firstSuspended: Timestamp = 0

  /** Begins the next statement: under READ COMMITTED with a fresh snapshot. */
  startStatement(): void {
    this.statement = ++this.statements
    if (this.snapshot === 0 || this.isolation === 'read committed') this.snapshot = this.store.visible
  }

  /**
   * Statements follow that are part of the current one: of functions and triggers. The function that is returned takes
   * the current one up again, which sees nothing of what they have written.
   */
  suspendStatement(): () => void {
    const { statement, snapshot } = this
    this.#firstSuspended ||= snapshot
    return () => {
      this.statement = statement
      if (this.isolation === 'read committed') this.snapshot = snapshot
    }
  }

  /**
   * Lets the statement read at a snapshot in the past, not below `floor`, that near replicas of the spans can answer at,
   * and that holds what was acknowledged by a time of the wall clock.
   * For statements that only read, after `startStatement`; the transaction can write nothing afterwards. Without effect
   * once the transaction has written, or has a snapshot that lasts. In a store of one node nothing is nearer than the
   * newest.
   */
  boundStaleness(_sinceMicros: number, _floor: Timestamp, _spans: readonly Span[]): void {}

  /** Under READ COMMITTED, moves the statement's snapshot forward to see what a lock waited for. */
  refreshSnapshot(): void {
    assert(this.isolation === 'read committed', 'only a statement snapshot moves')
    this.snapshot = this.store.visible
  }

  /** Point read at the snapshot, own earlier statements included. ROW: the value is in `found`. */
  get(key: Uint8Array): Step {
    if (this.isolation === 'serializable') this.noteRead(key, undefined)
    return this.readAt(key, this.snapshot, this.statement)
  }

  /**
   * Point read of a row that the statement will lock in the mode if it is there. Where the row is elsewhere, READ
   * COMMITTED may lock it with the same request.
   */
  getLocked(key: Uint8Array, _mode: number): Step {
    return this.get(key)
  }

  /** Point read of the newest committed version, own writes of this statement included. */
  getLatest(key: Uint8Array): Step {
    if (this.isMade(key)) return this.readOwn(key, Number.POSITIVE_INFINITY) ?? END
    return this.readAt(key, maxTimestamp, Number.POSITIVE_INFINITY)
  }

  /**
   * A cursor over the span at the snapshot, merged with own earlier statements' writes. Where rows are asked of other
   * nodes, the program may leave out some that it says are of no use.
   */
  cursor(span: Span, reverse = false, _program?: ScanProgram): EngineCursor {
    if (this.isolation === 'serializable') this.noteRead(span.start, span.end)
    return this.cursorAt(span, this.snapshot, this.statement, reverse)
  }

  /** A cursor over the newest committed versions and all own writes: for constraint checks. */
  cursorLatest(span: Span, reverse = false): EngineCursor {
    return this.cursorAt(span, maxTimestamp, Number.POSITIVE_INFINITY, reverse)
  }

  /**
   * The same, for what is built of all that is found: the transaction commits only if nobody has changed the span since.
   * In a store of one node the table locks say so already.
   */
  cursorRelied(span: Span): EngineCursor {
    return this.cursorLatest(span)
  }

  put(key: Uint8Array, value: Uint8Array, valueStart = 0, valueEnd = value.length): void {
    if (++this.#held % heldStep === 0) this.store.hold()
    this.overlay.set(key, this.text(key), value, valueStart, valueEnd, this.statement)
  }

  /**
   * Writes a row whose key nobody locks: the caller has seen, by `claimTail`, that no row has this key or a higher one.
   * False when keys do not ascend; then lock and `put`.
   */
  append(key: Uint8Array, keyLength: number, value: Uint8Array, valueLength: number): boolean {
    return this.overlay.append(key, keyLength, value, valueLength, this.statement)
  }

  /**
   * Looks whether a storage has no row at or above the key: ROW yes, END no, WAIT. The claim joins the validated set: at
   * commit, another transaction's row in the span is a conflict only when it has one of our keys.
   */
  claimTail(key: Uint8Array): Step {
    const storage = storageId(key)
    if (this.tails.has(storage)) return ROW
    const at = this.store.visible
    const end = storageEnd(storage)
    const cursor = this.cursorLatest({ start: key, end })
    const step = cursor.next(1)
    if (step === WAIT) {
      this.blocker = { ready: () => cursor.ready().finally(() => cursor.close()) }
      return WAIT
    }
    cursor.close()
    if (step === ROW) return END
    this.tails = own(this.tails).set(storage, { start: key.slice(), end, at })
    return ROW
  }

  delete(key: Uint8Array): void {
    if (++this.#held % heldStep === 0) this.store.hold()
    this.overlay.set(key, this.text(key), undefined, 0, 0, this.statement)
  }

  /**
   * Locks a row key. ROW: granted; WAIT: another holds it. `policy` 'nowait' raises lock_not_available instead of
   * waiting, 'skip' answers END.
   */
  lockRow(key: Uint8Array, mode: number, policy: 'wait' | 'nowait' | 'skip' = 'wait'): Step {
    if (this.isMade(key)) return ROW
    const text = this.text(key)
    if (this.holdsRow(text, mode)) return ROW
    const rows = this.store.rows
    if (policy !== 'wait') {
      if (!rows.tryAcquire(this.owner, text, mode)) {
        if (policy === 'skip') return END
        throw new DbError('lock_not_available', 'could not obtain lock on row', {
          hint: 'Another transaction holds the row; retry later.',
        })
      }
    } else if (!rows.acquire(this.owner, text, mode)) return this.wait()
    this.noteRowLock(text, mode, this.store.visible)
    return ROW
  }

  /** Locks may have to be asked for at other nodes. */
  get asksOthers(): boolean {
    return false
  }

  /** Whether that on this row has to be. */
  locksElsewhere(_key: Uint8Array): boolean {
    return false
  }

  /**
   * Locks keys together that will be locked one by one; those that cannot be had at once are left, with `free` also those
   * that a row has. ROW, WAIT.
   */
  lockAhead(_keys: readonly Uint8Array[], _mode: number, _free: boolean): Step {
    return ROW
  }

  protected holdsRow(text: string, mode: number): boolean {
    const place = this.rowPlaces.get(text)
    return place !== undefined && this.rowModes[place] >= mode
  }

  /** Nobody changes the row after `at`, which a lock FOR KEY SHARE did not promise yet. */
  protected noteRowLock(text: string, mode: number, at: Timestamp): void {
    const place = this.rowPlaces.get(text)
    if (place !== undefined) {
      if (this.rowModes[place] === forKeyShare) this.lockedAt[place] = at
      this.rowModes[place] = mode
      return
    }
    if (++this.#held % heldStep === 0) this.store.hold()
    this.rowPlaces = own(this.rowPlaces).set(text, this.rowLocks.length)
    this.rowLocks.push(text)
    this.rowModes.push(mode)
    this.lockedAt.push(at)
  }

  /** Whether the transaction has locked the row, in whatever mode. */
  hasLocked(key: Uint8Array): boolean {
    return this.isMade(key) || this.rowPlaces.has(this.text(key))
  }

  /** Forgets the lock that was noted last. */
  #popRowLock(): string {
    const text = this.rowLocks.pop()!
    this.rowModes.pop()
    this.lockedAt.pop()
    this.rowPlaces.delete(text)
    return text
  }

  /** How many rows are locked. */
  get lockCount(): number {
    return this.rowLocks.length
  }

  /**
   * Gives back the locks taken since there were `count`, but for that on `kept`: for who only wanted to know that nobody
   * else changes a row. Under SERIALIZABLE the transaction keeps them, as it relies on what it saw.
   */
  unlockSince(count: number, kept?: Uint8Array): void {
    if (this.isolation === 'serializable') return
    const text = kept === undefined ? undefined : this.text(kept)
    const place = text === undefined ? undefined : this.rowPlaces.get(text)
    const again = place !== undefined && place >= count ? [this.rowModes[place], this.lockedAt[place]] : undefined
    while (this.rowLocks.length > count) {
      const key = this.#popRowLock()
      if (key !== text) this.releaseRow(key)
    }
    if (again !== undefined) this.noteRowLock(text!, again[0], again[1])
  }

  /** The newest committed timestamp of a key (deletions count), or WAIT as -1. */
  newest(key: Uint8Array): Timestamp {
    const probe = this.#probe
    probe.timestamp = 0
    if (this.store.engine.get(key, maxTimestamp, probe) === WAIT) {
      this.blocker = probe
      return -1
    }
    return probe.timestamp
  }

  /**
   * The transaction commits only if nobody has changed the key after the timestamp: how work relies on table definitions
   * that other nodes may change. In a store of one node the table locks say so already.
   */
  require(_key: Uint8Array, _at: Timestamp): void {}

  /** Locks a table for the transaction. ROW or WAIT; `wait` false raises lock_not_available. */
  lockTable(table: string, mode: number, wait = true): Step {
    const tables = this.store.tables
    // A wait that was granted is held already, but not yet ours to release.
    if (this.owner.waiting?.lock.key !== table && tables.holds(this.owner, table, mode)) return ROW
    if (!wait) {
      if (!tables.tryAcquire(this.owner, table, mode))
        throw new DbError('lock_not_available', 'could not obtain lock on relation')
    } else if (!tables.acquire(this.owner, table, mode)) return this.wait()
    this.#tableLocks.push(table)
    this.#tableModes.push(mode)
    return ROW
  }

  savepoint(): Savepoint {
    return {
      overlay: this.overlay.mark,
      rowLocks: this.rowLocks.length,
      tableLocks: this.#tableLocks.length,
      statement: this.statement,
      hooks: this.#onCommit.length,
    }
  }

  /** Undoes the writes since the savepoint, and releases the locks first taken since. */
  rollbackTo(savepoint: Savepoint): void {
    this.overlay.rollback(savepoint.overlay)
    while (this.rowLocks.length > savepoint.rowLocks) this.releaseRow(this.#popRowLock())
    this.releaseTables(savepoint.tableLocks)
    this.#onCommit.length = savepoint.hooks
  }

  /** Releases this node's table locks but for the first `kept`. */
  protected releaseTables(kept: number): void {
    while (this.#tableLocks.length > kept)
      this.store.tables.release(this.owner, this.#tableLocks.pop()!, this.#tableModes.pop())
  }

  protected releaseRow(key: string): void {
    this.store.rows.release(this.owner, key)
  }

  /** Runs when the commit is durable and visible, before the locks go. */
  onCommit(hook: () => void): void {
    this.#onCommit.push(hook)
  }

  /** A storage that this transaction has made: nobody else knows it, so its keys need neither locks nor look-ups. */
  makeStorage(storage: number): void {
    this.#made ??= new Set()
    this.#made.add(storage)
  }
  #made: Set<number> | undefined

  /** Whether the key lies in a storage that this transaction has made. */
  protected isMade(key: Uint8Array): boolean {
    return this.#made?.has(storageId(key)) === true
  }

  /** Runs when the commit is decided, before the locks go, which wait for it where transactions span nodes. */
  onPublish(hook: (at: Timestamp) => Promise<void>): void {
    this.publishing.push(hook)
  }
  protected readonly publishing: ((at: Timestamp) => Promise<void>)[] = []

  /** Runs when the transaction ends, either way. */
  onEnd(hook: () => void): void {
    this.#onEnd.push(hook)
  }

  /** END: committed. WAIT: await `blocker.ready()` and call again. Raises serialization_failure, having aborted. */
  commit(): Step {
    if (this.state === 'committed') return END
    if (this.state === 'committing') return WAIT
    assert(this.state === 'active', 'an aborted transaction cannot commit')
    if (this.overlay.empty) {
      this.finish('committed')
      return END
    }
    if (this.store.engine.stalled) return this.#waitFor(this.store.engine.unstalled())
    let step: Step
    try {
      const large = this.overlay.bytes > this.store.largeBytes
      if (large && !this.#isPrepared()) return WAIT
      const room = this.store.makeRoom(large ? 0 : this.overlay.bytes)
      if (room !== undefined) return this.#waitFor(room)
      step = this.#validate()
    } catch (error) {
      this.rollback()
      throw error
    }
    if (step === WAIT) return WAIT
    this.#propose()
    return this.ended ? END : WAIT
  }

  /**
   * Whether a large transaction is ready to commit in one step: the log has its writes, and the rows that it has locked were
   * seen to be unchanged. Raises serialization_failure, disk_full.
   */
  #isPrepared(): boolean {
    const { id } = this
    if (this.#preparing === undefined) {
      const one: Preparing = { settled: undefined, failure: undefined, promise: Promise.resolve() }
      one.promise = this.#prepare().then(
        (parts) => {
          one.settled = parts
          if (this.ended) this.store.dropParts(id)
        },
        (error) => {
          one.failure = { error }
          this.store.dropParts(id)
        },
      )
      this.#preparing = one
    }
    const { settled, failure, promise } = this.#preparing
    if (failure !== undefined) throw failure.error
    this.blocker = { ready: () => promise }
    return settled !== undefined
  }
  #preparing: Preparing | undefined

  async #prepare(): Promise<readonly Uint8Array[]> {
    const parts = await addParts(this.store, this.overlay, this)
    const { io } = this.store
    for (let i = 0; i < this.rowLocks.length && !this.ended; i++) {
      if (i % sliceRows === 0) await io.tasks.yield()
      while (!this.#isUnchanged(i)) await this.#probe.ready()
    }
    return parts
  }

  rollback(): void {
    if (this.ended) return
    assert(this.state === 'active', 'a transaction on its way to the log cannot be taken back')
    this.finish('aborted')
  }

  ready(): Promise<void> {
    return this.#donePromise ?? Promise.resolve()
  }

  #propose(): void {
    const { store, id } = this
    const parts = this.#preparing?.settled
    this.state = 'committing'
    this.blocker = this
    this.#donePromise = new Promise((resolve) => {
      this.#done = resolve
    })
    if (this.tails.size > 0) store.appending++
    const applied = () => {
      this.#land()
      this.#settle('committed')
      if (this.rowLocks.length > sliceRows) void this.#releaseSlowly()
      else this.#leave()
    }
    try {
      if (parts !== undefined) this.commitTimestamp = store.commitParts(parts, id, applied)
      else {
        const set = store.builder()
        this.overlay.writeTo(set)
        this.commitTimestamp = store.commit(set, id, applied)
      }
    } catch (error) {
      // The log has refused it: nothing of it will ever be there.
      this.#land()
      this.finish('aborted')
      throw error
    }
  }

  #land(): void {
    if (this.tails.size > 0) this.store.appending--
  }

  protected finish(state: 'committed' | 'aborted'): void {
    if (state === 'aborted' && this.#preparing?.settled !== undefined) this.store.dropParts(this.id)
    this.#settle(state)
    this.#leave()
  }

  /** The outcome is certain, and seen: the locks can go. */
  #settle(state: 'committed' | 'aborted'): void {
    this.state = state
    // What the node looks up for itself is nobody's transaction.
    const counts = this.owner.id !== 0
    if (state === 'committed') {
      if (counts) this.store.commits++
      for (const hook of this.#onCommit) hook()
    } else if (counts) this.store.rollbacks++
  }

  #leave(): void {
    this.releaseLocks()
    this.store.held -= this.#held - (this.#held % heldStep)
    this.store.active.delete(this)
    for (const hook of this.#onEnd) hook()
    this.#done?.()
  }

  async #releaseSlowly(): Promise<void> {
    while (this.rowLocks.length > sliceRows) {
      for (let i = 0; i < sliceRows; i++) this.store.rows.release(this.owner, this.rowLocks.pop()!)
      await this.store.io.tasks.yield()
    }
    this.#leave()
  }

  protected releaseLocks(): void {
    const { rows } = this.store
    // Taken out one by one: an assignment to `length` is a slow call.
    for (let key = this.rowLocks.pop(); key !== undefined; key = this.rowLocks.pop()) rows.release(this.owner, key)
    this.releaseTables(0)
  }

  /** The version of a key that this transaction wrote last, in whatever statement. */
  own(key: Uint8Array): OverlayVersion | undefined {
    return this.overlay.empty ? undefined : this.overlay.get(key, this.text(key), Number.POSITIVE_INFINITY)
  }

  /** A key as text; the steps of one row's change ask for the same key object again and again. */
  protected text(key: Uint8Array): string {
    if (key !== this.lastKey) {
      this.lastKey = key
      this.lastText = keyText(key, 0, key.length)
    }
    return this.lastText
  }
  protected lastKey: Uint8Array | undefined
  protected lastText = ''

  protected wait(): Step {
    const wait = this.owner.waiting!
    this.blocker = { ready: () => wait.promise }
    return WAIT
  }

  #waitFor(promise: Promise<void>): Step {
    this.blocker = { ready: () => promise }
    return WAIT
  }

  /** What statements before `before` wrote to the key: ROW, END for a deletion, undefined for nothing. */
  protected readOwn(key: Uint8Array, before: number): Step | undefined {
    if (this.overlay.empty) return undefined
    const version = this.overlay.get(key, this.text(key), before)
    if (version === undefined) return undefined
    if (version.valueStart < 0) return END
    const found = this.found
    found.slab = version.slab
    found.valueStart = version.valueStart
    found.valueEnd = version.valueEnd
    found.timestamp = maxTimestamp
    return ROW
  }

  protected readAt(key: Uint8Array, at: Timestamp, before: number): Step {
    const own = this.readOwn(key, before)
    if (own !== undefined) return own
    const step = this.store.engine.get(key, at, this.found)
    if (step === WAIT) this.blocker = this.found
    return step
  }

  protected cursorAt(span: Span, at: Timestamp, before: number, reverse: boolean): EngineCursor {
    const cursor = this.store.engine.cursor(span, at, reverse ? { reverse: true } : undefined)
    return withOwnWrites(cursor, this.overlay, span, before, reverse)
  }

  protected noteRead(start: Uint8Array, end: Uint8Array | undefined): void {
    const storage = storageId(start)
    const whole = this.#readStorages.get(storage)
    if (whole !== undefined) return
    if (this.reads.length >= maxReadSet) {
      for (const read of this.reads) {
        const id = storageId(read.start)
        const before = this.#readStorages.get(id) ?? read.at
        this.#readStorages = own(this.#readStorages).set(id, Math.min(read.at, before))
      }
      this.reads = []
    }
    let upper = end
    if (upper === undefined) {
      // The first key after a single one: the key itself and a zero byte.
      upper = new Uint8Array(start.length + 1)
      upper.set(start)
    }
    this.reads.push({ start: start.slice(), end: upper.slice(), at: this.snapshot })
  }

  /** "No version in (read, now]" for the whole validated set; raises serialization_failure. ROW or WAIT. */
  #validate(): Step {
    // The locks say so already: many are not looked at again in the last step.
    if (this.#preparing === undefined)
      for (let i = 0; i < this.rowLocks.length; i++) if (!this.#isUnchanged(i)) return WAIT
    if (this.store.appending === 0 && this.tails.size === 0 && this.isolation !== 'serializable') return ROW
    const inFlight = this.store.inFlight()
    this.#meetAppended(inFlight)
    for (const [storage, tail] of this.tails) {
      const step = this.#tailFree(storage, tail, inFlight)
      if (step === WAIT) return WAIT
    }
    if (this.isolation !== 'serializable') return ROW
    for (const [storage, at] of this.#readStorages) {
      const start = new Uint8Array(4)
      new DataView(start.buffer).setUint32(0, storage)
      const end = new Uint8Array(4)
      new DataView(end.buffer).setUint32(0, storage + 1)
      const step = this.#unchanged({ start, end, at }, inFlight)
      if (step === WAIT) return WAIT
    }
    for (const read of this.reads) {
      const step = this.#unchanged(read, inFlight)
      if (step === WAIT) return WAIT
    }
    return ROW
  }

  /** Whether nobody has changed a locked row; false: WAIT. Raises serialization_failure. */
  #isUnchanged(i: number): boolean {
    const { visible } = this.store
    // Others may change a row that is locked FOR KEY SHARE, but not its key, which is what it is locked for.
    if (visible === this.lockedAt[i] || this.rowModes[i] === forKeyShare) return true
    const newest = this.newest(textKey(this.rowLocks[i]))
    if (newest < 0) return false
    if (newest > this.lockedAt[i]) throw conflict('a row that it locked was changed')
    this.lockedAt[i] = visible
    return true
  }

  /** Rows that others have added without a lock, and that are not to be seen yet: a conflict when we have locked the key. */
  #meetAppended(inFlight: readonly Transaction[]): void {
    for (const { tails, overlay } of inFlight) {
      if (tails.size === 0) continue
      for (let i = 0; i < this.rowLocks.length; i++) {
        if (this.rowModes[i] === forKeyShare) continue
        const key = textKey(this.rowLocks[i])
        if (tails.has(storageId(key)) && overlay.wrote(key, this.rowLocks[i]))
          throw conflict('a row that it adds is being added by another transaction too')
      }
    }
  }

  /** Rows that others put where we append: a conflict when a key is ours too. */
  #tailFree(storage: number, tail: ReadSpan, inFlight: readonly Transaction[]): Step {
    let mayConflict = false
    if (this.store.visible > tail.at) {
      const step = this.store.engine.changed(tail, tail.at, maxTimestamp, this.#probe)
      if (step === WAIT) {
        this.blocker = this.#probe
        return WAIT
      }
      mayConflict = step === ROW
    }
    for (const other of inFlight) if (other.overlay.hasStorage(storage)) mayConflict = true
    if (!mayConflict) return ROW
    for (const key of this.overlay.keys(storage)) {
      const bytes = textKey(key)
      const newest = this.newest(bytes)
      if (newest < 0) return WAIT
      if (newest > tail.at) throw conflict('a row that it added was added by another transaction too')
      for (const other of inFlight) {
        if (other.overlay.wrote(bytes, key))
          throw conflict('a row that it adds is being added by another transaction too')
      }
    }
    return ROW
  }

  #unchanged(read: ReadSpan, inFlight: readonly Transaction[]): Step {
    if (this.store.visible > read.at) {
      const step = this.store.engine.changed(read, read.at, maxTimestamp, this.#probe)
      if (step === WAIT) {
        this.blocker = this.#probe
        return WAIT
      }
      if (step === ROW) throw conflict('what it read was changed by another transaction')
    }
    const storage = storageId(read.start)
    for (const other of inFlight) {
      if (!other.overlay.hasStorage(storage)) continue
      const start = keyText(read.start, 0, read.start.length)
      const end = keyText(read.end!, 0, read.end!.length)
      for (const key of other.overlay.keys(storage)) {
        if (key >= start && key < end) throw conflict('what it read is being changed by another transaction')
      }
    }
    return ROW
  }
}

/** The first key after a storage's. */
export function storageEnd(storage: number): Uint8Array {
  const end = new Uint8Array(4)
  new DataView(end.buffer).setUint32(0, storage + 1)
  return end
}

export function conflict(why: string): DbError {
  return new DbError(
    'serialization_failure',
    'could not serialize access due to read/write dependencies among transactions',
    {
      detail: `The transaction was given up because ${why}.`,
      hint: 'The transaction might succeed if retried.',
    },
  )
}
