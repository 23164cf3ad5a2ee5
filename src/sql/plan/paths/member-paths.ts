/**
 * The ways to read a table whose rows are in several: for each of those its own best one. They are read with the numbers
 * that the columns have in the entry's table, so that its conditions and registers are theirs.
 *
 * Not here: which partitions are read in the end (execute/modify/partition-router.ts).
 */

import { knobs, probe, requireOrderingThread } from '../../../base/index.ts'
import type { RelationDescriptor } from '../../catalog/descriptors.ts'
import { partitionKeyOf } from '../../catalog/partitions.ts'
import { isRegional } from '../../catalog/regional-tables.ts'
import type { Execution, Operator } from '../../execute/execution.ts'
import { type Computation, Project } from '../../execute/operators/basic.ts'
import { MergeAppend } from '../../execute/operators/merge-append.ts'
import { Sort } from '../../execute/operators/sort.ts'
import { Append, type AppendOptions } from '../../execute/scan/append.ts'
import { storageSpan } from '../../execute/tables.ts'
import { type Condition, type Rel, subset } from '../joins/rel.ts'
import { registerTypes, sortKeys } from '../plan-query.ts'
import { built, cheapest, lookupCost, type Order, type Path, relationPaths, sortCost } from './access-path.ts'
import { exclusionOf } from './constraint-exclusion.ts'
import { sortsAs } from './key-bounds.ts'
import type { Member } from './members.ts'
import { atPlanning, atScan, beforeLocks, latestTest, pruningOf } from './partition-pruning.ts'

type Parts = readonly (readonly [oid: number, path: Path])[]

const sum = (parts: Parts, of: (path: Path) => number): number => parts.reduce((total, [, path]) => total + of(path), 0)

export function memberPaths(
  rel: Rel,
  table: RelationDescriptor,
  members: readonly Member[],
  conditions: readonly Condition[],
  available: ReadonlySet<Rel>,
  order: Order | undefined,
): Path[] {
  const { scope } = rel
  const usable = conditions.filter((c) => subset(c.rels, new Set([...available, rel])))
  const pruning = table.partitioning && knobs.partitionPruning ? pruningOf(rel, table, members) : undefined
  if (pruning !== undefined) probe('partitionPruning')
  const filter = pruning?.filter(usable)
  const byOid = new Map(members.map((member) => [member.seen.descriptor.oid, member]))
  const excludes = table.partitioning === undefined && knobs.partitionPruning
  const possible =
    pruning?.leaves(undefined, filter!, atPlanning).flatMap(({ oid }) => byOid.get(oid) ?? []) ??
    members.filter((member) => !(excludes && exclusionOf(rel, member, usable).excludes(undefined)))
  const wanted = order?.keys.length && (order.goal !== undefined || possible.length === 1) ? order : undefined
  const ways = possible.map(
    ({ seen }) => [seen.descriptor.oid, relationPaths(rel, usable, available, seen, wanted)] as const,
  )
  const unordered: Parts = ways.map(([oid, paths]) => [oid, cheapest(paths)])
  const rows = Math.max(
    1e-6,
    sum(unordered, (path) => path.rows),
  )
  const share = filter && pruning!.fixesKey(filter) ? Math.max(1, possible.length) : 1

  /** @param combine gets the scans by OID, and a function that chooses among them if the plan has not done so */
  const build = (parts: Parts, isReversed: boolean, combine: Combine): Operator => {
    const compiled = pruning?.filter(usable)
    const latest = compiled === undefined ? -1 : latestTest(compiled)
    const leaves = (x: Execution, time: number): number[] => {
      const oids = pruning!.leaves(x, compiled!, time).map(({ oid }) => oid)
      return isReversed ? oids.reverse() : oids
    }
    const planned = new Set(parts.map(([oid]) => oid))
    scope.builder.partitionReaches.push((x) =>
      (latest > atPlanning ? leaves(x, beforeLocks) : [...planned]).flatMap((oid) => (planned.has(oid) ? { oid } : [])),
    )
    const scans = new Map((isReversed ? parts.toReversed() : parts).map(([oid, path]) => [oid, built(path)]))
    const exclusions = (excludes ? [...scans] : []).map(
      ([oid, scan]) => [scan, exclusionOf(rel, byOid.get(oid)!, usable)] as const,
    )
    if (exclusions.some(([, { needsExecution }]) => needsExecution))
      return combine(scans, (x) => exclusions.flatMap(([scan, exclusion]) => (exclusion.excludes(x) ? [] : scan)))
    if (scans.size === 1 && latest <= atPlanning) return [...scans.values()][0]
    return combine(
      scans,
      latest > atPlanning ? (x) => leaves(x, atScan).flatMap((oid) => scans.get(oid) ?? []) : undefined,
    )
  }
  const append =
    (isNear?: AppendOptions['isNear']): Combine =>
    (scans, choose) => {
      const source = scope.source(rel.entry)
      return new Append({ scans, choose, isNear, registers: source.kind === 'registers' ? source.byColumn : new Map() })
    }
  const any: Path = {
    rows,
    cost: sum(unordered, (path) => path.cost) / share,
    startup: sum(unordered, (path) => path.startup) / share,
    ordered: false,
    batched: unordered.length > 0 && unordered.every(([, path]) => path.batched),
    build: () => build(unordered, false, append(nearness(rel, unordered))),
  }
  if (wanted === undefined || !ways.some(([, paths]) => paths.some(({ ordered }) => ordered))) return [any]

  const isConcatenated = pruning !== undefined && hasRangesInOrder(rel, table, wanted)
  const costs: Parts = ways.map(([oid, paths], i) => {
    const ordered = paths.filter((path) => path.ordered)
    return [oid, ordered.length > 0 ? cheapest(ordered) : afterSort(unordered[i][1])]
  })
  const isReversed = isConcatenated && wanted.keys[0].descending
  const first = costs.at(isReversed ? -1 : 0)![1]
  const buildInOrder = (): Operator => {
    // Each scan computes the keys for itself, and nothing above may rely on that.
    const { substitutions } = wanted.scope
    wanted.scope.substitutions = new Map(substitutions)
    const computations: Computation[] = []
    const keys = sortKeys(wanted.scope, wanted.keys, computations)
    wanted.scope.substitutions = substitutions
    const sorted = (path: Path): Operator => {
      const scan = computations.length === 0 ? built(path) : new Project(built(path), computations)
      return path.ordered ? scan : new Sort(scan, keys, registerTypes(scope))
    }
    const parts: Parts = costs.map(([oid, path]) => [oid, { ...path, build: () => sorted(path) }])
    return build(
      parts,
      isReversed,
      isConcatenated ? append() : (scans, choose) => new MergeAppend([...scans.values()], keys, choose),
    )
  }
  const startup = isConcatenated ? first.startup : sum(costs, (path) => path.startup + lookupCost) / share
  return [
    any,
    {
      rows,
      startup,
      cost: Math.max(startup, sum(costs, (path) => path.cost) / share),
      ordered: true,
      build: buildInOrder,
    },
  ]
}

type Combine = (scans: AppendOptions['scans'], choose: AppendOptions['choose']) => Operator

/** Returns the path with the cost of sorting its rows. It is not `ordered` yet. */
function afterSort(path: Path): Path {
  const cost = path.cost + sortCost(path.rows)
  return { ...path, startup: cost, cost }
}

/** Whether the order starts with the table's range key, so that its partitions can be read one after another. */
function hasRangesInOrder(rel: Rel, table: RelationDescriptor, { scope, keys }: Order): boolean {
  const { catalog } = rel.scope.builder.context.names
  const { strategy, parts } = table.partitioning!
  const [key, ...more] = partitionKeyOf(table)
  const isRange = ({ partitioning, partitionOf }: RelationDescriptor): boolean =>
    partitioning === undefined && partitionOf!.bound.kind === 'range'
  if (strategy !== 'range' || more.length > 0 || key.icuOrder !== undefined) return false
  return sortsAs(rel, scope, keys[0].expr, key) && parts.every((oid) => isRange(catalog.relationOf(oid)))
}

/** Locality-optimized search, as in CockroachDB. Pages by OFFSET keep one order in all regions. */
function nearness({ scope: { builder, query } }: Rel, parts: Parts): AppendOptions['isNear'] {
  const { cluster, names } = builder.context
  if (!builder.clustered || query.limit === undefined || query.offset !== undefined || query.orderBy.length > 0)
    return undefined
  if (!parts.some(([oid]) => isRegional(names.catalog, names.catalog.relationOf(oid)))) return undefined
  requireOrderingThread()
  return (
    cluster &&
    ((table) => {
      const route = cluster.store.host.router.find(storageSpan(names.catalog.relationOf(table).storage).start)
      return route?.nodes.some((node) => cluster.regionOf(node) === cluster.regionOf(cluster.nodeId)) === true
    })
  )
}
