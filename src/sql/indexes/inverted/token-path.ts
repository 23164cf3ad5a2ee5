/** The path of a search for tokens, whichever operator they come from. */
import type { Execution } from '../../execute/execution.ts'
import { KeyedScan } from '../../execute/scan/keyed-scan.ts'
import type { IndexAccess } from '../../execute/tables.ts'
import { remoteCost } from '../../plan/cluster-planning.ts'
import { selectivity } from '../../plan/cost/estimate.ts'
import { compile } from '../../plan/expressions/compile.ts'
import { constantOf } from '../../plan/expressions/constant-folding.ts'
import { exprText } from '../../plan/expressions/expr-text.ts'
import type { IndexRequest } from '../../plan/index-planner.ts'
import { compileAll, isRepeated, lookupCost, type Path, scanOptions, wholeScan } from '../../plan/paths/access-path.ts'
import { keyedRowCost } from '../../plan/paths/intersection-path.ts'
import { itemCount, itemsOf, type Operand } from '../../plan/paths/operands.ts'
import { uncounted } from '../../plan/paths/scan-counts.ts'
import type { Value } from '../../types/type.ts'
import { SearchOrScan } from './search-or-scan.ts'
import { anyOf, type TokenSearch } from './token-query.ts'
import { TokenScan } from './token-scan.ts'

/** @param lookups the tokens that the search for one value is expected to have */
export function tokenPath(
  index: IndexAccess,
  { rel, access, conditions, total, rows }: IndexRequest,
  column: number,
  operand: Operand,
  lookups: number,
  searchFor: (value: Value) => TokenSearch,
): Path {
  const { builder } = rel.scope
  const c = operand.condition
  const found = Math.max(1, total * selectivity(c))
  const reads = { rounds: 2, spans: 1, rows: found, keys: found }
  const keys = (): TokenScan => {
    const read = compile(c.scope, operand.value).eval
    const search = (x: Execution): TokenSearch => anyOf(itemsOf(operand, read(x)).map(searchFor), column)
    return new TokenScan(index, search, exprText(c.scope, c.expr))
  }
  return {
    rows: Math.min(rows, found),
    cost:
      builder.penalty('indexscan') +
      itemCount(operand) * lookups * lookupCost +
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

/** For operators some of whose values have no token to look up. Such a constant gets no path, and any other such value a scan. */
export function orWholeScan(
  path: Path,
  { rel, access, conditions, total }: IndexRequest,
  operand: Operand,
  hasTokens: (value: Value) => boolean,
): Path | undefined {
  const { scope } = operand.condition
  const canSearch = (value: Value): boolean => itemsOf(operand, value).every(hasTokens)
  const known = constantOf(scope, operand.value)
  if (known !== undefined) return canSearch(known) ? path : undefined
  return {
    ...path,
    build: () => {
      const read = compile(scope, operand.value).eval
      const whole = uncounted(() => wholeScan(rel, access, conditions, total))
      return new SearchOrScan(path.build(), whole, (x) => canSearch(read(x)))
    },
  }
}
