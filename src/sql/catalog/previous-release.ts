/**
 * Finds the parts of a descriptor that the previous release would misread, for the version gate.
 *
 * It checks against a list of everything that the previous release knows, so a new field, expression kind, built-in object,
 * setting or parameter is gated without being named here. tools/previous-release.ts generates the lists, one for each of
 * `previousRelease`, `middleRelease` and `lastRelease`.
 */
import { firstUserOid, geographyOid, geometryOid } from '../types/oids.ts'
import { parseGeometry } from '../types/spatial/geometry-type.ts'
import last from './data/last-release.json' with { type: 'json' }
import middle from './data/middle-release.json' with { type: 'json' }
import previous from './data/previous-release.json' with { type: 'json' }

type Release = typeof previous | typeof middle | typeof last

import { since } from '../../base/index.ts'
import type { CommonTable, Expr, Modify, Query } from '../query.ts'
import { type Constraint, type Descriptor, systemSettingsOid } from './descriptors.ts'
import { maintainRole } from './privileges.ts'
import { laterColumns } from './system-schema.ts'

/** The previous release's WITH (…) parameters. */
const knownParameter = new RegExp(
  `^(?:${[
    String.raw`(?:toast|merge|missing)\..*|(?:log_)?autovacuum_\w+|vacuum_\w+|n_distinct\w*|fillfactor|toast_tuple_target`,
    'parallel_workers|user_catalog_table|oids|check_option|security_barrier|security_invoker|deduplicate_items',
    'pages_per_range|autosummarize|fastupdate|gin_pending_list_limit|buffering|m|ef_construction|lists',
    'compression|replication|replicas|regions|colocate_with|sharding|shards|ttl|partition_key|clustering_order',
    String.raw`primary_key|publish\.to|apply\.from|conflict|stream_name`,
    'continuous|time_column|retention|chunk_interval|refresh_interval',
  ].join('|')})=`,
)

/** Fields whose numbers are the OIDs of functions, types, operators, operator classes or relations. */
const oidFields = new Set('func step final type result base element subtype state operator opclass relation'.split(' '))

/** By name: the values of an enumeration, or true for a field of any other type. */
type Fields = Readonly<Record<string, true | readonly unknown[]>>

/** Returns the first result of `check` for a field at any depth. An array counts as one field for each element. */
function search(
  value: unknown,
  field: string,
  check: (field: string, value: unknown) => string | undefined,
): string | undefined {
  if (value === undefined) return undefined
  const isObject = typeof value === 'object' && value !== null
  let found = Array.isArray(value) ? undefined : check(field, value)
  for (const [name, inner] of isObject ? Object.entries(value) : [])
    found ??= search(inner, /^\d+$/.test(name) ? field : name, check)
  return found
}

function newBuiltin(known: Release, field: string, oid: unknown): string | undefined {
  if (typeof oid !== 'number' || oid <= 0 || oid >= firstUserOid || !oidFields.has(field)) return undefined
  const isKnown = known.builtins.some(([from, to]) => oid >= from && oid <= to)
  return isKnown ? undefined : `the built-in ${field === 'func' ? 'function' : 'object'} with OID ${oid}`
}

const spatialTypes: readonly unknown[] = [geometryOid, geographyOid]
const spatialArrays: readonly unknown[] = [14_003, 14_004]

/** Whether a column, domain or expression declares Z or M coordinates, or is a constant with them. */
function hasHigherDimensions({ type, base, typmod, text }: Readonly<Record<string, unknown>>): boolean {
  const isScalar = spatialTypes.includes(base ?? type)
  if (!isScalar && !spatialArrays.includes(base ?? type)) return false
  if (typeof typmod === 'number' && typmod > 0 && (typmod & 3) !== 0) return true
  return isScalar && typeof text === 'string' && parseGeometry(text).dimensions !== 0
}

function readsSystemColumn(expr: unknown): boolean {
  return (
    search(expr, '', (name, inner) => (name === 'column' && (inner as number) < 0 ? name : undefined)) !== undefined
  )
}

/** Finds the features that are new values, or new combinations, of known fields. */
function newValue(field: string, value: unknown): string | undefined {
  if (field === 'memberOf' && value === maintainRole) return 'the role pg_maintain'
  if (field === 'modify' && (value as Modify).merge && (value as Modify).returning)
    return 'a stored MERGE with RETURNING'
  const { command, entries } = (value ?? {}) as Partial<Query>
  if (command === 'merge' && entries?.some((e) => e.kind === 'join' && e.view)) return 'a stored MERGE into a view'
  if (field === 'ctes' && (value as CommonTable).query.command === 'merge') return 'a stored MERGE in WITH'
  if (field === 'generated' && readsSystemColumn(value)) return 'tableoid in a generated column'
  if (field === 'constraints' && readsSystemColumn((value as Constraint).check)) return 'tableoid in a check constraint'
  if (typeof value !== 'string') return undefined
  if (field === 'acl' && /=[a-z*]*[mn][a-z*]*\/\d+$/i.test(value)) return 'the MAINTAIN privilege'
  const isSetting = field === 'values' || field === 'settings'
  return isSetting && value.startsWith('transaction_timeout=') ? 'a stored transaction_timeout' : undefined
}

/** Finds a reference to a catalog column of a later PostgreSQL in a query. */
function newCatalogColumn(query: unknown): string | undefined {
  const entries = (query as Partial<Query> | null)?.entries
  if (!entries?.some((entry) => entry.kind === 'relation' && laterColumns.has(entry.relation))) return undefined
  return search(query, '', (_, node) => {
    const e = node as Expr | null
    const column = e?.kind === 'var' ? entries[e.entry]?.columns[e.column - 1] : undefined
    return column?.hidden ? `the catalog column ${column.name}` : undefined
  })
}

function newField(known: Release, field: string, value: unknown): string | undefined {
  const knownFields = known.fields as Fields
  if (
    known === previous &&
    typeof value === 'object' &&
    value !== null &&
    hasHigherDimensions(value as Record<string, unknown>)
  )
    return 'a geometry with Z or M coordinates'
  if (field === '') return undefined
  if (!Object.hasOwn(knownFields, field)) return `a definition with "${field}"`
  const values = knownFields[field]
  if (values !== true && value !== null && typeof value !== 'object' && !values.includes(value))
    return `a definition whose ${field} is ${JSON.stringify(value)}`
  if (typeof value !== 'string') return newBuiltin(known, field, value)
  if (field === 'options' && known === previous && !knownParameter.test(value))
    return `the parameter ${value.split('=')[0]}`
  return field === 'method' && !known.indexMethods.includes(value) ? `a ${value} index` : undefined
}

/** Names a feature that a descriptor uses and the release of a cluster version lacks. */
export function newFeatureOf(descriptor: Descriptor, clusterVersion = 0): string | undefined {
  if (clusterVersion >= since.latestDefinitions) return undefined
  const known =
    clusterVersion >= since.postgres18Definitions ? last : clusterVersion >= since.newDefinitions ? middle : previous
  if (descriptor.kind === 'extension' && !known.extensions.includes(descriptor.name))
    return `the ${descriptor.name} extension`
  if (descriptor.kind === 'setting' && descriptor.oid === systemSettingsOid) {
    const names = descriptor.values.map((value) => value.split('=')[0])
    const name = names.find((one) => one.startsWith('lattice.') && !known.settings.includes(one))
    if (name !== undefined) return `the setting ${name}`
  }
  if (known === last) return search(descriptor, '', (field, value) => newField(known, field, value))
  if (descriptor.kind === 'type' && descriptor.acl !== undefined) return 'a privilege on a type'
  if (descriptor.kind === 'role' && descriptor.defaultAcls?.some(({ kind }) => kind === 'type'))
    return 'a default privilege on types'
  return search(
    descriptor,
    '',
    (field, value) => newValue(field, value) ?? newField(known, field, value) ?? newCatalogColumn(value),
  )
}
