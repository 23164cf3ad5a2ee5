/**
 * How many rows: table sizes, and the share of rows that a condition keeps, from ANALYZE's statistics where there are
 * some and from customary guesses (PostgreSQL's) where there are none.
 */

import { getOrInsert, knobs } from '../../../base/index.ts'
import { contains } from '../../bind/function-call.ts'
import { everyChild, exprKey, mapVars, rowCtid, someChild } from '../../bind/scope.ts'
import { isBarrier } from '../../bind/view-target.ts'
import type { ColumnStatistics, RelationDescriptor } from '../../catalog/descriptors.ts'
import { indexTraits } from '../../catalog/index-traits.ts'
import { liveColumn, tablesNamed } from '../../catalog/inheritance.ts'
import { isSecured } from '../../catalog/privileges.ts'
import { systemRelation } from '../../catalog/system-schema.ts'
import { TreeStatistics } from '../../catalog/tree-statistics.ts'
import type { Execution } from '../../execute/execution.ts'
import { operatorByOid } from '../../functions/registry.ts'
import { spatialPredicateOf } from '../../functions/spatial/predicates.ts'
import type { AnyAll, Entry, Expr, Func, Var } from '../../query.ts'
import type { SqlArray } from '../../types/container/array.ts'
import { firstUserOid } from '../../types/oids.ts'
import type { Value } from '../../types/type.ts'
import { callable, compile, typeOf } from '../expressions/compile.ts'
import { isFixed } from '../expressions/constant-folding.ts'
import { type Condition, condition, type Rel, relsOf } from '../joins/rel.ts'
import { expectCount } from '../parameter-values.ts'
import { matchesKey } from '../paths/key-bounds.ts'
import { isInteger } from '../paths/key-values.ts'
import { startsWithFunction } from '../paths/like-prefix.ts'
import type { PlanBuilder, PlanScope } from '../scope.ts'
import { frequencyIn, joinFraction, restOf, withSample } from './column-sample.ts'
import { derivedColumn, maxDerivedLevels } from './derived-columns.ts'
import { membershipFraction, searchFraction } from './element-estimate.ts'
import { foresee, fractionByValues } from './foreseen-values.ts'
import { valueKey } from './late-ranges.ts'
import { querySize } from './query-size.ts'
import { conjunctionSelectivity } from './related-conditions.ts'

const equalGuess = 0.005
export const rangeGuess = 1 / 3
const matchGuess = 0.005
const spatialGuess = 0.001
const distinctGuess = 200
/** Different values of an expression: mostly a part of a date, or a range. */
const computedGuess = 20
/** Taken for a table that may be about to be filled, while its plans are kept: enough for its indexes to pay. */
const youngRows = 20

/** Rows of a relation, before conditions. */
export function relationRows(scope: PlanScope, oid: number): number {
  const { catalog } = scope.builder.context.names
  if (oid < 16384) return systemRelation(oid) === undefined ? 100 : 400
  const known = scope.builder.tableRows(oid)
  const analyzed = catalog.statistics(oid)?.rows
  if (known === undefined) return analyzed ?? 1000
  const young = (known === 0 || analyzed === undefined) && catalog.relationOf(oid).indexes.length > 0
  return Math.max(young ? youngRows : 1, known)
}

/** What a table's name stands for in a query: its rows, and those of its table partitions or children. */
interface NamedRows {
  readonly rows: number
  /** The row count that the statistics describe. */
  readonly analyzed: number
  column(number: number): ColumnStatistics | undefined
}

function ownRows(scope: PlanScope, oid: number): NamedRows {
  const statistics = scope.builder.context.names.catalog.statistics(oid)
  return { rows: relationRows(scope, oid), analyzed: statistics?.rows ?? 0, column: (n) => statistics?.columns[n] }
}

const trees = new WeakMap<PlanBuilder, Map<number, NamedRows>>()

export function namedRows(scope: PlanScope, { relation, only }: Entry & { kind: 'relation' }): NamedRows {
  const { names, types } = scope.builder.context
  const table = names.catalog.relation(relation)
  if (only || (table?.partitioning === undefined && table?.heirs === undefined)) return ownRows(scope, relation)
  return getOrInsert(
    getOrInsert(trees, scope.builder, () => new Map()),
    relation,
    () => {
      const tree = TreeStatistics.of(names, table)
      // Members that the query does not read are not measured.
      const sizeOf = ({ oid }: RelationDescriptor): number =>
        scope.builder.rows(oid, true) ?? names.catalog.statistics(oid)?.rows ?? 1000
      const rows = tablesNamed(names, table, false).reduce((sum, member) => sum + sizeOf(member), 0)
      return {
        rows: Math.max(youngRows, rows),
        analyzed: tree?.rows ?? 0,
        column: (n: number) => tree?.column(n, types),
      }
    },
  )
}

/** The member of a table whose paths are being costed. `isUsed` is set while its own statistics stand for the table's. */
let member: { readonly rel: Rel; readonly table: RelationDescriptor; isUsed: boolean } | undefined

/** Runs `cost`, in which comparisons with constants are estimated for one of the tables that `rel` reads. */
export function forMember<T>(rel: Rel, table: RelationDescriptor, cost: () => T): T {
  if (table.partitionOf === undefined && table.parents === undefined && table.heirs === undefined) return cost()
  const outer = member
  const isAnalyzed = (rel.scope.builder.context.names.catalog.statistics(table.oid)?.rows ?? 0) > 0
  member = isAnalyzed ? { rel, table, isUsed: false } : undefined
  try {
    return cost()
  } finally {
    member = outer
  }
}

export interface ColumnRef {
  readonly relation: number
  readonly column: number
  readonly statistics: ColumnStatistics | undefined
  readonly rows: number
  readonly analyzed: number
  /** Whether policies or a security barrier hide some rows. Only leakproof comparisons may then use the statistics. */
  isHidden(): boolean
}

/** The table column an expression is, through opened sub-queries and cosmetic casts. */
export function columnOf(scope: PlanScope, expr: Expr): ColumnRef | undefined {
  let e = expr
  while ((e.kind === 'relabel' && e.coerce === undefined) || e.kind === 'collate') e = e.arg
  if (e.kind !== 'var' || e.column <= 0) return undefined
  const owner = scope.outer(e.up)
  const source = owner.sources[e.entry]
  const entry = owner.entry(e.entry)
  const { catalog } = scope.builder.context.names
  const relation = entry?.kind === 'relation' ? catalog.relation(entry.relation) : undefined
  if (source?.kind === 'inlined') {
    const column = columnOf(source.scope, source.exprs[e.column - 1])
    return column && relation && isBarrier(relation) ? { ...column, isHidden: () => true } : column
  }
  if (entry.kind !== 'relation') return undefined
  const own =
    member?.isUsed && member.rel.scope === owner && member.rel.entry === e.entry ? member.table.oid : undefined
  const { rows, analyzed, column } = own === undefined ? namedRows(scope, entry) : ownRows(scope, own)
  const number =
    own === undefined ? e.column : liveColumn(catalog.relationOf(own), relation!.columns[e.column - 1].name)!.number
  const isHidden = (): boolean => relation !== undefined && isSecured(owner.reader, relation)
  return { relation: entry.relation, column: e.column, statistics: column(number), rows, analyzed, isHidden }
}

/** As `columnOf`, and also an expression that an index has, or an output of a subquery. These have negative column numbers. */
export function subjectOf(scope: PlanScope, expr: Expr, levels = maxDerivedLevels): ColumnRef | undefined {
  const column = columnOf(scope, expr)
  if (column !== undefined) return column
  if (expr.kind === 'var') return derivedColumn(scope, expr, levels)
  const read = firstColumn(scope, expr)
  const { catalog } = scope.builder.context.names
  const known = read && catalog.statistics(read.relation)?.expressions
  const [rel] = known === undefined ? [] : relsOf(scope, expr)
  if (rel === undefined) return undefined
  const keys = catalog.relationOf(read!.relation).indexes.flatMap((oid) => catalog.relationOf(oid).index!.columns)
  const at = keys.findIndex((key) => key.expr && known![exprKey(key.expr)] && matchesKey(rel, scope, expr, key))
  return at < 0 ? undefined : { ...read!, column: -1 - at, statistics: known![exprKey(keys[at].expr!)] }
}

function firstColumn(scope: PlanScope, expr: Expr): ColumnRef | undefined {
  let found = expr.kind === 'var' ? columnOf(scope, expr) : undefined
  someChild(expr, (child) => (found = firstColumn(scope, child)) !== undefined)
  return found
}

/** How many different values a column has. */
export function distinctCount(scope: PlanScope, expr: Expr): number {
  const column = subjectOf(scope, expr)
  if (column === undefined) return distinctGuess
  const d = column.statistics?.distinct
  // Values that did not repeat in the first few rows of a table may well do so later.
  const described = Math.min(column.rows, Math.sqrt(2 * column.analyzed * column.rows))
  if (d !== undefined && (d > 0 || (d < 0 && described === column.rows))) return Math.max(1, d > 0 ? d : -d * described)
  if (isUnique(scope, column.relation, column.column)) return Math.max(1, column.rows)
  if (d !== undefined && d < 0) return Math.max(1, -d * described)
  return Math.max(1, Math.min(distinctGuess, column.rows))
}

/** About how many different combinations of values expressions have. */
export function valueCount(scope: PlanScope, exprs: readonly Expr[]): number {
  let computed = 1
  const byRelation = new Map<number, number>()
  for (const e of exprs) {
    const column = subjectOf(scope, e)
    if (column === undefined) computed *= isUniform(e) ? 1 : computedGuess
    else {
      const others = byRelation.get(column.relation) ?? 1
      byRelation.set(column.relation, Math.min(Math.max(1, column.rows), others * distinctCount(scope, e)))
    }
  }
  return [...byRelation.values()].reduce((n, values) => n * values, computed)
}

/** The same in all rows, by its form. */
function isUniform(expr: Expr): boolean {
  return expr.kind !== 'var' && expr.kind !== 'sublink' && everyChild(expr, isUniform)
}

/** The number of rows that LIMIT or OFFSET says; undefined when it is known later. */
export function rowsAsked(expr: Expr | undefined): number | undefined {
  const inner = expr?.kind === 'func' && expr.args.length === 1 ? expr.args[0] : expr
  return inner?.kind === 'const' && inner.text !== undefined ? Number(inner.text) : undefined
}

/** Like `rowsAsked`, and expects a parameter to stay near its present value. */
export function rowsExpected(scope: PlanScope, expr: Expr | undefined): number | undefined {
  return rowsAsked(expr) ?? (expr && expectCount(scope, expr, (count) => Math.max(0, Number(count))))
}

/** Whether an index of all rows begins with the column. */
export function isIndexed(scope: PlanScope, { relation, column }: ColumnRef, countsPartial = false): boolean {
  const { catalog } = scope.builder.context.names
  return (catalog.relation(relation)?.indexes ?? []).some((oid) => {
    const info = catalog.relationOf(oid).index!
    return (
      info.columns[0].column === column &&
      !info.build &&
      (countsPartial || !info.predicate) &&
      !info.exclusion &&
      indexTraits.of(info).ordered
    )
  })
}

function isUnique(scope: PlanScope, relation: number, column: number): boolean {
  const { catalog } = scope.builder.context.names
  const table = catalog.relation(relation)
  return (
    table?.indexes.some((i) => {
      const index = catalog.relation(i)?.index
      return index?.unique === true && !index.build && index.columns.length === 1 && index.columns[0].column === column
    }) ?? false
  )
}

const selectivities = new WeakMap<Condition, number>()
const memberSelectivities = new WeakMap<Condition, Map<number, number>>()

/** The share of rows that a condition keeps; asked again and again while joins are ordered. */
export function selectivity(c: Condition): number {
  if (c.selectivity !== undefined) return c.selectivity
  const estimate = (): number => Math.min(1, Math.max(1e-9, of(c.scope, c.expr)))
  const own = member
  // An assumption for each member would cost every execution too much.
  if (
    own === undefined ||
    own.isUsed ||
    c.rels.size !== 1 ||
    !c.rels.has(own.rel) ||
    !hasOnlyConstants(c.scope, c.expr)
  )
    return getOrInsert(selectivities, c, estimate)
  own.isUsed = true
  try {
    return getOrInsert(
      getOrInsert(memberSelectivities, c, () => new Map()),
      own.table.oid,
      estimate,
    )
  } finally {
    own.isUsed = false
  }
}

/** Whether it is made of the columns of its own query and of values that all executions share. */
function hasOnlyConstants(scope: PlanScope, e: Expr): boolean {
  if (e.kind === 'var' || e.kind === 'sublink') return e.kind === 'var' && e.up === 0
  const foreseen = foresee(scope, e)
  return foreseen === undefined ? everyChild(e, (child) => hasOnlyConstants(scope, child)) : !foreseen.varies
}

function of(scope: PlanScope, e: Expr): number {
  switch (e.kind) {
    case 'and':
      return conjunctionSelectivity(e.args.map((a) => condition(scope, a)))
    case 'or':
      return 1 - e.args.reduce((s, a) => s * (1 - ofAlternative(scope, a)), 1)
    case 'not':
      return 1 - of(scope, e.arg)
    case 'const':
      return e.text === 't' ? 1 : 0
    case 'isnull': {
      const fraction = subjectOf(scope, e.arg)?.statistics?.nullFraction ?? 0.005
      return e.negated ? 1 - fraction : fraction
    }
    case 'func':
      return ofCall(scope, e)
    case 'anyall':
      return ofList(scope, e)
    case 'rowcompare':
      return range(
        scope,
        { ...e, kind: 'func', func: e.funcs[0], args: [e.left[0], e.right[0]] },
        e.test[0] === '<',
        true,
      )
    case 'booltest':
      return e.negated === (e.test === 'false') ? of(scope, e.arg) : 1 - of(scope, e.arg)
    case 'var':
      return subjectOf(scope, e)?.statistics
        ? equality(scope, e, { kind: 'const', text: 't', type: e.type, typmod: -1 })
        : 0.5
    case 'sublink':
      return 0.5
    case 'distinct':
      return 1 - equality(scope, e.left, e.right)
    default:
      return 0.5
  }
}

/** In `current_setting('app.role') = 'admin' OR tenant = …`, the first alternative keeps all rows or none. */
function ofAlternative(scope: PlanScope, e: Expr): number {
  return (
    fractionByValues(scope, 'is true', knobs.minSampledRows, [e], Number) ??
    conjunctionSelectivity([condition(scope, e)])
  )
}

/** About how many items an array has. */
export function listLength(scope: PlanScope, list: Expr): number {
  if (list.kind === 'sublink' && list.link === 'array') return querySize(scope, list.query).rows
  if (list.kind === 'relabel' || list.kind === 'arraycoerce') return listLength(scope, list.arg)
  return list.kind === 'array' ? list.items.length : (expectCount(scope, list, (array) => array.items.length) ?? 10)
}

function ofList(scope: PlanScope, e: AnyAll): number {
  const { left, right, any } = e
  const operator = operatorByOid(e.operator)
  const items = right.kind === 'array' && !right.nested && right.items.length <= 10 ? right.items : undefined
  const ofItem = (item: Expr): number => ofCall(scope, { ...e, kind: 'func', args: [left, item] })
  if (operator === undefined || operator.restrict === (any ? 'eqsel' : 'neqsel')) {
    const members = membershipFraction(scope, e)
    const bySample = members === undefined && subjectOf(scope, left) === undefined ? sampled(scope, e, 0.5) : undefined
    if (bySample !== undefined) return bySample
    const among =
      members ??
      amongValues(scope, left, right) ??
      items?.reduce((share, item) => share + equality(scope, left, item), 0) ??
      listLength(scope, right) * equality(scope, left, undefined)
    return any ? Math.min(1, among) : Math.max(equalGuess, 1 - among)
  }
  const bySample = sampled(scope, e, any ? matchGuess : 1 - matchGuess)
  if (bySample !== undefined) return bySample
  const shares = items?.map(ofItem) ?? [
    ofItem({ ...right, type: typeOf(scope, right.type).element, kind: 'casevalue' }),
  ]
  const product =
    shares.reduce((all, share) => all * (any ? 1 - share : share), 1) ** (items ? 1 : listLength(scope, right))
  return any ? 1 - product : product
}

function ofCall(scope: PlanScope, e: Func): number {
  const bySample = (guess: number): number => sampled(scope, e, guess) ?? guess
  if (spatialPredicateOf(e.func) !== undefined) return bySample(spatialGuess)
  const operator = e.operator === undefined ? undefined : operatorByOid(e.operator)
  if (e.func === startsWithFunction) return bySample(matchGuess)
  if (operator === undefined || e.args.length !== 2) return bySample(rangeGuess)
  const [left, right] = e.args
  const hasColumn = e.args.some((side) => subjectOf(scope, side) !== undefined)
  switch (operator.restrict) {
    case 'eqsel':
      if (e.args.some(isCtid)) return equality(scope, e.args.find(isCtid)!, undefined)
      if (!hasColumn) return searchFraction(scope, e, '=') ?? bySample(equalGuess)
      return subjectOf(scope, left) === undefined ? equality(scope, right, left) : equality(scope, left, right)
    case 'neqsel':
      return 1 - (subjectOf(scope, left) === undefined ? equality(scope, right, left) : equality(scope, left, right))
    case 'scalarltsel':
    case 'scalarlesel':
      return hasColumn ? range(scope, e, true) : bySample(rangeGuess)
    case 'scalargtsel':
    case 'scalargesel':
      return hasColumn ? range(scope, e, false) : bySample(rangeGuess)
    case 'nlikesel':
    case 'icnlikesel':
    case 'regexnesel':
    case 'icregexnesel':
      return bySample(1 - matchGuess)
    case 'rangesel':
      return bySample(/[@&]$|^@>/.test(operator.name) ? matchGuess : rangeGuess)
    default:
      return (
        searchFraction(scope, e, operator.name) ??
        bySample(searchEstimators.test(operator.restrict) ? matchGuess : rangeGuess)
      )
  }
}

/** PostgreSQL's estimators of the operators that search for few rows. */
const searchEstimators = /^((ic)?(like|regexeq)|prefix|network|area|(array)?cont|matching|tsmatch|ltreeparent)sel$/

/** A column is skewed if a value is this many times as common, or as rare, as the average. */
const skew = 4

/** Evaluates a condition over one column on that column's statistics. */
function sampled(scope: PlanScope, e: Expr, guess: number): number | undefined {
  const columns = new Map<string, Var>()
  const overParameter = mapVars(e, (v) => {
    const foreseen = foresee(scope, v)
    if (foreseen?.varies === false) return foreseen.expr
    columns.set(exprKey(v), v)
    return { kind: 'param', number: 1, type: v.type, typmod: v.typmod }
  })
  const [only] = columns.values()
  const column = columns.size === 1 ? columnOf(scope, only) : undefined
  if (column?.statistics === undefined || column.rows < knobs.minSampledRows) return undefined
  // An estimate must not reveal what an arbitrary function returns for hidden rows.
  if (column.isHidden()) return undefined
  if (contains(e, 'param') || !isFixed(scope, overParameter)) return undefined
  const test = testOf(scope, overParameter)
  const { types } = scope.builder.context
  return withSample(column.statistics, typeOf(scope, only.type), types, (sample) => sample.fraction(test, guess))
}

/** Compiles a condition whose `$1` is the sampled value. */
function testOf(scope: PlanScope, e: Expr): (value: Value) => boolean {
  const compiled = compile(scope, e).eval
  const { types } = scope.builder.context
  return (value) => compiled({ types, p: [value] } as unknown as Execution) === true
}

const isCtid = (e: Expr): boolean => e.kind === 'func' && e.func === rowCtid

function equality(scope: PlanScope, left: Expr, right: Expr | undefined): number {
  const column = subjectOf(scope, left)
  if (column === undefined) {
    const [rel] = isCtid(left) ? relsOf(scope, left) : []
    const entry = rel?.scope.entry(rel.entry)
    return entry?.kind === 'relation' ? 1 / namedRows(scope, entry).rows : equalGuess
  }
  const { statistics } = column
  const distinct = distinctCount(scope, left)
  const other = right === undefined ? undefined : subjectOf(scope, right)
  if (other !== undefined) {
    const otherDistinct = distinctCount(scope, right!)
    const even = 1 / Math.max(distinct, otherDistinct)
    const [isKnown, isOtherKnown] = [column, other].map(
      (one) => Boolean(one.statistics?.distinct) || isUnique(scope, one.relation, one.column),
    )
    // A guess does not outweigh a count: the unknown column most likely refers to the known one.
    if (isKnown !== isOtherKnown) return 1 / (isKnown ? distinct : otherDistinct)
    if (statistics === undefined || other.statistics === undefined) return even
    // Values that were not there at ANALYZE may be all that a query joins.
    return Math.max(even / 10, joinFraction([statistics, distinct], [other.statistics, otherDistinct]))
  }
  const frequency = right && frequencies(scope, column, right, right.type)
  const byValue =
    frequency && fractionByValues(scope, `${column.relation}.${column.column} =`, column.rows, [right], frequency)
  return byValue ?? Math.max(0.01, 1 - (statistics?.nullFraction ?? 0)) / distinct
}

/** `column = ANY (list)` by the frequency of each item. */
function amongValues(scope: PlanScope, left: Expr, list: Expr): number | undefined {
  const column = subjectOf(scope, left)
  const frequency = column && frequencies(scope, column, list, typeOf(scope, list.type).element)
  if (frequency === undefined) return undefined
  return fractionByValues(
    scope,
    `${column!.relation}.${column!.column} in`,
    column!.rows,
    [list],
    ({ items }: SqlArray) => {
      const first = items.slice(0, knobs.maxEstimatedListItems)
      const sum = first.reduce((all: number, item) => all + (item === null ? 0 : frequency(item)), 0)
      return Math.min(1, (sum * items.length) / Math.max(1, first.length))
    },
  )
}

/** Returns the fraction of rows that have a value of a type. Undefined where the operand's value is not worth an assumption. */
function frequencies(
  scope: PlanScope,
  { statistics, rows, analyzed }: ColumnRef,
  operand: Expr,
  oid: number,
): ((value: Value) => number) | undefined {
  if (statistics === undefined || statistics.commonValues.length === 0 || oid === 0) return undefined
  const { commonFrequencies } = statistics
  const distinct = statistics.distinct > 0 ? statistics.distinct : -statistics.distinct * rows
  // Rows that came after ANALYZE, beyond those that automatic ANALYZE tolerates, may have new values.
  const unseen = Math.max(0, 1 - (1.25 * analyzed) / rows) / (distinct + 1)
  const rare = Math.max(restOf(statistics) / Math.max(1, distinct - commonFrequencies.length), unseen, 1 / rows)
  const isSkewed =
    commonFrequencies[0] * distinct > skew || Math.min(rare, commonFrequencies.at(-1)!) * distinct < 1 / skew
  if (!isSkewed && foresee(scope, operand)?.varies !== false) return undefined
  const frequency = frequencyIn(statistics, typeOf(scope, oid), scope.builder.context.types)
  return (value) => frequency(value) ?? rare
}

/** @param less the comparison holds if its left side is the smaller one */
function range(scope: PlanScope, comparison: Func, less: boolean, isAlone = false): number {
  const end = rangeEnd(scope, comparison, less)
  if (end === undefined) return rangeGuess
  const { column, value, of: fractionAt } = end
  const assumed = scope.builder.assumedRanges?.get(valueKey(scope, value))
  // The ends of a range that vary are one assumption of the plan together (related-conditions.ts).
  if (!isAlone && foresee(scope, value)?.varies) return rangeGuess
  const key = `${column.relation}.${column.column} ${comparison.func} ${less}`
  return assumed ?? fractionByValues(scope, key, column.rows, [value], fractionAt) ?? rangeGuess
}

/** An inequality between a column with statistics and a value. */
export interface RangeEnd {
  readonly column: ColumnRef
  readonly value: Expr
  /** Returns the fraction of rows that pass for a value. */
  of(limit: Value): number | undefined
}

export function rangeEnd(scope: PlanScope, comparison: Func, less: boolean): RangeEnd | undefined {
  const side = comparison.args.findIndex((e) => subjectOf(scope, e) !== undefined)
  const subject = side < 0 ? undefined : subjectOf(scope, comparison.args[side])
  const statistics = subject?.statistics
  if (statistics === undefined || comparison.func >= firstUserOid) return undefined
  const [column, other] = [comparison.args[side], comparison.args[1 - side]]
  const code = callable(
    scope,
    comparison.func,
    comparison.args.map((e) => e.type),
    comparison.type,
  )
  const type = typeOf(scope, column.type)
  const { types } = scope.builder.context
  const isComparable = other.type === column.type || (isInteger(other.type) && isInteger(column.type))
  return {
    column: subject!,
    value: other,
    of: (limit) => {
      if (limit === undefined) return undefined
      const test = (value: Value): boolean =>
        (side === 0 ? code(value, limit, types) : code(limit, value, types)) === true
      const fraction = withSample(statistics, type, types, (sample) =>
        sample.range(test, less === (side === 0), isComparable ? limit : undefined, rangeGuess),
      )
      return fraction === undefined ? undefined : Math.max(0.0001, fraction)
    },
  }
}
