/**
 * Searches by trigrams, in indexes with gin_trgm_ops or gist_trgm_ops: LIKE, ILIKE, regular expressions, = and the operators
 * of similarity. A pattern that asks for no trigram is looked for in the whole table.
 *
 *   name ILIKE '%middle%'     rows under each of mid, idd and ddl, tested again
 */

import { rowKey } from '../../bind/scope.ts'
import type { Execution } from '../../execute/execution.ts'
import { IndexScan } from '../../execute/scan/index-scan.ts'
import { IndexUnion } from '../../execute/scan/index-union.ts'
import type { KeyScan } from '../../execute/scan/key-scan.ts'
import type { IndexAccess, TableAccess } from '../../execute/tables.ts'
import {
  rarestOf,
  type Wanted,
  wantedByEqual,
  wantedByLike,
  wantedByRegexp,
  wantedBySimilar,
} from '../../functions/extensions/trigram-patterns.ts'
import { selectivity } from '../../plan/cost/estimate.ts'
import { compile, constantValue } from '../../plan/expressions/compile.ts'
import { exprText } from '../../plan/expressions/expr-text.ts'
import { type Condition, type Rel, relsOf } from '../../plan/joins/rel.ts'
import { type Path, rowCost, scanOptions, wholeScan } from '../../plan/paths/access-path.ts'
import { rangeKeyScan } from '../../plan/paths/intersection-path.ts'
import { matchesKey } from '../../plan/paths/key-bounds.ts'
import type { TypeContext } from '../../types/type.ts'
import { fetchCost, tokenRange } from './inverted-path.ts'
import { SearchOrScan } from './search-or-scan.ts'
import { entryToken, mostTokens, trigramToken } from './tokens.ts'

interface Search {
  /** The argument that the column may be. */
  readonly columns: readonly (0 | 1)[]
  readonly wanted: (value: string, context: TypeContext) => Wanted
  /** There is never more than one alternative. */
  readonly single?: true
}

/** By operator: those of the operator classes, and their commutators. */
const searches: Readonly<Record<number, Search>> = {
  98: { columns: [0, 1], wanted: wantedByEqual, single: true },
  1209: { columns: [0], wanted: wantedByLike, single: true },
  1627: { columns: [0], wanted: wantedByLike, single: true },
  641: { columns: [0], wanted: wantedByRegexp },
  1228: { columns: [0], wanted: wantedByRegexp },
  15706: { columns: [0, 1], wanted: wantedBySimilar('similarity') },
  15710: { columns: [0], wanted: wantedBySimilar('word') },
  15711: { columns: [1], wanted: wantedBySimilar('word') },
  15768: { columns: [0], wanted: wantedBySimilar('strict') },
  15769: { columns: [1], wanted: wantedBySimilar('strict') },
}

export function trigramPath(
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
  const indexed = index.info.columns[column]
  const side = search.columns.find((i) => matchesKey(rel, c.scope, expr.args[i], indexed))
  if (side === undefined) return undefined
  const value = expr.args[1 - side]
  if (relsOf(c.scope, value).has(rel)) return undefined
  if (value.kind === 'const') {
    const known = constantValue(c.scope, value)
    if (known !== null && search.wanted(known, rel.scope.builder.context.types) === undefined) return undefined
  }
  const found = Math.max(1, total * selectivity(c))
  const tokensOf = (wanted: Wanted): string[][] =>
    // Every row has the empty token.
    wanted?.map((trigrams) => rarestOf(trigrams, mostTokens).map((t) => entryToken(trigramToken(t), column))) ?? [
      [entryToken('', column)],
    ]
  const buildKeys = (): KeyScan => {
    const { eval: read, uses } = compile(c.scope, value)
    const tokens = (x: Execution): string[][] => {
      const v = read(x)
      return v === null ? [] : tokensOf(search.wanted(v, x.types))
    }
    return rangeKeyScan({ rel, access }, index, [tokenRange(tokens, exprText(c.scope, expr), uses)], !search.single)
  }
  return {
    rows: Math.min(rows, found),
    cost: rel.scope.builder.penalty('indexscan') + rowCost * 6 * mostTokens + fetchCost(rel, conditions, found),
    startup: 0,
    ordered: false,
    keys: { served: [c], count: found, build: buildKeys },
    build: () => {
      const { eval: read, uses } = compile(c.scope, value)
      let wanted: Wanted
      const canSearch = (x: Execution): boolean => {
        const v = read(x)
        wanted = v === null ? [] : search.wanted(v, x.types)
        return wanted !== undefined
      }
      const tokens = () => tokensOf(wanted)
      const { scope, entry } = rel
      const text = exprText(c.scope, expr)
      const key = search.single ? -1 : scope.register(entry, rowKey)
      const scan = new IndexScan({
        ...scanOptions(rel, access, conditions),
        index,
        unique: false,
        reverse: false,
        range: tokenRange(tokens, text, uses),
      })
      // A row may be found by several alternatives.
      const each = search.single ? scan : new IndexUnion([scan], key, scope.entry(entry).alias, text)
      return new SearchOrScan(each, wholeScan(rel, access, conditions, total), canSearch)
    },
  }
}
