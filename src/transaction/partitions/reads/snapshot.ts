/**
 * Reads at one MVCC snapshot in a cluster: from the engine where this node holds the lease or a read lease, otherwise from
 * fetched batches.
 *
 * The first leaseholder that is read, or its read lease, gives the timestamp. A version slightly above it on another node may be older in
 * real time (the uncertainty interval). The snapshot then moves up to that version, if nothing it has read has changed.
 * A reader that could not restart otherwise gets a certain snapshot before its first read: one above all leaseholders' clocks.
 */
import {
  DbError,
  knobs,
  probe,
  ROW,
  type Step,
  storageIds,
  storageOfKey,
  type Timestamp,
  WAIT,
} from '../../../base/index.ts'
import { covers, coversSpan, type PartitionReplica, uncertaintyMicros } from '../../../replication/index.ts'
import type { Span } from '../../../storage/index.ts'
import { ReadSet, type ReadSpan } from '../../read-set.ts'
import { conflict, rerunStatement, storageEnd } from '../../transaction.ts'
import { ByteCache } from '../byte-cache.ts'
import type { ClusterTransaction } from '../cluster-transaction.ts'
import { Regroup } from '../misrouted.ts'
import { chooseTimestamp, type ReadAnswer } from '../requests.ts'
import { validateOperation } from '../routing.ts'
import type { Barrier } from './barrier-gateway.ts'
import type { Page } from './cluster-cursor.ts'
import { isFinalHere } from './final-here.ts'
import { FinalSpans } from './read-barrier.ts'
import { ReadLeaseView } from './read-lease-view.ts'
import { intersect } from './scan-part.ts'

/** In place of a node's id: the timestamp is not a reading of one node's clock. */
const chosenByLease = 0xffff_ffff

export class Snapshot {
  at: Timestamp = chooseTimestamp
  uncertainTo: Timestamp = 0
  /** The node that chose the timestamp, or 0. */
  chosenBy = 0
  /** The timestamp as it was chosen, before any move. */
  chosenAt: Timestamp = 0
  /** The timestamp lies in the past, so followers may serve it. */
  stale = false
  /** The newest uncertain version that any fetch has met. Moving there at once saves a refresh per version. */
  newestUncertain: Timestamp = 0
  /** Validated when the snapshot moves, and at a serializable commit. */
  readonly reads = new ReadSet()
  readonly #transaction: ClusterTransaction
  /** This node's clock when the timestamp was chosen. */
  #observed: Timestamp = 0
  /** It must be certain although its statement could restart. */
  needsCertainty: boolean
  /** A read or a client relies on the timestamp. */
  #isUsed = false
  /** At or above every commit that was acknowledged before the statement began, or 0. */
  #bound: Timestamp = 0
  #rows: ByteCache<ReadAnswer> | undefined
  #pages: ByteCache<Page> | undefined
  /** The read barriers that were passed, and the spans that they have made final here. All hold only for `at`. */
  #barriers: Map<readonly Span[], Barrier> | undefined
  /** The statement whose tables are all final here. */
  #localStatement = -1
  /** The statement that has no locking clause. */
  #plainStatement = -1
  #leases: ReadLeaseView | undefined
  #final: FinalSpans | undefined
  /** The barrier's spans are in `reads` whole, so that single keys need not be. */
  #tracksSpans = false
  /** Local reads that have each checked a lease. */
  #checkedReads = 0
  /** Checks of a whole span that have failed. Each doubles the reads before the next. */
  #failedSpans = 0

  constructor(transaction: ClusterTransaction) {
    this.#transaction = transaction
    this.needsCertainty = transaction.metUncertainty
    transaction.metUncertainty = false
  }

  get rows(): ByteCache<ReadAnswer> {
    return (this.#rows ??= new ByteCache())
  }

  get pages(): ByteCache<Page> {
    return (this.#pages ??= new ByteCache())
  }

  get leases(): ReadLeaseView | undefined {
    const { usesReadLeases, store } = this.#transaction
    return this.stale || !usesReadLeases ? undefined : (this.#leases ??= new ReadLeaseView(store, this))
  }

  get isCertain(): boolean {
    return this.chosenBy !== 0 && this.uncertainTo <= this.at
  }

  /** Whether it has to become certain before its first read. The node's own transactions retry instead. */
  get isUnproven(): boolean {
    if (this.#isUsed || this.isCertain) return false
    const { run, owner } = this.#transaction
    return this.needsCertainty || (!run.rerunnable && owner.id !== 0)
  }

  /** Takes the clock of a node that holds every lease. A transaction's snapshot begins with its first statement. */
  noteBound(clock: Timestamp): void {
    if (this.#transaction.statement > 0) this.#bound ||= clock
  }

  /** See `OwnedTransaction.fixSnapshot`. */
  fix(now: boolean): Step {
    if (this.#isUsed && !this.isCertain && !this.needsCertainty && this.#transaction.run.rerunnable) this.#fail()
    this.needsCertainty = true
    return now || this.#transaction.isolation !== 'read committed' ? this.prepare(now, now) : ROW
  }

  /**
   * Call before a read: ROW or WAIT.
   * @param now false if a request follows, whose response brings the clock of a sole leaseholder
   * @param insists no read follows that would keep the snapshot from moving past later writes
   */
  prepare(now: boolean, insists = false): Step {
    if (!this.isUnproven) return ROW
    const { store, pending } = this.#transaction
    const name = `clocks ${this.#transaction.statement}`
    let at = pending.byName.has(name) ? 0 : this.#bound || this.#ownBound() || (this.leases?.bound() ?? 0)
    if (at === 0) {
      if (!now && this.chosenBy === 0 && store.oneLeader && !store.leadsAll && !pending.byName.has(name)) return ROW
      const round = pending.get(name, () => (insists ? store.clockRounds.readOrWait() : store.clockRounds.read()))
      if (round === undefined) return WAIT
      at = round.value
    }
    this.#isUsed = true
    if (at === 0) {
      probe('snapshotStaysUncertain')
      this.chooseHere()
      return ROW
    }
    this.choose(at, chosenByLease)
    this.#moveTo(at)
    this.uncertainTo = this.at
    return ROW
  }

  #ownBound(): Timestamp {
    const { leadsAll, leaseholder, clock } = this.#transaction.store
    // The check visits every partition, which background work on an idle node must not do.
    if (this.#transaction.owner.id === 0 && !this.needsCertainty) return 0
    return leadsAll && leaseholder.leasedSpans.isWhole ? clock.next() : 0
  }

  /** Sets the timestamp, unless it is set. */
  choose(at: Timestamp, node: number): void {
    if (this.chosenBy !== 0) return
    this.at = this.chosenAt = at
    this.chosenBy = node
    this.uncertainTo = this.stale || (this.#bound > 0 && this.#bound <= at) ? at : at + uncertaintyMicros
    const { clock, nodeId } = this.#transaction.store
    clock.observe(at)
    this.#observed = node === nodeId ? at : clock.last
  }

  chooseHere(): void {
    const { clock, nodeId } = this.#transaction.store
    if (this.chosenBy !== 0) return
    this.#bound ||= this.#ownBound()
    this.choose(clock.next(), nodeId)
  }

  /** @param leader the node that leads all partitions, if one does: no version is uncertain then */
  chooseByLease(at: Timestamp, leader: number | undefined): void {
    this.choose(at, leader ?? chosenByLease)
    this.uncertainTo = leader === undefined ? this.#transaction.store.clock.next() + uncertaintyMicros : at
  }

  /** Chooses the timestamp for a read from a partition that this node leads. */
  chooseAsLeader(): void {
    if (this.chosenBy === 0) this.leases?.chooseAsLeader()
    this.chooseHere()
  }

  barrierOver(spans: readonly Span[]): Barrier | undefined {
    return this.#barriers?.get(spans)
  }

  /**
   * Returns false if the snapshot has to become certain, and pass the barrier again.
   * @param statement the one whose tables the barrier covers, if it covers all
   */
  adopt(barrier: Barrier, statement: number | undefined): boolean {
    if (barrier.chosenBy !== 0) this.choose(barrier.at, barrier.chosenBy)
    if (barrier.chosenBy === 0 || this.at !== barrier.at) return true
    if (this.isUnproven) return false
    if (barrier.local && statement !== undefined) this.#localStatement = statement
    if (this.barrierOver(barrier.spans) !== undefined) return true
    // Coarser reads fail a refresh more often. Only a function that reads other tables could still cause one.
    const isFirst = this.#final === undefined
    this.#tracksSpans =
      (isFirst || this.#tracksSpans) && barrier.local && this.#transaction.isolation === 'read committed'
    if (this.#tracksSpans) for (const span of barrier.spans) this.trackSpan(span)
    this.#barriers = (this.#barriers ?? new Map()).set(barrier.spans, barrier)
    this.#final ??= new FinalSpans()
    for (const [replica, spans] of barrier.replicas) this.#final.add(replica, spans)
    this.#isUsed = true
    return true
  }

  readsLocally(statement: number): boolean {
    return this.#localStatement === statement || (this.#plainStatement === statement && this.leases?.coversAll === true)
  }

  notePlainReads(statement: number): void {
    this.#plainStatement = statement
  }

  /** See `Transaction.shareSnapshot`. */
  share(spans: readonly Span[]): Timestamp | undefined {
    if (this.barrierOver(spans)?.certain !== true) return undefined
    for (const span of spans) this.trackSpan(span)
    return this.at
  }

  /** Returns the first part of a scan if a barrier has made it final here. It is tracked as read. */
  finalPart(span: Span, reverse: boolean): Span | undefined {
    if (this.#final === undefined) return undefined
    const { store } = this.#transaction
    const edge = store.edge(span, reverse)
    const part = this.#final.part(store.host.replicaFor(edge), edge, span)
    if (part === undefined) return undefined
    store.leaseholder.leases.requireKept(this.at)
    if (!this.#tracksSpans) this.trackSpan(part)
    return part
  }

  /** Whether a barrier has made a part of one replica final. */
  hasPassedBarrier(replica: PartitionReplica, part: Span): boolean {
    const final = this.#final?.find(replica, part.start)
    return final !== undefined && coversSpan(final, part)
  }

  /** Returns the spans that the engine holds, at this moment, with every version of the snapshot. */
  finalSpans(): Span[] {
    this.#transaction.store.leaseholder.leases.requireKept(this.at)
    return this.#final?.all() ?? []
  }

  #isFinal(key: Uint8Array): boolean {
    const final = this.#final
    if (final === undefined) return false
    return final.hasAgain(key) || final.find(this.#transaction.store.host.replicaFor(key), key) !== undefined
  }

  /**
   * Counts a local read. After several, one check of the lease covers the key's storage within its partition, unless a write to
   * that is undecided. Later reads there go straight to the engine.
   */
  noteCheckedRead(key: Uint8Array): void {
    if (++this.#checkedReads < knobs.leaseChecksPerSpan * 2 ** this.#failedSpans || this.stale || this.#tracksSpans)
      return
    this.#checkedReads = 0
    const replica = this.#transaction.store.host.replicaFor(key)
    const storage = storageOfKey(key)
    if (replica === undefined || storage < storageIds.firstUser || !covers(replica.partition, key)) return
    const span = intersect({ start: storageEnd(storage - 1), end: storageEnd(storage) }, replica.partition)
    if (!isFinalHere(this.#transaction, span)) return void this.#failedSpans++
    probe('leaseCheckedForSpan')
    this.#final ??= new FinalSpans()
    this.#final.add(replica, [span])
  }

  /** Whether this node can read the key without a request. */
  isLocal(key: Uint8Array): boolean {
    return this.isLocalWithoutReadLease(key) || this.leases?.replicaFor(key) !== undefined
  }

  /** Unlike `isLocal`, it never chooses the timestamp. */
  isLocalWithoutReadLease(key: Uint8Array): boolean {
    const { leaseholder } = this.#transaction.store
    if (this.#isFinal(key) || leaseholder.leases.serves(key, this.at) !== undefined) return true
    return this.stale && leaseholder.followers.serves(key, this.at) !== undefined
  }

  get(key: Uint8Array): Step {
    const transaction = this.#transaction
    if (this.#isFinal(key)) {
      const { store, found } = transaction
      store.leaseholder.leases.requireKept(this.at)
      if (!this.#tracksSpans) this.track(key, undefined)
      const step = store.engine.get(key, this.at, found)
      return step === WAIT ? transaction.waitFor(found) : step
    }
    for (;;) {
      if (this.isUnproven && this.prepare(this.isLocal(key)) === WAIT) return WAIT
      let step: Step
      let uncertain: Timestamp
      const isServed = this.isLocalWithoutReadLease(key)
      const follower = isServed ? undefined : this.leases?.replicaFor(key)
      if (isServed || follower !== undefined) {
        step = follower === undefined ? this.#readEngine(key) : this.#readFollower(follower, key)
        if (step === WAIT) return WAIT
        uncertain = transaction.found.timestamp
      } else {
        const answer = this.#rows?.get(transaction.text(key))
        if (answer === undefined) {
          transaction.batch.wantRead(key)
          if (transaction.batch.flush() === WAIT) return WAIT
          continue
        }
        step = transaction.give(answer)
        uncertain = answer.uncertain
      }
      if (uncertain <= this.at) {
        this.track(key, undefined)
        if (isServed || follower !== undefined) this.noteCheckedRead(key)
        return step
      }
      if (this.moveUp(uncertain) === WAIT) return WAIT
    }
  }

  #readEngine(key: Uint8Array): Step {
    const transaction = this.#transaction
    const { leaseholder, engine, host } = transaction.store
    const { leases, pending } = leaseholder
    this.chooseAsLeader()
    leases.requireKept(this.at)
    if (!this.stale) host.replicaFor(key)?.load.noteReplicaReads(host.nodeId, 1)
    const limit = this.localLimit()
    const blocking = pending.busy ? pending.blocking(transaction.text(key), this.at, 0, limit) : undefined
    if (blocking !== undefined) return transaction.waitFor(blocking)
    const step = engine.get(key, limit, transaction.found)
    return step === WAIT ? transaction.waitFor(transaction.found) : step
  }

  #readFollower(replica: PartitionReplica, key: Uint8Array): Step {
    const transaction = this.#transaction
    const { leaseholder, engine, host } = transaction.store
    const leases = this.#leases!
    leaseholder.leases.requireKept(this.at)
    host.readLeases.noteRead(replica)
    const wait = leases.hasUndecided(replica) ? leases.blocking(replica, transaction.text(key)) : undefined
    if (wait !== undefined) return transaction.waitUntil(wait)
    const step = engine.get(key, leases.limit, transaction.found)
    return step === WAIT ? transaction.waitFor(transaction.found) : step
  }

  /** The end of the uncertainty interval on this node. */
  localLimit(): Timestamp {
    return this.#transaction.store.leaseholder.leases.uncertainty.limit(this.at, this.uncertainTo, this.#observed)
  }

  /** Returns an uncertain version's timestamp in a local span, 0 for none, or -1 for WAIT. */
  uncertainIn(span: Span, limit: Timestamp): Timestamp {
    const { store, found } = this.#transaction
    if (limit <= this.at) return 0
    const step = store.engine.changed(span, this.at, limit, found)
    if (step !== WAIT) return step === ROW ? found.timestamp : 0
    this.#transaction.waitFor(found)
    return -1
  }

  trackSpan({ start, end }: Span): void {
    this.track(start, end ?? storageEnd(storageOfKey(start)))
  }

  track(start: Uint8Array, end: Uint8Array | undefined): void {
    this.#isUsed = true
    // A certain snapshot never moves, and no write relies on a stale one.
    if (!this.isCertain || (this.#transaction.isolation === 'serializable' && !this.stale)) this.reads.add(start, end)
  }

  discardReads(): void {
    this.reads.discardRecent()
    // A scan does not track a cached page again.
    this.#pages = undefined
  }

  /** ROW: moved, read again. Throws rerunStatement or serialization_failure if an earlier read has changed. */
  moveUp(uncertain: Timestamp): Step {
    // A certain snapshot has not tracked its reads, so they could not be validated.
    if (this.isCertain) this.#fail()
    const { pending } = this.#transaction
    const to = Math.max(uncertain, this.newestUncertain)
    const spans = this.reads.spans(this.at)
    try {
      const name = `move ${to} ${spans.length}`
      if (spans.length > 0 && pending.get(name, () => this.#refresh(spans, to)) === undefined) return WAIT
    } catch (error) {
      if (error instanceof DbError && error.code === 'serialization_failure') this.#fail()
      throw error
    }
    probe('snapshotMoved')
    this.#moveTo(to)
    return ROW
  }

  #moveTo(to: Timestamp): void {
    this.at = Math.max(this.at, to)
    this.#transaction.store.clock.observe(to)
    this.#rows = this.#pages = this.#barriers = this.#final = undefined
    this.#localStatement = -1
    this.#tracksSpans = false
  }

  async #refresh(read: readonly ReadSpan[], upTo: Timestamp): Promise<void> {
    const { store, ownerId: owner, id: transaction } = this.#transaction
    const requests = store.groupSpans(read).map(async (spans) => {
      const request = { owner, transaction, upTo, checks: { keys: [], spans, tails: [] }, wait: true }
      try {
        await store.routing.ask(validateOperation, spans[0].start, request, this.#transaction)
      } catch (error) {
        if (!(error instanceof Regroup)) throw error
        await this.#refresh(spans, upTo)
      }
    })
    await Promise.all(requests)
  }

  #fail(): never {
    probe('uncertainReadRestarts')
    this.#transaction.metUncertainty = true
    if (this.#transaction.run.rerunnable) throw rerunStatement
    throw conflict('rows that it read were changed within the clock uncertainty interval')
  }
}
