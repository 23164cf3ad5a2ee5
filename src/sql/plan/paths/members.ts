/** The tables whose rows an entry gives: the partitions of its table, or the table and those that inherit from it. */
import { numbersAbove, tablesNamed } from '../../catalog/inheritance.ts'
import type { TableAccess } from '../../execute/tables.ts'
import type { Entry } from '../../query.ts'
import type { PlanScope } from '../scope.ts'

export interface Member {
  readonly access: TableAccess
  /** To read its rows: the columns have the numbers of the entry's table there, and so the entry's registers. */
  readonly seen: TableAccess
  /** Of one that inherits from the entry's table: by its own attribute number − 1, the number that a column has there. */
  readonly numbers: readonly number[] | undefined
}

/** Undefined where the table has its rows itself, and no other has more of them. */
export function membersOf(scope: PlanScope, entry: number): readonly Member[] | undefined {
  const { builder } = scope
  const { catalog } = builder.context.names
  const { relation, only } = scope.entry(entry) as Entry & { kind: 'relation' }
  const table = catalog.relationOf(relation)
  if (table.partitioning === undefined && (only || table.heirs === undefined)) return undefined
  return tablesNamed(builder.context.names, table, only === true).map((t) => {
    const access = builder.tableAccess(t.oid)
    if (t.oid === relation || table.partitioning !== undefined) return { access, seen: access, numbers: undefined }
    const numbers = numbersAbove(table, t)
    return { access, seen: builder.tables.accessFromAbove(catalog, table, t, numbers), numbers }
  })
}

/** Members by what the keys of their rows begin with. */
export function byStorage(members: readonly Member[]): ReadonlyMap<number, Member> {
  return new Map(members.map((m) => [m.access.descriptor.storage, m]))
}

/** Columns of the entry's table by the member's own numbers. */
export function ownColumns(numbers: readonly number[], columns: readonly number[]): number[] {
  return columns.map((c) => numbers.indexOf(c) + 1)
}
