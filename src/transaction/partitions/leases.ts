/**
 * Decides whether this node may serve a request: it must hold the lease, and its clock must be past the request's timestamp.
 *
 * One clock per node replaces a timestamp cache per partition. A read at S first moves the clock to S, and commit timestamps
 * come from the same clock, so every commit that is not yet registered lies above every read served.
 */
import { DbError, maxSkewMicros, type Timestamp } from '../../base/index.ts'
import {
  covers,
  coversSpan,
  type Host,
  type LocalNode,
  type PartitionReplica,
  uncertaintyMicros,
} from '../../replication/index.ts'
import { snapshotTooOld } from '../../storage/index.ts'
import { keyText, textKey } from '../buffer/key-text.ts'
import { needsRoom } from '../full-disk.ts'
import { Misrouted, Regroup } from './misrouted.ts'
import { Uncertainty } from './reads/uncertainty.ts'
import { addressOf } from './recovery/token-keys.ts'
import { type Checks, chooseTimestamp, latestTimestamp, type ReadRequest } from './requests.ts'

export type LeaseHost = LocalNode &
  Pick<Host, 'replicaFor' | 'router' | 'routes' | 'clockGuard' | 'liveness' | 'full' | 'leaseSerial' | 'sharedLogs'>

export class Leases {
  /** The gateway of the request that is starting in this step. */
  origin: number
  readonly uncertainty = new Uncertainty()
  readonly #host: LeaseHost

  constructor(host: LeaseHost) {
    this.#host = host
    this.origin = host.nodeId
  }

  /** Returns the replica whose lease covers the key and the timestamp, until the next await. Throws Misrouted. */
  serving(key: Uint8Array, at: Timestamp): PartitionReplica {
    const replica = this.serves(key, at)
    if (replica !== undefined) return replica
    // After a split that this node has yet to apply, the routes no longer lead to its replica.
    const { replicas, router } = this.#host
    const local =
      this.#host.replicaFor(key) ?? [...replicas.values()].find((one) => one.isBacklogged && covers(one.partition, key))
    throw new Misrouted(router.find(key), local?.isBacklogged)
  }

  /** Like `serving`, but returns undefined instead of throwing. */
  serves(key: Uint8Array, at: Timestamp): PartitionReplica | undefined {
    const replica = this.#host.replicaFor(key)
    if (replica === undefined || !covers(replica.partition, key)) return undefined
    if (at > this.#host.clock.last) this.observe(at)
    return replica.holdsLease(this.#host.clock.last) ? replica : undefined
  }

  /** Moves the clock to another node's timestamp. Throws if that is further ahead than clocks may be. */
  observe(at: Timestamp): void {
    if (!this.#host.clockGuard.trusted) return
    if (at > Math.max(this.#host.clockGuard.wallMicros(), this.#host.clock.last) + uncertaintyMicros + maxSkewMicros) {
      throw new DbError('operator_intervention', 'the request timestamp is too far ahead of this node’s clock', {
        hint: 'Check the clocks of the nodes (NTP).',
      })
    }
    this.#host.clock.observe(at)
  }

  chosen(at: Timestamp): Timestamp {
    return at === chooseTimestamp || at === latestTimestamp ? this.#host.clock.next() : at
  }

  /** Returns the end of a request's uncertainty interval here. `arrived` is this node's clock when the request came. */
  uncertaintyLimit(request: Omit<ReadRequest, 'key'>, at: Timestamp, arrived: Timestamp): Timestamp {
    if (request.at <= 0) return at
    return this.uncertainty.limit(at, request.uncertainTo, request.chosenBy === this.#host.nodeId ? at : arrived)
  }

  /** Throws snapshot_too_old if garbage collection has passed the timestamp. */
  requireKept(at: Timestamp): void {
    const { collectedBefore } = this.#host.engine
    if (at > 0 && at < collectedBefore) throw snapshotTooOld(at, collectedBefore)
  }

  /** Like `serving`, for a write to all of the keys. Throws Regroup if they are not in one partition. */
  writable(first: Uint8Array, keys: readonly string[], at: Timestamp = 0): PartitionReplica {
    const replica = this.serving(first, at)
    if (replica.frozen) throw new Misrouted(undefined)
    const { start, end } = replica.partition
    const low = keyText(start, 0, start.length)
    const high = end === undefined ? undefined : keyText(end, 0, end.length)
    for (const key of keys) {
      const isOutside = key < low || (high !== undefined && key >= high)
      if (isOutside && !covers(replica.partition, addressOf(textKey(key)))) throw this.regroup(replica)
    }
    return replica
  }

  /** Returns the error that makes the gateway divide its request by the partition's current span. */
  regroup(replica: PartitionReplica): Regroup {
    return new Regroup(this.#host.routes.routeOf(replica))
  }

  /** Throws Regroup if a check reaches outside the partition. */
  inside(replica: PartitionReplica, { keys, spans, tails }: Checks): void {
    const { partition } = replica
    const inside =
      keys.every(({ key }) => covers(partition, key)) &&
      spans.every((span) => coversSpan(partition, span)) &&
      tails.every((span) => coversSpan(partition, span))
    if (!inside) throw this.regroup(replica)
  }

  /**
   * Throws disk_full if the partition has no free space for a write set, and Misrouted if only this node has none, since
   * another is about to lead. Throws data_corrupted if a damaged SSTable blocks writes.
   */
  requireSpace(replica: PartitionReplica, set: Uint8Array): void {
    const { liveness, log } = this.#host
    const damage = this.#host.engine.damage()
    if (damage !== undefined && needsRoom(set)) throw damage
    if (liveness.allHaveRoom) return
    if (replica.hasRoom) {
      if (log.full) throw new Misrouted(undefined)
      return
    }
    if (!this.#host.full && !replica.hasMajority) return
    if (!log.spent && !needsRoom(set)) return
    const full = replica.voterNodes().filter((node) => !liveness.hasRoom(node))
    throw new DbError('disk_full', 'too few replicas have free disk space to accept writes', {
      detail: `The disks of nodes ${full.join(', ')} are full.`,
      hint: 'Free disk space, or drop or truncate tables. Writes then resume automatically. Reads still work.',
    })
  }
}
