/** The placement parameters of tables: `replicas`, `regions`, `read_lease_regions`, `colocate_with` and `sharding`. */
import { DbError } from '../../base/index.ts'
import type { Catalog } from '../../sql/catalog/catalog.ts'
import type { RelationDescriptor } from '../../sql/catalog/descriptors.ts'
import { isReferenceTable, namesRegions } from '../../sql/catalog/regional-tables.ts'
import { replicationOf } from '../../sql/catalog/table-traits.ts'
import { lockAndRenew } from '../../sql/ddl/table/lock-levels.ts'
import type { TableHooks } from '../../sql/ddl/table-hooks.ts'
import { referencesTo } from '../../sql/execute/constraints/foreign-keys.ts'
import type { Writing } from '../../sql/execute/modify/row-writer.ts'
import type { DdlContext } from '../../sql/session/contexts.ts'

const placementParameters: readonly string[] = [
  'replicas',
  'regions',
  'read_lease_regions',
  'colocate_with',
  'sharding',
]

/** A quorum table's `replicas` belongs to its token ring. */
export function hasPlacement(table: RelationDescriptor): boolean {
  const isPlacement = (option: string): boolean => placementParameters.includes(option.split('=')[0])
  return table.options?.some(isPlacement) === true && replicationOf(table) !== 'quorum'
}

export interface PlacementParameters {
  readonly replicas?: number
  readonly regions?: readonly string[]
  readonly readLeaseRegions?: readonly string[]
  readonly colocateWith?: string
  readonly sharding?: string
}

/** The partitioning strategies that each kind of sharding accepts. */
const strategies: Readonly<Record<string, readonly (string | undefined)[]>> = {
  range: [undefined, 'range'],
  hash: ['hash'],
  directory: ['list'],
  composite: ['range', 'hash', 'list'],
}

export function parametersOf(table: RelationDescriptor): PlacementParameters {
  if (!hasPlacement(table)) return {}
  const value = (name: string): string | undefined =>
    table.options!.findLast((option) => option.startsWith(`${name}=`))?.slice(name.length + 1)
  const list = (name: string): string[] | undefined =>
    value(name)
      ?.split(',')
      .map((item) => item.trim())
  const replicas = value('replicas')
  return {
    replicas: replicas === undefined ? undefined : Number(replicas),
    regions: list('regions'),
    readLeaseRegions: list('read_lease_regions'),
    colocateWith: value('colocate_with'),
    sharding: value('sharding')?.toLowerCase(),
  }
}

/** The parent is named, and in the same schema, so that a dump may create the two in either order. */
export function parentOf(catalog: Catalog, table: RelationDescriptor): RelationDescriptor | undefined {
  const { colocateWith } = parametersOf(table)
  const parent = colocateWith === undefined ? undefined : catalog.relationNamed(table.schema, colocateWith)
  return parent?.relkind === 'r' && isPlaceable(parent.options) ? parent : undefined
}

function isPlaceable(options: readonly string[] | undefined): boolean {
  return ['consensus', 'stream'].includes(replicationOf({ relkind: 'r', options }))
}

function invalid(message: string, hint: string): DbError {
  return new DbError('invalid_parameter_value', message, { hint })
}

function checkValues(table: RelationDescriptor): void {
  const { replicas, regions, readLeaseRegions, colocateWith, sharding } = parametersOf(table)
  if (table.persistence === 't') throw invalid('a temporary table has no placement', 'Remove the placement parameters.')
  if (replicas !== undefined && ![1, 3, 5, 7, 9].includes(replicas))
    throw invalid(
      'invalid value for option "replicas"',
      'Use 1, 3, 5, 7 or 9: an even count survives no more failures.',
    )
  for (const [name, list] of Object.entries({ regions, read_lease_regions: readLeaseRegions }))
    if (list?.includes(''))
      throw invalid(
        `invalid value for option "${name}"`,
        `List the region tiers of --locality, as in ${name} = 'eu,us'.`,
      )
  if (colocateWith !== undefined && (replicas ?? regions) !== undefined)
    throw invalid('a co-located table takes its replicas and regions from its parent', `Set them on "${colocateWith}".`)
  if (sharding === undefined) return
  if (!Object.hasOwn(strategies, sharding))
    throw invalid(`invalid value for option "sharding": ${sharding}`, 'Use range, hash, directory or composite.')
  if (!strategies[sharding].includes(table.partitioning?.strategy))
    throw invalid(
      `sharding = '${sharding}' does not match the partitioning of "${table.name}"`,
      'Hash sharding needs PARTITION BY HASH or the parameter shards, directory sharding PARTITION BY LIST, and composite sharding any PARTITION BY.',
    )
}

function checkParent({ catalog, settings }: DdlContext, table: RelationDescriptor): void {
  const { colocateWith } = parametersOf(table)
  const parent = parentOf(catalog, table)
  // pg_dump turns this setting off.
  if (colocateWith === undefined || (parent === undefined && !settings.on('check_function_bodies'))) return
  if (parent === undefined)
    throw new DbError('undefined_table', `cannot co-locate "${table.name}" with "${colocateWith}"`, {
      hint: 'Name a consensus or stream table of the same schema, without the schema.',
    })
  if (parent.partitioning?.strategy !== table.partitioning?.strategy)
    throw invalid(`"${table.name}" and "${parent.name}" are partitioned differently`, 'Give both the same partitions.')
  const seen = new Set([table.oid])
  for (let above: RelationDescriptor | undefined = parent; above !== undefined; above = parentOf(catalog, above)) {
    if (seen.has(above.oid)) throw invalid(`"${table.name}" would be co-located with itself`, 'Name another parent.')
    seen.add(above.oid)
  }
}

function* check(session: DdlContext, table: RelationDescriptor): Writing {
  if (!hasPlacement(table)) return
  checkValues(table)
  checkParent(session, table)
  const obstacle = session.database.cluster?.placementObstacle(parametersOf(table))
  if (obstacle !== undefined)
    session.notice(`the placement of "${table.name}" cannot be satisfied: ${obstacle}`, 'WARNING', {
      hint: 'The table keeps its current copies until suitable nodes join. See lattice_partitions.',
    })
}

/** The writers of a former reference table lock no guards, so the children's writers that hold only a guard are fenced. */
function* endGuards(session: DdlContext, table: RelationDescriptor, before: RelationDescriptor): Writing {
  if (isReferenceTable(table) || !isReferenceTable(before)) return
  for (const { child } of referencesTo(session.catalog, table.oid))
    if (namesRegions(child) && child.oid !== table.oid) yield* lockAndRenew(session, child.oid)
}

export const parameterHooks: TableHooks = {
  acceptsOption: (name, options) => placementParameters.includes(name) && isPlaceable(options),
  created: check,
  optionsSet: check,
  optionsReset: endGuards,
}
