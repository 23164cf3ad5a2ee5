/**
 * The Raft group of one: its own vote is the majority, so an entry is committed when its fsync returns.
 *
 * It keeps the group's shape on disk (term, vote, index, commit hint), so that the same log can grow into a group of
 * several. Each start is a new term, voted for by itself.
 *
 * Transactions that are too large for one entry come in parts, which are entries of a stream of their own, among whatever
 * others commit; the transaction's entry comes last and stands for those of its term and transaction id:
 *
 *   part stream   1 ▒ 2 ▒ 3 ▒         4 ▒          ▒ of one transaction; dropped once tables hold what became of it
 *   stream                   7 ─ 8 ─ 9 ─ 10        9 stands for 1 to 3
 */
import { assert, DbError, knobs } from '../base/index.ts'
import { type CommitLog, diskFull, type Engine, type LogRecord } from '../storage/index.ts'
import { ApplyQueue } from './apply-queue.ts'
import type { Replica } from './replica.ts'
import type { Parts, StateMachine } from './state-machine.ts'

export interface SoloOptions {
  readonly log: CommitLog
  readonly engine: Engine
  readonly machine: StateMachine
  readonly stream: number
  readonly partStream: number
  readonly nodeId: number
  /** Identifies entries that replay applies to the engine directly, bypassing the state machine. */
  readonly isForeign?: (payload: Uint8Array, index: number) => boolean
  /** Called now and then while entries are replayed, with how many of how many are done. */
  readonly progress?: (done: number, total: number) => void
}

/** A transaction in parts. */
interface Large {
  /** Its first part. */
  readonly first: number
  /** The entry that stands for it; Infinity before that is proposed. */
  entry: number
}

export class SoloReplica implements Replica {
  readonly stream: number
  readonly term: number
  readonly #partStream: number
  readonly #log: CommitLog
  readonly #engine: Engine
  readonly #queue: ApplyQueue
  #lastIndex: number
  #lastPart: number
  /** Whose parts the log has to keep, by transaction. */
  readonly #large = new Map<number, Large>()

  private constructor({ stream, partStream, log, engine, machine }: SoloOptions, term: number, lastIndex: number) {
    this.stream = stream
    this.term = term
    this.#partStream = partStream
    this.#log = log
    this.#engine = engine
    this.#queue = new ApplyQueue(machine, stream)
    this.#lastIndex = lastIndex
    this.#lastPart = log.lastIndex(partStream)
    // Of what was replayed, tables may hold nothing yet.
    if (this.#lastPart > 0) this.#large.set(0, { first: log.firstIndex(partStream), entry: lastIndex })
  }

  /** Replays what the tables do not hold, then takes the next term. */
  static async open(options: SoloOptions): Promise<SoloReplica> {
    const { log, engine, machine, stream } = options
    const applied = engine.applied(stream)
    const last = Math.max(log.lastIndex(stream), applied)
    if (last > applied) {
      assert(log.firstIndex(stream) <= applied + 1, 'the log begins after what the tables hold')
      let at = applied + 1
      while (at <= last) {
        const to = Math.min(last, at + 9_999)
        let large: LogRecord | undefined
        await log.read(stream, at, to, (record) => {
          if (large !== undefined) return
          if (options.isForeign?.(record.payload, record.index)) engine.apply(record.payload, stream, record.index)
          else if (machine.partsOf(record.payload) > 0) large = { ...record, payload: new Uint8Array(record.payload) }
          else machine.apply(record.payload, stream, record.index)
        })
        if (large === undefined) at = to + 1
        else {
          if (!(await machine.applyParts(partsOf(large, options), large.payload, stream, large.index))) break
          at = large.index + 1
        }
        options.progress?.(at - 1 - applied, last - applied)
        if (engine.stalled) await engine.unstalled()
      }
    }
    const state = log.hardState(stream)
    const term = state.term + 1
    log.saveHardState(stream, { term, vote: options.nodeId, commit: last }, undefined)
    await log.sync()
    return new SoloReplica(options, term, last)
  }

  get full(): boolean {
    return this.#log.full
  }

  makeRoom(bytes: number): Promise<void> | undefined {
    return this.#log.makeRoom(bytes)
  }

  propose(payload: Uint8Array, transactionId: number, applied: () => void, parts?: Parts): void {
    // The next start has to fit.
    if (!this.#log.leavesRoom(payload.length)) throw diskFull()
    const index = ++this.#lastIndex
    try {
      this.#log.append({ stream: this.stream, index, term: this.term, transactionId, payload }, () => {
        this.#queue.apply(payload, index, applied, parts)
      })
    } catch (error) {
      // A full disk or an entry that is too long: the log has not taken it, the index is free.
      this.#lastIndex = index - 1
      throw error
    }
    const large = parts && this.#large.get(transactionId)
    if (large !== undefined) large.entry = index
  }

  addPart(payload: Uint8Array, transactionId: number): Promise<void> {
    if (!this.#log.leavesRoom(payload.length)) throw diskFull()
    const index = this.#lastPart + 1
    const durable = Promise.withResolvers<void>()
    this.#log.append({ stream: this.#partStream, index, term: this.term, transactionId, payload }, durable.resolve)
    this.#lastPart = index
    if (!this.#large.has(transactionId))
      this.#large.set(transactionId, { first: index, entry: Number.POSITIVE_INFINITY })
    return durable.promise
  }

  readParts(transactionId: number): Parts {
    return loggedParts(this.#log, this.#partStream, this.#large.get(transactionId)!.first, this.term, transactionId)
  }

  dropParts(transactionId: number): void {
    this.#large.delete(transactionId)
  }

  reclaim(): void {
    const flushed = this.#engine.flushed(this.stream)
    this.#log.release(this.stream, flushed)
    if (this.#lastPart === 0) return
    let kept = this.#lastPart + 1
    for (const [transactionId, { first, entry }] of this.#large) {
      if (entry <= flushed) this.#large.delete(transactionId)
      else kept = Math.min(kept, first)
    }
    this.#log.release(this.#partStream, kept - 1)
  }

  async close(): Promise<void> {
    // Applying an entry may propose another, as dropping a temporary table does for its sequence.
    for (let last = -1; last !== this.#lastIndex;) {
      last = this.#lastIndex
      await this.#log.sync()
      await this.#queue.idle()
    }
  }
}

/** What an entry stands for. Raises data_corrupted when some of it is not there. */
export async function* partsOf(
  entry: LogRecord,
  { log, machine, partStream }: Pick<SoloOptions, 'log' | 'machine' | 'partStream'>,
): AsyncGenerator<Uint8Array> {
  let found = 0
  for await (const part of loggedParts(log, partStream, log.firstIndex(partStream), entry.term, entry.transactionId)) {
    found++
    yield part
  }
  const count = machine.partsOf(entry.payload)
  if (found !== count)
    throw new DbError('data_corrupted', `the log has ${found} of ${count} parts of entry ${entry.index}`)
}

async function* loggedParts(
  log: CommitLog,
  stream: number,
  first: number,
  term: number,
  transactionId: number,
): AsyncGenerator<Uint8Array> {
  const last = log.lastIndex(stream)
  for (let from = first; last > 0 && from <= last;) {
    const parts: Uint8Array[] = []
    const visit = (part: LogRecord): void => {
      from = part.index + 1
      if (part.transactionId === transactionId && part.term === term) parts.push(new Uint8Array(part.payload))
    }
    await log.read(stream, from, last, visit, knobs.recoveredPartBytes)
    yield* parts
  }
}
