/** The sizes of relations, databases and tablespaces: estimates of one copy, in whole pages. */
import { DbError } from '../../../base/index.ts'
import type { Catalog } from '../../catalog/catalog.ts'
import type { DatabaseDescriptor, RelationDescriptor } from '../../catalog/descriptors.ts'
import { readAllStats } from '../../catalog/privileges.ts'
import { systemRelation } from '../../catalog/system-schema.ts'
import { suspendFor } from '../../execute/awaited.ts'
import { storageSpan } from '../../execute/tables.ts'
import { tablePlanners } from '../../plan/table-planner.ts'
import type { WorkerContext } from '../../session/contexts.ts'
import { rowIdsPerPage } from '../../types/catalog-types.ts'
import { sessionFunction } from './session-functions.ts'

/** Format: the setting `block_size`. */
export const pageBytes = 16_384
const inPages = (bytes: number): number => Math.ceil(bytes / pageBytes) * pageBytes

type Located = readonly [Catalog, RelationDescriptor]

function totalBytes(s: WorkerContext, relations: readonly Located[]): number {
  const { cluster, store, sequences } = s.database
  const pending: (() => Promise<number>)[] = []
  let total = 0
  for (const [catalog, relation] of relations) {
    const { storage, relkind, index } = relation
    const table = index === undefined ? relation : catalog.relationOf(index.table)
    // A table that is stored in the order of its primary key shares the key's storage.
    if (storage === 0 || 'vc'.includes(relkind) || (index && table.storage === storage)) continue
    const { estimateBytes } = tablePlanners.of(table)
    if (estimateBytes !== undefined) {
      pending.push(() => estimateBytes({ catalog, participants: s.participants }, table, index && relation))
      continue
    }
    // Every ctid lies within the table's size.
    const pages = 'rm'.includes(relkind) ? sequences.rowIdLimit(storage) / rowIdsPerPage : 0
    total += inPages(Math.max((cluster ?? store.engine).estimate(storageSpan(storage)).bytes, pages * pageBytes))
  }
  if (pending.length === 0) return total
  const others = suspendFor(s.running!, totalBytes, () => Promise.all(pending.map((estimate) => estimate())))
  return others.reduce((sum, bytes) => sum + inPages(bytes), total)
}

function relationsIn(s: WorkerContext, { oid }: DatabaseDescriptor): Located[] {
  const catalog = oid === s.databaseOid ? s.catalog : s.database.knows(oid) ? s.database.catalog(oid) : undefined
  return catalog?.all('relation').map((relation) => [catalog, relation]) ?? []
}

function databaseBytes(s: WorkerContext, database: DatabaseDescriptor): number {
  const { name, owner, acl } = database
  if (!s.rights.may({ kind: 'database', owner, acl }, 'c') && !s.rights.roles.has(readAllStats))
    throw new DbError('insufficient_privilege', `permission denied for database ${name}`)
  return totalBytes(s, relationsIn(s, database))
}

export function registerSizeFunctions(): void {
  const sized = (source: string, parts: (relation: RelationDescriptor) => readonly number[]): void =>
    sessionFunction(source, (s, oid: number, fork = 'main') => {
      const { catalog } = s
      const relation = catalog.relation(oid)
      if (relation === undefined) return systemRelation(oid) === undefined ? null : 0
      return totalBytes(s, fork === 'main' ? parts(relation).map((part) => [catalog, catalog.relationOf(part)]) : [])
    })
  for (const source of ['pg_relation_size(regclass)', 'pg_relation_size', 'pg_table_size'])
    sized(source, ({ oid }) => [oid])
  sized('pg_indexes_size', ({ indexes }) => indexes)
  sized('pg_total_relation_size', ({ oid, indexes }) => [oid, ...indexes])
  sessionFunction('pg_database_size_oid', (s, oid: number) => {
    const database = s.catalog.database(oid)
    return database === undefined ? null : databaseBytes(s, database)
  })
  sessionFunction('pg_database_size_name', (s, name: string) => {
    const database = s.catalog.databaseNamed(name)
    if (database === undefined) throw new DbError('invalid_catalog_name', `database "${name}" does not exist`)
    return databaseBytes(s, database)
  })
  for (const source of ['pg_tablespace_size_oid', 'pg_tablespace_size_name'])
    sessionFunction(source, (s, space: number | string) => {
      if (space === 1663 || space === 'pg_default')
        return totalBytes(
          s,
          s.catalog.all('database').flatMap((database) => relationsIn(s, database)),
        )
      if (space === 1664 || space === 'pg_global') return 0
      if (typeof space === 'number') return null
      throw new DbError('undefined_object', `tablespace "${space}" does not exist`)
    })
}
