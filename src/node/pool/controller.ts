/**
 * Runs the pool. Every node has a controller, and does the work of its place in the hierarchy:
 *
 *   any node        reports; splits large partitions, hands over leases when sick or full, ends abandoned changes
 *   region leader   balances load and disks among the nodes of its region
 *   controller      the leader of the first partition: repairs, placement rules, merges, balance between regions
 *
 * The decisions are pure (cluster/placement.ts, cluster/lease-balance.ts), and partition leaders carry them out.
 */
import { DbError, knobs, probe } from '../../base/index.ts'
import {
  busyLoad,
  copysetMigrations,
  LeaseBalance,
  type PlacedPartition,
  type PlacementNode,
  type SpanRule,
} from '../../cluster/index.ts'
import { type Io, PeriodicTask } from '../../io/index.ts'
import { Changes, firstKey, type PartitionReplica, readRoute, repairReplicas } from '../../replication/index.ts'
import { balance, carryOut } from './balancer.ts'
import { ChangeRunner, movesPerNode } from './change-runner.ts'
import { HealthScores } from './health-scores.ts'
import { align, MergePlanner, requiredBoundaries, splitAtBoundaries } from './layout.ts'
import { LoadTrials } from './load-trials.ts'
import { PartitionSizes } from './partition-sizes.ts'
import { PlanningRest } from './planning-rest.ts'
import { type PlannedPartition, type PlanningView, PlanningViews } from './planning-view.ts'
import { PoolMap, type PoolMapOptions } from './pool-map.ts'
import type { PoolRpc } from './pool-rpc.ts'
import { Reports } from './reports.ts'
import { type UnderReplication, underReplication } from './under-replication.ts'

export interface ControllerOptions extends PoolMapOptions {
  readonly io: Io
  readonly rpc: PoolRpc
}

const tickMs = 500
/** Periods in ticks. */
const reportTicks = 2
const balanceTicks = 4
const learnerTicks = 20
const warningTicks = 10
const partitionsPerTick = 5_000
/** Seconds after a change of its lease or span before a partition moves to another copyset. */
const migrationRest = 3
/** Seconds after the last change of a lease or span before the planner may rest. Most rules wait for less. */
const calmAge = 25

export class Controller {
  readonly changes: Changes
  readonly map: PoolMap
  /** By region, as of some seconds ago. */
  regionLeaders: ReadonlyMap<string | undefined, number> = new Map()
  readonly #options: ControllerOptions
  readonly #runner: ChangeRunner
  readonly #sizes: PartitionSizes
  readonly #reports: Reports
  readonly #views: PlanningViews
  readonly #merges: MergePlanner
  readonly #trials: LoadTrials
  readonly #health: HealthScores
  readonly #planningRest = new PlanningRest()
  readonly #warningRest = new PlanningRest()
  readonly #ticker: PeriodicTask
  #ticks = 0
  /** The region leader that this node last chose. */
  #regionLeader = 0
  /** The remedy in the last under-replication warning; undefined while all partitions are fully replicated. */
  #reportedHint: string | undefined
  #repairing = false

  constructor(options: ControllerOptions) {
    const { host, membership, rpc } = options
    this.#options = options
    this.changes = new Changes(host)
    this.map = new PoolMap(options)
    this.#runner = new ChangeRunner(host, this.changes)
    this.#sizes = new PartitionSizes(host, this.changes)
    this.#reports = new Reports(host, membership, rpc, this.#sizes, () => this.leads)
    this.#views = new PlanningViews(host, membership, this.map)
    this.#merges = new MergePlanner(membership)
    this.#trials = new LoadTrials(host, membership)
    this.#health = new HealthScores(membership)
    host.health.onSick = () => this.#handOverLeases()
    this.#ticker = new PeriodicTask(options.io, 'pool control', tickMs, () => this.#tick(++this.#ticks)).start()
  }

  /** Whether this is the cluster's controller. */
  get leads(): boolean {
    return this.#options.host.replicaFor(firstKey)?.serving === true
  }

  /** The replicas that this node leads and that serve requests. */
  get busyReplicas(): Iterable<PartitionReplica> {
    return this.#reports.measured.busy
  }

  stop(): void {
    void this.#ticker.stop()
  }

  partitions(): PlacedPartition[] {
    return this.map.partitions()
  }

  underReplication(): UnderReplication | undefined {
    const { host, membership } = this.#options
    const rules = this.map.spanRules
    return underReplication(host.directory.currentRoutes, membership.members, {
      ...this.#options,
      replicasOf: (route) => this.map.configuredReplicas(route, rules, false),
    })
  }

  #tick(ticks: number): void {
    const { host, membership } = this.#options
    this.map.tick()
    host.directory.tick()
    this.#tendReplicas(ticks)
    if (ticks % warningTicks === 0) this.#reportReplication()
    if (ticks % learnerTicks === 0 || membership.get(this.#regionLeader)?.state !== 'alive' || this.leads)
      this.#chooseRegionLeader()
    const leadsRegion = this.#regionLeader === host.nodeId
    if (ticks % reportTicks === 0) this.#background(this.#report(leadsRegion))
    // In a region without a fit storage node, each node follows itself and has nothing to plan.
    const plans = this.leads || (leadsRegion && [...this.regionLeaders.values()].includes(host.nodeId))
    if (host.directory.isOnDemand && !(plans && host.directory.keepComplete())) return
    // A round visits every partition, so a planner of many takes longer breaks. An odd period meets the balancing ticks.
    if (ticks % (Math.floor(host.router.size / partitionsPerTick) | 1) !== 0) return
    // Without the tables' parameters, a planner would undo them.
    if (this.map.rules === undefined || !(this.leads || (leadsRegion && ticks % balanceTicks === 0))) return
    this.#plan(ticks % balanceTicks === 0)
  }

  #plan(balances: boolean): void {
    const { host } = this.#options
    const [runner, reports] = [this.#runner, this.#reports]
    if (balances) {
      runner.dropQueued()
      this.#trials.check(reports.throughput(), runner)
      if (this.leads) this.#health.update(reports.observations(), host.now())
    }
    const inputs = [...this.map.inputs(), this.leads, reports.serial, runner.started, this.#trials.isPaused]
    if (this.#planningRest.isResting(inputs, host.now())) return
    this.#remindLeaders()
    const view = this.#views.next(reports.partitions(), runner)
    if (this.leads) this.#control(view, balances)
    const directive = this.leads ? reports.issued : reports.directive
    if (directive === undefined || !balances) return
    this.#balanceRegion(view, directive.reserved)
    const isCalm = view.partitions.every(({ id, leader, age }) => leader !== 0 && age > calmAge && !runner.isBusy(id))
    if (isCalm) this.#planningRest.begin(view.partitions.length, host.now())
  }

  // ---- every node

  #tendReplicas(ticks: number): void {
    const { host } = this.#options
    if (ticks % balanceTicks === 0) {
      host.routes.publishSizes()
      host.lifecycle.collectMerged()
      this.#sizes.check(this.map.splitBytes, this.map.policy.splits)
    }
    if (host.full) this.#handOverLeases()
    if (!this.#repairing) {
      this.#repairing = true
      this.#background(repairReplicas(host, this.changes).finally(() => (this.#repairing = false)))
    }
    for (const replica of host.idle.awake)
      if (replica.serving && replica.merge.right !== 0) this.#background(this.changes.abandonMerge(replica))
    if (ticks % learnerTicks !== 0) return
    host.routes.publishProgress()
    const withLearners = host.idle.due('learners').filter((r) => r.serving && r.raft.configuration.learners.length > 0)
    const nodes = withLearners.length > 0 ? this.map.nodes() : []
    for (const replica of withLearners) {
      const { start, id } = replica.partition
      // A table has to outgrow the limit clearly before its copies go.
      const kept = readers(nodes, this.map.spanRules.at(start), (host.router.byId(id)?.bytes ?? 0) / 1.5)
      this.#background(this.changes.dropLearners(replica, (node) => kept.some(({ nodeId }) => nodeId === node)))
    }
  }

  /** A node that is sick or out of disk space hands its leases to nodes that are not, if possible in its region. */
  #handOverLeases(): void {
    const { host, membership, io } = this.#options
    const { liveness, health } = host
    const event = host.full ? 'leadership-left-full-disk' : 'leadership-left-sick-node'
    const isFit = (node: number): boolean =>
      membership.get(node)?.state === 'alive' &&
      liveness.hasRoom(node) &&
      liveness.hears(node) &&
      !health.ailmentOf(node)
    for (const replica of host.replicas.values()) {
      if (!replica.serving || replica.frozen) continue
      const fit = replica.voterNodes().filter(isFit)
      const near = fit.filter((node) => host.readLeaseRules?.isNear(node))
      const nodes = near.length > 0 ? near : fit
      if (nodes.length === 0) continue
      const move = { partition: replica.partition.id, to: nodes[this.#ticks % nodes.length] }
      this.#background(this.changes.run({ kind: 'transfer', ...move }).then(() => io.log.info(event, move)))
    }
  }

  #chooseRegionLeader(): void {
    const { host } = this.#options
    const nodes = this.leads && host.heartbeats.isMesh ? [] : this.map.nodes()
    const region = nodes.find(({ nodeId }) => nodeId === host.nodeId)?.locality.region
    this.regionLeaders = this.map.regionLeaders(nodes)
    this.#regionLeader = this.regionLeaders.get(region) ?? host.nodeId
  }

  async #report(leadsRegion: boolean): Promise<void> {
    await this.#reports.reportTo(this.#regionLeader)
    const { controller } = this.map
    if (leadsRegion && !this.leads && controller !== 0) await this.#reports.reportRegionTo(controller)
  }

  #reportReplication(): void {
    const { host, membership } = this.#options
    const states = membership.members
      .map(({ nodeId, state, incarnation }) => `${nodeId} ${state} ${incarnation}`)
      .join()
    if (this.#warningRest.isResting([host.router.layoutSerial, this.map.rules?.(), states], host.now())) return
    this.#warningRest.begin(Number.POSITIVE_INFINITY, host.now())
    const found = this.underReplication()
    if (found?.hint === this.#reportedHint) return
    this.#reportedHint = found?.hint
    const { log } = this.#options.io
    if (found === undefined) log.info('fully-replicated')
    else log.warn('under-replicated', { reason: found.message, hint: found.hint })
  }

  #background(work: Promise<unknown>): void {
    const { io } = this.#options
    work.catch((error) => {
      if (!(error instanceof DbError) && !io.dead) io.fatal('partition maintenance failed', error)
    })
  }

  // ---- region leaders

  /** A leader that a request did not find was forgotten and says nothing new of itself: take what it said last. */
  #remindLeaders(): void {
    const { host, membership } = this.#options
    if (host.directory.isOnDemand) {
      const spans = host.router.routes.flatMap(({ leader, partition }) => (leader === 0 ? partition : []))
      return this.#background(host.directory.refresh(spans))
    }
    for (const { partition, leader } of host.router.routes) {
      const said = leader === 0 ? membership.info(`partition ${partition.id}`) : undefined
      const route = typeof said === 'string' ? readRoute(said) : undefined
      if (route !== undefined) host.lifecycle.learn(route)
    }
  }

  #balanceRegion(view: PlanningView, reserved: readonly number[]): void {
    const { region } = view.placement.node(this.#options.host.nodeId)!.locality
    const isOurs = ({ locality }: PlacementNode): boolean => locality.region === region
    const allows = (from: PlacementNode, to: PlacementNode): boolean => isOurs(from) && isOurs(to)
    const scope = {
      nodes: view.nodes.filter(isOurs),
      allows,
      reserved: new Set(reserved),
      splits: true,
      trials: this.#trials,
    }
    balance(view, scope, this.map.policy, this.#runner)
  }

  // ---- the controller

  #control(view: PlanningView, balances: boolean): void {
    const { host } = this.#options
    const { placement, nodes, partitions } = view
    const { policy, splitBytes } = this.map
    const runner = this.#runner
    const isFree = ({ id, leader }: PlannedPartition): boolean => leader !== 0 && !runner.isBusy(id)
    const limit = (): number => movesPerNode * nodes.length - runner.moves.length
    const boundaries = requiredBoundaries(view.rules, host.router.routes, this.map.keepsCatalogApart(nodes))
    const mixed = splitAtBoundaries(host.router, boundaries, runner)
    const byId = new Map(partitions.map((partition) => [partition.id, partition]))
    for (const follower of partitions)
      if (follower.anchor !== undefined && !mixed.has(follower.id))
        align(view, follower, byId.get(follower.anchor)!, runner)
    const anchors = partitions.filter(({ anchor }) => anchor === undefined)
    // The rule of a mixed partition's first table must not take copies from the others.
    const repairable = anchors.filter((one) => isFree(one) && !(mixed.has(one.id) && one.replicas.length > one.wanted))
    for (const move of placement.repairs(repairable, limit())) runner.move(move)
    if (!balances) return
    const settled = (): PlannedPartition[] => anchors.filter((one) => isFree(one) && !mixed.has(one.id))
    for (const move of placement.rebalance(settled(), limit(), (_from, _to, required) => required)) runner.move(move)
    const leases = new LeaseBalance(placement, nodes, anchors)
    carryOut(view, leases.misplaced(policy.rebalances), runner)
    this.#addReadReplicas(
      view,
      partitions.filter((one) => isFree(one) && !mixed.has(one.id)),
    )
    const rules = { splitBytes, meanLoad: leases.meanLoad, boundaries }
    const merging = policy.merges ? this.#merges.plan(view, rules, runner) : []
    const reserved = new Set([...mixed, ...merging])
    if (policy.rebalances) this.#balanceCopysets(view, anchors, reserved)
    const allows = (from: PlacementNode, to: PlacementNode): boolean => from.locality.region !== to.locality.region
    if (nodes.some((node) => allows(node, nodes[0])))
      balance(view, { nodes, allows, reserved, splits: false, trials: this.#trials }, policy, runner)
    this.#reports.issued = { reserved: [...reserved, ...runner.running] }
  }

  #balanceCopysets(
    { placement, nodes }: PlanningView,
    partitions: readonly PlannedPartition[],
    reserved: Set<number>,
  ): void {
    const runner = this.#runner
    const isMovable = ({ id, fixed, age, load, replicas, wanted, leader }: PlannedPartition): boolean =>
      !(fixed || reserved.has(id) || runner.isBusy(id) || age < migrationRest || load >= busyLoad) &&
      replicas.length === wanted &&
      replicas.every((node) => placement.node(node)?.copyset === placement.node(leader)?.copyset)
    for (const move of copysetMigrations(placement, nodes, partitions, isMovable)) runner.move(move, { lease: true })
  }

  #addReadReplicas({ nodes, rules }: PlanningView, partitions: readonly PlannedPartition[]): void {
    const hasReadReplicas = nodes.some(({ role }) => role === 'read_replica')
    for (const { id, route, regions } of partitions) {
      const { readLeaseRegions } = rules.at(route.partition.start)
      if (!hasReadReplicas && readLeaseRegions === undefined) continue
      for (const { nodeId, state, unsettled, full } of readers(nodes, { regions, readLeaseRegions }, route.bytes))
        if (state === 'alive' && !unsettled && !full && ![...route.nodes, ...route.learners].includes(nodeId))
          this.#runner.move({ partition: id, add: nodeId, remove: undefined }, { learner: true })
    }
  }
}

/** The nodes that hold a learner of a partition: the read replicas, and for a small reference table all nodes of its regions. */
function readers(
  nodes: PlanningView['nodes'],
  { regions, readLeaseRegions }: Pick<SpanRule, 'regions' | 'readLeaseRegions'>,
  bytes: number,
): PlanningView['nodes'] {
  return nodes.filter(({ role, state, locality: { region } }) => {
    const needsReference =
      role === 'storage' && bytes < knobs.copiedReferenceBytes && readLeaseRegions?.includes(region)
    const isAllowed = state !== 'dead' && state !== 'draining' && regions?.includes(region) !== false
    if (isAllowed && needsReference) probe('referenceTableCopied')
    return isAllowed && (role === 'read_replica' || needsReference)
  })
}
