/** Measures this node's disk, CPU, load and sync state, and gossips them as its host status. */
import { version } from '../../base/index.ts'
import {
  type HostRole,
  type HostState,
  type HostStatus,
  hostKey,
  type IdentifierAllocator,
  type Json,
  type Membership,
  predictedMs,
} from '../../cluster/index.ts'
import type { Host, PartitionReplica } from '../../replication/index.ts'
import type { Admission } from './admission.ts'
import { rateCpu } from './cpu-rating.ts'
import type { IdentifierSupply } from './identifier-supply.ts'

export interface StatusOptions {
  readonly host: Host
  readonly membership: Membership
  readonly directory: string
  readonly storesOnDisk?: number
  readonly role?: HostRole
  readonly allocator: IdentifierAllocator
  readonly supply: IdentifierSupply
  readonly admission: Admission
  readonly lastCommit: () => number
  readonly busyReplicas: () => Iterable<PartitionReplica>
}

/** A node turns read-only below this share of free space, or below `maxHeadroom` if that is less. */
const headroom = 0.05
const maxHeadroom = 4 * 2 ** 30
/** It takes writes again at this multiple of the headroom. */
const recovery = 1.5
/** Larger reports come from simulated or elastic file systems, and would dwarf real disks. */
const maxFreeBytes = 2 ** 46
/** A replica that stays behind its leader's gossiped index for this long is out of sync. */
const lagMicros = 3_000_000
const maxLoads = 64
const maxRanges = 8

export class StatusPublisher {
  status: HostStatus
  readonly #options: StatusOptions
  /** The replicas that were behind their leader's gossiped index when they were last looked at. */
  readonly #lagging = new Map<PartitionReplica, { readonly index: number; readonly since: number }>()
  readonly #cpuRating: number
  #published: HostStatus | undefined
  #publishedMicros = 0
  /** Undefined until the first update. */
  #freeBytes: number | undefined

  constructor(options: StatusOptions) {
    this.#options = options
    this.#cpuRating = rateCpu(options.host.io.clock)
    this.status = this.#measure()
  }

  async update(): Promise<void> {
    const { host, membership, directory, storesOnDisk = 1 } = this.#options
    this.#freeBytes = Math.min(maxFreeBytes, Math.floor((await host.io.disk.freeBytes(directory)) / storesOnDisk))
    const status = (this.status = this.#measure())
    const last = this.#published
    const key = hostKey(host.nodeId)
    const value = status as unknown as Json
    // Lazy news shares the pings, so each node publishes less often in a larger cluster.
    const isDue = host.now() - this.#publishedMicros > Math.max(3, membership.present.length / 5) * 1e6
    if (status.state !== last?.state) {
      if (last !== undefined) host.io.log.info('host-state', { state: status.state })
      if (status.state === 'inactive') membership.resync()
      membership.publish(key, value)
    } else if (isDue && differs(last, status)) membership.publishLazily(key, value)
    else return
    this.#published = status
    this.#publishedMicros = host.now()
  }

  #measure(): HostStatus {
    const { host, membership, role, allocator, supply, lastCommit, storesOnDisk = 1 } = this.#options
    const { fileBytes = 0, backend } = host.engine.stats()
    const usedBytes = host.log.stats().bytes + (backend?.bytes ?? fileBytes)
    const freeBytes = this.#freeBytes ?? 0
    const least = Math.min(maxHeadroom / storesOnDisk, headroom * (usedBytes + freeBytes))
    if (this.#freeBytes !== undefined) host.nearlyFull = freeBytes < least * (host.nearlyFull ? recovery : 1)
    const loads = [...this.#options.busyReplicas()]
      .map(({ serving, partition, load }) => [partition.id, serving ? Math.round(load.rate ?? 0) : 0])
      .filter(([, rate]) => rate > 0)
      .sort((a, b) => b[1] - a[1])
    const ranges = allocator.ranges.map(({ first, end }) => [first, end] as const)
    return {
      incarnation: membership.self.incarnation,
      state: this.#state(),
      version,
      role,
      usedBytes,
      freeBytes,
      cpuRating: this.#cpuRating,
      coordinate: membership.coordinate(host.nodeId),
      loads: Object.fromEntries(loads.slice(0, maxLoads)),
      load: loads.reduce((sum, [, rate]) => sum + rate, 0),
      ...(host.directory.isOnDemand && {
        replicas: host.replicas.size,
        leases: host.idle.leases,
      }),
      ranges: ranges.slice(0, maxRanges),
      reserve: supply.reserve,
      lastCommit: lastCommit(),
    }
  }

  #state(): HostState {
    const { host, admission } = this.#options
    if (admission.state === 'proposal') return 'proposal'
    const lagging = [...new Set([...this.#lagging.keys(), ...host.idle.due('lag')])].filter((one) => this.#lags(one))
    if (admission.state === 'unknown' || !host.clockGuard.trusted) return 'inactive'
    if (host.full) return 'read'
    return lagging.length > 0 ? 'inactive' : 'write'
  }

  #lags(replica: PartitionReplica): boolean {
    const { host } = this.#options
    const known = this.#lagging.get(replica)
    if (known !== undefined && replica.applied < known.index && !replica.removed)
      return host.now() - known.since > lagMicros
    this.#lagging.delete(replica)
    const route = replica.removed ? undefined : host.router.byId(replica.partition.id)
    if (route?.nodes.includes(host.nodeId) && replica.applied < route.index)
      this.#lagging.set(replica, { index: route.index, since: host.now() })
    return false
  }
}

function differs(a: HostStatus, b: HostStatus): boolean {
  const changed = (x: number, y: number, least: number): boolean => Math.abs(x - y) > Math.max(least, x / 20)
  const [from, to] = [a.coordinate, b.coordinate]
  const moved = from && to ? predictedMs(from, to) - from.height - to.height + Math.abs(from.height - to.height) : 0
  return (
    (from === undefined) !== (to === undefined) ||
    moved > 1 ||
    a.lastCommit !== b.lastCommit ||
    a.reserve !== b.reserve ||
    a.replicas !== b.replicas ||
    a.leases !== b.leases ||
    `${a.ranges}` !== `${b.ranges}` ||
    changed(a.load, b.load, 0) ||
    changed(a.usedBytes, b.usedBytes, 1 << 20) ||
    changed(a.freeBytes, b.freeBytes, 1 << 20)
  )
}
