/** Derives the span rules of the placement controller from the catalogs. */
import { type SpanRule, SpanRules } from '../../cluster/index.ts'
import type { Catalog } from '../../sql/catalog/catalog.ts'
import { type RelationDescriptor, storagesOf } from '../../sql/catalog/descriptors.ts'
import { leavesOf } from '../../sql/catalog/partitions.ts'
import type { Database } from '../../sql/session/database/database.ts'
import type { DatabaseService } from '../../sql/session/modules.ts'
import { parametersOf, parentOf } from './parameters.ts'

export function tablePlacement(database: Database): DatabaseService | undefined {
  const { cluster } = database
  if (cluster === undefined) return undefined
  let cached: SpanRules | undefined
  const current = (): SpanRules =>
    (cached ??= new SpanRules([...database.databases()].flatMap(({ oid }) => rulesOf(database.catalog(oid)))))
  return {
    start: () => cluster.setSpanRules(current, () => database.sync!.isCurrent()),
    catalogChanged(_before, _database, changes) {
      if (changes.some(({ kind }) => kind === 'relation')) cached = undefined
    },
  }
}

/** Indexes and row versions follow their table. */
function rulesOf(catalog: Catalog): SpanRule[] {
  const rules: SpanRule[] = []
  for (const table of catalog.relations()) {
    if (table.relkind !== 'r' && table.relkind !== 'm') continue
    // A partitioned table stores only its schema fence, which stays with its first partition.
    const [leaf = table] = leavesOf(catalog, table)
    const rule = ruleOf(catalog, leaf, [])
    const indexes = table.indexes.flatMap((oid) => catalog.relation(oid)?.storage ?? [])
    const parent = rule.group === undefined ? undefined : leaf.storage
    for (const storage of new Set([...storagesOf(table), ...indexes]))
      if (storage !== 0) rules.push(storage === leaf.storage ? rule : { ...rule, storage, parent, aligned: false })
  }
  return rules
}

/** A partition inherits each parameter that it lacks. */
function ruleOf(catalog: Catalog, table: RelationDescriptor, children: readonly number[]): SpanRule {
  const { storage, oid } = table
  const lineage = lineageOf(catalog, table)
  const parameters = lineage.map(parametersOf)
  const group = table.partitioning === undefined ? oid : undefined
  const colocated = lineage.find((_, i) => parameters[i].colocateWith !== undefined)
  if (colocated === undefined || group === undefined) {
    const replicas = parameters.find((one) => one.replicas !== undefined)?.replicas
    const regions = parameters.find((one) => one.regions !== undefined)?.regions
    return { storage, replicas, regions, group: parameters.some(({ sharding }) => sharding) ? group : undefined }
  }
  const root = parentOf(catalog, colocated)
  const bounds = boundsBelow(catalog, colocated, table)
  const parent = root && leavesOf(catalog, root).find((leaf) => boundsBelow(catalog, root, leaf) === bounds)
  if (parent === undefined || children.includes(parent.oid)) {
    const name = parametersOf(colocated).colocateWith
    const reason = root === undefined ? 'there is no such table' : 'it has no partition with the same bounds'
    return { storage, group, problem: `cannot co-locate ${table.name} with ${name}: ${reason}` }
  }
  const { replicas, regions } = ruleOf(catalog, parent, [...children, oid])
  const parentKey = keyTypes(catalog, parent)
  const aligned = parentKey !== '' && keyTypes(catalog, table).startsWith(parentKey)
  return { storage, replicas, regions, group, parent: parent.storage, aligned }
}

/** The table, its partitioned table, and so on. */
function lineageOf(catalog: Catalog, table: RelationDescriptor): RelationDescriptor[] {
  const above = table.partitionOf && catalog.relation(table.partitionOf.parent)
  return above === undefined ? [table] : [table, ...lineageOf(catalog, above)]
}

function boundsBelow(catalog: Catalog, root: RelationDescriptor, leaf: RelationDescriptor): string {
  const lineage = lineageOf(catalog, leaf)
  const below = lineage.slice(
    0,
    lineage.findIndex(({ oid }) => oid === root.oid),
  )
  return JSON.stringify(below.map(({ partitionOf }) => partitionOf!.bound))
}

/** The types of the primary key that orders the rows; empty without one. */
function keyTypes(catalog: Catalog, { indexes, storage, columns, constraints }: RelationDescriptor): string {
  const key = constraints.find(({ type }) => type === 'p')
  if (key === undefined || !indexes.some((oid) => catalog.relation(oid)?.storage === storage)) return ''
  return key.columns.map((number) => `${columns.find((column) => column.number === number)!.type};`).join('')
}
