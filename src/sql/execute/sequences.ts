/**
 * Sequence values and row ids. Not transactional, as in PostgreSQL: what is handed out never comes back.
 *
 * The store holds how far values may have been handed out; it is moved ahead in steps, by a log record that precedes
 * the commit of any transaction that uses a value of the step. A crash leaves a gap, never a repetition. In a cluster
 * each node sets steps of its own aside.
 *
 *   key   u32 2 │ u32 storage id of the sequence        value   reserved value in text form │ ' ' │ t or f (was it handed out)
 */

import { DbError, getOrInsert, knobs, ROW, type Step, storageIds, WAIT } from '../../base/index.ts'
import { ByteWriter } from '../../encoding/index.ts'
import {
  readForUpdate,
  rowExclusive,
  type StandaloneStore,
  type Transaction,
  type TransactionStore,
  transact,
} from '../../transaction/index.ts'
import type { RelationDescriptor, SequenceInfo } from '../catalog/descriptors.ts'
import type { SqlCluster } from '../ports/cluster.ts'
import type { BorrowedCounters } from './borrowed-counters.ts'
import type { Execution } from './execution.ts'
import { SequenceBlocks } from './sequence-blocks.ts'
import { SharedCounter } from './shared-counter.ts'
import { isDry, speculationOf } from './speculation.ts'

export const sequenceStorage = storageIds.sequences

/** How many values a log record reserves. PostgreSQL's SEQ_LOG_VALS. */
const step = 32n
/** Values of a sequence that nodes have set aside are void: it was set anew. */
const forgetTopic = 'sequence'

interface State {
  /** The last value handed out, or the first one to hand out when `called` is false. */
  last: bigint
  called: boolean
  /** Values up to this may be handed out without another log record. */
  reserved: bigint
  /** In a cluster: what the values were reserved by. */
  info?: SequenceInfo
}

export class Sequences {
  readonly #store: TransactionStore
  readonly #states = new Map<number, State>()
  readonly #blocks = new SequenceBlocks()
  readonly #rowIds = new Map<number, { next: number; limit: number }>()
  /** What was found in the store at start. */
  readonly #stored = new Map<number, { value: bigint; called: boolean }>()

  /** By storage. While one is lent to the worker threads, it has the last value instead of `#states` or `#rowIds`. */
  readonly #counters = new Map<number, SharedCounter>()
  #clusterRowIds: SharedCounter | undefined
  /** Set on a worker thread. */
  borrowed: BorrowedCounters | undefined

  /** Resolves when the last record is durable, and with it all before. */
  written: Promise<void> | undefined

  /** Exactly one of these two is set. */
  readonly #standalone: StandaloneStore | undefined
  readonly #cluster: SqlCluster | undefined

  constructor(store: TransactionStore, standalone: StandaloneStore | undefined, cluster: SqlCluster | undefined) {
    this.#store = store
    this.#standalone = standalone
    this.#cluster = cluster
    cluster?.onBroadcast(forgetTopic, (storage: number) => void this.forget(storage))
  }

  /** Takes in one stored entry at start-up. */
  load(storage: number, text: string): void {
    const [value, called] = text.split(' ')
    this.#recall(storage)
    this.#stored.set(storage, { value: BigInt(value), called: called === 't' })
    // A state without a reservation was derived from an earlier entry, or from none.
    if (this.#states.get(storage)?.info === undefined) this.#states.delete(storage)
  }

  /** Continues a fork's sequences where its source's stand, without the gap of a restart. */
  inherit(source: Sequences): void {
    for (const storage of source.#counters.keys()) source.#recall(storage)
    for (const [storage, state] of source.#states) this.#states.set(storage, { ...state })
  }

  next(x: Execution, sequence: number): number | bigint {
    const relation = lockSequence(x.session, sequence)
    x.session.requireWritable('nextval()', relation)
    const { session } = x
    const draws = session.effects.drawsOf(relation)
    const { generated } = session
    const kept = generated.isRecording ? generated.next(relation.storage) : undefined
    const out =
      typeof kept === 'string' ? BigInt(kept) : (kept ?? draws.replay() ?? draws.record(this.#take(x, relation)))
    if (generated.isRecording) generated.record(relation.storage, typeof out === 'bigint' ? String(out) : out, false)
    session.block.sequenceRecord = this.written
    const { running } = session
    if ((running !== undefined && running.tx.run.mode !== 'normal') || this.#cluster !== undefined)
      speculationOf(session).sequences?.push([sequence, out, kept !== undefined])
    if (running === undefined || !isDry(running)) session.currvals.note(sequence, out)
    return out
  }

  #take(x: Execution, relation: RelationDescriptor): number | bigint {
    const { running, catalog } = x.session
    const info = relation.sequence!
    return (
      this.borrowed?.take(running!.tx, relation.storage, relation, catalog.databaseOid) ??
      this.#counters.get(relation.storage)?.take(Number(info.increment), Number(info.min), Number(info.max)) ??
      (this.#cluster === undefined ? this.#nextOwn(relation, info) : this.#nextShared(x, relation))
    )
  }

  /** Gives up this node's block if it precedes a value that a session drew on another node, so that its values still ascend. */
  skipPast(storage: number, value: number | bigint): void {
    const state = this.#states.get(storage)
    if (state?.info !== undefined && (BigInt(value) - state.reserved) * BigInt(state.info.increment) > 0n)
      this.forget(storage)
  }

  /** Returns a reserved counter as it was stored at start-up. */
  loadedCounter(counter: number): bigint | undefined {
    return this.#stored.get(counter)?.value
  }

  #nextOwn(relation: RelationDescriptor, info: SequenceInfo): number | bigint {
    const state = this.#state(relation)
    const value = state.called ? advance(relation.name, info, state.last) : state.last
    const ahead = limitsOf(info).increment > 0n ? value > state.reserved : value < state.reserved
    const wrapped = info.cycle && value !== state.last + limitsOf(info).increment
    if (ahead || wrapped || state.reserved === value) this.#reserve(relation.storage, info, state, value)
    state.last = value
    state.called = true
    return safe(value)
  }

  /** Lets the worker threads take further values of a sequence. Throws disk_full. */
  lendSequence(relation: RelationDescriptor): SharedArrayBuffer | undefined {
    const { storage, sequence: info } = relation
    const increment = Number(info!.increment)
    const isLent = this.#counters.has(storage)
    const counter = this.#counterOf(storage)
    if (this.#cluster !== undefined) {
      if (!isLent) this.#lendBlock(storage)
      return counter.buffer
    }
    if (!counter.continues(increment)) {
      const { called, last } = this.#state(relation)
      if (!called || typeof safe(last) === 'bigint') return undefined
      counter.lend(Number(last), increment)
    }
    const state = this.#states.get(storage)!
    counter.allow((limit) => {
      if (limit < limitsOf(info!).min || limit > limitsOf(info!).max) return false
      if (increment > 0 ? limit <= state.reserved : limit >= state.reserved) return true
      this.#write(storage, BigInt(limit), true)
      state.reserved = BigInt(limit)
      return true
    })
    return counter.buffer
  }

  /** The same for a table's row ids. */
  lendRowIds(storage: number): SharedArrayBuffer {
    if (this.#cluster !== undefined) return this.#lendClusterRowIds().buffer
    const counter = this.#counterOf(storage)
    if (!counter.continues(1)) counter.lend(this.#rowIdsOf(storage).next - 1, 1)
    counter.allow((limit) => {
      this.#reserveRowId(storage, limit)
      return true
    })
    return counter.buffer
  }

  /** All tables share the node's row ids, and so do its threads. */
  #lendClusterRowIds(): SharedCounter {
    const counter = (this.#clusterRowIds ??= new SharedCounter())
    if (!counter.isLow) return counter
    counter.recall()
    counter.lendReserved(this.#cluster!.newRowId(knobs.rowIdBlock) - 1, 1, knobs.rowIdBlock)
    return counter
  }

  #counterOf(storage: number): SharedCounter {
    if (!this.#counters.has(storage)) this.#counters.set(storage, new SharedCounter())
    return this.#counters.get(storage)!
  }

  #recall(storage: number): void {
    const last = this.#counters.get(storage)?.recall()
    if (last === undefined) return
    const rowIds = this.#rowIds.get(storage)
    if (rowIds === undefined) this.#states.get(storage)!.last = BigInt(last)
    else rowIds.next = last + 1
  }

  set(x: Execution, sequence: number, value: bigint, called: boolean): void {
    const relation = lockSequence(x.session, sequence)
    const info = relation.sequence!
    x.session.requireWritable('setval()', relation)
    if (value < limitsOf(info).min || value > limitsOf(info).max) {
      throw new DbError(
        'numeric_value_out_of_range',
        `setval: value ${value} is out of bounds for sequence "${relation.name}" (${info.min}..${info.max})`,
      )
    }
    if (this.#cluster !== undefined) {
      // Reservations serve whoever waits for one; this is the caller's own.
      const what = `set ${value} ${called} by ${x.session.block.tx?.id}`
      this.#wait(x, relation.storage, what, () => this.#setShared(relation.storage, value, called))
      return
    }
    this.#recall(relation.storage)
    this.#write(relation.storage, value, called)
    x.session.block.sequenceRecord = this.written
    this.#states.set(relation.storage, { last: value, called, reserved: value })
  }

  /** Gives fresh storage what another has come to: a sequence's value, or a table's row ids. */
  *copy(
    session: { blocker: unknown; transaction(): Transaction },
    { sequence, storage, ...relation }: RelationDescriptor,
    to: number,
  ): Generator<Step, void, void> {
    if (this.#cluster !== undefined) {
      // Row ids are the cluster's.
      if (sequence === undefined) return
      const tx = session.transaction()
      const key = sequenceKey(storage)
      let step = tx.get(key)
      while (step === WAIT) {
        session.blocker = tx.blocker
        yield WAIT
        step = tx.get(key)
      }
      const { slab, valueStart, valueEnd } = tx.found
      if (step === ROW) tx.put(sequenceKey(to), slab.bytes.slice(valueStart, valueEnd))
    } else if (sequence !== undefined) {
      const { last, called } = this.#state({ ...relation, sequence, storage })
      this.#states.set(to, { last, called, reserved: last })
      this.#write(to, last, called)
    } else {
      this.#recall(storage)
      const next = this.#rowIds.get(storage)?.next ?? Number(this.#stored.get(storage)?.value ?? 0n) + 1
      if (next === 1) return
      this.#rowIds.set(to, { next, limit: next - 1 })
      this.#write(to, BigInt(next - 1), true)
    }
  }

  /**
   * last_value and is_called, as SELECT … FROM the sequence shows them and dumps write them: no node has given a later value.
   * May suspend the statement.
   */
  reached(x: Execution, relation: RelationDescriptor): { last: number | bigint; called: boolean } {
    if (this.#cluster === undefined) return this.current(relation)
    const step = x.tx.getLatest(sequenceKey(relation.storage))
    if (step === WAIT) {
      x.blocker = x.tx.blocker
      x.suspend(WAIT)
    }
    if (step !== ROW) return this.current(relation)
    const { value, called } = foundBy(x.tx)
    this.#recall(relation.storage)
    const own = this.#states.get(relation.storage)
    return { last: safe(called && own?.reserved === value ? own.last : value), called }
  }

  /** The same, as far as this node knows. */
  current(relation: RelationDescriptor): { last: number | bigint; called: boolean } {
    const state = this.#state(relation)
    return { last: safe(state.last), called: state.called }
  }

  /** A number that no row of the table has had. */
  nextRowId(tx: Transaction, storage: number): number {
    if (this.#cluster !== undefined)
      return (this.#clusterRowIds && this.#lendClusterRowIds().take(1)) ?? this.#cluster.newRowId()
    const shared = this.borrowed?.take(tx, storage) ?? this.#counters.get(storage)?.take(1)
    if (shared !== undefined) return shared
    const range = this.#rowIdsOf(storage)
    if (range.next > range.limit) this.#reserveRowId(storage, range.next)
    return range.next++
  }

  /** An upper bound of the row ids that a standalone node has given a table. */
  rowIdLimit(storage: number): number {
    return Math.max(this.#rowIds.get(storage)?.limit ?? 0, Number(this.#stored.get(storage)?.value ?? 0n))
  }

  #rowIdsOf(storage: number): { next: number; limit: number } {
    this.#recall(storage)
    let range = this.#rowIds.get(storage)
    if (range === undefined) {
      const from = Number(this.#stored.get(storage)?.value ?? 0n) + 1
      range = { next: from, limit: from - 1 }
      this.#rowIds.set(storage, range)
    }
    return range
  }

  #reserveRowId(storage: number, id: number): void {
    const range = this.#rowIds.get(storage)!
    if (id <= range.limit) return
    this.#write(storage, BigInt(id + knobs.rowIdBlock), true)
    range.limit = id + knobs.rowIdBlock
  }

  /** Forgets the state of a dropped sequence or table; whether there was any. */
  forget(storage: number): boolean {
    this.#blocks.forget(storage)
    this.#recall(storage)
    this.#counters.delete(storage)
    const known = [this.#states, this.#rowIds, this.#stored].map((states) => states.delete(storage))
    return known.includes(true)
  }

  /** Forgets what is stored of dropped sequences and tables, too. */
  drop(storages: readonly number[]): void {
    const known = storages.filter((storage) => this.forget(storage))
    if (known.length > 0) this.#standalone?.tryDelete(known.map(sequenceKey))
  }

  #state(relation: RelationDescriptor): State {
    this.#recall(relation.storage)
    let state = this.#states.get(relation.storage)
    if (state === undefined) {
      const stored = this.#stored.get(relation.storage)
      const start = BigInt(relation.sequence!.restart ?? relation.sequence!.start)
      state =
        stored === undefined
          ? { last: start, called: false, reserved: start }
          : { last: stored.value, called: stored.called, reserved: stored.value }
      this.#states.set(relation.storage, state)
    }
    return state
  }

  #reserve(storage: number, info: SequenceInfo, state: State, value: bigint): void {
    const { increment, min, max } = limitsOf(info)
    let reserved = value + increment * step
    if (increment > 0n && reserved > max) reserved = max
    if (increment < 0n && reserved < min) reserved = min
    if (info.cycle && (reserved === max || reserved === min)) reserved = value
    this.#write(storage, reserved, true)
    state.reserved = reserved
  }

  /** Raises disk_full: nothing counts as reserved before this has returned. */
  #write(storage: number, value: bigint, called: boolean): void {
    this.written = this.#standalone!.put(sequenceKey(storage), encode(value, called))
  }

  // ---- in a cluster: values are reserved by a transaction of their own, for this node alone

  #nextShared(x: Execution, relation: RelationDescriptor): number | bigint {
    const info = relation.sequence!
    const { storage } = relation
    this.#recall(storage)
    const state = this.#states.get(storage)
    // What ALTER SEQUENCE has changed counts at once.
    if (state === undefined || state.info !== info || (state.called && state.last === state.reserved)) {
      if (this.#working.get(`reserve ${storage}`)?.done === false)
        this.#blocks.noteWait(storage, x.session.block.tx?.id ?? 0)
      this.#wait(x, storage, 'reserve', () =>
        this.#reserveShared(relation, info, this.#reservationSize(x.session, relation)),
      )
      return this.#nextShared(x, relation)
    }
    state.last = state.called ? state.last + limitsOf(info).increment : state.last
    state.called = true
    this.#lendBlock(storage)
    return safe(state.last)
  }

  /** Lends the rest of this node's block, if a worker has asked for the sequence. */
  #lendBlock(storage: number): void {
    const counter = this.#counters.get(storage)
    const state = counter && this.#states.get(storage)
    if (state?.info === undefined || !state.called) return
    const increment = BigInt(state.info.increment)
    counter!.lendReserved(Number(state.last), Number(increment), Number((state.reserved - state.last) / increment))
  }

  #reservationSize(session: Execution['session'], { storage, sequence }: RelationDescriptor): bigint {
    const { tx } = session.block
    const own = this.#blocks.forTransaction(storage, tx ?? session, speculationOf(session).rowsAhead)
    const cluster = this.#cluster!
    const voters = cluster.store.host.router.find(sequenceKey(storage))?.nodes ?? []
    const isFar = new Set([cluster.nodeId, ...voters].map((node) => cluster.regionOf(node)).filter(Boolean)).size > 1
    return BigInt(
      Math.max(own, this.#blocks.forNode(storage, sequence!, tx?.id ?? 0, session.clock.monotonicMicros(), isFar)),
    )
  }

  /** Suspends the statement until the work is done; it calls again then. Raises what the work raised. */
  #wait(x: Execution, storage: number, what: string, work: () => Promise<void>): void {
    const name = `${what} ${storage}`
    let one = this.#working.get(name)
    if (one === undefined) {
      const begun: Working = { done: false, error: undefined, promise: Promise.resolve() }
      begun.promise = work().then(
        () => {
          begun.done = true
        },
        (error) => {
          begun.done = true
          begun.error = error
        },
      )
      this.#working.set(name, begun)
      one = begun
    }
    if (one.done) {
      this.#working.delete(name)
      if (one.error !== undefined) throw one.error
      return
    }
    const running = x.suspend === undefined ? x.session.running! : x
    const { promise } = one
    running.blocker = { ready: () => (what === 'reserve' ? x.session.owner.interruptible(promise, false) : promise) }
    running.suspend(WAIT)
  }
  readonly #working = new Map<string, Working>()

  async #reserveShared(relation: RelationDescriptor, info: SequenceInfo, size: bigint): Promise<void> {
    const { storage } = relation
    const own = this.#states.get(storage)
    this.#states.delete(storage)
    let reserved: State | undefined
    await this.#change(storage, (stored) => {
      const { increment, min, max } = limitsOf(info)
      // When nobody has reserved any since, values that are left of this node's own come next.
      const unused = own?.called && stored?.called && own.reserved === stored.value
      const first =
        stored === undefined
          ? BigInt(info.restart ?? info.start)
          : stored.called
            ? advance(relation.name, info, unused ? own.last : stored.value)
            : stored.value
      let last = first + increment * (size - 1n)
      if (increment > 0n && last > max) last = first + ((max - first) / increment) * increment
      if (increment < 0n && last < min) last = first + ((min - first) / increment) * increment
      reserved = { last: first, called: false, reserved: last, info }
      return { value: last, called: true }
    })
    // Not before it is committed: values that are not reserved may be given by others too.
    if (reserved !== undefined) this.#states.set(storage, reserved)
  }

  async #setShared(storage: number, value: bigint, called: boolean): Promise<void> {
    await this.#change(storage, () => ({ value, called }))
    this.forget(storage)
    await this.#cluster!.broadcast(forgetTopic, storage)
    // Nothing is reserved: it is what last_value shows, and dumps write.
    if (called) this.#states.set(storage, { last: value, called, reserved: value })
  }

  /** Reads what is stored of a sequence and writes what follows, until nobody comes in between. */
  async #change(storage: number, next: (stored: Stored | undefined) => Stored): Promise<void> {
    const key = sequenceKey(storage)
    for (;;) {
      try {
        return await transact(this.#store, async (tx) => {
          const { value, called } = next((await readForUpdate(tx, key)) && foundBy(tx))
          tx.put(key, encode(value, called))
        })
      } catch (error) {
        if (!(error instanceof DbError) || error.code !== 'serialization_failure') throw error
      }
    }
  }
}

interface Stored {
  readonly value: bigint
  readonly called: boolean
}

interface Working {
  done: boolean
  error: unknown
  promise: Promise<void>
}

function encode(value: bigint, called: boolean): Uint8Array {
  return Buffer.from(`${value} ${called ? 't' : 'f'}`)
}

function foundBy({ found: { slab, valueStart, valueEnd } }: Transaction): Stored {
  const [value, called] = Buffer.from(slab.bytes.subarray(valueStart, valueEnd)).toString().split(' ')
  return { value: BigInt(value), called: called === 't' }
}

/** Counters of `lattice_id()`, kept among the sequences. */
export const idSalt = 2
export const highestIdBlock = 3
/** The secret of session/failover/seals.ts. */
export const sealSecret = 4

export function sequenceKey(storage: number): Uint8Array {
  const out = new ByteWriter(8)
  out.u32(sequenceStorage)
  out.u32(storage)
  return out.copy()
}

/** Locks a sequence against ALTER and DROP until the transaction ends, and returns it. May suspend the statement. */
function lockSequence({ catalog, running: x }: Execution['session'], sequence: number): RelationDescriptor {
  const relation = catalog.relationOf(sequence)
  if (relation.sequence === undefined) throw new DbError('wrong_object_type', `"${relation.name}" is not a sequence`)
  if (x === undefined || x.lockedSequences?.includes(sequence)) return relation
  if (x.tx.lockTable(String(sequence), rowExclusive) === WAIT) {
    x.blocker = x.tx.blocker
    x.suspend(WAIT)
  }
  x.lockedSequences = [...(x.lockedSequences ?? []), sequence]
  return relation
}

type Limits = Readonly<Record<'increment' | 'min' | 'max', bigint>>
const parsedLimits = new WeakMap<SequenceInfo, Limits>()

/** The catalog has them as text. */
function limitsOf(info: SequenceInfo): Limits {
  return getOrInsert(parsedLimits, info, () => ({
    increment: BigInt(info.increment),
    min: BigInt(info.min),
    max: BigInt(info.max),
  }))
}

function advance(name: string, info: SequenceInfo, last: bigint): bigint {
  const { increment, min, max } = limitsOf(info)
  const next = last + increment
  if (increment > 0n && next > max) {
    if (info.cycle) return min
    throw new DbError(
      'sequence_generator_limit_exceeded',
      `nextval: reached maximum value of sequence "${name}" (${info.max})`,
    )
  }
  if (increment < 0n && next < min) {
    if (info.cycle) return max
    throw new DbError(
      'sequence_generator_limit_exceeded',
      `nextval: reached minimum value of sequence "${name}" (${info.min})`,
    )
  }
  return next
}

function safe(value: bigint): number | bigint {
  const n = Number(value)
  return Number.isSafeInteger(n) ? n : value
}
