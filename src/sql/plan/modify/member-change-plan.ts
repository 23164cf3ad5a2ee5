/** The operators that write to a table whose rows are in several: one of each kind for every one of those. */
import type { Catalog } from '../../catalog/catalog.ts'
import { ancestorsOf, indexOfPart, isUnderDefault, leavesOf } from '../../catalog/partitions.ts'
import type { Eval, Operator } from '../../execute/execution.ts'
import {
  MemberChange,
  type MemberWriters,
  PartitionInsert,
  type PartitionInsertOptions,
} from '../../execute/modify/member-change.ts'
import { type ChangeOptions, type ConflictAction, Delete, Insert, Update } from '../../execute/modify/modify.ts'
import { PartitionRouter, readByKey } from '../../execute/modify/partition-router.ts'
import { PartitionTargets } from '../../execute/modify/partition-targets.ts'
import type { TableAccess } from '../../execute/tables.ts'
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

/** @param planned by the OID of each leaf partition */
function targetsOf(
  { builder }: PlanScope,
  { descriptor }: TableAccess,
  planned: ReadonlyMap<number, Insert>,
  conflict?: ConflictAction,
): PartitionTargets<Insert> {
  const { names, types, replicated } = builder.context
  const lockedFirst = leavesOf(names.catalog, descriptor).filter(
    (leaf) => !isUnderDefault(names.catalog, leaf, descriptor),
  )
  builder.partitionReaches.push(() => lockedFirst)
  return new PartitionTargets({
    catalog: names.catalog,
    router: new PartitionRouter(names.catalog, descriptor, types, keyCompiler(builder)),
    planned,
    replicated,
    late(x, writer) {
      const [{ input, options }] = planned.values()
      const { triggers, access } = writer.options
      const own = conflict && conflictIn(x.session.catalog, access, conflict)
      return new Insert(input, { ...options, writer, triggers, conflict: own, hasGeneratedKey: false })
    },
  })
}

/** Replaces the arbiter indexes of a partitioned table with those of its partition. */
export function conflictIn(catalog: Catalog, { descriptor }: TableAccess, conflict: ConflictAction): ConflictAction {
  if (descriptor.partitionOf === undefined || conflict.indexes === undefined) return conflict
  return { ...conflict, indexes: new Set([...conflict.indexes].map((i) => indexOfPart(catalog, descriptor, i))) }
}

export function partitionInsert(
  scope: PlanScope,
  access: TableAccess,
  input: Operator,
  how: Pick<PartitionInsertOptions, 'values' | 'expressions' | 'mayCollect' | 'uses' | 'returning' | 'returned'> & {
    readonly insertInto: InsertInto
    readonly conflict?: ConflictAction
  },
): PartitionInsert {
  const { insertInto, conflict, ...own } = how
  const { registers: given, values: cellValues } = cells(scope, own.values.length)
  const { builder } = scope
  const leaves = leavesOf(builder.context.names.catalog, access.descriptor)
  const tables = leaves.map((leaf) => builder.tableAccess(leaf.oid))
  const inserts = new Map(tables.map((t) => [t.descriptor.oid, insertInto(t, cellValues)]))
  return new PartitionInsert(input, {
    table: access.descriptor,
    on: 'Insert',
    event: [
      { event: 'insert' },
      ...(conflict?.update ? [{ event: 'update' as const, columns: conflict.columns }] : []),
    ],
    triggers: compileTriggers(scope.builder, access.descriptor),
    rowRegisters: access.descriptor.columns.map((c) => scope.register(scope.query.modify!.target, c.number)),
    ...own,
    given,
    inserts: targetsOf(scope, access, inserts, conflict),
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
  const { columns, values, key, recheck, uses, returning, returned, rowRegisters, expectedRows } = common
  const { catalog } = scope.builder.context.names
  const keys = tables.flatMap(({ table }) => ancestorsOf(catalog, table).flatMap(readByKey))
  const decides = tables.some(({ options }) => options.triggers?.has('before', 'update'))
  const assigns = columns.some((c) => keys.includes(c))
  const moves = command === 'update' && descriptor.partitioning !== undefined && (assigns || decides)
  const given = cells(scope, moves ? descriptor.columns.length : 0)
  const parts = tables.map(({ table, options }): [number, MemberWriters] => {
    const leave = new Delete(input, { ...options, moves })
    const update = command === 'update' ? new Update(input, options) : undefined
    return [table.storage, { table, change: update ?? leave, update, leave }]
  })
  const inserts = (moves ? tables : []).map(
    ({ table, options }) =>
      [table.oid, new Insert(input, { ...options, values: given.values, conflict: undefined, moves })] as const,
  )
  return new MemberChange(input, {
    table: descriptor,
    on: command === 'update' ? 'Update' : 'Delete',
    event: [{ event: command, columns }],
    triggers: compileTriggers(scope.builder, descriptor),
    returning,
    returned,
    expectedRows,
    rowRegisters,
    uses,
    key,
    parts: new Map(parts),
    moving: moves
      ? {
          recheck,
          columns,
          values,
          given: given.registers,
          inserts: targetsOf(scope, access, new Map(inserts)),
        }
      : undefined,
  })
}
