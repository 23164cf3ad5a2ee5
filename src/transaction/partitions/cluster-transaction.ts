/**
 * A transaction whose keys may lie anywhere in the cluster, at its gateway.
 *
 * What the base class does in this node's store is done at the leaseholders: at once where this node holds the lease,
 * else by a request that the statement WAITs for. Asked again, the same call finds the answer.
 *
 *   snapshot   chosen by the first leaseholder that a statement reads at; above all that this node acknowledged
 *   uncertain  a version a little above the snapshot at another node may be older in real time: the snapshot moves
 *              up to it, if nothing that was read has changed in between
 *
 * Not here: committing (coordinator.ts), the leaseholder's side (leaseholder.ts).
 */
import { assert, DbError, END, ROW, type Step, type Timestamp, WAIT } from '../../base/index.ts'
import { uncertaintyMicros } from '../../replication/index.ts'
import type { EngineCursor, Span } from '../../storage/index.ts'
import { keyText, textKey, withOwnWrites } from '../cursor.ts'
import { type LockOwner, rowExclusive } from '../lock-table.ts'
import { storageId } from '../overlay.ts'
import {
  conflict,
  type Isolation,
  own,
  rerunStatement,
  type Savepoint,
  type ScanProgram,
  storageEnd,
  Transaction,
} from '../transaction.ts'
import { ClusterCursor } from './cluster-cursor.ts'
import type { ClusterStore } from './cluster-store.ts'
import { commitAcross } from './coordinator.ts'
import {
  chooseTimestamp,
  type KeyCheck,
  type LockAnswer,
  latestTimestamp,
  type OwnerId,
  type ReadAnswer,
  type ReadRequest,
  requireSize,
  type ScanAnswer,
  type SpanCheck,
} from './requests.ts'
import {
  lockManyOperation,
  lockOperation,
  nearReadOperation,
  nearScanOperation,
  readOperation,
  scanOperation,
  validateOperation,
} from './routing.ts'
import { answered, Scan } from './transaction-scan.ts'

/** Why a transaction that has read in the past takes no locks and writes nothing. */
function staleReader(): DbError {
  return new DbError(
    'read_only_sql_transaction',
    'a transaction that has read with lattice.max_staleness cannot write or lock rows',
    { hint: 'SET LOCAL lattice.max_staleness = 0 at the beginning of transactions that write.' },
  )
}

/** Above this many reads of a snapshot they are remembered as whole storages. */
const maxSeen = 10_000

/** Something that was asked for, until the statement comes back for it. */
interface Pending {
  settled: boolean
  value: unknown
  failed: boolean
  promise: Promise<void>
}

interface Latest {
  readonly timestamp: Timestamp
  readonly value: Uint8Array | undefined
}

export class ClusterTransaction extends Transaction {
  declare readonly store: ClusterStore
  readonly ownerId: OwnerId
  /** The node that chose the snapshot; 0 before. */
  #chosenBy = 0
  #uncertainTo: Timestamp = 0
  /** The snapshot lies in the past: replicas that do not lead may answer. */
  #stale = false
  /** Some statement has read in the past. */
  #hasReadStale = false
  /** What the snapshot has been read at; validated when it moves, and at a serializable commit. */
  #seen: SpanCheck[] = []
  #seenStorages: Map<number, Timestamp> | undefined
  /** Reads were not remembered: the snapshot cannot move. */
  #unseen = false
  /** Answers to point reads at the snapshot. */
  readonly #answers = new Map<string, ReadAnswer>()
  /** The newest versions of keys that we hold locked: nobody changes them. */
  readonly #latest = new Map<string, Latest>()
  readonly #pending = new Map<string, Pending>()
  /** Nodes where row locks of ours may be. */
  readonly #lockNodes = new Set<number>()
  readonly #tableNodes = new Set<number>()
  /** Keys that must not have changed since: schema fences. */
  readonly #required = new Map<string, KeyCheck>()
  /** Scans whose spans must not have changed since. */
  readonly #relied: { readonly start: Uint8Array; readonly end: Uint8Array; readonly source: Scan }[] = []

  constructor(store: ClusterStore, owner: LockOwner, id: number, isolation: Isolation, readOnly: boolean) {
    super(store, owner, id, isolation, readOnly)
    this.ownerId = { node: store.nodeId, session: id }
    store.leaseholder.locks.adopt(this.ownerId, owner)
  }

  override startStatement(): void {
    this.statement = ++this.statements
    if (this.isolation === 'read committed' || this.#chosenBy === 0) this.#forgetSnapshot()
  }

  override suspendStatement(): () => void {
    const resume = super.suspendStatement()
    const chosenBy = this.#chosenBy
    const uncertainTo = this.#uncertainTo
    const stale = this.#stale
    const unseen = this.#unseen
    const seen = this.#seen
    const seenStorages = this.#seenStorages
    return () => {
      resume()
      // Above READ COMMITTED they share one snapshot, and what was read at it.
      if (this.isolation !== 'read committed' || this.ended) return
      this.#chosenBy = chosenBy
      this.#uncertainTo = uncertainTo
      this.#stale = stale
      this.#unseen = unseen
      this.#seen = seen
      this.#seenStorages = seenStorages
      this.#answers.clear()
    }
  }

  override refreshSnapshot(): void {
    assert(this.isolation === 'read committed', 'only a statement snapshot moves')
    this.#forgetSnapshot()
  }

  #forgetSnapshot(): void {
    this.snapshot = chooseTimestamp
    this.#chosenBy = 0
    this.#stale = false
    this.#unseen = false
    this.#answers.clear()
    // What was asked before, and not come back for, is of an earlier present.
    for (const name of this.#pending.keys()) if (/^(get|latest) /.test(name)) this.#pending.delete(name)
    if (this.isolation !== 'serializable') {
      this.#seen = []
      this.#seenStorages = undefined
    }
  }

  #choose(at: Timestamp, node: number): void {
    if (this.#chosenBy !== 0) return
    this.snapshot = at
    this.#chosenBy = node
    this.#uncertainTo = at + uncertaintyMicros
    this.store.clock.observe(at)
  }

  override boundStaleness(sinceMicros: number, floor: Timestamp, spans: readonly Span[]): void {
    if (this.#chosenBy !== 0 || !this.overlay.empty || this.rowLocks.length > 0) return
    const { store } = this
    this.snapshot = store.leaseholder.followers.snapshotFor(store.routesOver(spans), sinceMicros, floor)
    this.#chosenBy = store.nodeId
    this.#uncertainTo = this.snapshot
    this.#stale = true
    this.#hasReadStale = true
  }

  /** The transaction commits only if nobody has changed the key after the timestamp. */
  override require(key: Uint8Array, at: Timestamp): void {
    const text = keyText(key, 0, key.length)
    // Work that was done by an older definition is still of that one.
    if (!this.#required.has(text)) this.#required.set(text, { key, at, mode: undefined })
  }

  // ---- waiting for answers

  /** The answer, or undefined: `blocker` says what to wait for before calling again. Raises what was raised there. */
  #get<T>(
    name: string,
    ask: () => Promise<T>,
    wait: 'read' | 'lock' | 'commit' = 'read',
  ): { readonly value: T } | undefined {
    let pending = this.#pending.get(name)
    if (pending === undefined) {
      const one: Pending = { settled: false, value: undefined, failed: false, promise: Promise.resolve() }
      const asked = ask()
      one.promise = (wait === 'commit' ? asked : this.store.interruptible(this.owner, asked, wait === 'lock')).then(
        (value) => {
          one.settled = true
          one.value = value
        },
        (error) => {
          one.settled = true
          one.failed = true
          one.value = error
        },
      )
      this.#pending.set(name, one)
      pending = one
    }
    if (!pending.settled) {
      const { promise } = pending
      this.blocker = { ready: () => promise }
      return undefined
    }
    this.#pending.delete(name)
    if (pending.failed) throw pending.value
    return { value: pending.value as T }
  }

  // ---- point reads

  override get(key: Uint8Array): Step {
    const own = this.readOwn(key, this.statement)
    return own ?? this.#readSnapshot(key)
  }

  override getLocked(key: Uint8Array, mode: number): Step {
    const first = this.isolation === 'read committed' && this.#chosenBy === 0 && !this.rowPlaces.has(this.text(key))
    if (!first || this.store.leaseholder.serves(key, 0) !== undefined) return this.get(key)
    const own = this.readOwn(key, this.statement)
    if (own !== undefined) return own
    const copy = key.slice()
    if (this.lockRow(copy, mode) === WAIT) return WAIT
    // The lock's answer is a read at the leaseholder's present.
    const { at, node, value, timestamp } = this.#lastLock!
    this.#choose(at, node)
    // Nothing is there to be locked.
    if (value === undefined) this.unlockSince(this.lockCount - 1)
    return this.#give(value, timestamp)
  }

  #lastLock: LockAnswer | undefined

  override getLatest(key: Uint8Array): Step {
    const own = this.readOwn(key, Number.POSITIVE_INFINITY)
    if (own !== undefined) return own
    if (this.isMade(key)) return END
    const latest = this.#readLatest(key)
    return latest === undefined ? WAIT : this.#give(latest.value, latest.timestamp)
  }

  override newest(key: Uint8Array): Timestamp {
    const latest = this.#readLatest(key)
    if (latest === undefined) return -1
    // Compared with a snapshot that lasts: nothing is newer than one that begins now.
    if (this.isolation !== 'read committed' && this.#chosenBy === 0) {
      this.store.clock.observe(latest.timestamp)
      this.#choose(this.store.clock.next(), this.store.nodeId)
    }
    return latest.timestamp
  }

  #readLatest(key: Uint8Array): Latest | undefined {
    const text = this.text(key)
    const locked = this.#latest.get(text)
    if (locked !== undefined) return locked
    return this.#get(`latest ${text}`, () =>
      this.store.routing.ask(readOperation, key, { key, at: latestTimestamp, uncertainTo: 0, chosenBy: 0 }),
    )?.value
  }

  #give(value: Uint8Array | undefined, timestamp: Timestamp): Step {
    const { found } = this
    found.timestamp = timestamp
    if (value === undefined) return END
    found.slab = { bytes: value, view: new DataView(value.buffer, value.byteOffset, value.length) }
    found.valueStart = 0
    found.valueEnd = value.length
    return ROW
  }

  #readSnapshot(key: Uint8Array): Step {
    const { store } = this
    const { leaseholder } = store
    if (leaseholder.serves(key, this.snapshot) !== undefined) {
      if (this.#chosenBy === 0) this.#choose(store.clock.next(), store.nodeId)
      return this.#readHere(key)
    }
    if (this.#stale && leaseholder.followers.serves(key, this.snapshot) !== undefined) return this.#readFollower(key)
    const text = this.text(key)
    const known = this.#answers.get(text)
    if (known !== undefined) return this.#give(known.value, known.timestamp)
    // One leaseholder chooses; reads begun beside it wait for its choice.
    if (this.#chosenBy === 0 && this.#pending.size > 0 && !this.#pending.has(`get ${text}`) && this.#waitForAny()) {
      return WAIT
    }
    const got = this.#get(`get ${text}`, () => this.#askRead(key.slice()))
    if (got === undefined) return WAIT
    const answer = got.value
    this.#choose(answer.at, answer.node)
    // Asked at another snapshot than the one that holds by now.
    if (answer.at !== this.snapshot) return this.#readSnapshot(key)
    if (answer.uncertain > 0) return this.#moveUp(answer.uncertain) ?? this.#readSnapshot(key)
    this.#see(key, undefined)
    this.#answers.set(text, answer)
    return this.#give(answer.value, answer.timestamp)
  }

  #askRead(key: Uint8Array): Promise<ReadAnswer> {
    const request: ReadRequest = { key, ...this.#at() }
    if (this.#stale) return this.store.askNear(nearReadOperation, readOperation, key, request)
    return this.store.routing.ask(readOperation, key, request)
  }

  #readFollower(key: Uint8Array): Step {
    const { leaseholder, engine } = this.store
    leaseholder.requireKept(this.snapshot)
    const blocking = leaseholder.followers.blocking(this.text(key), this.snapshot)
    const step = blocking !== undefined ? WAIT : engine.get(key, this.snapshot, this.found)
    if (step === WAIT) this.blocker = blocking ?? this.found
    return step
  }

  #readHere(key: Uint8Array): Step {
    const { leaseholder, engine, nodeId } = this.store
    const at = this.snapshot
    leaseholder.requireKept(at)
    if (leaseholder.busy) {
      const blocking = leaseholder.blocking(this.text(key), at, 0)
      if (blocking !== undefined) {
        this.blocker = blocking
        return WAIT
      }
    }
    const certain = this.#chosenBy === nodeId && leaseholder.certainSince(at)
    const step = engine.get(key, certain ? at : this.#uncertainTo, this.found)
    if (step === WAIT) {
      this.blocker = this.found
      return WAIT
    }
    if (!certain && this.found.timestamp > at) return this.#moveUp(this.found.timestamp) ?? this.#readSnapshot(key)
    this.#see(key, undefined)
    return step
  }

  #at(): { at: Timestamp; uncertainTo: Timestamp; chosenBy: number } {
    return { at: this.snapshot, uncertainTo: this.#uncertainTo, chosenBy: this.#chosenBy }
  }

  /** False when all have their answers: those that nobody has come back for choose nothing. */
  #waitForAny(): boolean {
    const all = [...this.#pending.values()].filter((p) => !p.settled).map((p) => p.promise)
    this.blocker = { ready: () => Promise.race(all) }
    return all.length > 0
  }

  // ---- the snapshot moves

  #see(start: Uint8Array, end: Uint8Array | undefined): void {
    // A snapshot in the past never moves, and nothing is written that could rely on it.
    if (this.#stale) return
    if (this.isolation !== 'serializable' && (this.store.oneLeader || this.#seen.length >= maxSeen)) {
      // Where one node leads everything, nothing it has chosen is uncertain.
      this.#unseen = true
      return
    }
    const storage = storageId(start)
    if (this.#seenStorages?.has(storage)) return
    if (this.#seen.length >= maxSeen) {
      const storages = (this.#seenStorages ??= new Map())
      for (const one of this.#seen) {
        const id = storageId(one.start)
        storages.set(id, Math.min(one.at, storages.get(id) ?? one.at))
      }
      this.#seen = []
      if (storages.has(storage)) return
    }
    let upper = end
    if (upper === undefined) {
      upper = new Uint8Array(start.length + 1)
      upper.set(start)
    } else upper = upper.slice()
    this.#seen.push({ start: start.slice(), end: upper, at: this.snapshot })
  }

  #allSeen(): SpanCheck[] {
    const out = [...this.#seen]
    for (const [id, at] of this.#seenStorages ?? []) {
      const start = new Uint8Array(4)
      new DataView(start.buffer).setUint32(0, id)
      out.push({ start, end: storageEnd(id), at })
    }
    return out
  }

  /**
   * Moves the snapshot to a version that may be older than the transaction in real time. Undefined: it has moved, read
   * again; WAIT. Raises rerunStatement or serialization_failure when something read before has changed.
   */
  #moveUp(to: Timestamp): Step | undefined {
    const { store } = this
    const seen = this.#allSeen()
    if (this.#unseen) return this.#giveUp()
    if (seen.length > 0) {
      try {
        const got = this.#get(`move ${to}`, () => this.#validateSeen(seen, to))
        if (got === undefined) return WAIT
      } catch (error) {
        if (error instanceof DbError && error.code === 'serialization_failure') return this.#giveUp()
        throw error
      }
    }
    this.snapshot = Math.max(this.snapshot, to)
    store.clock.observe(to)
    this.#answers.clear()
    this.#seen = seen.map((one) => ({ ...one, at: this.snapshot }))
    this.#seenStorages = undefined
    return undefined
  }

  async #validateSeen(seen: readonly SpanCheck[], upTo: Timestamp): Promise<void> {
    const { routing } = this.store
    const groups = this.store.groupSpans(seen)
    await Promise.all(
      groups.map((spans) => {
        const checks = { keys: [], spans, tails: [] }
        return routing.ask(validateOperation, spans[0].start, {
          owner: this.ownerId,
          transaction: this.id,
          upTo,
          checks,
          wait: true,
        })
      }),
    )
  }

  #giveUp(): never {
    if (this.rerunnable) throw rerunStatement
    throw conflict('what it read may have been changed before it began, by a node with another clock')
  }

  // ---- scans

  override cursor(span: Span, reverse = false, program?: ScanProgram): EngineCursor {
    return this.#scan(span, this.statement, reverse, false, program).merged
  }

  override cursorLatest(span: Span, reverse = false): EngineCursor {
    return this.#scan(span, Number.POSITIVE_INFINITY, reverse, true).merged
  }

  /** Nodes that cannot be reached have not been locked out of the table: they may commit rows that the scan missed. */
  override cursorRelied(span: Span): EngineCursor {
    const { merged, source } = this.#scan(span, Number.POSITIVE_INFINITY, false, true)
    this.#relied.push({ start: span.start, end: span.end ?? storageEnd(storageId(span.start)), source })
    return merged
  }

  #scan(
    span: Span,
    before: number,
    reverse: boolean,
    latest: boolean,
    program?: ScanProgram,
  ): { merged: EngineCursor; source: Scan } {
    const storage = storageId(span.start)
    const plain = this.overlay.empty || !this.overlay.hasStorage(storage)
    const source = new Scan(this, latest, plain ? program : undefined)
    const cursor = new ClusterCursor(source, span, reverse)
    return { merged: withOwnWrites(cursor, this.overlay, span, before, reverse), source }
  }

  /** For a scan: see ScanSource. */
  openLocal(
    span: Span,
    reverse: boolean,
    latest: boolean,
  ): { cursor: EngineCursor; rest: Span | undefined; at: Timestamp } | undefined | typeof WAIT {
    const { store } = this
    const { leaseholder, engine } = store
    const part = leaseholder.localPart(span, reverse, latest ? 0 : this.snapshot)
    if (part === undefined) return this.#stale && !latest ? this.#openFollower(span, reverse) : undefined
    if (!latest && this.#chosenBy === 0) this.#choose(store.clock.next(), store.nodeId)
    const at = latest ? store.clock.next() : this.snapshot
    const blocking = leaseholder.blockingSpan(part.span, at, 0)
    if (blocking !== undefined) {
      this.blocker = blocking
      return WAIT
    }
    if (!latest && !(this.#chosenBy === store.nodeId && leaseholder.certainSince(at))) {
      const step = engine.changed(part.span, at, this.#uncertainTo, this.found)
      if (step === WAIT) {
        this.blocker = this.found
        return WAIT
      }
      if (step === ROW) {
        const moved = this.#moveUp(this.found.timestamp)
        return moved === undefined ? this.openLocal(span, reverse, latest) : WAIT
      }
    }
    if (!latest) this.#see(part.span.start, part.span.end ?? storageEnd(storageId(part.span.start)))
    return { cursor: engine.cursor(part.span, at, reverse ? { reverse: true } : undefined), rest: part.rest, at }
  }

  #openFollower(
    span: Span,
    reverse: boolean,
  ): { cursor: EngineCursor; rest: Span | undefined; at: Timestamp } | undefined | typeof WAIT {
    const { leaseholder, engine } = this.store
    const at = this.snapshot
    const part = leaseholder.followers.localPart(span, reverse, at)
    if (part === undefined) return undefined
    const blocking = leaseholder.followers.blockingSpan(part.span, at)
    if (blocking !== undefined) {
      this.blocker = blocking
      return WAIT
    }
    return { cursor: engine.cursor(part.span, at, reverse ? { reverse: true } : undefined), rest: part.rest, at }
  }

  async askScan(
    span: Span,
    reverse: boolean,
    limit: number,
    latest: boolean,
    program: Uint8Array | undefined,
  ): Promise<ScanAnswer> {
    const { store } = this
    while (!latest && this.#chosenBy === 0 && this.#choosing !== undefined) await this.#choosing
    const at = latest ? { at: latestTimestamp, uncertainTo: 0, chosenBy: 0 } : this.#at()
    const edge = store.edge(span, reverse)
    const request = { span, reverse, limit, program, ...at }
    const answer =
      this.#stale && !latest
        ? store.askNear(nearScanOperation, scanOperation, edge, request)
        : store.routing.ask(scanOperation, edge, request)
    const asked = store.interruptible(this.owner, answer)
    if (!latest && this.#chosenBy === 0) {
      const settled = asked.then(
        (answer) => this.#choose(answer.at, answer.node),
        () => {},
      )
      this.#choosing = settled
      await settled
      this.#choosing = undefined
    }
    return asked
  }
  #choosing: Promise<void> | undefined

  accept(answer: ScanAnswer, span: Span): boolean | Promise<void> {
    if (answer.at !== this.snapshot) return false
    if (answer.uncertain > 0) {
      const step = this.#moveUp(answer.uncertain)
      return step === undefined ? false : this.blocker!.ready()
    }
    const read = answered(span, answer.resume)
    this.#see(read.start, read.end ?? storageEnd(storageId(read.start)))
    return true
  }

  override put(key: Uint8Array, value: Uint8Array, valueStart = 0, valueEnd = value.length): void {
    if (this.#hasReadStale) throw staleReader()
    requireSize(valueEnd - valueStart)
    super.put(key, value, valueStart, valueEnd)
  }

  override append(key: Uint8Array, keyLength: number, value: Uint8Array, valueLength: number): boolean {
    requireSize(valueLength)
    return super.append(key, keyLength, value, valueLength)
  }

  override delete(key: Uint8Array): void {
    if (this.#hasReadStale) throw staleReader()
    super.delete(key)
  }

  override claimTail(key: Uint8Array): Step {
    if (this.#hasReadStale) throw staleReader()
    const storage = storageId(key)
    if (this.tails.has(storage)) return ROW
    const end = storageEnd(storage)
    const name = `tail ${storage}`
    const start = key.slice()
    const got = this.#get(name, () => this.#tailEmpty({ start, end }))
    if (got === undefined) return WAIT
    if (got.value === 0) return END
    this.tails = own(this.tails).set(storage, { start, end, at: got.value })
    return ROW
  }

  /** The timestamp at which the span held nothing, ours included; 0 when it holds something. */
  async #tailEmpty(span: Span): Promise<Timestamp> {
    const { merged, source } = this.#scan(span, Number.POSITIVE_INFINITY, false, true)
    try {
      for (;;) {
        const step = merged.next(1)
        if (step === WAIT) await merged.ready()
        else return step === ROW ? 0 : source.oldest
      }
    } finally {
      merged.close()
    }
  }

  // ---- locks

  override lockRow(key: Uint8Array, mode: number, policy: 'wait' | 'nowait' | 'skip' = 'wait'): Step {
    if (this.isMade(key)) return ROW
    if (this.#hasReadStale) throw staleReader()
    const text = this.text(key)
    if (this.holdsRow(text, mode)) return ROW
    const { leaseholder, routing } = this.store
    const request = { owner: this.ownerId, transaction: this.id, key, mode, policy }
    let answer: LockAnswer | undefined
    const name = `lock ${text}`
    if (!this.#pending.has(name)) answer = leaseholder.lockNow(request, this.owner)
    if (answer === undefined) {
      const copy = { ...request, key: key.slice() }
      // Told of the transaction's end also when the wait is given up before: it would grant the lock to nobody.
      const asked = routing.leaderOf(copy.key)
      if (asked !== 0) this.#lockNodes.add(asked)
      const got = this.#get(name, () => routing.ask(lockOperation, copy.key, copy), 'lock')
      if (got === undefined) return WAIT
      answer = got.value
    }
    this.#lockNodes.add(answer.node)
    this.#lastLock = answer
    if (!answer.granted) return END
    this.#noteLock(text, mode, answer)
    return ROW
  }

  #noteLock(text: string, mode: number, { timestamp, value, since, at }: LockAnswer): void {
    this.#latest.set(text, { timestamp, value })
    // A stronger lock counts from now only if the weaker one was not lost meanwhile.
    const before = this.lockedAt[this.rowPlaces.get(text) ?? -1]
    this.noteRowLock(text, mode, since > before ? before : at)
  }

  override get asksOthers(): boolean {
    return true
  }

  override locksElsewhere(key: Uint8Array): boolean {
    return this.store.leaseholder.serves(key, 0) === undefined
  }

  override lockAhead(keys: readonly Uint8Array[], mode: number, free: boolean): Step {
    if (this.#hasReadStale) throw staleReader()
    const { leaseholder, routing } = this.store
    const got = this.#get(
      'ahead',
      () => {
        const byNode = new Map<number, Uint8Array[]>()
        for (const key of keys) {
          const held = free ? this.hasLocked(key) : this.isMade(key) || this.holdsRow(this.text(key), mode)
          if (held || leaseholder.serves(key, 0) !== undefined) continue
          const node = routing.leaderOf(key)
          const own = byNode.get(node)
          if (own === undefined) byNode.set(node, [key])
          else own.push(key)
        }
        return Promise.all([...byNode].map(([node, own]) => this.#askAhead(node, own, mode, free)))
      },
      'lock',
    )
    if (got === undefined) return WAIT
    for (const { keys, answers } of got.value) {
      for (const [i, answer] of answers.entries()) {
        const text = this.text(keys[i])
        if (answer.granted && !this.holdsRow(text, mode)) this.#noteLock(text, mode, answer)
      }
    }
    return ROW
  }

  /** What goes wrong here is said when the first of the rows is locked by itself. */
  async #askAhead(
    node: number,
    keys: readonly Uint8Array[],
    mode: number,
    free: boolean,
  ): Promise<{ keys: readonly Uint8Array[]; answers: readonly LockAnswer[] }> {
    if (node !== 0) this.#lockNodes.add(node)
    const request = { owner: this.ownerId, transaction: this.id, keys, mode, free }
    const answers = await this.store.routing.ask(lockManyOperation, keys[0], request).catch(() => [])
    for (const answer of answers) this.#lockNodes.add(answer.node)
    return { keys, answers }
  }

  override lockTable(table: string, mode: number, wait = true): Step {
    const name = `table ${table} ${mode}`
    if (!this.#pending.has(name)) {
      const step = super.lockTable(table, mode, wait)
      if (step !== ROW) return step
      // Weak modes do not conflict with each other: who takes a strong one asks every node.
      if (mode <= rowExclusive) return wait ? this.#admit(table, mode) : ROW
    }
    const got = this.#get(name, () => this.store.lockTableEverywhere(this.ownerId, table, mode, wait), 'lock')
    if (got === undefined) return WAIT
    for (const node of got.value) this.#tableNodes.add(node)
    return ROW
  }

  #admit(table: string, mode: number): Step {
    for (;;) {
      const asked = this.#pending.get('admission')?.promise ?? this.owner.admission?.(table, mode)
      if (asked === undefined) return ROW
      if (this.#get('admission', () => asked) === undefined) return WAIT
    }
  }

  protected override releaseRow(key: string): void {
    this.#latest.delete(key)
    this.store.routing.release(this.#lockNodes, { owner: this.ownerId, keys: [textKey(key)] })
  }

  protected override releaseLocks(): void {
    const { store } = this
    this.releaseTables(0)
    this.rowLocks.length = 0
    store.routing.release(new Set([...this.#lockNodes, store.nodeId]), { owner: this.ownerId, keys: undefined })
    store.releaseTables(this.#tableNodes, this.ownerId)
    this.#latest.clear()
    this.#pending.clear()
  }

  override rollbackTo(savepoint: Savepoint): void {
    super.rollbackTo(savepoint)
    this.#latest.clear()
  }

  // ---- the end

  override commit(): Step {
    if (this.state === 'committed') return END
    if (this.state === 'active') {
      if (this.overlay.empty) {
        this.finish('committed')
        return END
      }
      this.state = 'committing'
    }
    assert(this.state === 'committing', 'an aborted transaction cannot commit')
    try {
      const got = this.#get('commit', () => this.#commitAll(), 'commit')
      if (got === undefined) return WAIT
      this.commitTimestamp = got.value
    } catch (error) {
      this.finish('aborted')
      throw error
    }
    this.finish('committed')
    return END
  }

  async #commitAll(): Promise<Timestamp> {
    const keys: KeyCheck[] = [...this.#required.values()]
    for (let i = 0; i < this.rowLocks.length; i++)
      keys.push({ key: textKey(this.rowLocks[i]), at: this.lockedAt[i], mode: this.rowModes[i] })
    const spans = this.isolation === 'serializable' ? this.#allSeen() : []
    for (const { start, end, source } of this.#relied) spans.push({ start, end, at: source.oldest })
    const timestamp = await commitAcross(this.store, {
      owner: this.ownerId,
      overlay: this.overlay,
      checks: { keys, spans, tails: [...this.tails.values()] },
    })
    this.store.clock.observe(timestamp)
    for (const hook of this.publishing) await hook(timestamp)
    return timestamp
  }

  override rollback(): void {
    if (this.ended) return
    const committing = this.#pending.get('commit')
    if (committing === undefined) {
      this.finish('aborted')
      return
    }
    // On its way to the log it cannot be taken back: it ends as it ends, and nobody is told.
    committing.promise.then(() => {
      if (!this.ended) this.finish(committing.failed ? 'aborted' : 'committed')
    })
  }
}
