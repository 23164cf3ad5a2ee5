/**
 * Searches by trigrams, in indexes with gin_trgm_ops or gist_trgm_ops: LIKE, ILIKE, regular expressions, =, the operators
 * of similarity, and the order of their distances.
 *
 *   name ILIKE '%middle%'     rows under each of mid, idd and ddl, rechecked
 *   name % 'middle'           rows under at least 3 of its 7 trigrams, rechecked
 *
 * A text that shares c of a value's n trigrams has a similarity of at most c / n, by each measure.
 */

import { knobs } from '../../../base/index.ts'
import type { Execution } from '../../execute/execution.ts'
import { rowKeyOf } from '../../execute/scan/key-scan.ts'
import type { IndexAccess } from '../../execute/tables.ts'
import {
  rarestOf,
  type Wanted,
  wantedByEqual,
  wantedByLike,
  wantedByRegexp,
} from '../../functions/extensions/trigram-patterns.ts'
import { type Measure, thresholdOf, trigramsOf } from '../../functions/extensions/trigrams.ts'
import { caseRulesFor } from '../../plan/expressions/collation.ts'
import { exprText } from '../../plan/expressions/expr-text.ts'
import type { IndexRequest } from '../../plan/index-planner.ts'
import type { Condition } from '../../plan/joins/rel.ts'
import { lookupCost, type Path } from '../../plan/paths/access-path.ts'
import { keyedPath } from '../../plan/paths/keyed-path.ts'
import { itemCount, keysOfEach, type OperatorRules, operandOf } from '../../plan/paths/operands.ts'
import type { TypeContext } from '../../types/type.ts'
import { distanceOperand, distancePath } from '../distance-path.ts'
import { DistanceScan, type DistanceScanOptions, type Steps } from '../distance-scan.ts'
import { OverlapCounts, OverlapScan } from './overlap-scan.ts'
import { orWholeScan, tokenPath } from './token-path.ts'
import { allOf, anyOf, everyRow, isEveryRow, lossy, type TokenSearch, withToken } from './token-query.ts'
import { entryToken, trigramToken } from './tokens.ts'

interface Pattern {
  readonly wanted: (pattern: string) => Wanted
  readonly ignoresCase?: true
}

const patterns: OperatorRules<Pattern> = {
  texteq: [{ wanted: wantedByEqual }, { wanted: wantedByEqual }],
  textlike: [{ wanted: wantedByLike }],
  texticlike: [{ wanted: wantedByLike, ignoresCase: true }],
  textregexeq: [{ wanted: wantedByRegexp }],
  texticregexeq: [{ wanted: wantedByRegexp, ignoresCase: true }],
}

const similarities: OperatorRules<Measure> = {
  similarity_op: ['similarity', 'similarity'],
  word_similarity_op: [undefined, 'word'],
  word_similarity_commutator_op: ['word'],
  strict_word_similarity_op: [undefined, 'strict'],
  strict_word_similarity_commutator_op: ['strict'],
}

const distances: OperatorRules<true> = {
  similarity_dist: [true, true],
  word_similarity_dist_op: [undefined, true],
  word_similarity_dist_commutator_op: [true],
  strict_word_similarity_dist_op: [undefined, true],
  strict_word_similarity_dist_commutator_op: [true],
}

/** The trigrams of a typical value, and the cost of counting their postings for each row of the table. */
const usualTrigrams = 12
const countingCost = 0.0005

export function trigramPaths(index: IndexAccess, request: IndexRequest, column: number): (Path | undefined)[] {
  const operand = distanceOperand(request, index.info.columns[column], distances)
  const startup = usualTrigrams * lookupCost + request.total * countingCost
  return [
    operand && distancePath(index, request, operand, startup, (options) => new SimilarScan(options, column)),
    ...request.conditions.map((c) => patternPath(index, request, column, c) ?? similarPath(index, request, column, c)),
  ]
}

function patternPath(index: IndexAccess, request: IndexRequest, column: number, c: Condition): Path | undefined {
  const operand = operandOf(request.rel, c, index.info.columns[column], patterns)
  if (operand === undefined) return undefined
  // The index has the small letters of the default mapping.
  const rules = operand.rule.ignoresCase && caseRulesFor(c.scope, [operand.key, operand.value])
  if (rules && (rules.lower('I') !== 'i' || rules.language === 'lt')) return undefined
  const withAll = (trigrams: readonly number[]): TokenSearch =>
    allOf(
      rarestOf(trigrams, knobs.maxLookupTokens).map((t) => withToken(trigramToken(t), column)),
      column,
    )
  const searchFor = (pattern: string): TokenSearch => {
    const wanted = operand.rule.wanted(pattern)
    return wanted === undefined ? everyRow(column) : lossy(anyOf(wanted.map(withAll), column))
  }
  const path = tokenPath(index, request, column, operand, knobs.maxLookupTokens, searchFor)
  return orWholeScan(path, request, operand, (pattern) => !isEveryRow(searchFor(pattern)))
}

function tokensOf(text: string, column: number): string[] {
  return rarestOf(trigramsOf(text), Number.POSITIVE_INFINITY).map((t) => entryToken(trigramToken(t), column))
}

function similarPath(index: IndexAccess, request: IndexRequest, column: number, c: Condition): Path | undefined {
  const operand = operandOf(request.rel, c, index.info.columns[column], similarities)
  if (operand === undefined) return undefined
  const threshold = (context: TypeContext): number => thresholdOf(operand.rule, context)
  const scanOf: Parameters<typeof keysOfEach>[1] = (read) =>
    new OverlapScan(
      index,
      (x) => {
        // Every row reaches a threshold of 0, and has the empty token.
        if (threshold(x.types) <= 0) return { tokens: [entryToken('', column)], least: 1 }
        const tokens = tokensOf(read(x) ?? '', column)
        return { tokens, least: Math.max(1, Math.ceil(threshold(x.types) * tokens.length * (1 - 1e-6))) }
      },
      exprText(c.scope, c.expr),
    )
  const path = keyedPath(request, [c], itemCount(operand), () => keysOfEach(operand, scanOf))
  const counting = itemCount(operand) * (usualTrigrams * lookupCost + request.total * countingCost)
  return { ...path, startup: path.startup + counting, cost: path.cost + counting }
}

/** Exact: it tests the rows that share the most trigrams first, and returns a row when no untested one can be nearer. */
class SimilarScan extends DistanceScan {
  readonly #column: number

  constructor(options: DistanceScanOptions, column: number) {
    super(options)
    this.#column = column
  }

  protected *search(x: Execution, text: string): Steps<boolean> {
    const { index, access } = this.options
    const tokens = tokensOf(text, this.#column)
    const counts = new OverlapCounts()
    const { keys } = counts
    try {
      yield* counts.count(x, index, { tokens, least: 1 })
      for (let shared = tokens.length, rejected = 0; shared > 0; shared--) {
        const rowKeys = (counts.rows[shared] ?? []).map((row) =>
          rowKeyOf(access.descriptor.storage, keys.bytes, keys.startOf(row), keys.startOf(row + 1)),
        )
        const nearest = Math.fround(1 - Math.fround(shared / tokens.length))
        yield* this.returnUpTo(x, nearest)
        if (yield* this.prefersExact(x, rejected)) return true
        for (let i = 0; i < rowKeys.length; i++) {
          const distance = (yield* this.measure(x, rowKeys, i)) ?? 1
          // Rows that share nothing are left to the sort.
          if (distance < 1 && !(yield* this.offer(x, distance))) rejected++
          if (distance <= nearest) yield* this.returnUpTo(x, nearest)
        }
      }
      yield* this.returnUpTo(x, 1)
      return true
    } finally {
      counts.release(x)
    }
  }
}
