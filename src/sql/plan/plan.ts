/** A bound query made executable, with what tells whether it may be used again. */

import { knobs, requireOrderingThread, thread } from '../../base/index.ts'
import type { Clock } from '../../io/index.ts'
import { accessShare, rowExclusive, rowShare } from '../../transaction/index.ts'
import type { BindContext } from '../bind/context.ts'
import { bounded, isBounded } from '../bind/effort.ts'
import { forEachChild, forEachQueryExpr, forEachSubquery } from '../bind/scope.ts'
import type { Catalog } from '../catalog/catalog.ts'
import { attnumOf } from '../catalog/column-order.ts'
import type { RelationDescriptor } from '../catalog/descriptors.ts'
import { withHeirs } from '../catalog/inheritance.ts'
import { withParts } from '../catalog/partitions.ts'
import { Rights } from '../catalog/privileges.ts'
import { isPartitionedByRegion } from '../catalog/regional-tables.ts'
import { systemRelation } from '../catalog/system-schema.ts'
import { supports } from '../catalog/table-traits.ts'
import { referencesTo } from '../execute/constraints/foreign-keys.ts'
import type { Execution } from '../execute/execution.ts'
import type { MovableQuery } from '../execute/operators/movable.ts'
import type { Tables } from '../execute/tables.ts'
import type { Entry, Expr, Query, SetReturning } from '../query.ts'
import type { Field } from '../session-api.ts'
import { ObservedRows, type RowEstimator } from './cost/observed-rows.ts'
import { withReplanning } from './cost/replanner.ts'
import { withRemoteQuery } from './distributed/remote-query.ts'
import { tableFunctionBody } from './expressions/routine.ts'
import { type Planner, planClusterRead, planParallelRead } from './heavy-reads.ts'
import { signatureOf, tableCall } from './normalize/table-functions.ts'
import { planQuery } from './plan-query.ts'
import { checkRights } from './query-privileges.ts'
import { PlanBuilder } from './scope.ts'

export interface Plan extends MovableQuery {
  readonly registers: number
  readonly resets: readonly ((x: Execution) => void)[]
  readonly fields: readonly Field[] | undefined
  readonly locks: readonly { readonly key: string; readonly mode: number }[]
  /** Tables across foreign keys, which an UPDATE locks only once it changes a key. */
  readonly related: readonly number[]
  /** The table partitions among `locks` that an execution need not lock unless it can reach one (partition-reach.ts). */
  readonly prunable: ReadonlySet<number>
  readonly command: Query['command']
  readonly writes: boolean
  /** It reads tables, and locks no row. */
  readonly onlyReads: boolean
  /** It may move to a worker thread as a whole. */
  readonly isMovable: boolean
  readonly estimatedRows: number
  readonly builder: PlanBuilder
  /** As it was when the plan was made. */
  readonly catalog: Catalog
  /** Reads by the rights of others than superusers: it may be run as long as they have them. */
  readonly guarded: boolean
  /** It was made without its parameters' values, and may be better with them. */
  readonly lacksValues: boolean
  /** Another portal is running it. */
  busy: boolean
}

const noTables: ReadonlySet<number> = new Set()

export function makePlan(
  context: BindContext,
  query: Query,
  tables: Tables,
  rows: RowEstimator,
  explained = false,
  setUpFragment?: (builder: PlanBuilder) => void,
): Plan {
  if (!isBounded()) return bounded(context, () => makePlan(context, query, tables, rows, explained, setUpFragment))
  const { catalog, rights } = context.names
  const { locks, related, prunable, guarded, functionBodies } = lockList(query, catalog, context)
  if ((guarded || !rights.superuser) && context.replicated === undefined && !context.validates)
    checkRights(rights, query)
  if (thread.isWorker && !locks.every(({ key }) => isPlainlyStored(catalog.relation(Number(key)))))
    requireOrderingThread()
  const reader = context.validates && new Rights(catalog, { ...rights.role, bypassRls: true })
  const planOnce: Planner = (adjust) => {
    const builder = new PlanBuilder(context, tables, rows, explained)
    builder.runsWhole = true
    builder.functionBodies = functionBodies
    builder.observed = new ObservedRows(query)
    adjust?.(builder)
    return { builder, planned: planQuery(builder, query, undefined, reader) }
  }
  const onlyReads = isReadOnly(query, locks)
  const plan = withReplanning(planOnce, onlyReads)
  const planRead = context.cluster !== undefined ? planClusterRead : context.hosts && planParallelRead
  // Fragments are planned by other sessions, which know only the present catalog.
  const mayDistribute = planRead && onlyReads && (setUpFragment !== undefined || !readsNewerStorage(context, locks))
  const { builder, planned: own } = mayDistribute ? planRead(context, locks, plan, setUpFragment) : plan()
  const planned =
    mayDistribute && !setUpFragment && !context.validates
      ? withRemoteQuery({ locks, prunable, builder }, query, own)
      : own
  // A query may have sent rows by the time that a worker runs out of values.
  if (builder.callsNextval && query.command === 'select') requireOrderingThread()
  builder.complete(planned.operator, planned.outputs)
  // A cached plan must not keep them alive.
  context.parameters.values = undefined
  const writes = locks.some((l) => l.mode === rowExclusive)
  return {
    operator: planned.operator,
    outputs: planned.outputs,
    registers: builder.registers,
    resets: builder.resets,
    fields: fieldsOf(context, query, planned.outputs),
    locks,
    related,
    prunable,
    command: query.command,
    estimatedRows: planned.rows,
    writes,
    onlyReads,
    isMovable: !writes && !explained && !setUpFragment && !context.replicated && !context.validates,
    isDistributed: builder.isDistributed,
    builder,
    calls: builder.calls,
    catalog,
    query,
    role: rights.role.oid,
    guarded,
    lacksValues: builder.lacksValues,
    busy: false,
  }
}

/** Whether it reads tables, and locks no row. */
export function isReadOnly(query: Query, locks: Plan['locks']): boolean {
  return query.command === 'select' && locks.length > 0 && locks.every((l) => l.mode === accessShare)
}

/** Whether statements on it need nothing but the transactional store. */
export function isPlainlyStored(relation: RelationDescriptor | undefined): boolean {
  return supports(relation, 'rewrite') && relation!.streamName === undefined && relation!.persistence !== 't'
}

/** Returns whether a plan may run again at this monotonic time. Call it when the plan is made, too. */
export function isReusable({ builder }: Plan, clock: Clock): boolean {
  if (builder.reuse === 'never') return false
  if (!builder.isDistributed || builder.context.cluster === undefined) return true
  const now = clock.monotonicMicros()
  builder.expiresMicros = Math.min(builder.expiresMicros, now + knobs.distributedPlanMicros)
  return now < builder.expiresMicros
}

function readsNewerStorage({ names: { catalog }, isNewerThanSnapshot }: BindContext, locks: Plan['locks']): boolean {
  return locks.some(({ key }) => {
    const table = catalog.relation(Number(key))
    return table && [table.oid, ...table.indexes].some((oid) => isNewerThanSnapshot?.(catalog.relationOf(oid)))
  })
}

export function fieldsOf(context: BindContext, query: Query, outputs: readonly number[]): Field[] | undefined {
  const targets = query.modify === undefined ? query.targets.filter((t) => !t.junk) : query.modify.returning
  return targets?.map((t, i) => ({
    name: t.name,
    slot: outputs[i] ?? i,
    type: context.types.types.type(t.expr.type),
    typmod: t.expr.typmod,
    tableOid: t.table ?? 0,
    columnNumber: attnumOf(context.names.catalog.relation(t.table ?? 0), t.column ?? 0),
  }))
}

/**
 * Table locks that running the query takes, strongest per table; and whether it reads by views of others than superusers.
 * @param context given if table functions may be inlined. Their tables are then locked with the query's.
 */
export function lockList(
  query: Query,
  catalog: Catalog,
  context?: BindContext,
): Pick<Plan, 'locks' | 'related' | 'prunable' | 'guarded'> & Pick<PlanBuilder, 'functionBodies'> {
  let guarded = false
  const modes = new Map<number, number>()
  const required = new Set<number>()
  /** @param use 'entry' if the query names the table, and 'partition' below such a table */
  const add = (oid: number, mode: number, use?: 'entry' | 'partition'): void => {
    if (oid < 16384) return
    modes.set(oid, Math.max(mode, modes.get(oid) ?? 0))
    if (use !== 'partition') required.add(oid)
    for (const part of catalog.relation(oid)?.partitioning?.parts ?? []) add(part, mode, use && 'partition')
  }
  const seen = new Set<string>()
  const secured = new Set<number>()
  const related = new Set<number>()
  /** Foreign keys are looked up in other tables, and cascades write there. `assigned` lists the columns of an UPDATE. */
  const addForeign = (table: number, command: Query['command'], assigned: readonly number[] = []): void => {
    const name = `${command} ${table} ${assigned}`
    if (seen.has(name)) return
    seen.add(name)
    if (command === 'insert')
      for (const { foreign } of catalog.relation(table)?.constraints ?? []) if (foreign) add(foreign.table, rowShare)
    for (const { child, constraint } of command === 'insert' ? [] : referencesTo(catalog, table)) {
      const { onDelete, onUpdate, columns } = constraint.foreign!
      const action = command === 'delete' ? onDelete : onUpdate
      const cascades = action !== 'a' && action !== 'r'
      const isLikely = command === 'delete' || (cascades && columns.some((column) => assigned.includes(column)))
      // A cascade relies only on the regions that it reaches.
      if (isLikely && !(cascades && isPartitionedByRegion(catalog, child)))
        add(child.oid, cascades ? rowExclusive : rowShare)
      else related.add(child.oid)
      if (cascades)
        addForeign(
          child.oid,
          command === 'delete' && action === 'c' ? 'delete' : 'update',
          isLikely ? constraint.columns : [],
        )
    }
  }
  /** A view that is written through is not locked, but its owner is asked, and those of the views below it. */
  const guard = (oid: number): void => {
    const { view, owner } = catalog.relation(oid) ?? {}
    if (view === undefined) return
    if (catalog.role(owner!)?.superuser !== true) guarded = true
    for (const e of view.entries) if (e.kind === 'relation') guard(e.relation)
  }
  const foreignKeysOf = ({ command, modify }: Query, table: number): void => {
    for (const clause of modify!.merge ?? [{ command, columns: modify!.columns }])
      if (clause.command !== 'nothing') addForeign(table, clause.command, clause.columns)
    if (modify!.conflict?.action === 'update') addForeign(table, 'update', modify!.conflict.columns)
  }
  /** Sub-queries and views whose rows a query around them locks. */
  const lockedWhole = new Set<Query>()
  /** The views being visited, which may form a cycle. */
  const openViews = new Set<number>()
  const functionBodies = new Map<string, Query>()
  /** By signature: whether the body is being visited. */
  const visiting = new Map<string, boolean>()
  const visitFunction = (call: SetReturning): void => {
    const signature = signatureOf(call)
    // A recursive function would be inlined without end.
    if (visiting.get(signature)) functionBodies.delete(signature)
    const body = visiting.has(signature) ? undefined : tableFunctionBody(context!, call)
    if (body === undefined) return
    functionBodies.set(signature, body)
    visiting.set(signature, true)
    visitQuery(body)
    visiting.set(signature, false)
  }
  const visitQuery = (q: Query): void => {
    q.entries.forEach((e: Entry, i) => {
      if (e.kind === 'join' && e.view !== undefined) guard(e.view.relation)
      const locked = lockedWhole.has(q) || q.marks.some((m) => m.entries.includes(i))
      if (locked && e.kind === 'subquery') lockedWhole.add(e.query)
      const call = context && tableCall(e)
      if (call !== undefined) visitFunction(call)
      if (e.kind !== 'relation' || systemRelation(e.relation) !== undefined) return
      add(e.relation, q.modify?.target === i ? rowExclusive : locked ? rowShare : accessShare, 'entry')
      const relation = catalog.relation(e.relation)
      if (relation?.heirs !== undefined && !e.only)
        for (const { oid } of withHeirs(catalog, relation).slice(1)) {
          add(oid, q.modify?.target === i ? rowExclusive : accessShare)
          if (q.modify?.target === i) foreignKeysOf(q, oid)
        }
      // What policies read is read with the table.
      if (relation?.rowSecurity === true && !secured.has(e.relation)) {
        secured.add(e.relation)
        for (const { using, check } of relation.policies ?? [])
          for (const test of [using, check]) if (test !== undefined) visitExpr(test)
      }
      if (relation?.view === undefined || openViews.has(e.relation)) return
      if (catalog.role(relation.owner)?.superuser !== true) guarded = true
      if (locked) lockedWhole.add(relation.view)
      openViews.add(e.relation)
      visitQuery(relation.view)
      openViews.delete(e.relation)
    })
    if (q.modify !== undefined) foreignKeysOf(q, q.modify.relation)
    forEachQueryExpr(q, visitExpr)
    forEachSubquery(q, visitQuery)
  }
  const visitExpr = (e: Expr): void => {
    if (e.kind === 'sublink') visitQuery(e.query)
    forEachChild(e, visitExpr)
  }
  visitQuery(query)
  for (const { query: q, rule } of query.rewritten ?? []) {
    visitQuery(q)
    if (rule !== undefined && catalog.role(catalog.relationOf(rule.relation).owner)?.superuser !== true) guarded = true
  }
  // A cascade may write a related table, and relies on the statement's lock if that lists it.
  for (const table of related) for (const { oid } of withParts(catalog, table)) required.add(oid)
  const prunable = [...modes.keys()].filter((oid) => !required.has(oid))
  const locks = [...modes].map(([oid, mode]) => ({ key: String(oid), mode }))
  const spared = prunable.length === 0 ? noTables : new Set(prunable)
  return { locks, related: [...related], prunable: spared, guarded, functionBodies }
}
