/**
 * Searches in inverted indexes (GIN): @>, ?, ?| and ?& of jsonb and hstore, @> and && of arrays, and @@ of texts. Whole words and
 * array elements are found exactly. Other searches are lossy, and their rows are rechecked.
 *
 * Not here: searches by trigrams (trigram-path.ts).
 */

import type { Execution } from '../../execute/execution.ts'
import { KeyedScan } from '../../execute/scan/keyed-scan.ts'
import type { IndexAccess } from '../../execute/tables.ts'
import { operatorByOid } from '../../functions/registry.ts'
import { remoteCost } from '../../plan/cluster-planning.ts'
import { selectivity } from '../../plan/cost/estimate.ts'
import { compile, typeOf } from '../../plan/expressions/compile.ts'
import { exprText } from '../../plan/expressions/expr-text.ts'
import type { IndexRequest } from '../../plan/index-planner.ts'
import { type Condition, relsOf } from '../../plan/joins/rel.ts'
import { compileAll, isRepeated, lookupCost, type Path, scanOptions } from '../../plan/paths/access-path.ts'
import { keyedRowCost } from '../../plan/paths/intersection-path.ts'
import { conditionFolding, matchesKey } from '../../plan/paths/key-bounds.ts'
import type { PlanScope } from '../../plan/scope.ts'
import type { Func } from '../../query.ts'
import type { TsQuery } from '../../types/string/tsquery.ts'
import type { Type, Value } from '../../types/type.ts'
import { allOf, anyOf, lossy, noRows, type TokenSearch, textSearch, withToken } from './token-query.ts'
import { TokenScan } from './token-scan.ts'
import { hasTrigrams, isScalarInGin, jsonbPathOps, keyToken, rarest, tokensOf } from './tokens.ts'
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

export function invertedPaths(index: IndexAccess, request: IndexRequest): Path[] {
  return request.conditions.flatMap((c) =>
    index.info.columns.flatMap((key, column) => {
      if (c.volatile || c.hasSublink) return []
      return (hasTrigrams(key) ? trigramPath : searchPath)(index, request, column, c) ?? []
    }),
  )
}

/** btree_gin serves `column = value` where both have one type. */
function equality(scope: PlanScope, { operator, args }: Func): Search | undefined {
  const isEqual = args.length === 2 && args[0].type === args[1].type && operatorByOid(operator!)?.name === '='
  return isEqual && isScalarInGin(typeOf(scope, args[0].type)) ? { all: true, column: 0 } : undefined
}

function searchPath(index: IndexAccess, request: IndexRequest, column: number, c: Condition): Path | undefined {
  const { expr, scope } = c
  const search =
    expr.kind === 'func' && expr.operator !== undefined ? (searches[expr.operator] ?? equality(scope, expr)) : undefined
  if (search === undefined || expr.kind !== 'func' || conditionFolding(c)) return undefined
  const key = index.info.columns[column]
  if (search.keys && key.opclass === jsonbPathOps) return undefined
  if (!matchesKey(request.rel, scope, expr.args[search.column], key)) return undefined
  const value = expr.args[1 - search.column]
  if (relsOf(scope, value).has(request.rel)) return undefined
  return tokenPath(index, request, c, 1, () => {
    const read = compile(scope, value).eval
    const searchFor = searchOf(search, typeOf(scope, value.type), key.opclass, column, scope)
    return (x) => {
      const wanted = read(x)
      return wanted === null ? noRows : searchFor(wanted)
    }
  })
}

function searchOf(
  search: Search,
  type: Type,
  opclass: number,
  column: number,
  scope: PlanScope,
): (value: Value) => TokenSearch {
  if (search.text) return ({ root }: TsQuery) => (root === undefined ? noRows : textSearch(root, column))
  const combine = (tokens: Iterable<string>, isWhole: boolean): TokenSearch => {
    const distinct = [...new Set(tokens)]
    const parts = (search.all && !isWhole ? rarest(distinct) : distinct).map((token) => withToken(token, column))
    return (search.all ? allOf : anyOf)(parts, column)
  }
  if (search.keys) {
    const keysOf = (value: Value): (string | null)[] => (typeof value === 'string' ? [value] : value.items)
    return (value) =>
      lossy(
        combine(
          keysOf(value).flatMap((key) => (key === null ? [] : keyToken(key))),
          false,
        ),
      )
  }
  const element = type.category !== 'A' ? undefined : typeOf(scope, type.element)
  const tokens = tokensOf(type, opclass, element)
  if (element === undefined || !exactElements.has(element.category))
    return (value) => lossy(combine(tokens(value), false))
  return (array) => (array.items.includes(null) ? lossy(combine(tokens(array), true)) : combine(tokens(array), true))
}

/** Categories of types whose values are equal if their tokens are: booleans, dates, enums, numbers and strings. */
const exactElements = new Set('BDENS')

/**
 * @param lookups the tokens that a search is expected to have
 * @param compileSearch called for each scan that is built
 */
export function tokenPath(
  index: IndexAccess,
  { rel, access, conditions, total, rows }: IndexRequest,
  c: Condition,
  lookups: number,
  compileSearch: () => (x: Execution) => TokenSearch,
): Path {
  const { builder } = rel.scope
  const found = Math.max(1, total * selectivity(c))
  const reads = { rounds: 2, spans: 1, rows: found, keys: found }
  const keys = (): TokenScan => new TokenScan(index, compileSearch(), exprText(c.scope, c.expr))
  return {
    rows: Math.min(rows, found),
    cost:
      builder.penalty('indexscan') +
      lookups * lookupCost +
      found * keyedRowCost +
      remoteCost(builder, reads, isRepeated(rel, conditions)),
    startup: 0,
    ordered: false,
    keys: { served: [c], count: found, build: keys },
    build: () => {
      const scan = keys()
      const options = scanOptions(rel, access, conditions)
      // The tokens of several columns may coincide.
      if (index.info.columns.length > 1 || options.filterSuspends) return new KeyedScan(options, scan)
      const others = compileAll(conditions.filter((other) => other !== c))
      const all = options.filter!
      return new KeyedScan({ ...options, filter: (x) => (scan.isExact ? others.eval(x) : all(x)) }, scan, {
        isExact: () => scan.isExact,
        uses: others.uses,
      })
    },
  }
}
