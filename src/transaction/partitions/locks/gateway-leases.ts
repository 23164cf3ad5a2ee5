/**
 * A gateway holds its locks under a lease, which its responses renew. Gossip needs seconds to declare a node dead, and longer
 * in a larger cluster. So a node at which a lock is contended watches the holder's gateway itself.
 */
import { knobs, probe } from '../../../base/index.ts'
import { serviceEnded } from '../../../cluster/index.ts'
import { type Host, leaseMicros } from '../../../replication/index.ts'
import type { LockOwner, LockTable } from '../../lock-table.ts'

type LeaseHost = Pick<Host, 'nodeId' | 'now' | 'transport' | 'heartbeats' | 'health'>

export class GatewayLeases {
  readonly #host: LeaseHost
  /** By gateway that misses heartbeats: when it last responded through a relay. Monotonic microseconds. */
  readonly #relayedMicros = new Map<number, number>()
  /** Each table's count of refusals in the previous round. */
  readonly #refusals = new WeakMap<LockTable, number>()

  constructor(host: LeaseHost) {
    this.#host = host
  }

  /** Call in each heartbeat round while the result matters. */
  hasExpired(gateway: number): boolean {
    const host = this.#host
    host.heartbeats.monitor(gateway)
    const silentMicros = host.heartbeats.silentMicros(gateway)
    if (silentMicros < leaseMicros || host.health.isIsolated) return false
    // Only the direct link may be broken.
    host.transport.request(gateway, serviceEnded, new Uint8Array(0), knobs.gatewayLeaseMicros / 1000).then(
      () => this.#relayedMicros.set(gateway, host.now()),
      () => {},
    )
    return Math.min(silentMicros, host.now() - (this.#relayedMicros.get(gateway) ?? 0)) > knobs.gatewayLeaseMicros
  }

  /**
   * Returns the gateways whose lease has expired and whose locks are in another transaction's way.
   * @param owners by "node:id"
   */
  blockers(table: LockTable, owners: ReadonlyMap<string, LockOwner>): number[] {
    const wasRefused = table.refusals !== (this.#refusals.get(table) ?? 0)
    this.#refusals.set(table, table.refusals)
    if (owners.size === 0) return []
    const byGateway = Map.groupBy(owners, ([name]) => Number.parseInt(name, 10))
    const expired = [...byGateway].filter(([gateway]) => this.hasExpired(gateway))
    if (expired.length === 0) return []
    const holders = new Set(Array.from(table.waits(), ([, holder]) => holder))
    const blocking = expired.filter(([, own]) => wasRefused || own.some(([, owner]) => holders.has(owner)))
    if (blocking.length > 0) probe('gatewayLeaseExpired')
    return blocking.map(([gateway]) => gateway)
  }
}
