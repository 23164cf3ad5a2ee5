/**
 * Tables that inherit from others, and which tables' rows a table's name stands for.
 *
 *   payment (id, amount) ─┬─ payment_january   its columns by their names, in any order, and more of its own
 *                         └─ payment_refund    SELECT, UPDATE and DELETE of payment are about all three; ONLY payment: one
 *
 * Each table numbers its own columns. To read it as the one above, it is described with the numbers of that one.
 *
 * Not here: partitions, which have all columns of their table by its numbers (partitions.ts); DDL (ddl/table/inheritance.ts).
 */
import type { Catalog } from './catalog.ts'
import type { Column, Constraint, IndexInfo, RelationDescriptor } from './descriptors.ts'
import { isForeignTemporary, type NameScope } from './names.ts'
import { leavesOf } from './partitions.ts'

/** A table and those that inherit from it, each once: nearer ones first, then by their ids. */
export function withHeirs(catalog: Catalog, table: RelationDescriptor): RelationDescriptor[] {
  const out = [table]
  for (const t of out)
    for (const oid of t.heirs ?? []) if (!out.some((o) => o.oid === oid)) out.push(catalog.relationOf(oid))
  return out
}

/** The tables whose rows are read and changed by a table's name. Other sessions' temporary children are skipped. */
export function tablesNamed(scope: NameScope, table: RelationDescriptor, only: boolean): RelationDescriptor[] {
  if (table.partitioning !== undefined) return only ? [] : leavesOf(scope.catalog, table)
  return only ? [table] : withHeirs(scope.catalog, table).filter((t) => t === table || !isForeignTemporary(scope, t))
}

/** Whether rows of a table are rows of the other, too, with less in them. */
export function inheritsFrom(catalog: Catalog, table: number, above: number): boolean {
  const { partitionOf, parents = [] } = catalog.relation(table) ?? {}
  const all = partitionOf === undefined ? parents : [partitionOf.parent]
  return all.some((p) => p === above || inheritsFrom(catalog, p, above))
}

export function parentsOf(catalog: Catalog, table: RelationDescriptor): RelationDescriptor[] {
  return (table.parents ?? []).map((oid) => catalog.relationOf(oid))
}

export function liveColumn(table: RelationDescriptor, name: string): Column | undefined {
  return table.columns.find((c) => !c.dropped && c.name === name)
}

/** The table's CHECK constraint of a name, if those that inherit from it have it, too. */
export function inheritableCheck(table: RelationDescriptor, name: string): Constraint | undefined {
  return table.constraints.find((c) => c.type === 'c' && !c.noInherit && c.name === name)
}

/** How many of the table's parents have the column. */
export function columnParents(catalog: Catalog, table: RelationDescriptor, name: string): number {
  return parentsOf(catalog, table).filter((p) => liveColumn(p, name) !== undefined).length
}

export function constraintParents(catalog: Catalog, table: RelationDescriptor, c: Constraint): number {
  if (c.type !== 'c') return 0
  return parentsOf(catalog, table).filter((p) => inheritableCheck(p, c.name) !== undefined).length
}

/**
 * By the heir's own attribute number − 1, the number that the column has in a table above it. What the heir has more of
 * follows the columns there.
 */
export function numbersAbove(above: RelationDescriptor, heir: RelationDescriptor): number[] {
  let next = above.columns.length
  return heir.columns.map((c) => (c.dropped ? undefined : liveColumn(above, c.name)?.number) ?? ++next)
}

/** A bound expression over a table's columns with other numbers for them. */
export function renumbered<T>(tree: T, to: (column: number) => number): T {
  return JSON.parse(
    JSON.stringify(tree, (_key, value) =>
      value?.kind === 'var' && value.column > 0 ? { ...value, column: to(value.column) } : value,
    ),
  )
}

export function renumberedIndex(info: IndexInfo, to: (column: number) => number): IndexInfo {
  return {
    ...info,
    columns: info.columns.map((c) =>
      c.column > 0 ? { ...c, column: to(c.column) } : { ...c, expr: renumbered(c.expr, to) },
    ),
    include: info.include.map(to),
    predicate: info.predicate === undefined ? undefined : renumbered(info.predicate, to),
  }
}

/** The heir with the numbers that `numbersAbove` gives, for reading its rows; its constraints are not told. */
export function seenFromAbove(
  above: RelationDescriptor,
  heir: RelationDescriptor,
  numbers: readonly number[],
): RelationDescriptor {
  const columns = [...above.columns]
  heir.columns.forEach((c, i) => {
    columns[numbers[i] - 1] = { ...c, number: numbers[i] }
  })
  const layouts = heir.layouts.map((layout) => layout.map((n) => numbers[n - 1]))
  return { ...heir, columns, layouts, constraints: [] }
}

const hasHeirs = (table: RelationDescriptor): boolean => table.heirs !== undefined

/** Unlinks dropped children: temporary tables go at the end of a session, without a write to their parents. */
export function withoutHeirs(catalog: Catalog, isDropped: (oid: number) => boolean): Catalog {
  const changes = catalog.relationsWhere(hasHeirs).flatMap((parent) => {
    const heirs = parent.heirs!.filter((oid) => !isDropped(oid))
    if (heirs.length === parent.heirs!.length) return []
    return {
      kind: parent.kind,
      oid: parent.oid,
      sub: 0,
      descriptor: { ...parent, heirs: heirs.length > 0 ? heirs : undefined },
    }
  })
  return changes.length === 0 ? catalog : catalog.with(changes)
}
