/** DDL's part of an index method: the names that USING accepts, validation, the bulk build and maintenance. */

import { DbError, type Step } from '../../../base/index.ts'
import type { IndexColumn, RelationDescriptor } from '../../catalog/descriptors.ts'
import { extensionOf } from '../../catalog/extensions.ts'
import { IndexMethods, type IndexTraits } from '../../catalog/index-traits.ts'
import type { Execution } from '../../execute/execution.ts'
import type { CompiledIndex, RowWriter } from '../../execute/modify/row-writer.ts'
import type { TableAccess } from '../../execute/tables.ts'
import type { DdlContext } from '../../session/contexts.ts'
import type { Background } from '../../session/database/background.ts'
import type { Type } from '../../types/type.ts'

/** Integer parameters by name, with their bounds. */
export type IndexParameters = Readonly<Record<string, readonly [min: number, max: number]>>

/** A name after USING, as in pg_am. One index method may store the indexes of several. */
export interface AccessMethod {
  readonly name: string
  readonly oid: number
  /** Supports UNIQUE, ASC, DESC and NULLS FIRST. */
  readonly sorted?: true
  readonly includes?: true
  readonly multicolumn?: true
  /** The operators of exclusion constraints: `=` alone, or GiST's too. Undefined rules out such constraints. */
  readonly exclusion?: 'equality' | 'overlap'
  /** Defaults to the parameters of PostgreSQL's built-in access methods. */
  readonly parameters?: IndexParameters
  /** Returns whether a column of the type can be indexed without naming an operator class. */
  hasDefaultClass(type: Type, session: DdlContext): boolean
  /** Throws if the column cannot be indexed. */
  checkColumn?(column: IndexColumn): void
  /** Throws if CREATE INDEX's parameters, each "name=value", contradict each other. */
  checkParameters?(options: readonly string[]): void
}

export interface IndexBuild {
  readonly session: DdlContext
  /** Reads the existing rows. */
  readonly source: TableAccess
  readonly writer: RowWriter
  readonly x: Execution
  readonly index: CompiledIndex
}

export interface IndexDefiner extends IndexTraits {
  readonly accessMethods?: readonly AccessMethod[]
  /** Set if the index degrades with use, so that REINDEX rebuilds it even with CONCURRENTLY. */
  readonly degrades?: true
  /** Set if an index has one column, even where its access method allows several. */
  readonly singleColumn?: true
  /** Returns the options that a column's operator class accepts. */
  classParameters?(accessMethod: string): IndexParameters | undefined
  /** Fills a new, empty index. Ordered indexes and those with an EntryWriter need none: their entries are sorted and loaded. */
  build?(build: IndexBuild): Generator<Step, void, void>
  /** Runs periodically, during online builds and at ANALYZE. VACUUM passes `thorough`. */
  maintain?(
    background: Background,
    table: RelationDescriptor,
    index: RelationDescriptor,
    thorough: boolean,
  ): Promise<void>
}

export const indexDefiners = new IndexMethods<IndexDefiner>()

export function findAccessMethod(name: string): AccessMethod | undefined {
  for (const { accessMethods } of indexDefiners.all)
    for (const method of accessMethods ?? []) if (method.name === name) return method
  return undefined
}

/** Throws undefined_object, also if the method's extension is not installed. */
export function accessMethod({ catalog }: DdlContext, name: string): AccessMethod {
  const method = findAccessMethod(name)
  const extension = method && extensionOf(method.oid)
  if (method === undefined || (extension !== undefined && catalog.extensionNamed(extension) === undefined))
    throw new DbError('undefined_object', `access method "${name}" does not exist`)
  return method
}

export async function maintainIndexes(
  background: Background,
  table: RelationDescriptor,
  thorough: boolean,
): Promise<void> {
  for (const oid of table.indexes) {
    const index = background.database.catalog(background.databaseOid).relation(oid)
    if (index !== undefined) await indexDefiners.of(index.index!).maintain?.(background, table, index, thorough)
  }
}
