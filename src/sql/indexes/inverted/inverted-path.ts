/**
 * Searches in inverted indexes (GIN): @>, ?, ?| and ?& of jsonb and hstore, @> and && of arrays, and @@ of texts. Few tokens are looked up
 * where all must be there, and each of them where any will do; what is found is tested again.
 *
 * Not here: searches by trigrams (trigram-path.ts).
 */

import { rowKey } from '../../bind/scope.ts'
import type { Eval, Execution } from '../../execute/execution.ts'
import { type IndexRange, IndexScan } from '../../execute/scan/index-scan.ts'
import { IndexUnion } from '../../execute/scan/index-union.ts'
import type { IndexAccess, TableAccess } from '../../execute/tables.ts'
import { remoteCost } from '../../plan/cluster-planning.ts'
import { selectivity } from '../../plan/cost/estimate.ts'
import { compile, typeOf } from '../../plan/expressions/compile.ts'
import { exprText } from '../../plan/expressions/expr-text.ts'
import type { IndexRequest } from '../../plan/index-planner.ts'
import { type Condition, type Rel, relsOf } from '../../plan/joins/rel.ts'
import { isRepeated, type Path, rowCost, scanOptions } from '../../plan/paths/access-path.ts'
import { keyedRowCost, rangeKeyScan } from '../../plan/paths/intersection-path.ts'
import { matchesKey } from '../../plan/paths/key-bounds.ts'
import type { Expr } from '../../query.ts'
import type { TsQuery } from '../../types/string/tsquery.ts'
import type { Value } from '../../types/type.ts'
import {
  entryToken,
  entryTokens,
  hasTrigrams,
  jsonbPathOps,
  keyToken,
  type LookUps,
  lookUpsOf,
  rarest,
  tokensOf,
} from './tokens.ts'
import { trigramPath } from './trigram-path.ts'

interface Search {
  /** Whether all tokens must be there, or one of them. */
  readonly all: boolean
  /** The argument that the column is. */
  readonly column: 0 | 1
  /** The value's keys themselves, as texts, rather than its parts. */
  readonly keys?: true
  /** The value is a tsquery. */
  readonly text?: true
}

/** By operator. */
const searches: Readonly<Record<number, Search>> = {
  3246: { all: true, column: 0 },
  3250: { all: true, column: 1 },
  3247: { all: true, column: 0, keys: true },
  3248: { all: false, column: 0, keys: true },
  3249: { all: true, column: 0, keys: true },
  15863: { all: true, column: 0 },
  15862: { all: true, column: 1 },
  15845: { all: true, column: 0, keys: true },
  15847: { all: false, column: 0, keys: true },
  15849: { all: true, column: 0, keys: true },
  2751: { all: true, column: 0 },
  2752: { all: true, column: 1 },
  2750: { all: false, column: 0 },
  3636: { all: false, column: 0, text: true },
  3637: { all: false, column: 1, text: true },
}

export function invertedPaths(index: IndexAccess, { rel, access, conditions, total, rows }: IndexRequest): Path[] {
  const out: Path[] = []
  for (const c of conditions)
    index.info.columns.forEach((key, column) => {
      if (c.volatile || c.hasSublink) return
      const make = hasTrigrams(key) ? trigramPath : searchPath
      const path = make(rel, access, index, column, c, conditions, total, rows)
      if (path !== undefined) out.push(path)
    })
  return out
}

function searchPath(
  rel: Rel,
  access: TableAccess,
  index: IndexAccess,
  column: number,
  c: Condition,
  conditions: readonly Condition[],
  total: number,
  rows: number,
): Path | undefined {
  const { expr } = c
  const search = expr.kind === 'func' && expr.operator !== undefined ? searches[expr.operator] : undefined
  if (search === undefined || expr.kind !== 'func') return undefined
  const key = index.info.columns[column]
  if (search.keys && key.opclass === jsonbPathOps) return undefined
  if (!matchesKey(rel, c.scope, expr.args[search.column], key)) return undefined
  const value = expr.args[1 - search.column]
  if (relsOf(c.scope, value).has(rel)) return undefined
  const found = Math.max(1, total * selectivity(c))
  const ranges = (): IndexRange[] =>
    search.text ? textRanges(column, c, value) : [searchRange(index, column, c, value, search)]
  return {
    rows: Math.min(rows, found),
    cost: rel.scope.builder.penalty('indexscan') + rowCost * 6 + fetchCost(rel, conditions, found),
    startup: 0,
    ordered: false,
    keys: { served: [c], count: found, build: () => rangeKeyScan({ rel, access }, index, ranges(), !search.all) },
    build: () => {
      const { scope, entry } = rel
      const scans = ranges().map(
        (range) =>
          new IndexScan({ ...scanOptions(rel, access, conditions), index, unique: false, reverse: false, range }),
      )
      if (search.all) return scans[0]
      // A row may have several of the tokens.
      return new IndexUnion(scans, scope.register(entry, rowKey), scope.entry(entry).alias, exprText(c.scope, expr))
    },
  }
}

function searchRange(index: IndexAccess, column: number, c: Condition, value: Expr, search: Search): IndexRange {
  const { scope } = c
  const { eval: read, uses } = compile(c.scope, value)
  const type = typeOf(scope, value.type)
  const element = type.element === 0 ? undefined : typeOf(scope, type.element)
  const parts = tokensOf(type, index.info.columns[column].opclass, element)
  const tokens = (v: Value): string[] => {
    if (!search.keys) return entryTokens(parts(v), column)
    const keys: (string | null)[] = typeof v === 'string' ? [v] : v.items
    return entryTokens(
      keys.flatMap((k) => (k === null ? [] : keyToken(k))),
      column,
    )
  }
  const wanted = (x: Execution): readonly (readonly string[])[] => {
    const v = read(x)
    if (v === null) return []
    // The first is the one that every row has.
    const [every, ...own] = tokens(v)
    if (search.all) return [own.length === 0 ? [every] : rarest(own)]
    return own.map((token) => [token])
  }
  return tokenRange(wanted, exprText(scope, c.expr), uses)
}

/** The cost of reading entries and their rows. */
export function fetchCost(rel: Rel, conditions: readonly Condition[], found: number): number {
  const reads = { rounds: 2, spans: 1, rows: found, keys: found }
  return found * keyedRowCost + remoteCost(rel.scope.builder, reads, isRepeated(rel, conditions))
}

export function tokenRange(tokens: IndexRange['tokens'], text: string, uses: ReadonlySet<number>): IndexRange {
  return { equals: [], list: -1, lower: undefined, upper: undefined, notNull: false, tokens, text, uses }
}

const nothing: LookUps = { words: [], prefixes: [] }
/** Every document has the empty word. */
const everything: LookUps = { words: [''], prefixes: [] }

/** What to look up for a text search. There is one range to read: of several beginnings of words that is all there are. */
function lookUpsFor({ root }: TsQuery): LookUps {
  const found = root === undefined ? nothing : (lookUpsOf(root) ?? everything)
  return found.prefixes.length > 1 ? everything : found
}

function textRanges(column: number, c: Condition, value: Expr): IndexRange[] {
  const { eval: read, uses, constant } = compile(c.scope, value)
  const text = exprText(c.scope, c.expr)
  const shared = { notNull: false, text, uses }
  const words: Eval = (x) => {
    const query = read(x)
    return query === null ? null : { items: lookUpsFor(query).words.map((w) => entryToken(w, column)) }
  }
  const ranges: IndexRange[] = [{ ...shared, equals: [words], list: 0, lower: undefined, upper: undefined }]
  const bound =
    (end: string): Eval =>
    (x) => {
      const query = read(x)
      const [prefix] = query === null ? [] : lookUpsFor(query).prefixes
      return prefix === undefined ? null : entryToken(prefix, column) + end
    }
  if (constant === undefined || (constant.value !== null && lookUpsFor(constant.value).prefixes.length > 0)) {
    const lower = { value: bound(''), inclusive: true }
    const upper = { value: bound('\u{10ffff}'), inclusive: true }
    ranges.push({ ...shared, equals: [], list: -1, lower, upper })
  }
  return ranges
}
