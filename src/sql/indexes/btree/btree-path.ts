/** Range scans of an ordered index or of the primary key. */

import { knobs } from '../../../base/index.ts'
import { IndexUse, isAdaptiveIndexName } from '../../../monitoring/index-use.ts'
import { conjuncts } from '../../bind/scope.ts'
import { CollationBound } from '../../catalog/collation/collation-keys.ts'
import type { IndexColumn } from '../../catalog/descriptors.ts'
import { isCollated } from '../../catalog/index-layout.ts'
import type { Eval } from '../../execute/execution.ts'
import { EntryReader } from '../../execute/scan/entry-reader.ts'
import { type IndexRange, IndexScan, nullKey, type RangeEnd } from '../../execute/scan/index-scan.ts'
import type { KeyScan } from '../../execute/scan/key-scan.ts'
import { KeyedScan } from '../../execute/scan/keyed-scan.ts'
import type { IndexAccess, KeyCodec } from '../../execute/tables.ts'
import { remoteCost } from '../../plan/cluster-planning.ts'
import { listLength, selectivity } from '../../plan/cost/estimate.ts'
import { combinedSelectivity } from '../../plan/cost/multicolumn-estimate.ts'
import { conjunctionText, exprText } from '../../plan/expressions/expr-text.ts'
import type { IndexRequest } from '../../plan/index-planner.ts'
import type { Condition, Rel } from '../../plan/joins/rel.ts'
import {
  isRepeated,
  lookupCost,
  type Order,
  type Path,
  rowCost,
  scanOptions,
  sortCost,
  withReadsAbove,
} from '../../plan/paths/access-path.ts'
import { rangeKeyScan } from '../../plan/paths/intersection-path.ts'
import {
  atLeast,
  atMost,
  type Bound,
  boundsOf,
  boundText,
  compileBound,
  equal,
  implied,
  isNullTest,
  type KeyColumn,
  matchesKey,
  sortsAs,
  strictOperands,
} from '../../plan/paths/key-bounds.ts'
import { distinctKeys } from '../../plan/paths/keyed-path.ts'
import { columnsRead } from '../../plan/unread-columns.ts'
import { CollatedScan } from './collated-scan.ts'

const fetchCost = 0.03
/** Estimate: reading the columns out of an entry. */
const entryCost = 0.006
/** Estimate: fetching fewer rows costs less than finding out that the index covers the query. */
const minCoveredRows = 100
/** The processor's caches hold about this many rows. Each tenfold of it adds the cost of a cached lookup again. */
const cachedRows = 10_000

/** What conditions say of an index: its first columns are equal to something, or NULL, and the next one is in a range. */
interface Search {
  readonly equals: (Bound | Condition)[]
  lower?: Bound
  upper?: Bound
  notNull?: Condition
}

const isBound = (test: Bound | Condition): test is Bound => 'strategy' in test

/** The columns of an index, with the collations that order them. */
function keysOf({ info }: IndexAccess): (IndexColumn & KeyColumn)[] {
  return info.columns.map((column) => (isCollated(column) ? { ...column, icuOrder: column.collation } : column))
}

/** Keys in ICU order tell only roughly where a text stands. */
function roughly(bound: Bound): Bound {
  if (bound.strategy === equal) return bound
  return {
    ...bound,
    strategy: bound.strategy < equal ? atMost : atLeast,
    exact: false,
    convert: (text) => new CollationBound(text),
  }
}

function searchOf(rel: Rel, keys: readonly KeyColumn[], conditions: readonly Condition[]): Search {
  const equals: Search['equals'] = []
  for (const key of keys) {
    const found = conditions.flatMap((c) => boundsOf(rel, c, key))
    const bounds = key.icuOrder === undefined ? found : found.map(roughly)
    const fixed =
      bounds.find((b) => b.strategy === equal && !b.list) ??
      conditions.find((c) => isNullTest(rel, c, key, false)) ??
      (equals.some((e) => isBound(e) && e.list) ? undefined : bounds.find((b) => b.strategy === equal))
    if (fixed === undefined) {
      bounds.sort((a, b) => selectivity(a.condition) - selectivity(b.condition))
      const notNull = conditions.find((c) => isNullTest(rel, c, key, true))
      return {
        equals,
        lower: bounds.find((b) => b.strategy > equal),
        upper: bounds.find((b) => b.strategy < equal),
        notNull,
      }
    }
    equals.push(fixed)
  }
  return { equals }
}

function testsOf({ equals, lower, upper, notNull }: Search): (Bound | Condition)[] {
  return [...equals, lower, upper, notNull].filter((test) => test !== undefined)
}

/** Returns a path if the conditions bound the index's first columns, or if it delivers the order. */
export function btreePath(index: IndexAccess, request: IndexRequest): Path | undefined {
  const { rel, access, conditions, total, rows, order } = request
  const way = index.codec === access.key ? undefined : index
  const { columns, predicate } = index.info
  const search = searchOf(rel, keysOf(index), conditions)
  const { equals } = search
  const list = equals.filter(isBound).find((b) => b.list)
  const merges = list !== undefined && canMerge(index, request, equals, list)
  // The ranges of a list are read in key order, so its column is sorted like one without a condition.
  const listed = list === undefined || merges ? -1 : equals.indexOf(list)
  const isUnsorted = listed >= 0 && (access.tableLayout !== undefined || columns.some(isCollated))
  const isFixed = (column: number): boolean => column < equals.length && column !== listed
  const direction = order && !isUnsorted ? directionFor(request, index, isFixed, order) : undefined
  // Entries are sorted in groups, of at least those that are equal up to the collated column.
  const collated =
    direction === undefined ? -1 : columns.findIndex((column, i) => i >= equals.length && isCollated(column))
  const group = collated < 0 ? 0 : total / distinctKeys(request, columns.slice(0, collated + 1))
  const ordered = group > knobs.maxCollatedGroupEntries ? undefined : direction
  const sortsGroups = collated >= 0 && ordered !== undefined
  const tests = testsOf(search)
  if (tests.length === 0 && ordered === undefined && predicate === undefined) return undefined
  const conditionOf = (test: Bound | Condition) => (isBound(test) ? test.condition : test)
  const consumed = tests.filter((test) => !isBound(test) || test.exact).map(conditionOf)
  const rest = conditions.filter((c) => !consumed.includes(c))
  const unique = index.info.unique && equals.length === columns.length && equals.every(isBound)
  const lookups = list === undefined ? 1 : listLength(list.condition.scope, list.value)
  // A partial index has no other rows than those of its predicate.
  const narrowing = conditions.filter((c) => conjuncts(predicate).some((p) => implied(rel, p, [c])))
  const served = [...new Set([...tests.map(conditionOf), ...narrowing])]
  const selected = unique ? lookups : Math.max(1, total * combinedSelectivity(served))
  // A range between parameters may be far longer than its estimate.
  const mayRead = Math.max(
    selected,
    tests.map(conditionOf).reduce((n, c) => n * selectivity(c), total),
  )
  const penalty = rel.scope.builder.penalty('indexscan')
  const misses = 1 + Math.log10(Math.max(1, total / cachedRows))
  const fetches = way !== undefined && (unique || selected < minCoveredRows || !isCovering(request, index))
  const perRow = way === undefined ? rowCost * 1.2 : rowCost + (fetches ? fetchCost * misses : entryCost)
  const reads = {
    rounds: fetches ? 2 : 1,
    keys: (unique ? lookups : 0) + (fetches ? selected : 0),
    spans: unique ? 0 : lookups,
    rows: unique ? 0 : selected,
  }
  const noteUse = (): void => {
    const { name, oid } = index.descriptor
    if (isAdaptiveIndexName(name)) rel.scope.builder.resets.push((x) => x.session.service(IndexUse).note(oid))
  }
  const range = (): IndexRange => makeRange(search, (bound) => rowTail(request, index, equals.length, bound))
  const buildKeys = (): KeyScan => {
    noteUse()
    return rangeKeyScan({ rel, access }, index, [range()])
  }
  return {
    rows: Math.min(rows, selected),
    cost:
      penalty +
      (sortsGroups ? sortCost(group) + selected * rowCost : 0) +
      lookupCost * lookups * misses +
      selected * perRow * (1 + 0.25 * rest.length) +
      remoteCost(rel.scope.builder, reads, isRepeated(rel, conditions)),
    startup: penalty + (sortsGroups ? sortCost(group) : 0) + (merges ? lookupCost * lookups * misses : 0),
    ordered: ordered !== undefined,
    isSingleRow: unique && list === undefined,
    keys: way === undefined || tests.length === 0 ? undefined : { served, count: selected, build: buildKeys },
    build: () => {
      noteUse()
      if (sortsGroups) {
        const entries = { ...scanOptions(rel, access, []), registers: new Map(), index, unique: false }
        const scan = new IndexScan({ ...entries, reverse: ordered === 'reverse', range: range() })
        return withReadsAbove(rest, (own) => new KeyedScan(scanOptions(rel, access, own), new CollatedScan(scan)))
      }
      return withReadsAbove(
        rest,
        (own) =>
          new IndexScan({
            ...scanOptions(rel, access, own, unique ? (list === undefined ? -1 : lookups) : mayRead),
            index: way,
            unique,
            merges: merges && ordered !== undefined,
            reverse: ordered === 'reverse',
            range: range(),
          }),
      )
    },
  }
}

/** Whether the entries are expected to hold all columns that the query reads. */
function isCovering({ rel: { scope, entry }, access }: IndexRequest, index: IndexAccess): boolean {
  const { query } = scope
  if (!knobs.indexOnlyScans || query.command !== 'select' || scope.builder.hasLockingClause || query.marks.length > 0)
    return false
  const columns = [...(columnsRead(query)[entry] ?? [0])]
  if (columns.some((column) => column <= 0) || access.descriptor.rowSecurity) return false
  return EntryReader.make(access, index, columns) !== undefined
}

/** Whether a page may come from a merge of the list's ranges, instead of a sort of all their rows. */
function canMerge(
  index: IndexAccess,
  { rel, access, order }: IndexRequest,
  equals: Search['equals'],
  list: Bound,
): boolean {
  const { columns, unique } = index.info
  if (order?.goal === undefined || order.keys.length === 0) return false
  if (access.tableLayout !== undefined || columns.some(isCollated)) return false
  if (listLength(list.condition.scope, list.value) > knobs.maxMergedRanges) return false
  // The keys of a unique index do not end with the row's key.
  if (unique && order.keys.length > columns.length - equals.length) return false
  return !order.keys.some(({ expr }) => sortsAs(rel, order.scope, expr, columns[equals.indexOf(list)]))
}

interface TailPart {
  readonly bound: Bound
  readonly codec: KeyCodec
  readonly column: number
}

/** Returns the further bounds of a row comparison that begins at column `first`, as far as they follow the columns of the entries' keys. */
function rowTail(
  { rel, access }: IndexRequest,
  index: IndexAccess,
  first: number,
  { condition, strategy, convert }: Bound,
): TailPart[] {
  const { expr } = condition
  if (expr.kind !== 'rowcompare' || convert !== undefined) return []
  const { primary, tableLayout } = access
  const endsWithRowKey = primary !== undefined && primary !== index && !index.info.unique && tableLayout === undefined
  const parts = (endsWithRowKey ? [index, primary] : [index]).flatMap((one) =>
    keysOf(one).map((key, column) => ({ key, codec: one.codec, column })),
  )
  const tail: TailPart[] = []
  for (let i = 1; i < expr.left.length && first + i < parts.length; i++) {
    const { key, ...place } = parts[first + i]
    const rest = { ...expr, left: [expr.left[i]], right: [expr.right[i]], operators: [expr.operators[i]] }
    const [bound] = boundsOf(rel, { ...condition, expr: rest }, key)
    const isAligned = key.descending === parts[first].key.descending && key.pivots === undefined
    if (!isAligned || bound?.strategy !== strategy || bound.convert !== undefined) break
    tail.push({ bound, ...place })
  }
  return tail
}

function makeRange(search: Search, tailOf: (bound: Bound) => TailPart[]): IndexRange {
  const { equals, lower, upper, notNull } = search
  const uses = new Set<number>()
  const evalOf = (b: Bound): Eval => {
    const compiled = compileBound(b)
    for (const u of compiled.uses) uses.add(u)
    return compiled.eval
  }
  const end = (b: Bound | undefined): RangeEnd | undefined => {
    if (b === undefined) return undefined
    const tail = tailOf(b).map((part) => ({ ...part, value: evalOf(part.bound) }))
    const extend: RangeEnd['extend'] = (x, key) => {
      for (const { value, codec, column } of tail) {
        const known = value(x)
        if (known === null) return
        codec.write(column, known, key)
      }
    }
    return { value: evalOf(b), inclusive: b.strategy === atMost || b.strategy === atLeast, extend }
  }
  const texts = new Set(
    testsOf(search).map((test) => (isBound(test) ? boundText(test) : exprText(test.scope, test.expr))),
  )
  return {
    equals: equals.map((test) => (isBound(test) ? evalOf(test) : () => nullKey)),
    list: equals.findIndex((test) => isBound(test) && test.list),
    lower: end(lower),
    upper: end(upper),
    notNull: notNull !== undefined,
    text: texts.size === 0 ? undefined : conjunctionText([...texts]),
    uses,
  }
}

/** Which way to read the index for the order, given the columns that have one value; undefined: neither gives it. */
function directionFor(
  { rel, access: { primary, descriptor }, conditions }: IndexRequest,
  index: IndexAccess,
  isFixed: (column: number) => boolean,
  { scope, keys }: Order,
): 'forward' | 'reverse' | undefined {
  // Entries that are equal stand in the order of their rows' keys.
  const columns = [...keysOf(index), ...(primary === undefined || primary === index ? [] : primary.info.columns)]
  const hasNulls = (key: KeyColumn): boolean =>
    !descriptor.columns[key.column - 1]?.notNull &&
    !conditions.some((c) => strictOperands(c.scope, c.expr).some((e) => matchesKey(rel, c.scope, e, key)))
  let direction: 'forward' | 'reverse' | undefined
  let at = 0
  for (const wanted of keys) {
    const isWanted = (key: KeyColumn) => sortsAs(rel, scope, wanted.expr, key)
    // A column that is fixed, or was sorted by, may stand anywhere in the order.
    if (columns.some((key, i) => (i < at || isFixed(i)) && isWanted(key))) continue
    while (isFixed(at)) at++
    const column = columns[at++]
    if (column === undefined || !isWanted(column)) return undefined
    const same = column.descending === wanted.descending
    if (same !== (column.nullsFirst === wanted.nullsFirst) && hasNulls(column)) return undefined
    if (direction === (same ? 'reverse' : 'forward')) return undefined
    direction = same ? 'forward' : 'reverse'
  }
  return direction ?? 'forward'
}
