/**
 * The FROM clause as a join problem: leaves, conditions, outer joins planned inside out, and sub-queries opened up
 * where that cannot change the result.
 */

import { DbError, knobs } from '../../../base/index.ts'
import { functionRow } from '../../bind/calls.ts'
import { outputsOf } from '../../bind/collation.ts'
import { spend } from '../../bind/effort.ts'
import { someInQuery } from '../../bind/expression-walk.ts'
import { conjuncts, raise, repeated, rowKey } from '../../bind/scope.ts'
import { isBarrier } from '../../bind/view-target.ts'
import type { RelationDescriptor } from '../../catalog/descriptors.ts'
import type { Rights } from '../../catalog/privileges.ts'
import { systemRelation } from '../../catalog/system-schema.ts'
import { TransitionScan } from '../../execute/constraints/transition-tables.ts'
import type { Eval, Operator } from '../../execute/execution.ts'
import { allOf, Journal } from '../../execute/journal.ts'
import { Filter, ValuesScan } from '../../execute/operators/basic.ts'
import { LateRegisters } from '../../execute/operators/rename.ts'
import { sampling } from '../../execute/scan/sample.ts'
import { FunctionScan, type TableFunction } from '../../execute/scan/sources.ts'
import { setCodeOf } from '../../functions/registry.ts'
import type { Entry, EntryColumn, Expr, FromNode, Query, Sample } from '../../query.ts'
import type { Value } from '../../types/type.ts'
import { volatileCall } from '../cluster-planning.ts'
import { isCorrelatedCte } from '../correlation.ts'
import { selectivity } from '../cost/estimate.ts'
import { commonSize, type QuerySize } from '../cost/query-size.ts'
import { callCaseRules, rejectingCode, withInputCollation } from '../expressions/collation.ts'
import { compile, typeOf } from '../expressions/compile.ts'
import { checkingDomains } from '../expressions/compile-call.ts'
import { setRoutine } from '../expressions/routine.ts'
import { noteSettingChanges } from '../expressions/setting-changes.ts'
import { acts } from '../expressions/volatility.ts'
import { withLocks } from '../modify/row-locks.ts'
import { dropUnusedWindows } from '../normalize/clauses.ts'
import { normalCondition } from '../normalize/conditions.ts'
import { normalize } from '../normalize/normalize.ts'
import { nonNullColumns } from '../normalize/outer-joins.ts'
import { expectCount } from '../parameter-values.ts'
import { built, compileAll, type Path, rowCost } from '../paths/access-path.ts'
import { withAutomaticIndex } from '../paths/automatic-path.ts'
import { listLookup, membershipList } from '../paths/list-lookup.ts'
import { memberPaths } from '../paths/member-paths.ts'
import { membersOf } from '../paths/members.ts'
import { ownerRights, requireBuiltinExecute } from '../query-privileges.ts'
import { recordSystemRead, withRecordedCall } from '../reads/followed-sources.ts'
import { withRecording } from '../reads/recorded-paths.ts'
import { noteViewFilter, rowConditions, viewReader } from '../row-security.ts'
import { PlanScope } from '../scope.ts'
import { tablePlanners } from '../table-planner.ts'
import { withoutUnread } from '../unread-columns.ts'
import { expansionOf, viewQuery } from '../view.ts'
import { addBarrier } from './barrier.ts'
import type { Item } from './join-order.ts'
import { type Alternative, alternative } from './key-join.ts'
import { addLeftJoin, fullJoin } from './outer-join.ts'
import { type Condition, condition, containsSublink, queryRels, Rel, relsOf, setRel, subset } from './rel.ts'
import { extractSemiJoins, type SemiJoin } from './semi-join.ts'
import { subqueryPaths } from './subquery-paths.ts'
import { systemPaths } from './system-paths.ts'

export interface Problem {
  readonly items: Item[]
  readonly conditions: Condition[]
  /** Conditions that become joins of what the items give; undefined where none can follow: they are tested row by row. */
  readonly semi: SemiJoin[] | undefined
  /** Other ways to test its subqueries, which start from the subquery's rows. */
  readonly alternatives: Alternative[]
}

let nextRel = 0

export function emptyProblem(semi?: SemiJoin[]): Problem {
  return { items: [], conditions: [], semi, alternatives: [] }
}

/** Adds a normalized condition of WHERE to the problem. */
export function addWhere(problem: Problem, scope: PlanScope, where: Expr | undefined): void {
  for (const written of conjuncts(where)) {
    const expr = membershipList(scope, written)?.expr ?? written
    const c = withUnmatchedRows(condition(scope, expr))
    const join = c.hasSublink ? problem.semi && extractSemiJoins(scope, expr) : undefined
    const lookup = c.hasSublink ? problem.semi && listLookup(scope, expr) : undefined
    // IN reads all of its subquery anyway.
    const isListed = lookup !== undefined && join === undefined && expr.kind === 'sublink' && expr.link === 'any'
    if (join !== undefined) problem.semi!.push(join)
    else problem.conditions.push(isListed ? lookup : c)
    if (c.hasSublink && problem.semi && !isListed) problem.alternatives.push(alternative(c, join, lookup))
  }
}

/** IS NULL above an outer join also keeps the rows without a match, of which the column's statistics know nothing. */
function withUnmatchedRows(c: Condition): Condition {
  const [rel] = c.rels
  const unmatched = c.expr.kind === 'isnull' && !c.expr.negated ? rel?.unmatchedShare?.() : undefined
  return unmatched === undefined ? c : { ...c, selectivity: unmatched + (1 - unmatched) * selectivity(c) }
}

/** Adds a FROM tree to the problem. `nullable`: under the null-extended side of an outer join. */
export function addFrom(problem: Problem, scope: PlanScope, node: FromNode, nullable: boolean): void {
  if (node.kind === 'entry') addEntry(problem, scope, node.entry, nullable)
  else if (node.join !== 'inner') addOuterJoin(problem, scope, node, nullable)
  else {
    for (const side of [node.left, node.right]) addFrom(problem, scope, side, nullable)
    addWhere(problem, scope, node.on)
  }
}

function addEntry(problem: Problem, scope: PlanScope, index: number, nullable: boolean): void {
  const entry = scope.entry(index)
  // An inlined subquery has no presence column, which MERGE reads of its source.
  const opens = (query: Query) =>
    openable(query, nullable) && !(nullable && (scope.query.command === 'merge' || readsRow(scope.query, index, 0)))
  const addQuery = (whole: Query, reader: Rights | undefined, barrier = false): void => {
    const read = withoutUnread(scope, index, whole)
    const query = entry.kind === 'cte' ? read : withLocks(scope, index, read)
    const parent = entry.kind === 'cte' ? scope.outer(entry.up) : scope
    const inner = new PlanScope(scope.builder, query, parent, scope.problem, reader)
    inner.nonNullOutputs = () =>
      nonNullColumns(scope, index).map((set) => set.map((column) => outputsOf(query)[column - 1].expr))
    const plain = opens(dropUnusedWindows(inner, read) ?? read)
    if (plain && !keepsOrder(scope, index, query) && !query.targets.some((t) => acts(scope, t.expr))) {
      const open = (into: Problem) => openUp(into, scope, index, inner, nullable)
      return barrier ? addBarrier(problem, open) : open(problem)
    }
    if (entry.kind === 'cte' && parent.reader !== scope.reader)
      return void problem.items.push(leaf(scope, index, (rel) => ctePaths(rel, entry)))
    const own = entry.kind === 'cte' ? raise(query, entry.up, 1) : query
    problem.items.push(leaf(scope, index, (rel) => subqueryPaths(rel, own, reader, barrier)))
  }
  if (entry.kind === 'subquery') return addQuery(entry.query, readerOf(scope, entry))
  if (entry.kind === 'relation') {
    const view = viewQuery(scope, entry.relation)
    if (view !== undefined) {
      const descriptor = scope.builder.context.names.catalog.relation(entry.relation)
      if (descriptor !== undefined) noteViewFilter(scope, descriptor, view)
      return addQuery(
        expansionOf(scope, index)?.view ?? view,
        viewReader(scope, descriptor),
        descriptor !== undefined && isBarrier(descriptor),
      )
    }
    // A sequence is read like a system relation: its one row is not in the store.
    if (
      systemRelation(entry.relation) !== undefined ||
      scope.builder.context.names.catalog.relation(entry.relation)?.relkind === 'S'
    ) {
      recordSystemRead(scope.builder, entry.relation)
      problem.items.push(leaf(scope, index, (rel) => withAutomaticIndex(rel, systemPaths(rel), true)))
      return
    }
    const table = scope.builder.context.names.catalog.relationOf(entry.relation)
    if (table.unpopulated)
      throw new DbError(
        'object_not_in_prerequisite_state',
        `materialized view "${table.name}" has not been populated`,
        { hint: 'Use the REFRESH MATERIALIZED VIEW command.' },
      )
    addTable(problem, scope, index, table, hidingConditions(scope, index, table))
    const live = tablePlanners.of(table).visibleRows?.(table, index, scope.builder)
    if (live !== undefined) scope.policies.push(live)
    return addWhere(problem, scope, live)
  }
  const common =
    entry.kind === 'cte' ? scope.outer(entry.up).commonTables.find((c) => c.name === entry.name) : undefined
  if (common?.inline !== undefined) return addQuery(common.inline, undefined)
  problem.items.push(leaf(scope, index, (rel) => entryPaths(rel, entry)))
}

/** @param hiding conditions that each are behind a barrier, the innermost first */
function addTable(
  problem: Problem,
  scope: PlanScope,
  index: number,
  table: RelationDescriptor,
  hiding: readonly Expr[][],
): void {
  if (hiding.length > 0)
    return addBarrier(problem, (inner) => {
      addTable(inner, scope, index, table, hiding.slice(0, -1))
      for (const test of hiding.at(-1)!) addWhere(inner, scope, normalCondition(scope, test))
    })
  const { sample } = scope.entry(index) as Entry & { kind: 'relation' }
  const members = membersOf(scope, index)
  const make: MakePaths = (rel) => (available, conditions, order) => {
    const inputs = scope.builder.fragmentInputs
    if (inputs?.isShuffled(rel)) {
      const usable = conditions.filter((c) => subset(c.rels, new Set([...available, rel])))
      return [
        inputs.shufflePath(rel, members?.map(({ access }) => access.descriptor) ?? [table], usable, available.size > 0),
      ]
    }
    if (members !== undefined) return memberPaths(rel, table, members, conditions, available, order)
    return tablePlanners.of(table).paths({ rel, table, conditions, available, order })
  }
  const item = leaf(scope, index, (rel) => {
    const paths = make(rel)
    if (sample === undefined) return withRecording(rel, table, withAutomaticIndex(rel, paths, true))
    return withRecording(rel, table, (available, conditions) =>
      paths(available, conditions).map((p) => samplePath(rel, sample, p)),
    )
  })
  problem.items.push({ ...item, isTable: sample === undefined && members === undefined, tables: [...item.rels] })
}

/** What is chosen of a table's rows does not depend on conditions: they may be tested first. */
function samplePath({ scope, entry }: Rel, { percent, seed, method }: Sample, path: Path): Path {
  return {
    ...path,
    build: () => {
      scope.builder.unsteady++
      const key = scope.register(entry, rowKey)
      const given = [percent, ...(seed ? [seed] : [])].map((e) => compile(scope, e))
      const uses = new Set([key, ...given.flatMap((c) => [...c.uses])])
      const test = sampling(key, given[0].eval, given[1]?.eval)
      const suspends = given.some((c) => c.suspends)
      return new Filter(built(path), { eval: test, uses, suspends, text: `TABLESAMPLE ${method}` })
    },
  }
}

/** What policies ask of the table's rows, then each `security_barrier` view that it is changed through. */
function hidingConditions(scope: PlanScope, index: number, table: RelationDescriptor): Expr[][] {
  const policies = table.rowSecurity === true ? rowConditions(scope, index, table).flatMap(conjuncts) : []
  scope.policies.push(...policies)
  const {
    modify,
    where,
    from: [first],
  } = scope.query
  const guarded = () => (modify!.merge && first.kind === 'join' ? conjuncts(first.on).map(repeated) : conjuncts(where))
  const ends = modify?.target === index ? (modify.barriers ?? []) : []
  const views = ends.map((end, i) => guarded().slice(ends[i - 1], end))
  return [policies, ...views].filter((tests) => tests.length > 0)
}

type MakePaths = (rel: Rel) => Item['paths']

export function leaf(scope: PlanScope, index: number, make: MakePaths): Item {
  spend(300)
  const rel = new Rel(scope, index, nextRel++)
  setRel(scope, index, rel)
  const entry = scope.entry(index)
  rel.signature = scope.builder.observed.identify(entry)
  const lateral = entryRels(scope, entry)
  for (const r of lateral) if (r !== rel) rel.needs.add(r)
  return { rels: new Set([rel]), needs: rel.needs, paths: make(rel), builder: scope.builder }
}

/** Relations that an entry's own expressions refer to. */
function entryRels(scope: PlanScope, entry: Entry): Set<Rel> {
  const out = new Set<Rel>()
  if (entry.kind === 'subquery') for (const r of queryRels(scope, entry.query)) out.add(r)
  if (entry.kind === 'function') for (const f of entry.functions) relsOf(scope, f.call, out)
  if (entry.kind === 'values') for (const row of entry.rows) for (const e of row) relsOf(scope, e, out)
  return out
}

// ---- opening sub-queries up

/**
 * Whether the rows of a query come on in its order, as nothing else decides: what is gathered of a sorted sub-query is sorted
 * ("Aggregate Functions" in PostgreSQL's manual), and so is all that is read of a sorted view.
 */
function keepsOrder({ query }: PlanScope, index: number, inner: Query): boolean {
  const [from] = query.from
  if (inner.orderBy.length === 0 || query.from.length > 1 || from.kind !== 'entry' || from.entry !== index) return false
  return query.orderBy.length === 0 || query.hasAggregates || query.groupBy.length > 0 || query.windows.length > 0
}

/** Whether an entry's row is read as a whole: under an outer join it is NULL then, not a row of NULLs. */
function readsRow(query: Query, entry: number, up: number): boolean {
  return someInQuery(query, (e, depth) => e.kind === 'var' && e.column === 0 && e.entry === entry && e.up === depth, up)
}

/** A query that selects, joins and renames only: its relations may be joined with the outer ones directly. */
function openable(query: Query, nullable: boolean): boolean {
  if (query.command !== 'select' || query.setOperation !== undefined || query.hasAggregates || query.hasSrf)
    return false
  if (
    query.groupBy.length > 0 ||
    query.groupingSets ||
    query.having ||
    query.windows.length > 0 ||
    query.distinct !== undefined
  )
    return false
  if (query.limit || query.offset || query.ctes.length > 0 || query.marks.length > 0 || query.from.length === 0)
    return false
  // Under an outer join a computed column must become NULL with the row: only plain columns may be opened there.
  const isNull = (e: Expr) => e.kind === 'const' && e.text === undefined
  if (nullable && query.targets.some((t) => !t.junk && t.expr.kind !== 'var' && !isNull(t.expr))) return false
  return !(nullable && query.targets.some((t) => t.expr.kind === 'var' && t.expr.up > 0))
}

function openUp(problem: Problem, scope: PlanScope, index: number, inner: PlanScope, nullable: boolean): void {
  const { query } = normalize(inner)
  scope.sources[index] = { kind: 'inlined', scope: inner, exprs: outputsOf(query).map((t) => t.expr) }
  for (const node of query.from) addFrom(problem, inner, node, nullable)
  addWhere(problem, inner, query.where)
}

// ---- other entries

function entryPaths(rel: Rel, entry: Entry): Item['paths'] {
  switch (entry.kind) {
    case 'function':
      return functionPaths(rel, entry)
    case 'values':
      return valuesPaths(rel, entry)
    case 'cte':
      return ctePaths(rel, entry)
    case 'transition':
      return transitionPaths(rel, entry)
    default:
      throw new Error(`an entry of kind ${entry.kind} is not read`)
  }
}

/** Whose rights count in a sub-query, where they are not those of the query around. */
function readerOf({ builder }: PlanScope, { reader }: Entry & { kind: 'subquery' }): Rights | undefined {
  const { catalog, rights } = builder.context.names
  return reader === undefined ? undefined : reader === 0 ? rights : ownerRights(catalog, reader)
}

/** Adds the conditions as a filter above; `make` builds what is below it. */
function filtered(
  rel: Rel,
  conditions: readonly Condition[],
  available: ReadonlySet<Rel>,
  rows: number,
  cost: number,
  make: () => Operator,
): Path {
  const usable = conditions.filter((c) => subset(c.rels, new Set([...available, rel])))
  return {
    rows: Math.max(
      1e-6,
      usable.reduce((n, c) => n * selectivity(c), rows),
    ),
    cost: cost + rows * rowCost * usable.length * 0.25,
    startup: 0,
    ordered: false,
    build: () => {
      const input = built({ rows, cost, startup: 0, ordered: false, build: make })
      return usable.length === 0 ? input : new Filter(input, compileAll(usable))
    },
  }
}

function ctePaths(rel: Rel, entry: Entry & { kind: 'cte' }): Item['paths'] {
  let size: QuerySize | undefined
  const paths: Item['paths'] = (available, conditions) => {
    size ??= commonSize(rel.scope, entry)
    return [
      filtered(rel, conditions, available, size.rows, Math.max(1000, size.rows) * rowCost, () => {
        const owner = rel.scope.outer(entry.up)
        const plan = owner.commonTables.find((c) => c.name === entry.name)
        if (plan === undefined) throw new Error(`CTE ${entry.name} is not planned`)
        const source = rel.scope.source(rel.entry)
        const byColumn = source.kind === 'registers' ? source.byColumn : new Map<number, number>()
        return plan.scan(rel.scope, byColumn, entry.alias)
      }),
    ]
  }
  if (!isCorrelatedCte(rel.scope.outer(entry.up), entry)) return withAutomaticIndex(rel, paths, false)
  rel.scope.builder.unsteady++
  return paths
}

function transitionPaths(rel: Rel, { name, columns }: Entry & { kind: 'transition' }): Item['paths'] {
  const numbers = columns.flatMap((c, i) => (c.dropped ? [] : [i + 1]))
  const paths: Item['paths'] = (available, conditions) => [
    filtered(rel, conditions, available, 1000, 1000 * rowCost, () => {
      const source = rel.scope.source(rel.entry)
      const byColumn = source.kind === 'registers' ? source.byColumn : new Map<number, number>()
      return new LateRegisters(
        (registers) =>
          new TransitionScan(
            name,
            numbers.map((n) => registers.get(n) ?? -1),
          ),
        byColumn,
      )
    }),
  ]
  return withAutomaticIndex(rel, paths, false)
}

function valuesPaths(rel: Rel, entry: Entry & { kind: 'values' }): Item['paths'] {
  return (available, conditions) => [
    filtered(rel, conditions, available, entry.rows.length, entry.rows.length * rowCost, () => {
      const source = rel.scope.source(rel.entry)
      const byColumn = source.kind === 'registers' ? source.byColumn : new Map<number, number>()
      const uses = new Set<number>()
      // Volatile cells are evaluated even if unread. Those of an INSERT are copies of the defaults that it evaluates itself.
      if (rel.scope.parent?.query.command !== 'insert')
        for (const i of entry.columns.keys())
          if (entry.rows.some((row) => row[i].kind !== 'const' && acts(rel.scope, row[i])))
            rel.scope.register(rel.entry, i + 1)
      const compiled = (row: readonly Expr[]) =>
        row.map((e) => {
          const c = compile(rel.scope, e)
          for (const u of c.uses) uses.add(u)
          return c.eval
        })
      // Long lists are of constants, mostly: compiled when they are reached, they stop nobody else.
      const later =
        entry.rows.length > knobs.largeFromItemRows && entry.rows.every((row) => row.every((e) => e.kind === 'const'))
      const rows: (readonly Eval[])[] = later ? [] : entry.rows.map(compiled)
      return new LateRegisters(
        (registers) =>
          new ValuesScan(
            entry.rows.length,
            (i) => (rows[i] ??= compiled(entry.rows[i])),
            entry.columns.map((_, i) => registers.get(i + 1) ?? -1),
            uses,
            !later && rel.scope.builder.clustered && entry.rows.some((row) => row.some(containsSublink)),
          ),
        byColumn,
      )
    }),
  ]
}

export const unnestFunction = 2331
/** generate_series of integers, whose rows can be told from its arguments. */
const countedSeries: ReadonlySet<number> = new Set([1066, 1067, 1068, 1069])

/** How many rows a function is expected to return. */
export function functionRows(scope: PlanScope, call: Expr): number {
  if (call.kind === 'json' && call.operation.is === 'table') return 100
  if (call.kind !== 'srf') return 1
  const user = scope.builder.context.names.catalog.function(call.func)
  if (user !== undefined) return user.rows ?? 1000
  if (call.func === unnestFunction)
    return Math.max(1, expectCount(scope, call.args[0], (array) => array.items.length) ?? 100)
  if (!countedSeries.has(call.func)) return 100
  const [from, to, by = 1] = call.args.map((a) => (a.kind === 'const' ? Number(a.text) : Number.NaN))
  const rows = Math.floor((to - from) / by) + 1
  return Number.isFinite(rows) ? Math.max(1, rows) : 1000
}

function functionPaths(rel: Rel, entry: Entry & { kind: 'function' }): Item['paths'] {
  const rows = Math.max(...entry.functions.map((f) => functionRows(rel.scope, f.call)))
  return (available, conditions) => [
    filtered(rel, conditions, available, rows, rows * rowCost, () => {
      const source = rel.scope.source(rel.entry)
      const byColumn = source.kind === 'registers' ? source.byColumn : new Map<number, number>()
      const compiled = entry.functions.map((f) => ({
        f,
        ...iterator(rel.scope, f.call, f.composite ? f.columns : undefined),
      }))
      return new LateRegisters((registers) => {
        let column = 1
        const functions = compiled.map(
          ({ f, iterate, uses }): TableFunction => ({
            iterate,
            uses,
            composite: f.composite,
            shape: f.defined ? f.columns.map((c) => typeOf(rel.scope, c.type)) : undefined,
            registers: f.columns.map(() => registers.get(column++) ?? -1),
          }),
        )
        const ordinality = entry.ordinality ? (registers.get(column) ?? -1) : -1
        const [{ call }] = entry.functions
        const row =
          call.kind === 'func' || call.kind === 'srf' ? functionRow(rel.scope.builder.context, call.func) : undefined
        const name = functions.length === 1 ? row?.name : undefined
        return new FunctionScan(functions, ordinality, name ?? entry.alias, entry.alias)
      }, byColumn)
    }),
  ]
}

/** All rows of a set-returning call; any other expression is one row. `record` gives the columns of a record result. */
export function iterator(
  scope: PlanScope,
  call: Expr,
  record: readonly EntryColumn[] | undefined,
): { iterate: (x: import('../../execute/execution.ts').Execution) => Iterable<Value>; uses: Set<number> } {
  if (call.kind !== 'srf') {
    const c = compile(scope, record !== undefined && call.kind === 'func' ? { ...call, columns: record } : call)
    if (call.kind === 'json' && call.operation.is === 'table') return { iterate: c.eval, uses: c.uses }
    // A row that is NULL as a whole is a row of NULLs.
    return { iterate: (x) => [c.eval(x)], uses: c.uses }
  }
  const { context } = scope.builder
  const row = functionRow(context, call.func)!
  if (row.volatility === 'v') {
    scope.builder.unsteady++
    noteSettingChanges(scope, call)
  }
  if (row.volatility !== 'i') scope.builder.sessionReads++
  const user = context.names.catalog.function(call.func)
  const args = call.args.map((a) => compile(scope, a))
  const uses = new Set(args.flatMap((a) => [...a.uses]))
  const variadicArray = call.variadic === false ? true : undefined
  const site = {
    argTypes: call.args.map((a) => a.type),
    resultType: call.type,
    typmod: call.typmod,
    columns: record,
    variadicArray,
    reader: scope.reader.role.oid,
  }
  if (user === undefined) requireBuiltinExecute(context.names.rights, row)
  const code =
    user === undefined
      ? (rejectingCode(scope, row.source, call.args) ??
        setCodeOf(row, { ...site, caseRules: callCaseRules(scope, row.source, call.args) }, context.types))
      : setRoutine(scope, withInputCollation(scope, user, call.args), site.argTypes, record)
  if (code === undefined) throw notSupported(row.name)
  const checking = user === undefined ? checkingDomains(context, row, call.type, record, code) : undefined
  const rowsFor = user === undefined ? withRecordedCall(context, row, checking ?? code) : code
  const journal = new Journal()
  const evals = args.map((a) => a.eval)
  // Arguments without effects may be computed again after a suspension.
  const valuesOf = args.every((a) => a.term !== undefined) ? undefined : journal.part(allOf(evals))
  const rowsOf = journal.part((x) => {
    if (valuesOf === undefined && evals.length === 1) {
      const value = evals[0](x)
      return row.strict && value === null ? [] : rowsFor(value, x.types, x)
    }
    const values: Value[] = valuesOf?.(x) ?? evals.map((e) => e(x))
    return row.strict && values.includes(null) ? [] : rowsFor(...values, x.types, x)
  })
  const iterate = journal.whole(rowsOf)
  return { uses, iterate: row.volatility === 'v' ? volatileCall(scope, call, row.name, iterate) : iterate }
}

// ---- outer joins

function addOuterJoin(problem: Problem, scope: PlanScope, node: FromNode & { kind: 'join' }, nullable: boolean): void {
  const isFull = node.join === 'full'
  const [left, right] = [emptyProblem(), emptyProblem()]
  const [first, second] = node.join === 'right' ? [node.right, node.left] : [node.left, node.right]
  addFrom(left, scope, first, nullable || isFull)
  addFrom(right, scope, second, true)
  const on = conjuncts(node.on).map((c) => condition(scope, c))
  if (isFull) problem.items.push(fullJoin(left, right, on))
  else addLeftJoin(problem, left, right, on)
}

/**
 * Each way to join asks its sides anew, and outer joins within outer joins would be planned twice as often at each level. What
 * they answer depends on the conditions that can be tested there, not on what else is known.
 */
export function remembered(rels: ReadonlySet<Rel>, needs: ReadonlySet<Rel>, paths: Item['paths']): Item['paths'] {
  const answers: { readonly conditions: ReadonlySet<Condition>; readonly paths: Path[] }[] = []
  return (available, conditions, order) => {
    if (order !== undefined || !subset(needs, available)) return paths(available, conditions, order)
    const usable = conditions.filter((c) => [...c.rels].every((r) => rels.has(r) || available.has(r)))
    spend(answers.length)
    const known = answers.find((a) => a.conditions.size === usable.length && usable.every((c) => a.conditions.has(c)))
    if (known !== undefined) return known.paths
    const found = paths(available, usable)
    answers.push({ conditions: new Set(usable), paths: found })
    return found
  }
}

function notSupported(name: string): DbError {
  return new DbError('feature_not_supported', `function ${name} is not supported`)
}
