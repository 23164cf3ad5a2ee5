/**
 * The undecided writes that reads, locks and commits of the same keys must wait for: entries that are proposed but not yet
 * applied, prepared transactions (prepared-keys.ts), and large commits from their registration to their end.
 */
import { probe, type Timestamp } from '../../../base/index.ts'
import { type Host, kindSharedWrite, type Outcome, type PartitionReplica } from '../../../replication/index.ts'
import type { Span } from '../../../storage/index.ts'
import { keyText } from '../../buffer/key-text.ts'
import {
  encodeEntry,
  isPrepare,
  kindChunk,
  kindFence,
  kindJoint,
  kindSettle,
  kindWrite,
  settleEntry,
} from '../entry.ts'
import type { Applied, TransactionMachine } from '../machine.ts'
import { Misrouted, OutcomeUnknown } from '../misrouted.ts'
import type { Prepared } from '../partition-state.ts'
import type { AttemptId } from '../requests.ts'
import type { Chunked } from './chunks.ts'
import type { PreparedKeys } from './prepared-keys.ts'

export interface Blocking {
  readonly transaction: number
  readonly timestamp: Timestamp
  /** It waits for no other transaction, so any may wait for it. */
  readonly waitsForNobody?: boolean
  ready(): Promise<void>
}

/** Only later transactions wait for earlier ones, which rules out deadlocks. */
export function mayWait(transaction: number, blocking: Blocking): boolean {
  return transaction > blocking.transaction || blocking.waitsForNobody === true
}

/** A write whose outcome others can wait for. */
export class Undecided {
  readonly #waiters: (() => void)[] = []
  #done = false

  ready(): Promise<void> {
    if (this.#done) return Promise.resolve()
    return new Promise((done) => this.#waiters.push(done))
  }

  end(): void {
    this.#done = true
    this.wake()
  }

  /** Makes its waiters check again. */
  wake(): void {
    for (const done of this.#waiters.splice(0)) done()
  }
}

/** A write in flight. `keys` are those of one entry, or the staged chunks of a large commit. */
export class Flight<Keys> extends Undecided implements Blocking {
  readonly transaction: number
  readonly timestamp: Timestamp
  readonly keys: Keys
  readonly replica: PartitionReplica
  waitsForNobody = false
  /** The log index of its entry. */
  index = 0

  constructor(transaction: number, timestamp: Timestamp, keys: Keys, replica: PartitionReplica) {
    super()
    this.transaction = transaction
    this.timestamp = timestamp
    this.keys = keys
    this.replica = replica
  }
}

class Proposal extends Flight<readonly string[]> {
  sinceMicros = 0
  isOverdue = false
  /** Tells the proposer that the outcome is unknown. The entry may still be applied. */
  giveUp!: () => void
}

const ignore = (): void => {}
const none: readonly never[] = []

export class PendingWrites {
  readonly #host: Pick<Host, 'now' | 'sharedLogs'>
  readonly #machine: TransactionMachine
  readonly #prepared: PreparedKeys
  /** In the order of proposal. */
  readonly #inFlight = new Set<Proposal>()
  readonly #inFlightKeys = new Map<string, Proposal>()
  readonly #large = new Set<Flight<Chunked>>()
  readonly #fences = new Set<Proposal>()

  constructor(host: Pick<Host, 'now' | 'sharedLogs'>, machine: TransactionMachine) {
    this.#host = host
    this.#machine = machine
    this.#prepared = machine.prepared
  }

  /**
   * Returns another transaction's undecided write to the key, at or below the timestamp.
   * @param preparedTo a read's uncertainty limit: a prepared transaction may have committed on another node already
   */
  blocking(text: string, at: Timestamp, transaction: number, preparedTo = at): Blocking | undefined {
    if (this.#inFlightKeys.size > 0) {
      const one = this.#inFlightKeys.get(text)
      if (one !== undefined && one.timestamp <= at && one.transaction !== transaction) return one
    }
    if (this.#prepared.size > 0) {
      const one = this.#prepared.blocking(text, preparedTo, transaction)
      if (one !== undefined) return one
    }
    if (this.#large.size === 0) return undefined
    for (const one of this.#large)
      if (one.timestamp <= at && one.transaction !== transaction && one.keys.has(text)) return one
    return undefined
  }

  /** False if no key is blocked. */
  get busy(): boolean {
    return this.#inFlightKeys.size > 0 || this.#prepared.size > 0 || this.#large.size > 0
  }

  blockingSpan(span: Span, at: Timestamp, transaction: number, preparedTo = at): Blocking | undefined {
    if (this.#inFlight.size === 0 && this.#prepared.size + this.#large.size === 0) return undefined
    const start = keyText(span.start, 0, span.start.length)
    const end = span.end === undefined ? undefined : keyText(span.end, 0, span.end.length)
    const inside = (text: string) => text >= start && (end === undefined || text < end)
    for (const one of this.#inFlight)
      if (one.timestamp <= at && one.transaction !== transaction && one.keys.some(inside)) return one
    const prepared = this.#prepared.blockingSpan(start, end, preparedTo, transaction)
    if (prepared !== undefined) return prepared
    for (const one of this.#large)
      if (one.timestamp <= at && one.transaction !== transaction && one.keys.overlaps(start, end)) return one
    return undefined
  }

  /** Returns another transaction's undecided write to a key of the chunks. */
  blockingChunks(chunked: Chunked): Blocking | undefined {
    for (const one of this.#large) if (one.transaction !== chunked.transaction && chunked.meets(one.keys)) return one
    for (const one of this.#inFlight)
      if (one.transaction !== chunked.transaction && one.keys.some((text) => chunked.has(text))) return one
    return this.#prepared.among(chunked)
  }

  /**
   * Replicates an entry; its keys are in flight until it is applied. Throws Misrouted, statement_completion_unknown.
   * An attached partition first detaches, and the result is 'stale'.
   * @param announced the prepares that the entry announces. For a joint entry, all of `toAnnounce`
   */
  propose(
    replica: PartitionReplica,
    payload: Uint8Array,
    transaction: number,
    timestamp: Timestamp,
    keys: readonly string[],
    announced: readonly Prepared[] = none,
  ): Promise<Applied> {
    const { sharedLogs } = this.#host
    if (replica.isAttached) return sharedLogs.useOwnLogs([replica])!.then(() => 'stale')
    // Commits of other partitions would wait while a large one is applied.
    if (payload[0] === kindChunk) sharedLogs.separate(replica)
    return new Promise((done, fail) => {
      const flight = new Proposal(transaction, timestamp, keys, replica)
      flight.sinceMicros = this.#host.now()
      flight.giveUp = () => fail(new OutcomeUnknown())
      const end = (outcome: Outcome) => {
        this.#land(flight)
        if (outcome.kind === 'applied') done(payload[0] === kindSharedWrite ? timestamp : (outcome.result as Applied))
        else if (outcome.kind === 'dropped') fail(new Misrouted(undefined))
        else fail(new OutcomeUnknown())
      }
      const force = keys.length === 0
      const writesRows = payload[0] === kindWrite || payload[0] === kindSharedWrite || isPrepare(payload)
      const mayFollow = !writesRows || payload[0] === kindJoint || this.#announce(replica, force)
      if (!mayFollow || !replica.propose(payload, transaction, end, force)) {
        fail(new Misrouted(undefined))
        return
      }
      for (const one of announced) one.announcedTerm = replica.raft.term
      flight.index = replica.raft.lastIndex
      this.#inFlight.add(flight)
      if (payload[0] === kindFence) this.#fences.add(flight)
      for (const key of keys) this.#inFlightKeys.set(key, flight)
    })
  }

  /** Whether a fence may have aborted the attempt. Its writes must stay out of the log: replicas forget at different times. */
  mayBeFenced(replica: PartitionReplica, { transaction, started }: AttemptId): boolean {
    const { recent } = this.#machine.state(replica)
    for (const fence of this.#fences) if (fence.transaction === transaction) return true
    return recent.get(transaction) === 0 || (started !== undefined && started <= recent.abortMark)
  }

  /** Returns the prepares that are installed here, and that no entry of this term announces. */
  toAnnounce(replica: PartitionReplica): readonly Prepared[] {
    const { unannounced } = this.#machine.state(replica)
    return unannounced.size === 0 ? none : [...unannounced].filter((one) => one.announcedTerm !== replica.raft.term)
  }

  /** Logs the early installations here, so that every replica has their rows before it applies a later write. */
  #announce(replica: PartitionReplica, force: boolean): boolean {
    const installed = this.toAnnounce(replica)
    if (installed.length === 0) return true
    const announced = installed.map(({ transaction }) => transaction)
    const entry = encodeEntry(kindSettle, replica.partition.generation, settleEntry, { announced, settled: [] })
    if (!replica.propose(entry, 0, ignore, force)) return false
    for (const one of installed) one.announcedTerm = replica.raft.term
    return true
  }

  /** Reports an unknown outcome for proposals that no quorum has acknowledged in time. */
  expire(afterMicros: number): void {
    const now = this.#host.now()
    for (const one of this.#inFlight) {
      if (now - one.sinceMicros < afterMicros) return
      // A committed entry will be applied, however long that takes.
      if (one.isOverdue || one.index <= one.replica.raft.commit) continue
      this.#giveUp(one)
    }
  }

  /** Call while the disk is stalled. A new leader knows the outcomes that this node cannot apply. */
  abandonDeposed(): void {
    for (const one of this.#inFlight) if (!one.isOverdue && !one.replica.serving) this.#giveUp(one)
  }

  #giveUp(flight: Proposal): void {
    flight.isOverdue = true
    probe('proposalOverdue')
    flight.giveUp()
    flight.wake()
  }

  #land(flight: Proposal): void {
    this.#inFlight.delete(flight)
    this.#fences.delete(flight)
    for (const key of flight.keys) if (this.#inFlightKeys.get(key) === flight) this.#inFlightKeys.delete(key)
    flight.end()
  }

  /** Returns a wait if the transaction has an entry in flight in the partition. Throws OutcomeUnknown if that is overdue. */
  awaitProposal(transaction: number, replica: PartitionReplica): Promise<void> | undefined {
    const flight = [...this.#inFlight].find((one) => one.transaction === transaction && one.replica === replica)
    if (flight?.isOverdue) throw new OutcomeUnknown()
    return flight?.ready()
  }

  /** Blocks the keys of a large commit until `endLarge`. */
  beginLarge(flight: Flight<Chunked>): void {
    flight.waitsForNobody = true
    this.#large.add(flight)
  }

  endLarge(flight: Flight<Chunked>): void {
    this.#large.delete(flight)
    flight.end()
  }

  isCommittingLarge(transaction: number): boolean {
    return [...this.#large].some((one) => one.transaction === transaction)
  }

  /** Returns the writes in flight in a partition. */
  flightsOf(replica: PartitionReplica): Flight<unknown>[] {
    return [...this.#inFlight, ...this.#large].filter((one) => one.replica === replica)
  }
}
