/**
 * The leaseholder's side of parallel commits (docs/protocols.md): it stages all of a transaction's shares that it leads in
 * one step, and as the anchor's leaseholder it recovers the outcome from the staged prepares.
 */
import { maxTimestamp, probe, type Timestamp } from '../../../base/index.ts'
import { stampSet, WriteSetBuilder } from '../../../encoding/index.ts'
import type { PartitionReplica } from '../../../replication/index.ts'
import { compareKeys } from '../../../storage/index.ts'
import { conflict } from '../../transaction.ts'
import { encodeStage, keysOf, type RecordEntry } from '../entry.ts'
import type { Leaseholder } from '../leaseholder.ts'
import { Misrouted, OutcomeUnknown } from '../misrouted.ts'
import { commitTimestampOf, type Prepared } from '../partition-state.ts'
import { isUnknown, type Resolution } from '../recovery/resolution.ts'
import {
  type Checks,
  type ProbeRequest,
  type StageRequest,
  type StageShare,
  undecided,
  type Validity,
} from '../requests.ts'
import { probeOperation, type Routing } from '../routing.ts'
import { isJointCommit, isWhole, parallelCarrier } from './commit-paths.ts'

const notStaged: Validity = { timestamp: 0, validTo: 0 }

interface Part {
  readonly share: StageShare
  readonly written: readonly string[]
  readonly replica: PartitionReplica
  /** Without a cached fence. */
  readonly checks: Checks
}

export class Staging {
  routing!: Routing
  resolution!: Resolution
  readonly #at: Leaseholder

  constructor(leaseholder: Leaseholder) {
    this.#at = leaseholder
  }

  /** A timestamp of 0, and any error but statement_completion_unknown, mean that some share will never be staged. */
  async stage(request: StageRequest, turn: { readonly givenUp: boolean }): Promise<Validity> {
    const { host, leases } = this.#at
    const written = request.shares.map(({ writes }) => {
      if (writes === undefined) return []
      const { keys, first } = keysOf(writes, 0)
      host.replicaFor(first)?.load.noteCommit(leases.origin, keys)
      return keys
    })
    for (;;) {
      if (turn.givenUp) throw conflict('recovery intervened before it was prepared')
      const parts = this.#partsOf(request, written)
      const carrier = host.engine.stalled ? host.engine.unstalled() : parallelCarrier(host, request, stagedOf(parts))
      if (carrier instanceof Promise) {
        await carrier
        continue
      }
      const wait = this.#check(request, parts)
      if (wait === undefined)
        return await (carrier ? this.#proposeShared(request, parts, carrier) : this.#propose(request, parts))
      await wait
    }
  }

  /** Commits all shares with one entry in the carrier's log. */
  async #proposeShared(request: StageRequest, parts: readonly Part[], carrier: PartitionReplica): Promise<Validity> {
    const { host, leases, pending, commits, locks } = this.#at
    const rows = stagedOf(parts).map(({ replica, share }) => ({ replica, set: share.writes! }))
    for (const { replica, set } of rows) leases.requireSpace(replica, set)
    const timestamp = host.clock.next()
    for (const { share, replica, checks } of parts)
      if (checks !== share.checks) commits.fences.noteUse(replica, timestamp)
    for (const { replica, set } of rows) {
      stampSet(new DataView(set.buffer, set.byteOffset, set.length), 0, timestamp)
      if (replica !== rows[0].replica) rows[0].replica.load.partners.add(replica.partition.id)
    }
    const keys = parts.flatMap(({ written }) => written)
    await pending.propose(carrier, host.sharedLogs.entryFor(carrier, rows), request.transaction, timestamp, keys)
    locks.releaseCommitted(request.owner)
    return { timestamp, validTo: timestamp }
  }

  /** Throws Misrouted unless this node leads the first share, and Regroup if the gateway has misplaced another. */
  #partsOf(request: StageRequest, written: readonly (readonly string[])[]): Part[] {
    const { leases, machine, commits } = this.#at
    const { transaction, shares, started = 0 } = request
    const first = leases.serving(shares[0].key, started)
    const replicas = new Set<PartitionReplica>()
    return shares.map((share, i) => {
      if (leases.serves(share.key, 0) === undefined) throw leases.regroup(first)
      const replica = leases.writable(share.key, written[i])
      if (replicas.has(replica) || machine.state(replica).hasOtherShare(transaction, share.key))
        throw leases.regroup(replica)
      replicas.add(replica)
      commits.requireUnfenced(replica, request)
      const checks = commits.fences.without(replica, share.checks)
      leases.inside(replica, checks)
      return { share, written: written[i], replica, checks }
    })
  }

  #check({ owner, transaction }: StageRequest, parts: readonly Part[]): Promise<void> | undefined {
    const { commits, validator, tokens } = this.#at
    for (const { share, written, replica, checks } of parts) {
      const wait =
        tokens.check(replica, written.at(-1)) ??
        commits.fences.check(replica, share.checks) ??
        validator.check({ owner, transaction, checks }, written, maxTimestamp)
      if (wait !== undefined) return wait
    }
    return undefined
  }

  async #propose(request: StageRequest, parts: readonly Part[]): Promise<Validity> {
    const { host, leases, pending, commits, holds, locks } = this.#at
    const { owner, transaction, anchor, participants, windowMicros } = request
    const staged = stagedOf(parts)
    for (const { share, replica } of staged) if (share.writes) leases.requireSpace(replica, share.writes)
    const timestamp = host.clock.next()
    const ceiling = Math.min(...parts.map(({ replica }) => replica.leaseCeiling(timestamp)))
    if (ceiling === 0) throw new Misrouted(undefined)
    const validTo = host.liveness.reserve(Math.min(ceiling, timestamp + windowMicros))
    for (const { share, replica, checks } of parts)
      if (checks !== share.checks) commits.fences.noteUse(replica, validTo)
    const held = parts.map(({ checks }) => checks)
    if (validTo > timestamp) holds.add(transaction, held, validTo)
    const isSole = staged.length > participants.length
    const isJoint = isJointCommit(request, staged, validTo - timestamp)
    const positions = staged.map(({ replica }) => ({
      partition: replica.partition.id,
      index: replica.raft.lastIndex + 1,
    }))
    const results = await Promise.allSettled(
      staged.map(({ share: { key, writes = new WriteSetBuilder().finish(0) }, written, replica }, i) => {
        const staging = { key, validTo, participants: compareKeys(key, anchor) === 0 ? participants : [] }
        const installed = isJoint ? pending.toAnnounce(replica) : []
        const announced = installed.map((one) => one.transaction)
        const joint = isJoint ? { announced, siblings: positions.toSpliced(i, 1) } : undefined
        const fields = { transaction, gateway: owner.node, anchor, staging, writes }
        const entry = encodeStage(replica, fields, timestamp, joint)
        return pending.propose(replica, entry, transaction, timestamp, written, installed)
      }),
    )
    if (results.some((one) => (one.status === 'fulfilled' ? one.value !== timestamp : !isUnknown(one.reason))))
      return notStaged
    if (results.some(({ status }) => status === 'rejected')) throw new OutcomeUnknown()
    if (isSole) {
      this.#finish({ transaction, timestamp, anchor, participants }, staged)
      locks.releaseCommitted(owner)
    }
    if (isWhole(request, staged)) host.sharedLogs.noteJointCommit(staged.map(({ replica }) => replica))
    return { timestamp, validTo }
  }

  /** Ends a transaction that has committed with all its shares here. */
  #finish(record: RecordEntry, parts: readonly Part[]): void {
    const { machine, settlement } = this.#at
    const shares = parts.flatMap(({ replica }) => {
      const prepared = replica.removed ? undefined : machine.state(replica).prepared.get(record.transaction)
      return prepared?.isInstalled ? { replica, prepared } : []
    })
    if (shares.length === parts.length) settlement.add({ record, shares })
    else this.resolution.background(this.resolution.record(record))
  }

  /** Returns the validity of a staged share. If there is none, a later one will have a timestamp above `request.above`. */
  async probe({ transaction, key, above }: ProbeRequest): Promise<Validity> {
    const { leases, pending, machine } = this.#at
    for (;;) {
      const replica = leases.serving(key, above)
      const flight = pending.awaitProposal(transaction, replica)
      if (flight === undefined) return machine.state(replica).validityOf(transaction, key) ?? notStaged
      await flight
    }
  }

  /**
   * Decides a transaction whose anchor is staged here, and returns as `Commits.outcome` does.
   * @param fence abort it unless it has committed
   */
  async recover({ transaction, timestamp, anchor, staging }: Prepared, fence: boolean): Promise<Timestamp> {
    const { validTo, participants } = staging!
    const above = fence ? validTo : 0
    const probes = participants.map((key) => this.routing.ask(probeOperation, key, { transaction, key, above }))
    // One missing share decides, even if another partition is unavailable.
    const results = await Promise.allSettled(probes)
    const shares = results.flatMap((one) => (one.status === 'fulfilled' ? one.value : []))
    const committed = commitTimestampOf([{ timestamp, validTo }, ...shares])
    if (committed > 0) {
      await Promise.all(probes)
      probe('stagedCommitRecovered')
      return await this.resolution.record({ transaction, timestamp: committed, anchor, participants })
    }
    if (!fence) return undecided
    probe('stagedCommitAborted')
    // A share is also missing once it is resolved or settled. The record or announcement then precedes this abort, and prevails.
    await this.#at.commits.resolve({ transaction, timestamp: 0, key: anchor })
    const outcome = await this.#at.commits.outcome({ transaction, key: anchor, fence })
    if (outcome === 0)
      this.resolution.abort(
        transaction,
        participants.map((key) => ({ key })),
      )
    return outcome
  }
}

/** A leaseholder that only checks stages an empty first share. */
function stagedOf(parts: readonly Part[]): Part[] {
  return parts.filter(({ share }, i) => i === 0 || share.writes !== undefined)
}
