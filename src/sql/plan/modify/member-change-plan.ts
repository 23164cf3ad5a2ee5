/** The operators that write to a table whose rows are in several: one of each kind for every one of those. */
import { defaultOf } from '../../bind/modify.ts'
import type { RelationDescriptor } from '../../catalog/descriptors.ts'
import { ancestorsOf, leavesOf } from '../../catalog/partitions.ts'
import type { Eval, Operator } from '../../execute/execution.ts'
import { MemberChange, type MemberWriters, PartitionInsert } from '../../execute/modify/member-change.ts'
import { type ChangeOptions, type ConflictAction, Delete, Insert, Update } from '../../execute/modify/modify.ts'
import { PartitionRouter, readByKey } from '../../execute/modify/partition-router.ts'
import type { Computation } from '../../execute/operators/basic.ts'
import type { TableAccess } from '../../execute/tables.ts'
import type { Expr } from '../../query.ts'
import { isFixed } from '../partition-reach.ts'
import type { Member } from '../paths/members.ts'
import { keyCompiler } from '../paths/partition-key.ts'
import type { PlanScope } from '../scope.ts'
import { compileTriggers } from './plan-triggers.ts'

/** Makes the operator that inserts into one table rows with the values, by attribute number − 1. */
export type InsertInto = (table: TableAccess, values: readonly (Eval | undefined)[]) => Insert

/** Registers for a row's values, and what reads them there. */
function cells(scope: PlanScope, count: number): { registers: number[]; values: Eval[] } {
  const registers = Array.from({ length: count }, () => scope.builder.allocate())
  return { registers, values: registers.map((r) => (x) => x.r[r]) }
}

function routerOf(scope: PlanScope, { descriptor }: TableAccess): PartitionRouter {
  const { context } = scope.builder
  return new PartitionRouter(context.names.catalog, descriptor, context.types, keyCompiler(scope.builder))
}

/** Returns the columns that route an INSERT's rows, if their values are fixed and no level is partitioned by an expression. */
function fixedKeyColumns(
  { query, builder: { context } }: PlanScope,
  { descriptor }: TableAccess,
  leaves: readonly RelationDescriptor[],
): ReadonlySet<number> | undefined {
  if (query.command !== 'insert') return undefined
  const levels = new Set(leaves.flatMap((leaf) => ancestorsOf(context.names.catalog, leaf)))
  const columns = new Set([...levels].flatMap(({ partitioning }) => partitioning!.columns))
  const sourceOf = (column: number): Expr =>
    query.targets[query.modify!.columns.indexOf(column)]?.expr ?? defaultOf(context, descriptor.columns[column - 1])
  return [...columns].every((column) => column > 0 && isFixed(context, sourceOf(column))) ? columns : undefined
}

export function partitionInsert(
  scope: PlanScope,
  access: TableAccess,
  input: Operator,
  how: {
    readonly values: readonly (Eval | undefined)[]
    readonly uses: ReadonlySet<number>
    readonly returning: readonly Computation[] | undefined
    readonly insertInto: InsertInto
    readonly conflict?: ConflictAction
  },
): PartitionInsert {
  const { values, uses, returning, insertInto, conflict } = how
  const { registers: given, values: cellValues } = cells(scope, values.length)
  const { builder } = scope
  const leaves = leavesOf(builder.context.names.catalog, access.descriptor)
  const tables = leaves.map((leaf) => builder.tableAccess(leaf.oid))
  const inserts = new Map(tables.map((t) => [t.descriptor.oid, insertInto(t, cellValues)]))
  const router = routerOf(scope, access)
  const keyColumns = fixedKeyColumns(scope, access, leaves)
  builder.partitionReaches.push((x) => {
    if (keyColumns === undefined) return leaves
    const row = values.map((value, i) => (keyColumns.has(i + 1) ? value!(x) : null))
    return [router.leafOf(x, row)]
  })
  return new PartitionInsert(input, {
    table: access.descriptor,
    router,
    on: 'Insert',
    event: [
      { event: 'insert' },
      ...(conflict?.update ? [{ event: 'update' as const, columns: conflict.columns }] : []),
    ],
    triggers: compileTriggers(scope.builder, access.descriptor),
    returning,
    rowRegisters: access.descriptor.columns.map((c) => scope.register(scope.query.modify!.target, c.number)),
    uses,
    values,
    given,
    inserts,
  })
}

/**
 * @param common what the statement does to the table that it names
 * @param optionsFor the same for one of those that have the rows
 */
export function memberChange(
  scope: PlanScope,
  access: TableAccess,
  members: readonly Member[],
  input: Operator,
  command: 'update' | 'delete',
  common: ChangeOptions,
  optionsFor: (member: Member) => ChangeOptions,
): MemberChange {
  const { descriptor } = access
  const tables = members.map((m) => ({ table: m.access.descriptor, options: optionsFor(m) }))
  const { columns, values, key, recheck, uses, returning, rowRegisters } = common
  const { catalog } = scope.builder.context.names
  const keys = tables.flatMap(({ table }) => ancestorsOf(catalog, table).flatMap(readByKey))
  const decides = tables.some(({ options }) => options.triggers?.has('before', 'update'))
  const assigns = columns.some((c) => keys.includes(c))
  const moves = command === 'update' && descriptor.partitioning !== undefined && (assigns || decides)
  if (moves) scope.builder.partitionReaches.push(() => tables.map(({ table }) => table))
  const given = cells(scope, moves ? descriptor.columns.length : 0)
  const parts = tables.map(({ table, options }): [number, MemberWriters] => {
    const leave = new Delete(input, { ...options, moves })
    const update = command === 'update' ? new Update(input, options) : undefined
    return [table.storage, { table, change: update ?? leave, update, leave }]
  })
  const inserts = (moves ? tables : []).map(
    ({ table, options }) =>
      [
        table.oid,
        new Insert(input, { ...options, values: given.values, conflict: undefined, bulk: false, moves }),
      ] as const,
  )
  return new MemberChange(input, {
    table: descriptor,
    on: command === 'update' ? 'Update' : 'Delete',
    event: [{ event: command, columns }],
    triggers: compileTriggers(scope.builder, descriptor),
    returning,
    rowRegisters,
    uses,
    key,
    parts: new Map(parts),
    moving: moves
      ? {
          router: routerOf(scope, access),
          recheck,
          columns,
          values,
          given: given.registers,
          inserts: new Map(inserts),
        }
      : undefined,
  })
}
