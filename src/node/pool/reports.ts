/**
 * The reporting hierarchy.
 *
 *   node ── load, sizes, observations ──► region leader ── all of its region ──► controller
 *                                                       ◄── directive ──────────
 *
 * A region leader balances its own nodes only while it holds a recent directive.
 */
import type { Membership, NodeId } from '../../cluster/index.ts'
import type { Host, PartitionReplica } from '../../replication/index.ts'
import type { PartitionSizes } from './partition-sizes.ts'
import type { PoolRpc } from './pool-rpc.ts'

export interface PartitionReport {
  readonly id: number
  readonly generation: number
  readonly liveBytes: number
  readonly load: number
  /** The part of the load that moves with the lease. The previous release does not report it. */
  readonly leaseLoad?: number
  readonly origins: readonly (readonly [node: NodeId, load: number])[]
  /** Absent at rest, and in the previous release. */
  readonly commits?: number
  readonly partners?: readonly (readonly [partition: number, rate: number])[]
  /** A key that halves the load, in base64. */
  readonly split?: { readonly key: string; readonly straddled: boolean }
}

interface NodeReport {
  readonly node: NodeId
  /** Committed by its sessions per second. Absent at rest, and in the previous release. */
  readonly transactions?: number
  readonly partitions: readonly PartitionReport[]
  readonly scores: readonly (readonly [node: NodeId, score: number])[]
}

export interface Directive {
  /** The partitions that the controller is changing or aligning. */
  readonly reserved: readonly number[]
}

/** An unchanged report is repeated after the first time. Reports and directives expire after the second. */
const repeatMicros = 5_000_000
const expiryMicros = 12_000_000
/** Reports over which the transaction rate is averaged. */
const rateReports = 4
/** A log write that takes this long counts as a timeout of the node's own disk. */
const slowSyncMicros = 500_000

export class Reports {
  /** On the controller: what region leaders are told. */
  issued: Directive = { reserved: [] }
  readonly #host: Host
  readonly #membership: Membership
  readonly #rpc: PoolRpc
  readonly #sizes: PartitionSizes
  readonly #liveBytes = new WeakMap<PartitionReplica, number>()
  readonly #received = new Map<NodeId, { readonly report: NodeReport; readonly micros: number }>()
  /** The nodes that report here directly. */
  readonly #followers = new Set<NodeId>()
  #sent = { to: 0, text: '', micros: 0 }
  #directive: { readonly value: Directive; readonly micros: number } | undefined
  #syncs = 0
  /** Recent readings of the transaction count, oldest first. */
  readonly #counts: { readonly count: number; readonly micros: number }[] = []

  constructor(host: Host, membership: Membership, rpc: PoolRpc, sizes: PartitionSizes, isController: () => boolean) {
    this.#host = host
    this.#membership = membership
    this.#rpc = rpc
    this.#sizes = sizes
    rpc.on('node report', (report: NodeReport) => {
      this.#followers.add(report.node)
      this.#keep(report)
    })
    rpc.on('region report', (reports: readonly NodeReport[]) => {
      for (const report of reports) {
        this.#followers.delete(report.node)
        this.#keep(report)
      }
      return isController() ? this.issued : null
    })
  }

  get directive(): Directive | undefined {
    const last = this.#directive
    return last && this.#host.now() - last.micros < repeatMicros ? last.value : undefined
  }

  /** The newest report of each partition, by partition. */
  partitions(): Map<number, PartitionReport> {
    return new Map(this.#current().flatMap(({ partitions }) => partitions.map((report) => [report.id, report])))
  }

  /** Transactions per second at all nodes that report here. */
  throughput(): number {
    return this.#current().reduce((sum, { transactions = 0 }) => sum + transactions, 0)
  }

  observations(): [observer: NodeId, subject: NodeId, score: number][] {
    return this.#current().flatMap(({ node, scores }) =>
      scores.map(([subject, score]): [NodeId, NodeId, number] => [node, subject, score]),
    )
  }

  async reportTo(leader: NodeId): Promise<void> {
    const report = this.#measure()
    const sent = { to: leader, text: JSON.stringify(report), micros: this.#host.now() }
    const last = this.#sent
    if (leader === last.to && sent.text === last.text && sent.micros - last.micros < repeatMicros) return
    this.#sent = sent
    await this.#rpc.ask(leader, 'node report', report)
  }

  async reportRegionTo(controller: NodeId): Promise<void> {
    const reports = this.#current().filter(({ node }) => this.#followers.has(node))
    const value = await this.#rpc.ask<Directive>(controller, 'region report', reports)
    if (value !== null) this.#directive = { value, micros: this.#host.now() }
  }

  #keep(report: NodeReport): void {
    // The map stays in the order of arrival.
    this.#received.delete(report.node)
    this.#received.set(report.node, { report, micros: this.#host.now() })
  }

  #current(): NodeReport[] {
    for (const [node, { micros }] of this.#received)
      if (this.#host.now() - micros > expiryMicros) this.#received.delete(node)
    return [...this.#received.values()].map(({ report }) => report)
  }

  #measure(): NodeReport {
    const host = this.#host
    const membership = this.#membership
    const partitions: PartitionReport[] = []
    for (const replica of host.idle.due('reports')) this.#liveBytes.delete(replica)
    for (const replica of host.replicas.values()) {
      const { load, partition } = replica
      if (!replica.serving) continue
      load.measure(host.now())
      if (load.rate === undefined) continue
      if (!this.#liveBytes.has(replica)) this.#liveBytes.set(replica, this.#sizes.liveBytes(replica))
      partitions.push({
        id: partition.id,
        generation: partition.generation,
        liveBytes: this.#liveBytes.get(replica)!,
        load: Math.round(load.rate),
        leaseLoad: Math.round(load.leaseRate),
        origins: rounded(load.origins.byKey),
        commits: Math.round(load.commitRate) || undefined,
        partners: load.partners.byKey.size === 0 ? undefined : rounded(load.partners.byKey),
        split: load.split && { ...load.split, key: Buffer.from(load.split.key).toString('base64') },
      })
    }
    // The smoothed time says nothing about a disk that has had no write since.
    membership.observe(host.nodeId, host.ticker.syncs === this.#syncs || host.ticker.syncMicros < slowSyncMicros)
    this.#syncs = host.ticker.syncs
    const observed = new Set([host.nodeId, ...host.heartbeats.monitored, ...membership.recentlyPinged])
    const scores = [...observed].map((node) => [node, Math.round(membership.unreliability(node) * 100) / 100] as const)
    const transactions = this.#transactionRate() || undefined
    return { node: host.nodeId, transactions, partitions, scores: scores.sort((a, b) => a[0] - b[0]) }
  }

  #transactionRate(): number {
    const last = { count: this.#host.transactions, micros: this.#host.now() }
    if (this.#counts.push(last) > rateReports + 1) this.#counts.shift()
    const [first] = this.#counts
    return first.micros === last.micros
      ? 0
      : Math.round((1e6 * (last.count - first.count)) / (last.micros - first.micros))
  }
}

function rounded(rates: ReadonlyMap<number, number>): [number, number][] {
  return [...rates].map(([key, rate]) => [key, Math.round(rate * 10) / 10])
}
