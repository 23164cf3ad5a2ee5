/**
 * MERGE: the source's rows, each with the target's row that it matches, and for every WHEN clause the operator that INSERT,
 * UPDATE or DELETE would have, which is asked for single rows.
 */

import { booleanType } from '../../bind/expression.ts'
import { isPresent, rowKey, rowPresence, tableOidColumn } from '../../bind/scope.ts'
import { conjunction } from '../../bind/view-target.ts'
import { refreshOnly } from '../../execute/modify/lock-rows.ts'
import { Merge, type MergeAction } from '../../execute/modify/merge.ts'
import { type ChangeOptions, Delete, Insert, Update } from '../../execute/modify/modify.ts'
import type { RowWriter } from '../../execute/modify/row-writer.ts'
import type { TableAccess } from '../../execute/tables.ts'
import type { Expression } from '../../execute/vector/term.ts'
import type { Expr, FromNode, MergeClause, Modify, Query } from '../../query.ts'
import { compile } from '../expressions/compile.ts'
import { type Member, membersOf, ownColumns } from '../paths/members.ts'
import { type Planned, planFrom } from '../plan-query.ts'
import { rowRules } from '../row-security.ts'
import type { PlanScope } from '../scope.ts'
import { planJoinRecheck } from './join-recheck.ts'
import { type InsertInto, memberChange, partitionInsert } from './member-change-plan.ts'
import {
  addReturnedUses,
  compileDefault,
  effectsOf,
  prepareCascades,
  recheckOf,
  registerOf,
  returningOf,
  standaloneWriter,
  versionRegisters,
  viewChecks,
  withKeysOfTheirOwn,
  writerOf,
} from './plan-modify.ts'
import { keepingTriggers } from './plan-triggers.ts'

function presenceOf(node: FromNode): Expr[] {
  return node.kind === 'entry' ? [isPresent(node.entry)] : [...presenceOf(node.left), ...presenceOf(node.right)]
}

/** Returns a clause's condition, with a test for the source row if the join keeps target rows that have none. */
export function conditionOf(
  { from: [join], modify }: Query,
  { matched, withoutSource, condition }: MergeClause,
): Expr | undefined {
  if (!matched || join.kind !== 'join' || !modify!.merge!.some((clause) => clause.withoutSource)) return condition
  const hasSource: Expr = { kind: 'or', args: presenceOf(join.left), ...booleanType }
  const test: Expr = withoutSource ? { kind: 'not', arg: hasSource, ...booleanType } : hasSource
  return condition === undefined ? test : conjunction([test, condition])
}

/** Returns the register of MERGE_ACTION(), if RETURNING reads it. */
export function actionRegister(scope: PlanScope): number | undefined {
  const entry = scope.query.entries.findIndex((e) => e.kind === 'returned' && e.holds === 'action')
  return entry < 0 ? undefined : scope.register(entry, 1)
}

export function planMerge(scope: PlanScope, modify: Modify, access: TableAccess): Planned {
  const key = scope.register(modify.target, rowKey)
  const rowRegisters = access.descriptor.columns.map((c) => scope.register(modify.target, c.number))
  const from = planFrom(scope)
  const uses = new Set([key, ...rowRegisters])
  const on = (e: Expr): Expression => {
    const c = compile(scope, e)
    for (const u of c.uses) uses.add(u)
    return c
  }
  const partitioned = access.descriptor.partitioning !== undefined
  const members = membersOf(scope, modify.target)
  const writers = new Map<TableAccess, RowWriter>()
  /** Its registers are its own: the row that was found stays where the join has put it. */
  const writerInto = (table: TableAccess): RowWriter => {
    const writer = writers.get(table) ?? standaloneWriter(scope.builder, table.descriptor).writer
    writers.set(table, writer)
    return writer
  }
  const writer = writerInto(access)
  const of = writerOf(scope)
  for (const { oid } of withKeysOfTheirOwn(access, members)) prepareCascades(scope, of, oid)
  const { triggers } = writer.options
  const { computations, outputs, versions, returned } = returningOf(scope, modify.returning)
  addReturnedUses(uses, { computations, outputs, versions })
  const common = {
    writer,
    writerOf: of,
    keeper: keepingTriggers(scope.builder, access.descriptor),
    triggers,
    checks: viewChecks(scope, modify),
    policies: undefined,
    tableoid: registerOf(scope, modify.target, tableOidColumn),
    rowKey: key,
    ...versionRegisters(scope),
    returning: computations,
    versions,
    returned,
    hasEffects: effectsOf(scope),
    rowRegisters,
    uses,
  }
  // With NOT MATCHED BY SOURCE, a pair that no longer matches would need two actions.
  const join = modify.merge!.some((clause) => clause.withoutSource)
    ? undefined
    : planJoinRecheck(scope, [{ scope, entry: modify.target }])
  for (const register of join?.uses ?? []) uses.add(register)
  const restarting = recheckOf(scope, modify.target, access)
  const recheck = join === undefined ? restarting : refreshOnly(restarting)
  const actionOf = (clause: MergeClause): MergeAction => {
    const expressions = clause.values.map(on)
    const values = expressions.map((one) => one.eval)
    const { columns, command } = clause
    const condition = conditionOf(scope.query, clause)
    const { descriptor } = access
    const policies =
      command === 'insert'
        ? rowRules(scope, descriptor, 'a')
        : command === 'update'
          ? rowRules(scope, descriptor, 'w')
          : undefined
    const found =
      command === 'update' || command === 'delete'
        ? rowRules(scope, descriptor, command === 'update' ? 'w' : 'd', 'merge')
        : undefined
    const tableoid = registerOf(scope, modify.target, tableOidColumn)
    if (tableoid !== undefined) uses.add(tableoid)
    const into = (table: TableAccess) => {
      const own = writerInto(table)
      return { ...common, writer: own, triggers: own.options.triggers, policies, tableoid }
    }
    const change = (table: TableAccess): ChangeOptions => ({
      ...into(table),
      key,
      recheck,
      columns,
      values,
      expressions,
    })
    const changeMember = ({ access: table, numbers }: Member): ChangeOptions => {
      if (numbers === undefined) return change(table)
      const row = numbers.map((n) => scope.register(modify.target, n))
      for (const r of row) uses.add(r)
      return { ...change(table), rowRegisters: row, columns: ownColumns(numbers, columns) }
    }
    const insertInto: InsertInto = (table, cells) =>
      new Insert(from.operator, { ...into(table), values: cells, conflict: undefined })
    const given = new Map(clause.columns.map((c, i) => [c, expressions[i]]))
    const insert = (): MergeAction['writer'] => {
      const row = descriptor.columns.map((c) => given.get(c.number) ?? compileDefault(scope, access, c.number))
      const values = row.map((one) => one?.eval)
      return partitioned
        ? partitionInsert(scope, access, from.operator, { values, uses, returning: undefined, insertInto })
        : new Insert(from.operator, { ...into(access), values, expressions: row, conflict: undefined })
    }
    const operator = (): MergeAction['writer'] => {
      if (command === 'nothing') return undefined
      if (command === 'insert') return insert()
      if (members !== undefined)
        return memberChange(scope, access, members, from.operator, command, change(access), changeMember)
      return command === 'update'
        ? new Update(from.operator, change(access))
        : new Delete(from.operator, change(access))
    }
    return {
      matched: clause.matched,
      condition: condition && on(condition),
      event: command === 'nothing' ? undefined : command,
      columns,
      found,
      writer: operator(),
    }
  }
  const actions = modify.merge!.map(actionOf)
  const action = actionRegister(scope)
  const presence = registerOf(scope, modify.target, rowPresence)
  return {
    operator: new Merge(from.operator, {
      ...common,
      key,
      actions,
      action,
      presence,
      recheck: join && { row: recheck, join },
    }),
    outputs,
    rows: from.rows,
  }
}
