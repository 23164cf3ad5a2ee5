/** The controller's plan for partition boundaries: splits that placement rules require, co-location, and merges. */
import { storageOfKey } from '../../base/index.ts'
import { idleLoad, isSystemKey, type Membership, type SpanRules, storageKey, takesLeases } from '../../cluster/index.ts'
import type { Route, Router } from '../../replication/index.ts'
import type { ChangeRunner } from './change-runner.ts'
import { harmfulSplitKey } from './load-trials.ts'
import { type PlannedPartition, type PlanningView, pinnedSplitKey } from './planning-view.ts'
import { firstUserKey } from './pool-map.ts'

/** Seconds since either side last split before they merge. */
const mergeRest = 60
const maxMerges = 4

const textOf = (key: Uint8Array): string => Buffer.from(key).toString('base64')

/** The keys at which a partition must start. */
export function requiredBoundaries(rules: SpanRules, routes: readonly Route[], catalogApart: boolean): Uint8Array[] {
  const inside = Map.groupBy(routes, ({ partition }) => storageOfKey(partition.start))
  const mirrored = rules.rules.flatMap(({ storage, parent, aligned }) =>
    (aligned ? (inside.get(parent!) ?? []) : []).map(({ partition }) =>
      storageKey(storage, partition.start.subarray(4)),
    ),
  )
  return [...(catalogApart ? [firstUserKey] : []), ...rules.boundaries(), ...mirrored]
}

/** Starts the missing splits. Returns the partitions that hold tables with different rules. */
export function splitAtBoundaries(
  router: Router,
  boundaries: readonly Uint8Array[],
  runner: ChangeRunner,
): Set<number> {
  const missing = boundaries.filter((key) => Buffer.compare(router.find(key)?.partition.start ?? key, key) !== 0)
  const mixed = Map.groupBy(missing, (key) => router.find(key)!.partition.id)
  // Splitting at the median takes a logarithmic number of rounds.
  for (const [id, keys] of mixed) runner.split(id, textOf(keys.sort(Buffer.compare)[keys.length >> 1]), 'placement')
  return new Set(mixed.keys())
}

/** Takes one step toward the model's replicas and lease. Returns true if the partition has them already. */
export function align(
  view: PlanningView,
  partition: PlannedPartition,
  model: PlannedPartition,
  runner: ChangeRunner,
): boolean {
  const hasReplicas = `${partition.replicas}` === `${model.replicas}`
  if (hasReplicas && partition.leader === model.leader) return true
  if (runner.isBusy(partition.id) || runner.isBusy(model.id)) return false
  const move = hasReplicas ? undefined : view.placement.toward(partition, model.replicas)
  if (move !== undefined) runner.move(move)
  else if (hasReplicas && takesLeases(view.placement.node(model.leader)))
    runner.transfer(partition.id, model.leader, 'co-location')
  return false
}

export interface MergeRules {
  readonly splitBytes: number
  /** The mean requests per second of a node. */
  readonly meanLoad: number
  readonly boundaries: readonly Uint8Array[]
}

export class MergePlanner {
  readonly #membership: Membership
  /** Left sides whose right side is being aligned. They keep their turn until they merge or no longer qualify. */
  #chosen = new Set<number>()

  constructor(membership: Membership) {
    this.#membership = membership
  }

  /** Returns the partitions that balancing must leave alone. */
  plan(view: PlanningView, rules: MergeRules, runner: ChangeRunner): number[] {
    const required = new Set(rules.boundaries.map(textOf))
    const pairs = view.partitions
      .slice(1)
      .map((right, i) => [view.partitions[i], right] as const)
      .filter(
        ([left, right]) => !required.has(textOf(right.route.partition.start)) && this.#qualify(left, right, rules),
      )
      .sort(([a], [b]) => Number(this.#chosen.has(b.id)) - Number(this.#chosen.has(a.id)))
    const reserved: number[] = []
    this.#chosen = new Set()
    for (const [left, right] of pairs) {
      if (this.#chosen.size >= maxMerges) break
      if (reserved.includes(left.id) || reserved.includes(right.id)) continue
      this.#chosen.add(left.id)
      reserved.push(left.id, right.id)
      const isAligned = align(view, right, left, runner) && `${left.route.learners}` === `${right.route.learners}`
      if (isAligned && left.report && right.report && !runner.isBusy(right.id)) runner.merge(left.id, right.id)
    }
    return reserved
  }

  #qualify(left: PlannedPartition, right: PlannedPartition, { splitBytes, meanLoad }: MergeRules): boolean {
    const { end } = left.route.partition
    const { start } = right.route.partition
    if (Buffer.compare(end!, start) !== 0 || this.#membership.info(pinnedSplitKey(start)) !== undefined) return false
    if (left.wanted !== right.wanted || left.replicas.length !== left.wanted || left.anchor !== right.anchor)
      return false
    // Once apart, the catalog stays apart.
    if (isSystemKey(left.route.partition.start) && Buffer.compare(start, firstUserKey) === 0) return false
    const isHarmful = this.#membership.info(harmfulSplitKey(textOf(start))) === true
    const isIdle = left.load + right.load < Math.max(idleLoad / 2, meanLoad / 32)
    if (!isHarmful && !(isIdle && Math.min(left.spanAge, right.spanAge) >= mergeRest)) return false
    // A lease move interrupts the reports.
    if (!left.report || !right.report) return this.#chosen.has(left.id)
    return left.report.liveBytes + right.report.liveBytes < (isHarmful ? splitBytes : splitBytes / 2)
  }
}
