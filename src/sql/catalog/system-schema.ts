/**
 * The registry of built-in relations: pg_catalog's and information_schema's, each with columns and a way to make rows.
 *
 * The relations register themselves (system/*.ts); this module is what names and the planner look them up by, so that
 * neither depends on how rows are made.
 */
import type { Value } from '../types/type.ts'
import type { RelationDescriptor } from './descriptors.ts'

export type Rows = readonly (readonly Value[])[]

/** Returns a superset of the rows within the bounds, in parts. Scans index a part by its identity. */
export type RowReader = (bounds: readonly ColumnBound[]) => readonly Rows[]

/** The ways in which a column identifies the descriptor that its row comes from, with their selectivity. */
export const keyClasses = {
  oid: 'oid',
  /** The OID of a constraint or policy in the descriptor. */
  part: 'oid',
  /** The OID of a table, for its own rows and those of its indexes and triggers. */
  table: 'oid',
  /** An OID that the descriptor mentions. */
  reference: 'oid',
  /** A name that is unique in the database. */
  uniqueName: 'oid',
  name: 'name',
  /** The name of a relation or constraint. */
  relationName: 'name',
  /** Like `table`. */
  tableName: 'name',
  schema: 'schema',
  schemaName: 'schema',
} as const
export type SearchKey = keyof typeof keyClasses
/** By column name. */
export type SearchKeys = Readonly<Record<string, SearchKey>>

/** Makes the rows of a virtual relation for a session: arrays of values in column order. */
export type RowSource = (session: SystemSession, bounds?: readonly ColumnBound[]) => Rows

/** A condition of the query, which a source may use to make fewer rows. The scan still tests every row. */
export interface ColumnBound {
  readonly column: string
  /** The B-tree strategy, from 1 (less) to 5 (greater). */
  readonly strategy: number
  /** An array for `= ANY`. */
  readonly value: Value
}

/** What row sources may look at; the session layer extends it (execute/session.ts narrows it). */
export interface SystemSession {
  /** Rows made for this catalog version, by relation oid; cleared when the catalog changes. */
  readonly systemRows: Map<number, RowReader>
}

export interface SystemRelation {
  readonly descriptor: RelationDescriptor
  /** Undefined for views, which are ordinary bound queries. */
  readonly rows: RowSource | undefined
  /** Set if rows depend on the catalog alone. The reader may be kept until that changes. */
  readonly reader?: (session: SystemSession) => RowReader
  /** The columns whose equalities the reader wants. */
  readonly keys?: SearchKeys
  /** The columns whose bounds the source wants. */
  readonly searchable?: readonly string[]
}

/** Boolean columns that PostgreSQL 16 to 18 added, by catalog OID. They can be named, but `*` and pg_attribute omit them. */
export const laterColumns: ReadonlyMap<number, readonly string[]> = new Map([
  [1261, ['inherit_option', 'set_option']],
  [2606, ['conenforced', 'conperiod']],
])

const byName = new Map<string, SystemRelation>()
const byOid = new Map<number, SystemRelation>()
const lazy: (() => void)[] = []

/** Runs once before the first look-up, so that start-up does not pay for relations that nobody reads. */
export function whenFirstNeeded(register: () => void): void {
  lazy.push(register)
}

export function registerSystemRelation(relation: SystemRelation): void {
  byName.set(`${relation.descriptor.schema}.${relation.descriptor.name}`, relation)
  byOid.set(relation.descriptor.oid, relation)
}

function load(): void {
  while (lazy.length > 0) lazy.shift()!()
}

export function systemRelationNamed(schema: number, name: string): RelationDescriptor | undefined {
  load()
  return byName.get(`${schema}.${name}`)?.descriptor
}

export function systemRelation(oid: number): SystemRelation | undefined {
  load()
  return byOid.get(oid)
}

export function systemRelations(): Iterable<SystemRelation> {
  load()
  return byOid.values()
}

export function systemSchemaNamed(name: string): number | undefined {
  if (name === 'pg_catalog') return 11
  if (name === 'information_schema') return 13207
  return name === 'pg_toast' ? 99 : undefined
}
