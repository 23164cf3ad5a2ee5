/**
 * Partitioned tables and what they are made of.
 *
 *   event (list by kind) ─┬─ event_a   FOR VALUES IN ('a')            partitions have rows, and all columns of the table
 *                         ├─ event_b   FOR VALUES IN ('b', NULL)      by its numbers; they may be partitioned again
 *                         └─ event_x   DEFAULT
 *
 * What is declared of the table is of its partitions, too: columns, constraints, indexes, triggers of rows.
 *
 * Not here: where rows go (execute/modify/partition-router.ts), reading (plan/paths/member-paths.ts), DDL (ddl/table/partitions.ts).
 */

import type { Expr } from '../query.ts'
import type { Type, TypeLookup } from '../types/type.ts'
import { plainContext, type TypeContext, type Value } from '../types/type.ts'
import type { Catalog } from './catalog.ts'
import { collatedOrder, withOrder } from './collation/collated-type.ts'
import { isIcu } from './collations.ts'
import type { RangeEnd, RelationDescriptor, TriggerDescriptor, TriggerState } from './descriptors.ts'

/** Something that a table is partitioned by. */
export interface KeyPart {
  /** Attribute number, or 0 when it is computed. */
  readonly column: number
  readonly expr: Expr
  /** The ICU collation that orders the partitions, if any. */
  readonly icuOrder: number | undefined
}

export function partitionKeyOf({ columns, partitioning }: RelationDescriptor): KeyPart[] {
  const exprs = [...(partitioning!.exprs ?? [])]
  return partitioning!.columns.map((column, i) => {
    const collation = partitioning!.collations?.[i] ?? 0
    const icuOrder = isIcu(collation) ? collation : undefined
    if (column === 0) return { column, icuOrder, expr: exprs.shift()! }
    const { type, typmod } = columns[column - 1]
    return { column, icuOrder, expr: { kind: 'var', up: 0, entry: 0, column, type, typmod } }
  })
}

/** The types of the partition key, each with the order of its collation. Stored rows rely on jsonb bounds in code point order. */
export function partitionKeyTypes(catalog: Catalog, types: TypeLookup, table: RelationDescriptor): Type[] {
  return partitionKeyOf(table).map(({ expr, icuOrder }) =>
    withOrder(types.type(expr.type), collatedOrder(catalog, types, expr.type, icuOrder ?? 0, 0)),
  )
}

/** The tables that hold a table's rows: itself, when it is not partitioned. */
export function leavesOf(catalog: Catalog, table: RelationDescriptor): RelationDescriptor[] {
  if (table.partitioning === undefined) return [table]
  return table.partitioning.parts.flatMap((oid) => leavesOf(catalog, catalog.relationOf(oid)))
}

/** A table, its partitions, and theirs. */
export function withParts(catalog: Catalog, oid: number): RelationDescriptor[] {
  const table = catalog.relationOf(oid)
  return [table, ...(table.partitioning?.parts ?? []).flatMap((part) => withParts(catalog, part))]
}

/** An index that was made ON ONLY a partitioned table is not valid until those of all partitions are attached. */
export function isValidIndex(catalog: Catalog, index: number): boolean {
  if (catalog.relationOf(index).index!.build !== undefined) return false
  const [, ...parts] = withParts(catalog, catalog.relationOf(index).index!.table)
  return parts.every((part) => indexOfPart(catalog, part, index) !== index)
}

/** The tables that a partition is a part of, the nearest first. */
export function ancestorsOf(catalog: Catalog, table: RelationDescriptor): RelationDescriptor[] {
  const out: RelationDescriptor[] = []
  for (let t = table; t.partitionOf !== undefined;) {
    t = catalog.relationOf(t.partitionOf.parent)
    out.push(t)
  }
  return out
}

/** The triggers of a table by name, as they fire: a partition has those of rows of the tables above it, too. */
export function triggersFor(catalog: Catalog, table: RelationDescriptor): TriggerDescriptor[] {
  const above = parentTriggers(catalog, table).map((t) => {
    const state = triggerState(table, t.oid)
    return state === undefined ? t : { ...t, enabled: state.enabled }
  })
  const own = catalog.triggersOf(table.oid)
  return above.length === 0 ? own : [...own, ...above].sort((a, b) => (a.name < b.name ? -1 : 1))
}

/** The triggers that a partition inherits, enabled as they are in its parent. */
export function parentTriggers(catalog: Catalog, { partitionOf }: RelationDescriptor): TriggerDescriptor[] {
  return partitionOf ? triggersFor(catalog, catalog.relationOf(partitionOf.parent)).filter((t) => t.perRow) : []
}

function triggerState(table: RelationDescriptor, trigger: number): TriggerState | undefined {
  return table.partitionOf?.triggerStates?.find((state) => state.trigger === trigger)
}

export type ShownTrigger = TriggerDescriptor & { readonly parent?: number }

/** The inherited triggers with a state of their own, as `pg_trigger` shows them. */
export function overriddenTriggers(catalog: Catalog, table: RelationDescriptor): ShownTrigger[] {
  if (table.partitionOf?.triggerStates === undefined) return []
  return parentTriggers(catalog, table).flatMap((t) => {
    const state = triggerState(table, t.oid)
    const [parent = t] = ancestorsOf(catalog, table).flatMap((above) => triggerState(above, t.oid) ?? [])
    return state ? { ...t, oid: state.oid, enabled: state.enabled, table: table.oid, parent: parent.oid } : []
  })
}

/** The partition's own part of an index of a table above it. */
export function indexOfPart(catalog: Catalog, part: RelationDescriptor, index: number): number {
  for (const oid of part.indexes)
    for (let i: number | undefined = oid; i !== undefined; i = catalog.relationOf(i).index!.partOf)
      if (i === index) return oid
  return index
}

/** An end of a range: below or above everything, or a value. */
export interface End {
  readonly infinite: -1 | 0 | 1
  readonly value: Value
}

export function parseEnd(type: Type, end: RangeEnd, context: TypeContext): End {
  return typeof end === 'number'
    ? { infinite: end, value: null }
    : { infinite: 0, value: type.parse(end, -1, plainContext(context)) }
}

export function compareEnds(types: readonly Type[], a: readonly End[], b: readonly End[]): number {
  for (let i = 0; i < types.length; i++) {
    if (a[i].infinite !== b[i].infinite) return a[i].infinite - b[i].infinite
    // What follows MINVALUE or MAXVALUE says nothing.
    if (a[i].infinite !== 0) return 0
    const order = types[i].compare(a[i].value, b[i].value)
    if (order !== 0) return order
  }
  return 0
}

/** Whether a partition of `table`, at any depth, is a default partition or lies below one. */
export function isUnderDefault(catalog: Catalog, part: RelationDescriptor, table: RelationDescriptor): boolean {
  if (part.oid === table.oid) return false
  const { bound, parent } = part.partitionOf!
  return bound.kind === 'default' || isUnderDefault(catalog, catalog.relationOf(parent), table)
}
