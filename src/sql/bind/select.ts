/**
 * SELECT, VALUES and set operations: syntax to a bound query.
 *
 * Not here: FROM (from.ts), WITH (with.ts), GROUP BY and its checks (grouping.ts), target names (target.ts).
 */

import type { LockingClause, Node, SelectStmt, SortBy } from '@pgsql/types'
import { DbError } from '../../base/index.ts'
import type { Entry, EntryColumn, Expr, Query, RowMark, SetOperation, SortItem, Target } from '../query.ts'
import * as oid from '../types/oids.ts'
import { coerce, coerceBoolean, coerceInteger, commonType, commonTypmod } from './coerce.ts'
import { type BindContext, errorAt, placeOf, requireSupported, typeOf } from './context.ts'
import { bounded, isBounded } from './effort.ts'
import { bindExpr, bindOpenRow, locationOf, settleUnknown } from './expression.ts'
import { bindFrom } from './from.ts'
import { bindGroupBy, checkGrouping, resolveGrouping, separateKeys } from './grouping.ts'
import { QueryScope, raise, repeated, sameExpr, usesLevel } from './scope.ts'
import { bindTargets, spread } from './target.ts'
import { formatType } from './type-name.ts'
import { bindWindow } from './window.ts'
import { bindWith } from './with.ts'

/** A sub-query; its untyped literals become text. */
export function bindSubselect(outer: QueryScope, node: Node): Query {
  return bindSelectNode(outer.context, outer, node, true)
}

/** @param settle whether untyped output columns become text; set operations and INSERT give them a type themselves. */
export function bindSelectNode(
  context: BindContext,
  parent: QueryScope | undefined,
  node: Node,
  settle: boolean,
): Query {
  const stmt = (node as any).SelectStmt as SelectStmt | undefined
  if (stmt === undefined) throw new DbError('feature_not_supported', 'a data-modifying statement is not allowed here')
  if (parent === undefined) requireSupported(context, node)
  return bindSelect(context, parent, stmt, settle)
}

export function bindSelect(
  context: BindContext,
  parent: QueryScope | undefined,
  stmt: SelectStmt,
  settle: boolean,
): Query {
  if (!isBounded()) return bounded(context, () => bindSelect(context, parent, stmt, settle))
  const into = stmt.intoClause?.rel
  if (into !== undefined)
    throw errorAt(context, into.location, new DbError('syntax_error', 'SELECT ... INTO is not allowed here'))
  const scope = new QueryScope(context, parent)
  if (stmt.withClause) bindWith(scope, stmt.withClause)
  if (stmt.op !== undefined && stmt.op !== 'SETOP_NONE') return bindSetOperation(scope, stmt, settle)
  if (stmt.valuesLists && stmt.valuesLists.length > 0) return bindValues(scope, stmt, settle)
  return bindPlainSelect(scope, stmt, settle)
}

export function emptyQuery(): Query {
  return {
    command: 'select',
    ctes: [],
    entries: [],
    from: [],
    where: undefined,
    targets: [],
    groupBy: [],
    groupingSets: undefined,
    having: undefined,
    windows: [],
    distinct: undefined,
    orderBy: [],
    limit: undefined,
    offset: undefined,
    withTies: false,
    setOperation: undefined,
    marks: [],
    hasAggregates: false,
    hasSrf: false,
    modify: undefined,
  }
}

function bindPlainSelect(scope: QueryScope, stmt: SelectStmt, settle: boolean): Query {
  const c = scope.context
  const from = bindFrom(scope, stmt.fromClause)
  for (const item of scope.namespace) item.lateralOnly = false
  scope.windowNames = []
  for (const w of (stmt.windowClause ?? []) as any[]) {
    const name = w.WindowDef.name as string
    if (scope.windowNames.some((x) => x.name === name))
      throw new DbError('windowing_error', `window "${name}" is already defined`)
    scope.windowNames.push({ name, window: bindWindow(scope, w.WindowDef, name), refname: w.WindowDef.refname })
  }
  const targets = bindTargets(scope, stmt.targetList ?? [], settle)
  const where = bindCondition(scope, stmt.whereClause, 'where', 'WHERE')
  const having = bindCondition(scope, stmt.havingClause, 'having', 'HAVING')
  const orderBy = bindOrderBy(scope, stmt.sortClause, targets)
  const grouping = bindGroupBy(scope, stmt.groupClause, targets, stmt.groupDistinct === true)
  const distinct = bindDistinctClause(scope, stmt.distinctClause, targets, orderBy)
  const limits = bindLimits(scope, stmt)
  const query: Query = {
    ...emptyQuery(),
    ctes: scope.ctes,
    entries: scope.entries,
    from,
    where,
    targets,
    groupBy: grouping.exprs,
    groupingSets: grouping.sets,
    having,
    orderBy,
    distinct,
    ...limits,
    windows: scope.windowNames.map((w) => w.window),
    marks: bindLocking(scope, stmt.lockingClause),
    hasAggregates: scope.hasAggregates || having !== undefined,
    hasSrf: scope.hasSrf,
  }
  if (query.withTies && orderBy.length === 0)
    throw new DbError('syntax_error', 'WITH TIES cannot be specified without ORDER BY clause')
  checkLocking(query)
  const resolved = resolveGrouping(separateKeys(query), query.groupBy)
  checkGrouping(c, scope, resolved)
  return resolved
}

function bindCondition(
  scope: QueryScope,
  node: Node | undefined,
  clause: QueryScope['clause'],
  what: string,
): Expr | undefined {
  if (node === undefined) return undefined
  scope.clause = clause
  const out = coerceBoolean(scope.context, bindExpr(scope, node), what, locationOf(node))
  scope.clause = 'select'
  return out
}

export function bindWhere(scope: QueryScope, node: Node | undefined): Expr | undefined {
  return bindCondition(scope, node, 'where', 'WHERE')
}

// ---- sorting

/** An ORDER BY or PARTITION BY expression that does not see output columns. */
export function bindSortExpr(scope: QueryScope, node: Node): Expr {
  return bindExpr(scope, node)
}

export function sortItem(scope: QueryScope, expr: Expr, by: SortBy): SortItem {
  const type = typeOf(scope.context, expr.type)
  if (!type.ordered) {
    throw errorAt(
      scope.context,
      by.location,
      new DbError(
        'undefined_function',
        `could not identify an ordering operator for type ${formatType(scope.context, expr.type, -1)}`,
        {
          hint: 'Use an explicit ordering operator or modify the query.',
        },
      ),
    )
  }
  let descending = by.sortby_dir === 'SORTBY_DESC'
  if (by.sortby_dir === 'SORTBY_USING') {
    const op = (by.useOp as any)?.at(-1)?.String?.sval
    if (op !== '<' && op !== '>')
      throw new DbError('wrong_object_type', `operator ${op} is not a valid ordering operator`)
    descending = op === '>'
  }
  const nullsFirst = by.sortby_nulls === 'SORTBY_NULLS_FIRST' || (by.sortby_nulls !== 'SORTBY_NULLS_LAST' && descending)
  return { expr, descending, nullsFirst }
}

function bindOrderBy(scope: QueryScope, nodes: readonly Node[] | undefined, targets: readonly Target[]): SortItem[] {
  return (nodes ?? []).map((n: any) =>
    sortItem(scope, outputExpr(scope, n.SortBy.node, targets, 'order by', 'ORDER BY'), n.SortBy),
  )
}

/** An expression of ORDER BY or DISTINCT ON: a position, an output column's name, or any expression. */
export function outputExpr(
  scope: QueryScope,
  node: any,
  targets: readonly Target[],
  clause: QueryScope['clause'],
  what: string,
): Expr {
  const visible = targets.filter((t) => !t.junk)
  const position = positionOf(scope, node, visible.length, what)
  if (position !== undefined) return repeated(visible[position].expr)
  const fields = node.ColumnRef?.fields
  if (fields?.length === 1 && fields[0].String) {
    const name = fields[0].String.sval
    const named = visible.filter((t) => t.name === name)
    if (named.length > 0) {
      if (named.some((t) => !sameExpr(t.expr, named[0].expr))) {
        throw errorAt(
          scope.context,
          node.ColumnRef.location,
          new DbError('ambiguous_column', `${what} "${name}" is ambiguous`),
        )
      }
      return repeated(named[0].expr)
    }
  }
  const before = scope.clause
  scope.clause = clause
  const out = settleUnknown(scope, bindExpr(scope, node))
  scope.clause = before
  return out
}

/** The index an integer literal means, undefined for anything else. */
export function positionOf(scope: QueryScope, node: any, count: number, what: string): number | undefined {
  const value = node.A_Const
  if (value === undefined) return undefined
  if (value.ival === undefined) {
    throw errorAt(scope.context, value.location, new DbError('syntax_error', `non-integer constant in ${what}`))
  }
  const position = value.ival.ival ?? 0
  if (position < 1 || position > count) {
    throw errorAt(
      scope.context,
      value.location,
      new DbError('invalid_column_reference', `${what} position ${position} is not in select list`),
    )
  }
  return position - 1
}

function bindDistinctClause(
  scope: QueryScope,
  nodes: readonly Node[] | undefined,
  targets: readonly Target[],
  orderBy: readonly SortItem[],
): Expr[] | undefined {
  if (nodes === undefined) return undefined
  const on = nodes.filter((n) => Object.keys(n).length > 0)
  if (on.length === 0) {
    for (const o of orderBy) {
      if (!targets.some((t) => !t.junk && sameExpr(t.expr, o.expr))) {
        const message = 'for SELECT DISTINCT, ORDER BY expressions must appear in select list'
        throw errorAt(scope.context, placeOf(o.expr), new DbError('invalid_column_reference', message))
      }
    }
    for (const t of targets) requireEquality(scope.context, t.expr.type)
    return []
  }
  const exprs = on.map((n) => outputExpr(scope, n, targets, 'distinct on', 'SELECT DISTINCT ON'))
  for (const e of exprs) requireEquality(scope.context, settleUnknown(scope, e).type)
  // Every DISTINCT ON expression must be sorted by before any other key. Repeating one later has no effect.
  const firstOther = orderBy.findIndex((o) => !exprs.some((e) => sameExpr(e, o.expr)))
  if (firstOther >= 0 && !exprs.every((e) => orderBy.slice(0, firstOther).some((o) => sameExpr(o.expr, e))))
    throw new DbError(
      'invalid_column_reference',
      'SELECT DISTINCT ON expressions must match initial ORDER BY expressions',
    )
  return exprs
}

export function requireEquality(context: BindContext, type: number): void {
  if (!typeOf(context, type).hashable) {
    throw new DbError(
      'undefined_function',
      `could not identify an equality operator for type ${formatType(context, type, -1)}`,
    )
  }
}

// ---- limits and locks

function bindLimits(
  scope: QueryScope,
  stmt: SelectStmt,
): { limit: Expr | undefined; offset: Expr | undefined; withTies: boolean } {
  const bind = (node: Node | undefined, clause: 'limit' | 'offset'): Expr | undefined => {
    if (node === undefined || (node as any).A_Const?.isnull) return undefined
    scope.clause = clause
    const written = bindExpr(scope, node)
    const out = coerceInteger(scope.context, written, clause.toUpperCase())
    if (usesLevel(out, 0)) {
      const message = `argument of ${clause.toUpperCase()} must not contain variables`
      throw errorAt(scope.context, placeOf(written), new DbError('invalid_column_reference', message))
    }
    scope.clause = 'select'
    return out
  }
  return {
    limit: bind(stmt.limitCount, 'limit'),
    offset: bind(stmt.limitOffset, 'offset'),
    withTies: stmt.limitOption === 'LIMIT_OPTION_WITH_TIES',
  }
}

const strengths: Record<string, number> = {
  LCS_FORKEYSHARE: 0,
  LCS_FORSHARE: 1,
  LCS_FORNOKEYUPDATE: 2,
  LCS_FORUPDATE: 3,
}
/** What FOR UPDATE calls entries that have no rows to lock. */
const unlockable: Partial<Record<Entry['kind'], string>> = { cte: 'WITH query', transition: 'named tuplestore' }
const strengthNames = ['FOR KEY SHARE', 'FOR SHARE', 'FOR NO KEY UPDATE', 'FOR UPDATE']

function bindLocking(scope: QueryScope, nodes: readonly Node[] | undefined): RowMark[] {
  return (nodes ?? []).map((n: any): RowMark => {
    const clause = n.LockingClause as LockingClause
    const strength = strengths[clause.strength as string]
    const policy =
      clause.waitPolicy === 'LockWaitError' ? 'nowait' : clause.waitPolicy === 'LockWaitSkip' ? 'skip' : 'wait'
    const entries: number[] = []
    if (clause.lockedRels === undefined) {
      scope.entries.forEach((e, i) => {
        if (e.kind === 'relation' || e.kind === 'subquery') entries.push(i)
      })
    } else {
      for (const rel of clause.lockedRels as any[]) {
        const name = rel.RangeVar.relname
        const at = scope.entries.findIndex((e) => e.alias === name)
        if (at < 0)
          throw errorAt(
            scope.context,
            rel.RangeVar.location,
            new DbError(
              'undefined_table',
              `relation "${name}" in ${strengthNames[strength]} clause not found in FROM clause`,
            ),
          )
        const kind = scope.entries[at].kind
        if (kind !== 'relation' && kind !== 'subquery')
          throw errorAt(
            scope.context,
            rel.RangeVar.location,
            new DbError(
              'feature_not_supported',
              `${strengthNames[strength]} cannot be applied to a ${unlockable[kind] ?? kind}`,
            ),
          )
        entries.push(at)
      }
    }
    return { strength, entries, policy }
  })
}

/** Raises feature_not_supported where the rows that are to be locked are not those of tables. */
export function checkLocking(query: Query): void {
  if (query.marks.length === 0) return
  const name = strengthNames[query.marks[0].strength]
  const refuse = (what: string) => new DbError('feature_not_supported', `${name} is not allowed with ${what}`)
  if (query.setOperation !== undefined) throw refuse('UNION/INTERSECT/EXCEPT')
  if (query.distinct !== undefined) throw refuse('DISTINCT clause')
  if (query.groupBy.length > 0 || query.groupingSets) throw refuse('GROUP BY clause')
  if (query.having) throw refuse('HAVING clause')
  if (query.hasAggregates) throw refuse('aggregate functions')
  if (query.windows.length > 0) throw refuse('window functions')
  if (query.hasSrf) throw refuse('set-returning functions in the target list')
}

// ---- VALUES

/** What becomes of a value in a column of VALUES. */
type Assign = (value: Expr, column: number) => Expr

/** VALUES whose rows are assigned to columns one by one, as in INSERT: they need not agree on types. */
export function bindAssignedValues(scope: QueryScope, stmt: SelectStmt, assign: Assign): Query {
  return bindValues(new QueryScope(scope.context, scope), stmt, false, assign)
}

function bindValues(scope: QueryScope, stmt: SelectStmt, settle: boolean, assign?: Assign): Query {
  const c = scope.context
  scope.clause = 'values'
  const lists = stmt.valuesLists!.map((row: any) =>
    (spread(scope, row.List.items) as Node[]).map((n) => (assign ? bindOpenRow : bindExpr)(scope, n)),
  )
  const width = lists[0].length
  for (const row of lists)
    if (row.length !== width)
      throw errorAt(c, placeOf(row[0]), new DbError('syntax_error', 'VALUES lists must all be the same length'))
  const columns: EntryColumn[] = []
  for (let i = 0; i < width; i++) {
    if (assign !== undefined) {
      for (const row of lists) row[i] = assign(row[i], i)
      const { type, typmod } = lists[0][i]
      columns.push({ name: `column${i + 1}`, type, typmod })
      continue
    }
    const cells = lists.map((row) => row[i])
    const unknown = cells.every((e) => e.type === oid.unknownOid)
    if (unknown && !settle) {
      columns.push({ name: `column${i + 1}`, type: oid.unknownOid, typmod: -1 })
      continue
    }
    const type = commonType(
      c,
      cells.map((e) => e.type),
      'VALUES',
      (row) => placeOf(lists[row][i]),
    )!
    for (const row of lists) row[i] = coerce(c, row[i], type, -1, 'implicit')
    columns.push({
      name: `column${i + 1}`,
      type,
      typmod: commonTypmod(
        lists.map((row) => row[i]),
        type,
      ),
    })
  }
  scope.clause = 'select'
  const entry = scope.addEntry({
    kind: 'values',
    rows: lists,
    lateral: false,
    alias: '*VALUES*',
    explicitAlias: false,
    columns,
  })
  scope.namespace = [{ entry, byAlias: true, byColumn: true, lateralOnly: false, usable: true }]
  const targets = columns.map(
    (col, i): Target => ({
      expr: { kind: 'var', up: 0, entry, column: i + 1, type: col.type, typmod: col.typmod },
      name: col.name,
      junk: false,
    }),
  )
  const orderBy = bindOrderBy(scope, stmt.sortClause, targets)
  if (stmt.lockingClause?.length) throw new DbError('feature_not_supported', 'FOR UPDATE cannot be applied to VALUES')
  return {
    ...emptyQuery(),
    ctes: scope.ctes,
    entries: scope.entries,
    from: [{ kind: 'entry', entry }],
    targets,
    orderBy,
    hasSrf: scope.hasSrf,
    ...bindLimits(scope, stmt),
  }
}

// ---- set operations

type Leaf = SetOperation | { readonly kind: 'query'; readonly entry: number }

function bindSetOperation(scope: QueryScope, stmt: SelectStmt, settle: boolean): Query {
  if (stmt.lockingClause?.length)
    throw new DbError('feature_not_supported', 'FOR UPDATE is not allowed with UNION/INTERSECT/EXCEPT')
  const top = setTree(scope, stmt, true) as SetOperation
  return finishSetOperation(scope, top, stmt, settle)
}

export function finishSetOperation(scope: QueryScope, top: SetOperation, stmt: SelectStmt, settle: boolean): Query {
  const c = scope.context
  const columns = top.columns.map((x) => (x.type === oid.unknownOid && settle ? { ...x, type: oid.textOid } : x))
  const typed = convertLeaves(scope, { ...top, columns })
  const result = scope.addEntry({ kind: 'result', alias: '*SELECT*', explicitAlias: false, columns })
  scope.namespace = [{ entry: result, byAlias: false, byColumn: true, lateralOnly: false, usable: true }]
  const targets = columns.map(
    (x, i): Target => ({
      expr: { kind: 'var', up: 0, entry: result, column: i + 1, type: x.type, typmod: x.typmod },
      name: x.name,
      junk: false,
    }),
  )
  if (!top.all || top.op !== 'union') for (const x of columns) if (x.type !== oid.unknownOid) requireEquality(c, x.type)
  const orderBy = bindSetOrder(scope, stmt, targets)
  return {
    ...emptyQuery(),
    ctes: scope.ctes,
    entries: scope.entries,
    targets,
    setOperation: typed,
    orderBy,
    ...bindLimits(scope, stmt),
  }
}

function bindSetOrder(scope: QueryScope, stmt: SelectStmt, targets: readonly Target[]): SortItem[] {
  const items = bindOrderBy(scope, stmt.sortClause, targets)
  for (const i of items) {
    if (!targets.some((t) => sameExpr(t.expr, i.expr))) {
      const error = new DbError('feature_not_supported', 'invalid UNION/INTERSECT/EXCEPT ORDER BY clause', {
        detail: 'Only result column names can be used, not expressions or functions.',
        hint: 'Add the expression/function to every SELECT, or move the UNION into a FROM clause.',
      })
      throw errorAt(scope.context, placeOf(i.expr), error)
    }
  }
  return items
}

const operations: Record<string, SetOperation['op']> = {
  SETOP_UNION: 'union',
  SETOP_INTERSECT: 'intersect',
  SETOP_EXCEPT: 'except',
}

/**
 * The tree of operations; each leaf becomes a sub-query entry. An operand with its own clauses is a leaf too. Long chains
 * lean to the left: that side is gone down in a loop.
 */
function setTree(scope: QueryScope, stmt: SelectStmt, top: boolean): Leaf {
  const chain: SelectStmt[] = []
  let first = stmt
  while (isOperation(first) && (!hasClauses(first) || (top && first === stmt))) {
    chain.push(first)
    first = first.larg as SelectStmt
  }
  let left = setLeaf(scope, first)
  for (const node of chain.reverse()) {
    const right = setTree(scope, node.rarg as SelectStmt, false)
    left = combine(scope, operations[node.op as string], node.all === true, left, right)
  }
  return left
}

function isOperation(stmt: SelectStmt): boolean {
  return stmt.op !== undefined && stmt.op !== 'SETOP_NONE'
}

function hasClauses(stmt: SelectStmt): boolean {
  const { sortClause, limitCount, limitOffset, withClause, lockingClause } = stmt
  return Boolean(sortClause?.length || limitCount || limitOffset || withClause || lockingClause?.length)
}

function setLeaf(scope: QueryScope, stmt: SelectStmt): Leaf {
  return addLeaf(scope, bindSelect(scope.context, scope, stmt, false))
}

export function addLeaf(scope: QueryScope, query: Query): Leaf {
  const columns = query.targets
    .filter((t) => !t.junk)
    .map((t) => ({ name: t.name, type: t.expr.type, typmod: t.expr.typmod }))
  const entry = scope.addEntry({
    kind: 'subquery',
    query,
    lateral: false,
    alias: `*SELECT* ${scope.entries.length + 1}`,
    explicitAlias: false,
    columns,
  })
  return { kind: 'query', entry }
}

export function leafColumns(scope: QueryScope, leaf: Leaf): readonly EntryColumn[] {
  return leaf.kind === 'setop' ? leaf.columns : scope.entries[leaf.entry].columns
}

/** The visible targets of a leaf's first query, for their places in the text. */
function leafExprs(scope: QueryScope, leaf: Leaf): readonly Expr[] {
  let first = leaf
  while (first.kind === 'setop') first = first.left
  const entry = scope.entries[first.entry]
  return entry.kind === 'subquery' ? entry.query.targets.filter((t) => !t.junk).map((t) => t.expr) : []
}

export function combine(
  scope: QueryScope,
  op: SetOperation['op'],
  all: boolean,
  left: Leaf,
  right: Leaf,
): SetOperation {
  const a = leafColumns(scope, left)
  const b = leafColumns(scope, right)
  const name = op.toUpperCase()
  if (a.length !== b.length)
    throw errorAt(
      scope.context,
      placeOf(leafExprs(scope, right)[0]),
      new DbError('syntax_error', `each ${name} query must have the same number of columns`),
    )
  const columns = a.map((x, i): EntryColumn => {
    const both = x.type === oid.unknownOid && b[i].type === oid.unknownOid
    const type = both
      ? oid.textOid
      : commonType(scope.context, [x.type, b[i].type], name, () => placeOf(leafExprs(scope, right)[i]))!
    return {
      name: x.name,
      type,
      typmod: x.type === type && b[i].type === type && x.typmod === b[i].typmod ? x.typmod : -1,
    }
  })
  return { kind: 'setop', op, all, left, right, columns }
}

/** Converts every operand to the columns' final types. */
function convertLeaves(scope: QueryScope, top: SetOperation): SetOperation {
  const types = top.columns.map((x) => x.type)
  const same = (columns: readonly EntryColumn[]) => columns.every((x, i) => x.type === types[i])
  const chain = [top]
  for (let next = top.left; next.kind === 'setop' && same(next.columns); next = next.left) chain.push(next)
  let left = convertLeaf(scope, chain[chain.length - 1].left, top.columns)
  for (const node of chain.reverse()) {
    const { right } = node
    const converted =
      right.kind === 'setop' && same(right.columns)
        ? convertLeaves(scope, right)
        : convertLeaf(scope, right, top.columns)
    left = { ...node, left, right: converted }
  }
  return left as SetOperation
}

/** An operation in other types compares in its own, then converts. */
function convertLeaf(scope: QueryScope, leaf: Leaf, columns: readonly EntryColumn[]): Leaf {
  const types = columns.map((x) => x.type)
  if (leaf.kind === 'setop') {
    const inner = new QueryScope(scope.context, scope.parent)
    moveOperands(leaf, scope, inner)
    return addLeaf(scope, wrapWithTypes(scope.context, finishSetOperation(inner, leaf, {}, true), types))
  }
  const entry = scope.entries[leaf.entry]
  if (entry.kind !== 'subquery') throw new DbError('internal_error', 'an operand is not a query')
  if (entry.columns.every((x, i) => x.type === types[i])) return leaf
  scope.entries[leaf.entry] = {
    ...entry,
    query: wrapWithTypes(scope.context, entry.query, types),
    columns: entry.columns.map((x, i) => ({ ...x, type: types[i], typmod: columns[i].typmod })),
  }
  return leaf
}

/** Operands go a level further in, and keep their numbers: the entries that are not used on either level are empty. */
function moveOperands(top: SetOperation, from: QueryScope, to: QueryScope): void {
  const nothing = emptyQuery()
  for (const entry of from.entries) to.addEntry(entry.kind === 'subquery' ? { ...entry, query: nothing } : entry)
  const nodes: Leaf[] = [top]
  for (const node of nodes) {
    if (node.kind === 'setop') nodes.push(node.left, node.right)
    else {
      const entry = from.entries[node.entry] as Entry & { kind: 'subquery' }
      from.entries[node.entry] = to.entries[node.entry]
      to.entries[node.entry] = { ...entry, query: raise(entry.query, 1, 1) }
    }
  }
}

/** The query with its output columns converted to the types. */
export function wrapWithTypes(context: BindContext, query: Query, types: readonly number[]): Query {
  const columns = types.map((type) => ({ type, typmod: -1 }))
  return convertOutputs(context, query, columns, 'implicit')
}

export function convertOutputs(
  context: BindContext,
  query: Query,
  outputs: readonly Pick<EntryColumn, 'type' | 'typmod'>[],
  cast: 'implicit' | 'assignment',
): Query {
  const typed = (i: number) => ({ type: outputs[i].type, typmod: outputs[i].typmod })
  const convert = (e: Expr, i: number) => coerce(context, e, outputs[i].type, outputs[i].typmod, cast)
  const plain = query.setOperation === undefined && query.distinct === undefined && query.modify === undefined
  const valuesEntry = query.entries.length === 1 && query.entries[0].kind === 'values' ? query.entries[0] : undefined
  if (valuesEntry !== undefined && valuesEntry.kind === 'values' && query.orderBy.length === 0) {
    const rows = valuesEntry.rows.map((row) => row.map(convert))
    const columns = valuesEntry.columns.map((x, i) => ({ ...x, ...typed(i) }))
    return {
      ...query,
      entries: [{ ...valuesEntry, rows, columns }],
      targets: query.targets.map((t, i) => ({ ...t, expr: { ...t.expr, ...typed(i) } as Expr })),
    }
  }
  if (plain) {
    let i = 0
    return {
      ...query,
      targets: query.targets.map((t) => (t.junk ? t : { ...t, expr: convert(t.expr, i++) })),
    }
  }
  const columns = query.targets
    .filter((t) => !t.junk)
    .map((t) => ({ name: t.name, type: t.expr.type, typmod: t.expr.typmod }))
  return {
    ...emptyQuery(),
    entries: [
      {
        kind: 'subquery',
        query: raise(query, 1, 1),
        lateral: false,
        alias: 'converted',
        explicitAlias: false,
        columns,
      },
    ],
    from: [{ kind: 'entry', entry: 0 }],
    targets: columns.map((x, i) => ({
      expr: convert({ kind: 'var', up: 0, entry: 0, column: i + 1, type: x.type, typmod: x.typmod }, i),
      name: x.name,
      junk: false,
    })),
  }
}
