/**
 * Heavy queries may run on several nodes or threads. In a cluster they start with a read barrier, which lets this node read its
 * own replicas as a standalone node does.
 */
import { knobs, probe, requireOrderingThread } from '../../base/index.ts'
import type { Span } from '../../storage/index.ts'
import type { BindContext } from '../bind/context.ts'
import type { Catalog } from '../catalog/catalog.ts'
import { supports } from '../catalog/table-traits.ts'
import { noteSharedSpans, ReadBarrier } from '../execute/read-barrier.ts'
import { storageSpan } from '../execute/tables.ts'
import { planEstimate } from './cost/plan-estimates.ts'
import type { Planned } from './plan-query.ts'
import type { PlanBuilder } from './scope.ts'

export interface Made {
  readonly builder: PlanBuilder
  readonly planned: Planned
}

/** Plans the statement anew each time that it is called. */
export type Planner = (adjust?: (builder: PlanBuilder) => void) => Made

/** Plans a read-only statement. A heavy one is planned a second time, for this node's replicas or for several nodes. */
export function planClusterRead(
  context: BindContext,
  locks: readonly { readonly key: string }[],
  plan: Planner,
  setUpFragment: ((builder: PlanBuilder) => void) | undefined,
): Made {
  const cluster = context.cluster!
  const light = setUpFragment === undefined ? lightPlan(context, plan) : undefined
  if (light !== undefined) return light
  probe('heavyReads')
  const spans = storedSpans(context.names.catalog, locks)
  const parts = spans.flatMap((span) => cluster.replicasOver(span))
  const held = parts.map(({ nodes }) => nodes.includes(cluster.nodeId))
  const setUp = (builder: PlanBuilder): void => {
    // The missing routes may have arrived by the next execution.
    if (parts.some(({ nodes }) => nodes.length === 0)) builder.reuse = 'never'
    builder.distributes = true
    builder.readsLocally = !held.includes(false)
  }
  const { builder, planned } = plan(setUpFragment ?? setUp)
  // A whole query's barrier would reach the table partitions of every region.
  if (builder.isRemoteQuery || (!builder.isDistributed && !held.includes(true))) return { builder, planned }
  return { builder, planned: { ...planned, operator: new ReadBarrier(planned.operator, spans) } }
}

/** The same on a standalone node with worker threads, and on a cluster node's workers. */
export function planParallelRead(
  context: BindContext,
  locks: readonly { readonly key: string }[],
  plan: Planner,
  setUpFragment: ((builder: PlanBuilder) => void) | undefined,
): Made {
  if (setUpFragment !== undefined || context.planning?.parallel === false) return plan(setUpFragment)
  // Weighing the parallel plans enumerates the joins several times, which one run over many tables must be worth.
  const made =
    lightPlan(context, plan, knobs.heavyReadCost * 2 ** Math.min(6, Math.max(0, locks.length - 2))) ??
    plan((builder) => {
      builder.distributes = true
      builder.readsLocally ||= builder.clustered
    })
  if (!made.builder.isDistributed) return made
  // A cluster's planner can also use other nodes.
  if (made.builder.clustered) requireOrderingThread()
  const spans = storedSpans(context.names.catalog, locks)
  made.builder.resets.push((x) => noteSharedSpans(x, spans))
  return made
}

/** @param maxFirstCost replaces `knobs.heavyReadCost` for the statement's first executions */
function lightPlan(context: BindContext, plan: Planner, maxFirstCost = knobs.heavyReadCost): Made | undefined {
  if (!knobs.heavyReads) return plan()
  const mode = context.planning?.distribution ?? 'off'
  if (mode !== 'auto' && mode !== 'off') return undefined
  const usual = plan()
  const { cost } = planEstimate(usual.planned.operator, usual.builder)
  if (cost < knobs.heavyReadCost) return usual
  const { observed } = usual.builder
  if (cost >= maxFirstCost || observed.isRepeated) return undefined
  observed.reconsiderAfter((knobs.heavyReadRepeatFactor * maxFirstCost) / cost)
  return usual
}

/** The spans of the tables, and of their indexes. */
export function storedSpans(catalog: Catalog, locks: readonly { readonly key: string }[]): Span[] {
  const tables = locks.flatMap(({ key }) => catalog.relation(Number(key)) ?? [])
  return tables
    .filter((table) => table.relkind !== 'v' && table.relkind !== 'S' && supports(table, 'rewrite'))
    .flatMap((table) => [table, ...table.indexes.map((oid) => catalog.relationOf(oid))])
    .flatMap(({ storage }) => (storage === 0 ? [] : [storageSpan(storage)]))
}
