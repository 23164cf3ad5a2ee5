/**
 * The leaseholder's side of large transactions, whose writes come ahead of their commit, in chunks.
 *
 *   chunk    replicated at once; nobody sees it
 *   commit   register: reads and other commits of these keys wait ─► validate, a little at a time ─► C, append: one step
 *   prepare  the same, when other partitions have their share of it
 *
 * What is validated behind the registration stays true until it ends: whoever would change it waits. It waits for nobody
 * itself; what it meets makes it let go and begin again, so that no two wait for each other.
 *
 * Not here: applying (machine.ts), chunks' bytes (chunks.ts), transactions of one entry (commits.ts).
 */
import { knobs, Mutex, maxTimestamp, probe, ROW, type Timestamp, WAIT } from '../../../base/index.ts'
import { stampSet, WriteSetReader } from '../../../encoding/index.ts'
import { covers, type PartitionReplica } from '../../../replication/index.ts'
import type { Found, Span } from '../../../storage/index.ts'
import { hashOf } from '../../buffer/key-table.ts'
import { keyText } from '../../buffer/key-text.ts'
import { conflict } from '../../transaction.ts'
import { encodeEntry, encodePrepare, kindChunk, stampWrite, writeHeader } from '../entry.ts'
import type { Leaseholder } from '../leaseholder.ts'
import { Misrouted } from '../misrouted.ts'
import { addressOf } from '../recovery/token-keys.ts'
import type { Checks, CommitRequest, OwnerId, PrepareRequest, SpanCheck } from '../requests.ts'
import { type Chunk, type Chunked, chunkEntry, decodePointer, type Pointer } from './chunks.ts'
import { contention, contestedInsert } from './commit-conflicts.ts'
import { keyChanged } from './commit-validator.ts'
import { type Blocking, Flight, mayWait } from './pending-writes.ts'

export type CommitParts = Pick<Leaseholder, 'host' | 'machine' | 'leases' | 'pending' | 'locks' | 'holds' | 'tokens'>

export class LargeCommits {
  readonly #at: CommitParts
  readonly #chunkReads = new Mutex()

  constructor(parts: CommitParts) {
    this.#at = parts
  }

  async chunk(chunk: Chunk): Promise<Timestamp> {
    const { machine, host } = this.#at
    const { engine, clock } = host
    for (;;) {
      const replica = this.#at.leases.serving(chunk.first, 0)
      // What has begun is let in: a cut waits for its end.
      if (replica.frozen && !machine.state(replica).chunks.has(chunk.transaction)) throw new Misrouted(undefined)
      const isSecond = machine.state(replica).hasOtherShare(chunk.transaction, chunk.first)
      if (isSecond || ![chunk.low, chunk.high].every((key) => covers(replica.partition, addressOf(key))))
        throw this.#at.leases.regroup(replica)
      if (this.#at.pending.mayBeFenced(replica, chunk)) throw this.#at.leases.regroup(replica)
      if (engine.stalled) {
        await engine.unstalled()
        continue
      }
      this.#at.leases.requireSpace(replica, chunk.writes)
      const room = host.log.makeRoom(chunk.writes.length)
      if (room !== undefined) {
        await room
        continue
      }
      const timestamp = clock.next()
      const entry = encodeEntry(kindChunk, replica.partition.generation, chunkEntry, chunk, chunk.writes.length)
      stampSet(new DataView(entry.buffer), entry.length - chunk.writes.length, timestamp)
      const applied = await this.#at.pending.propose(replica, entry, chunk.transaction, timestamp, [])
      if (applied === 'stale') continue
      if (applied === 0 && !replica.removed && machine.state(replica).hasOtherShare(chunk.transaction, chunk.first))
        continue
      if (applied === 0) throw conflict('recovery intervened before its write set was fully staged')
      return applied
    }
  }

  /** Commits what chunks have brought; `request.payload` names them. */
  async commit(request: CommitRequest): Promise<Timestamp> {
    const { payload } = request
    const owner = this.#at.locks.of(request.owner)
    const pointer = decodePointer(payload.subarray(writeHeader))
    const entry = ({ partition }: PartitionReplica, timestamp: Timestamp) => {
      stampWrite(payload, partition.generation, timestamp)
      return payload
    }
    for (;;) {
      const timestamp = await this.#attempt(request, pointer, entry, () => true)
      if (timestamp === undefined) continue
      if (timestamp === 0) throw conflict('recovery intervened while its outcome was unknown')
      this.#at.locks.releaseAll(owner)
      return timestamp
    }
  }

  /**
   * Prepares what chunks have brought; `request.writes` names them. As with small ones only later transactions wait for
   * earlier ones: this one may be prepared in other partitions already.
   */
  async prepare(request: PrepareRequest, turn: { readonly givenUp: boolean }): Promise<Timestamp> {
    const { transaction, writes } = request
    const pointer = decodePointer(writes)
    const entry = (replica: PartitionReplica, timestamp: Timestamp) => encodePrepare(replica, request, timestamp)
    for (;;) {
      if (turn.givenUp) throw conflict('recovery intervened before it was prepared')
      const timestamp = await this.#attempt(request, pointer, entry, (met) => mayWait(transaction, met))
      if (timestamp === undefined) continue
      if (timestamp === 0) throw conflict('recovery intervened before all partitions had prepared it')
      return timestamp
    }
  }

  /** The timestamp at which the entry was applied, 0 when the transaction was given up, undefined: again. */
  async #attempt(
    request: Omit<CommitRequest, 'payload'>,
    { first, count }: Pointer,
    entry: (replica: PartitionReplica, timestamp: Timestamp) => Uint8Array,
    waitsFor: (met: Blocking) => boolean,
  ): Promise<Timestamp | undefined> {
    const { machine, pending, host } = this.#at
    const { engine, clock } = host
    const { owner, transaction, checks, started = 0 } = request
    const replica = this.#at.leases.serving(first, started)
    const { term } = replica.raft
    const state = machine.state(replica)
    const known = state.outcome(transaction)
    if (known !== undefined) return known
    const chunked = state.chunks.get(transaction)
    if (!chunked?.complete(count)) throw conflict('its staged write set is incomplete')
    this.#at.leases.inside(replica, checks)
    if (engine.stalled) {
      await engine.unstalled()
      return undefined
    }
    if (!(await this.#learnKeys(replica, chunked, checks.tails))) throw new Misrouted(undefined)
    this.#stillServing(replica, term, first)
    const standing = pending.blockingChunks(chunked)
    if (standing !== undefined) {
      // Perhaps it is only between our keys.
      const exact = [...chunked.parts.values()].every((part) => part.keys !== undefined)
      if (exact) await this.#wait(standing, waitsFor)
      else await this.#learnKeys(replica, chunked, [])
      return undefined
    }
    const flight = new Flight(transaction, clock.next(), chunked, replica)
    pending.beginLarge(flight)
    try {
      const met = await this.#validate(flight, checks, owner)
      if (met !== undefined) {
        pending.endLarge(flight)
        await this.#wait(met, waitsFor)
        return undefined
      }
      const blocker = (): Promise<void> | undefined =>
        this.#at.holds.blockingChunks(chunked) ?? this.#at.tokens.check(replica, chunked.lastKey)
      for (let held = blocker(); held !== undefined; held = blocker()) await held
      this.#stillServing(replica, term, first)
      if (pending.mayBeFenced(replica, request)) return 0
      probe('largeCommit')
      const timestamp = clock.next()
      const applied = await this.#at.pending.propose(replica, entry(replica, timestamp), transaction, timestamp, [])
      return applied === 'stale' ? undefined : applied
    } finally {
      pending.endLarge(flight)
    }
  }

  async #wait(met: Blocking, waitsFor: (met: Blocking) => boolean): Promise<void> {
    if (!waitsFor(met)) throw contention()
    await met.ready()
  }

  /** Raises Misrouted when another node may have led since the term. */
  #stillServing(replica: PartitionReplica, term: number, first: Uint8Array): void {
    if (replica.raft.term !== term || this.#at.leases.serving(first, 0) !== replica) throw new Misrouted(undefined)
  }

  /** Reads which keys chunks hold, but of those that nobody else writes among: appended rows. */
  async #learnKeys(replica: PartitionReplica, chunked: Chunked, tails: readonly SpanCheck[]): Promise<boolean> {
    const bounds = tails.map(boundsOf)
    for (const [number, part] of chunked.parts) {
      if (part.keys !== undefined || bounds.some(({ start, end }) => part.low >= start && part.high < end)) continue
      const there = await this.#readChunk(replica, chunked, number, (writes) => {
        const read = new WriteSetReader(writes)
        const hashes = new Int32Array(read.count)
        for (let i = 0; read.next(); i++) hashes[i] = hashOf(writes, read.keyStart, read.keyEnd)
        part.keys = hashes.sort()
      })
      if (!there) return false
    }
    return !this.#at.host.io.dead
  }

  /** The prepares of all partitions arrive together. Decoding a chunk for each in one turn would cost the node its leases. */
  #readChunk(...read: Parameters<CommitParts['machine']['readChunk']>): Promise<boolean> {
    const { machine, host } = this.#at
    return this.#chunkReads.run(async () => {
      await host.io.scheduler.pace('validating a large commit', 'urgent')
      return machine.readChunk(...read)
    })
  }

  /** Undefined: all holds. Raises serialization_failure; else what to wait for. */
  async #validate(
    { transaction, keys: chunked, replica }: Flight<Chunked>,
    checks: Checks,
    owner: OwnerId,
  ): Promise<Blocking | undefined> {
    const { engine, io } = this.#at.host
    const found = engine.found()
    for (let i = 0; i < checks.keys.length; i++) {
      const { key, at, mode } = checks.keys[i]
      const text = keyText(key, 0, key.length)
      if (this.#at.locks.hasKept(this.#at.locks.heldBy(owner), key, mode, at)) continue
      const met = this.#at.pending.blocking(text, maxTimestamp, transaction)
      if (met !== undefined) return met
      while (engine.get(key, maxTimestamp, found) === WAIT) await found.ready()
      if (keyChanged(engine, key, found, at))
        throw conflict('a row that it depends on was changed by another transaction')
      if (i % knobs.largeCommitSliceKeys === knobs.largeCommitSliceKeys - 1)
        await io.scheduler.pace('validating a large commit', 'urgent')
    }
    for (const span of checks.spans) {
      const met = this.#at.pending.blockingSpan(span, maxTimestamp, transaction)
      if (met !== undefined) return met
      if (span.at < engine.collectedBefore || (await this.#changed(span, found)))
        throw conflict('rows that it read were changed by another transaction')
    }
    for (const tail of checks.tails) await this.#validateTail(tail, chunked, replica, owner)
    return undefined
  }

  async #changed(span: SpanCheck, found: Found): Promise<boolean> {
    for (;;) {
      const step = this.#at.host.engine.changed(span, span.at, maxTimestamp, found)
      if (step !== WAIT) return step === ROW
      await found.ready()
    }
  }

  /** Other transactions may have appended rows too. Only the same keys conflict. Throws serialization_failure. */
  async #validateTail(tail: SpanCheck, chunked: Chunked, replica: PartitionReplica, owner: OwnerId): Promise<void> {
    if (tail.at === maxTimestamp) return
    const changed = await this.#changed(tail, this.#at.host.engine.found())
    if (!changed && !this.#at.locks.hasAnyIn(tail, owner)) return
    const { start, end } = boundsOf(tail)
    for (const [number, part] of chunked.parts)
      if (part.high >= start && part.low < end) await this.#validateRows(tail, number, chunked, replica, owner)
  }

  async #validateRows(
    tail: SpanCheck,
    number: number,
    chunked: Chunked,
    replica: PartitionReplica,
    owner: OwnerId,
  ): Promise<void> {
    const { host } = this.#at
    const { engine } = host
    const keys: Uint8Array[] = []
    const there = await this.#readChunk(replica, chunked, number, (writes) => {
      const read = new WriteSetReader(writes)
      while (read.next()) keys.push(writes.slice(read.keyStart, read.keyEnd))
    })
    if (!there) throw new Misrouted(undefined)
    const found = engine.found()
    const { start, end } = boundsOf(tail)
    for (let i = 0; i < keys.length; i++) {
      const text = keyText(keys[i], 0, keys[i].length)
      if (text < start || text >= end) continue
      while (engine.get(keys[i], maxTimestamp, found) === WAIT) await found.ready()
      if (found.timestamp > tail.at || this.#at.locks.isWrittenByOther(owner, keys[i])) throw contestedInsert(keys[i])
      if (i % knobs.largeCommitSliceKeys === knobs.largeCommitSliceKeys - 1)
        await host.io.scheduler.pace('validating a large commit', 'urgent')
    }
  }
}

function boundsOf(span: Span): { start: string; end: string } {
  return { start: keyText(span.start, 0, span.start.length), end: keyText(span.end!, 0, span.end!.length) }
}
