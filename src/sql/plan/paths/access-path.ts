/**
 * Ways to read one relation: the whole table, or an index for conditions that bound its first columns. Values may come
 * from relations already joined (the inner side of a nested loop).
 */

import { knobs, probe } from '../../../base/index.ts'
import { hasOutdatedKeys } from '../../bind/context.ts'
import type { Catalog } from '../../catalog/catalog.ts'
import type { Eval, Operator } from '../../execute/execution.ts'
import { Journal } from '../../execute/journal.ts'
import { readingExpressions } from '../../execute/lookahead.ts'
import { Filter, type Condition as Test } from '../../execute/operators/basic.ts'
import { LateRegisters } from '../../execute/operators/rename.ts'
import { CurrentRowScan } from '../../execute/scan/current-row.ts'
import { ScanFilter } from '../../execute/scan/scan-filter.ts'
import { SeqScan } from '../../execute/scan/seq-scan.ts'
import type { IndexAccess, TableAccess } from '../../execute/tables.ts'
import type { Expr, Func, SortItem } from '../../query.ts'
import { readsPerRow, remoteCost } from '../cluster-planning.ts'
import { forMember, relationRows } from '../cost/estimate.ts'
import { combinedSelectivity } from '../cost/multicolumn-estimate.ts'
import { type Compiled, compile } from '../expressions/compile.ts'
import { conjunctionText, exprText } from '../expressions/expr-text.ts'
import { type IndexRequest, indexPlanners } from '../index-planner.ts'
import { type Condition, type Rel, readsAround } from '../joins/rel.ts'
import { remoteWork } from '../remote-program.ts'
import type { PlanScope } from '../scope.ts'
import { exclusionPaths } from './exclusion-path.ts'
import { intersectionPath, type KeyPath } from './intersection-path.ts'
import { atLeast, boundsOf, equal, implied } from './key-bounds.ts'
import { replacedScan } from './replaced-path.ts'
import { countIfBuilt, countScans } from './scan-counts.ts'
import { tidPaths } from './tid-path.ts'
import { unionPath } from './union-path.ts'

/** Cost units are those of PostgreSQL: one sequential page is 1. */
export const rowCost = 0.01
export const lookupCost = 0.06
/** The part of `rowCost` that a scan in batches pays only for the rows that it returns. */
export const decodeCost = 0.0094

export function cheapest(paths: readonly Path[]): Path {
  let best = paths[0]
  for (const p of paths) if (p.cost < best.cost) best = p
  return best
}

export interface Path {
  readonly rows: number
  readonly cost: number
  readonly startup: number
  /** Delivers rows in the wanted order. */
  readonly ordered: boolean
  /** Its rows are expected to come in batches. The cost still includes decoding them. */
  readonly batched?: boolean
  /** A unique key allows at most one row, so no estimate can be too low. */
  readonly isSingleRow?: boolean | undefined
  /** Set if a count of its rows can correct the statement's next plan (cost/observed-rows.ts). */
  readonly signature?: number
  /** Set if the path can take part in an index intersection. */
  readonly keys?: KeyPath | undefined
  build(): Operator
}

/** The path's operator, which knows what the planner expected of it. */
export function built(path: Path): Operator {
  const operator = path.build()
  operator.estimate ??= { rows: path.rows, startup: path.startup, cost: path.cost }
  return operator
}

/** What it costs to sort so many rows. */
export function sortCost(rows: number): number {
  return rows * Math.log2(Math.max(2, rows)) * rowCost * 0.5
}

/** An order asked of rows: expressions, and the scope that they are read in. */
export interface Order {
  readonly scope: PlanScope
  readonly keys: readonly SortItem[]
  /** The rows that a LIMIT above is expected to take. */
  readonly goal: number | undefined
  /** The fraction of the path's rows that is expected to be read. */
  readonly share: number
}

/** The index advisor registers here to see each way in which a plan considers reading a table. */
export const scanObservers = new WeakMap<object, (request: IndexRequest) => void>()

/**
 * @param available relations whose registers are set when this one is read.
 * @param access to the entry's table, or to another whose rows it gives (members.ts)
 */
export function relationPaths(
  rel: Rel,
  conditions: readonly Condition[],
  available: ReadonlySet<Rel>,
  access: TableAccess,
  order?: Order,
): Path[] {
  const usable = conditions.filter((c) => {
    for (const r of c.rels) if (r !== rel && !available.has(r)) return false
    return true
  })
  const whole = (): Path[] => forMember(rel, access.descriptor, () => wholeTablePaths(rel, usable, access, order))
  return rel.scope.builder.fragmentInputs?.slicePaths(rel, access, usable, whole) ?? whole()
}

function wholeTablePaths(
  rel: Rel,
  usable: readonly Condition[],
  access: TableAccess,
  order: Order | undefined,
): Path[] {
  const { scope } = rel
  const total = relationRows(scope, access.descriptor.oid)
  const current = usable.find((c) => c.expr.kind === 'func' && c.expr.args[1]?.kind === 'current')
  if (current !== undefined) return [currentPath(rel, access, current, usable)]
  const rows = Math.max(1e-6, total * combinedSelectivity(usable))
  const past = scope.builder.context.beforeRebuild?.(access.descriptor.oid)
  if (past !== undefined) {
    scope.builder.reuse = 'never'
    return [
      { rows, startup: 0, cost: total * rowCost, ordered: false, build: () => pastScan(rel, access, usable, past) },
    ]
  }
  const request = { rel, access, conditions: usable, total, rows, order }
  scanObservers.get(scope.builder.context)?.(request)
  const hasKey = isKeyLookup(rel, access, usable)
  // No other index can beat one row by its primary key.
  const byKey = hasKey ? indexPaths(request, access.primary).find((path) => path.isSingleRow) : undefined
  if (byKey !== undefined) return [byKey]
  const out: Path[] = []
  const penalty = scope.builder.penalty('seqscan')
  const repeated = isRepeated(rel, usable)
  const { cost, batched } = scanCost(rel, usable, total, rows)
  out.push({
    rows,
    batched,
    startup: penalty,
    cost:
      penalty +
      cost +
      remoteCost(scope.builder, { rounds: 1, keys: 0, spans: 1, rows: repeated ? total : rows }, repeated),
    ordered: false,
    build: () => withReadsAbove(usable, (own) => wholeScan(rel, access, own, total)),
  })
  out.push(...indexPaths(request))
  const intersection = intersectionPath(request, out)
  if (intersection !== undefined) out.push(intersection)
  if (out.length > 1 && (hasKey || isPageAfterKey(rel, access, usable))) out.shift()
  for (const c of usable) {
    const path = unionPath(rel, c, usable, rows, (chosen) => {
      const ways = indexPaths({ rel, access, conditions: chosen, total, rows: total })
      return ways.length === 0 ? undefined : cheapest(ways)
    })
    if (path !== undefined) out.push(path)
  }
  return out
}

/** Whether the whole primary key is given. A scan of even two rows costs more: it steps over the versions of hot ones. */
function isKeyLookup(rel: Rel, { primary, keyColumns }: TableAccess, conditions: readonly Condition[]): boolean {
  if (primary === undefined || rel.scope.builder.penalty('indexscan') > 0) return false
  return keyColumns.every((column) =>
    conditions.some(
      (c) => c.rels.size === 1 && boundsOf(rel, c, { column }).some(({ strategy }) => strategy === equal),
    ),
  )
}

/** Whether the query wants some rows above a primary key. A whole scan would read all lower keys first. */
function isPageAfterKey(
  rel: Rel,
  { primary, key, keyColumns }: TableAccess,
  conditions: readonly Condition[],
): boolean {
  const { limit, orderBy, groupBy, hasAggregates } = rel.scope.query
  if (limit === undefined || orderBy.length > 0 || groupBy.length > 0 || hasAggregates) return false
  if (primary === undefined || key.columns[0]?.descending !== false) return false
  return conditions.some((c) => boundsOf(rel, c, { column: keyColumns[0] }).some(({ strategy }) => strategy >= atLeast))
}

/** The cost of reading `read` rows in order and returning `rows` of them. */
export function scanCost(
  rel: Rel,
  conditions: readonly Condition[],
  read: number,
  rows: number,
): { cost: number; batched: boolean } {
  const batched =
    read >= Math.max(knobs.minBatchedRows, rel.scope.builder.batchRows) &&
    conditions.every((c) => !c.hasSublink && !c.volatile && c.rels.size <= 1 && !readsAround(c.scope, c.expr))
  const tests = conditions.reduce((sum, { expr }) => sum + testCount(expr), 0)
  const tested = read * (batched ? rowCost - decodeCost : rowCost) * (1 + 0.25 * tests)
  return { cost: tested + (batched ? read * wideRowCost(rel) + rows * decodeCost : 0), batched }
}

function testCount(e: Expr): number {
  return e.kind === 'and' || e.kind === 'or' ? e.args.reduce((sum, arg) => sum + testCount(arg), 0) : 1
}

/** Estimate: the width of a row that `rowCost` covers. */
const narrowRowBytes = 128
/** Each block costs about as much as a lookup, whichever columns are read, and wide rows fill more blocks. */
const blockCost = 0.1

function wideRowCost({ scope, entry }: Rel): number {
  const table = scope.entry(entry)
  const statistics =
    table.kind === 'relation' ? scope.builder.context.names.catalog.statistics(table.relation) : undefined
  let bytes = -narrowRowBytes
  for (const { averageWidth } of Object.values(statistics?.columns ?? {}))
    if (averageWidth <= knobs.maxInlineValueBytes) bytes += averageWidth
  return (blockCost * Math.max(0, bytes)) / knobs.sstableBlockBytes
}

/** Whether a scan runs again for each row of another relation or query. */
export function isRepeated(rel: Rel, conditions: readonly Condition[]): boolean {
  return rel.scope.builder.clustered && (rel.scope.correlated || conditions.some((c) => c.rels.size > 1))
}

/** Conditions that read other tables go into a Filter above the operator, where their reads are batched. The order stays. */
export function withReadsAbove(
  conditions: readonly Condition[],
  build: (own: readonly Condition[]) => Operator,
): Operator {
  const first = conditions.findIndex((c) => readsPerRow(c.scope, c.expr))
  if (first < 0) return build(conditions)
  return new Filter(build(conditions.slice(0, first)), compileAll(conditions.slice(first)))
}

/** @param total rows of the table */
export function wholeScan(rel: Rel, access: TableAccess, conditions: readonly Condition[], total: number): SeqScan {
  countScans(rel.scope.builder, access.descriptor.oid)
  return new SeqScan({
    ...scanOptions(rel, access, conditions, total),
    remote: remoteWork(rel, access, conditions),
  })
}

function pastScan(rel: Rel, access: TableAccess, conditions: readonly Condition[], past: Catalog): Operator {
  const options = scanOptions(rel, access, [])
  const scan = new LateRegisters(() => replacedScan(rel.scope.builder, past, options), options.registers)
  return conditions.length === 0 ? scan : new Filter(scan, compileAll(conditions))
}

/** The row that a cursor has come to. */
function currentPath(rel: Rel, access: TableAccess, current: Condition, conditions: readonly Condition[]): Path {
  const key = (current.expr as Func).args[1]
  return {
    rows: 1,
    cost: lookupCost,
    startup: 0,
    ordered: false,
    build: () =>
      new CurrentRowScan({
        ...scanOptions(
          rel,
          access,
          conditions.filter((c) => c !== current),
        ),
        key: compile(current.scope, key).eval,
        text: exprText(current.scope, key),
      }),
  }
}

/** Asks the method of each valid index, the primary key included, for its paths. */
function indexPaths(request: IndexRequest, only?: IndexAccess): Path[] {
  const { rel, access, conditions } = request
  const byIndex = access.searchable.concat(access.leadingIndex ?? [], access.exclusions).flatMap((index) => {
    if (only !== undefined && index !== only) return []
    const { build, predicate } = index.info
    if (build || (predicate !== undefined && !implied(rel, predicate, conditions))) return []
    if (hasOutdatedKeys(rel.scope.builder.context, index.descriptor)) return []
    if (rel.scope.builder.context.isNewerThanSnapshot?.(index.descriptor)) {
      rel.scope.builder.reuse = 'never'
      return []
    }
    const paths =
      index.info.exclusion === undefined
        ? indexPlanners.of(index.info).paths(index, request)
        : exclusionPaths(index, request)
    for (const path of paths)
      for (const way of [path, path.keys]) if (way) countIfBuilt(way, rel.scope.builder, index.descriptor.oid)
    return paths
  })
  return byIndex.concat(tidPaths(request))
}

/** @param read the rows that the scan may read, if it gets them from a cursor */
export function scanOptions(rel: Rel, access: TableAccess, conditions: readonly Condition[], read = -1) {
  const { scope } = rel
  const source = scope.source(rel.entry)
  if (source.kind !== 'registers') throw new Error('an opened sub-query is not scanned')
  const { sessionReads, batchRows } = scope.builder
  const filter = conditions.length === 0 ? undefined : compileAll(conditions)
  const parts = filter?.parts ?? []
  const isWhole = parts.every((part) => part.laterTerm !== undefined)
  const end = parts.findIndex((part) => part.term === undefined)
  const isVectorized = knobs.batchExecution && read >= batchRows
  if (isVectorized) probe('batchExecution')
  const readsSession = scope.builder.sessionReads > sessionReads
  const vectorize = (): ScanFilter =>
    new ScanFilter(
      parts.slice(0, end < 0 ? undefined : end),
      isWhole ? parts.slice(end < 0 ? parts.length : end) : undefined,
      readsSession,
    )
  return {
    access,
    alias: scope.entry(rel.entry).alias,
    registers: source.byColumn,
    filter: filter?.eval,
    filterText: filter?.text,
    filterUses: filter?.uses ?? new Set<number>(),
    filterSuspends: filter?.suspends ?? false,
    filterIsStable: filter?.isStable,
    carried: scope.carried?.entry === rel.entry ? scope.carried : undefined,
    remote: undefined,
    batch: isVectorized ? vectorize() : undefined,
    vectorize: isWhole ? vectorize : undefined,
  }
}

/** All conditions as one test. */
export function compileAll(conditions: readonly Condition[]): Test & {
  readonly uses: Set<number>
  /** It neither suspends nor calls a volatile function. */
  readonly isStable?: boolean
  readonly parts: readonly Compiled[]
} {
  const parts = conditions.map(compileCondition)
  const uses = new Set<number>()
  for (const p of parts) for (const u of p.uses) uses.add(u)
  const suspends = parts.some((p) => p.suspends)
  const text = conjunctionText(conditions.map((c) => exprText(c.scope, c.expr)))
  if (!suspends) {
    const isStable = !parts.some((p) => p.volatile)
    return {
      eval: allTrue(parts.map((p) => p.eval)),
      uses,
      suspends,
      text,
      isStable,
      parts,
      tests: isStable ? parts : undefined,
    }
  }
  const journal = new Journal()
  const evals = parts.map((p) => (p.suspends || p.volatile ? journal.part(p.eval) : p.eval))
  const whole = journal.whole(allTrue(evals))
  if (parts.some((p) => readingExpressions.has(p.eval))) readingExpressions.add(whole)
  return { eval: whole, uses, suspends, text, parts }
}

function compileCondition(condition: Condition): Compiled {
  const { builder } = condition.scope
  const compiled = compile(condition.scope, condition.expr, true)
  if (builder.context.reads === undefined || !compiled.suspends) return compiled
  const observed: Eval = (x) => {
    const result = compiled.eval(x)
    if (result !== true) builder.rejections?.get(condition)?.(x)
    return result
  }
  if (readingExpressions.has(compiled.eval)) readingExpressions.add(observed)
  return { ...compiled, eval: observed }
}

function allTrue(evals: readonly Eval[]): Eval {
  const [a, b] = evals
  if (evals.length === 1) return a
  if (evals.length === 2) return (x) => a(x) === true && b(x) === true
  return (x) => {
    for (let i = 0; i < evals.length; i++) if (evals[i](x) !== true) return false
    return true
  }
}
