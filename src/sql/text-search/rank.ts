/**
 * Relevance ranking (PostgreSQL manual, 12.3.3). A rank is one of three scores, divided by the normalizers that the caller
 * selects:
 *
 *   frequency       ts_rank: the mean over the terms of their occurrences' weights, the nth discounted by n²
 *   proximity       ts_rank of a conjunction or phrase: a noisy OR over pairs of occurrences of different terms
 *   cover density   ts_rank_cd: a sum over the minimal extents that satisfy the query, in which short extents count more
 *
 * Cover density is from Clarke, Cormack and Tudhope, "Relevance Ranking for One to Three Term Queries" (1999).
 * The manual gives no formulas. The constants and the single-precision rounding reproduce PostgreSQL's digits, which
 * test/sql/scripts/ranking.sql checks.
 */

import { charge, DbError, reserve } from '../../base/index.ts'
import { lastParsed } from '../regexp/parse-cache.ts'
import type { SqlArray } from '../types/container/array.ts'
import { compareText } from '../types/string/code-points.ts'
import type { QueryNode, TsQuery } from '../types/string/tsquery.ts'
import { maxPosition, type Places, positionOf, type Term, type TsVector, weightOf } from '../types/string/tsvector.ts'
import { type Hit, HitIndex, termsOf } from './hits.ts'
import { hasWeight, termOf } from './match.ts'

const float4 = Math.fround

/** The weights of the labels D, C, B and A. */
type Weights = readonly number[]
const defaultWeights: Weights = [0.1, 0.2, 0.4, 1].map(float4)

/** Validates a weights argument. A negative weight selects the default. */
export function weightsOf(array: SqlArray | undefined): Weights {
  if (array === undefined) return defaultWeights
  if (array.dimensions.length !== 1)
    throw new DbError('array_subscript_error', 'array of weight must be one-dimensional')
  if (array.items.length < 4) throw new DbError('array_subscript_error', 'array of weight is too short')
  if (array.items.includes(null)) throw new DbError('null_value_not_allowed', 'array of weight must not contain nulls')
  return defaultWeights.map((usual, label) => {
    const weight: number = array.items[label]
    if (weight > 1) throw new DbError('invalid_parameter_value', 'weight out of range')
    return weight >= 0 ? float4(weight) : usual
  })
}

interface Scoring {
  readonly vector: TsVector
  /** The base of the logarithm of the document's length. */
  readonly base: number
  /** The harmonic mean of the distances between extents; 1 if there are none. */
  readonly spacing: number
}

const lengthOf = ({ places }: TsVector): number => places.reduce((sum, list) => sum + (list?.length ?? 1), 0)

/** The divisor that each bit of the normalization argument selects, lowest bit first. */
const normalizers: readonly ((scoring: Scoring) => number)[] = [
  ({ vector, base }) => Math.log(lengthOf(vector) + 1) / Math.log(base),
  ({ vector }) => lengthOf(vector),
  ({ spacing }) => spacing,
  ({ vector }) => vector.length,
  ({ vector }) => Math.log(vector.length + 1) / Math.LN2,
]

function normalized(score: number, bits: number, scoring: Scoring, round: (value: number) => number): number {
  const divided = normalizers.reduce((s, divisor, bit) => (bits & (1 << bit) ? round(s / divisor(scoring)) : s), score)
  // Bit 32 maps the rank into [0, 1).
  return float4(bits & 32 ? divided / round(divided + 1) : divided)
}

/** The occurrences of one lexeme; undefined if it was stripped of its positions. */
type Occurrences = Places | undefined

/** The limit of Σ 1/n², to the digits that give PostgreSQL's results. */
const discountSum = 1.64493406685

/** The discounted weights of a lexeme's occurrences, in which the heaviest occurrence keeps its full weight. */
function discountedWeight(weights: Weights, occurrences: Occurrences): number {
  charge(4 + (occurrences?.length ?? 0))
  let total = 0
  let heaviest = -1
  let heaviestDiscounted = 0
  for (let i = 0; i < (occurrences?.length ?? 1); i++) {
    const weight = weights[occurrences === undefined ? 0 : weightOf(occurrences[i])]
    const discounted = float4(weight / ((i + 1) * (i + 1)))
    total = float4(total + discounted)
    if (weight <= heaviest) continue
    heaviest = weight
    heaviestDiscounted = discounted
  }
  return float4(float4(total + heaviest) - heaviestDiscounted)
}

function frequency(weights: Weights, vector: TsVector, terms: readonly Term[]): number {
  let total = 0
  for (const term of terms)
    for (const { places } of vector.lexemes(term))
      total = float4(total + discountedWeight(weights, places) / discountSum)
  return float4(total / terms.length)
}

/** By distance: a logistic curve that falls from about 1. Beyond the table, occurrences are as good as unrelated. */
const closeness = Float32Array.from({ length: 101 }, (_, gap) => 1 / (1.005 + 0.05 * Math.exp(gap / 1.5 - 2)))
const unrelated = float4(1e-30)
/** A stripped lexeme counts as one occurrence with label D at the last position. */
const stripped: Places = [maxPosition]

/** Adds the evidence of each pair of occurrences of two lexemes to a noisy OR, which is undefined while it is empty. */
function withPairs(
  score: number | undefined,
  weights: Weights,
  one: Occurrences,
  other: Occurrences,
): number | undefined {
  charge((one?.length ?? 1) * (other?.length ?? 1))
  let combined = score
  for (const a of one ?? stripped)
    for (const b of other ?? stripped) {
      const gap = Math.abs(positionOf(a) - positionOf(b))
      // Two terms that match the same word are no evidence of proximity.
      if (gap === 0 && one !== undefined && other !== undefined) continue
      const near = gap > 0 && gap < closeness.length ? closeness[gap] : unrelated
      const evidence = float4(Math.sqrt(float4(float4(weights[weightOf(a)] * weights[weightOf(b)]) * near)))
      combined = combined === undefined ? evidence : float4(1 - (1 - combined) * (1 - evidence))
    }
  return combined
}

/** Pairs each lexeme of a term with the last lexeme of every term before it. */
function proximity(weights: Weights, vector: TsVector, terms: readonly Term[]): number {
  const earlier: Occurrences[] = []
  let score: number | undefined
  for (const term of terms) {
    const lexemes = vector.lexemes(term)
    for (const { places } of lexemes) for (const other of earlier) score = withPairs(score, weights, places, other)
    if (lexemes.length > 0) earlier.push(lexemes[lexemes.length - 1].places)
  }
  return score ?? float4(1e-20)
}

/** A query is usually the same in every row. */
const distinctTerms = lastParsed((root: QueryNode): Term[] =>
  [...Map.groupBy(termsOf(root), ({ text }) => text)]
    .sort(([a], [b]) => compareText(a, b))
    .map(([, [word]]) => termOf(word)),
)

/** ts_rank. It ignores negation and the query's weight labels, and counts a repeated term once. */
export function rank(weights: Weights, vector: TsVector, { root }: TsQuery, normalization: number): number {
  if (root === undefined || vector.length === 0) return 0
  const terms = distinctTerms(root)
  const needsSeveral = terms.length > 1 && (root.kind === 'and' || root.kind === 'phrase')
  const score = (needsSeveral ? proximity : frequency)(weights, vector, terms)
  return normalization === 0 ? score : normalized(score, normalization, { vector, base: 2, spacing: 1 }, float4)
}

/** An occurrence of a term. Its key orders by position, then label, then lexeme. */
interface Word extends Hit {
  readonly label: number
  readonly key: number
  place: number
}

/** Estimate: up to so many words, an insertion sort costs less than a call of `sort`. */
const maxInsertedWords = 32

/** Returns the matching words in document order, and an index whose places count those words. */
function matchingWords(vector: TsVector, root: QueryNode): { readonly words: Word[]; readonly index: HitIndex } {
  const hits: Word[] = []
  for (const term of termsOf(root))
    for (const { id, places } of vector.lexemes(termOf(term))) {
      if (places === undefined) continue
      reserve(200 * places.length)
      for (const place of places) {
        if (!hasWeight(place, term)) continue
        const position = positionOf(place)
        const label = weightOf(place)
        const hit = { term, position, label, key: (position * 4 + label) * 2 ** 32 + id, place: 0 }
        let at = hits.length
        if (at < maxInsertedWords) for (; at > 0 && hits[at - 1].key > hit.key; at--) hits[at] = hits[at - 1]
        hits[at] = hit
      }
    }
  if (hits.length > maxInsertedWords) hits.sort((a, b) => a.key - b.key)
  const words: Word[] = []
  for (let i = 0; i < hits.length; i++) {
    if (i === 0 || hits[i].key !== hits[i - 1].key) words.push(hits[i])
    hits[i].place = words.length - 1
  }
  return { words, index: new HitIndex(root, hits) }
}

/** The harmonic mean of a cover's weights, divided by one more than the number of other words within it. */
function density(weights: Weights, words: readonly Word[], first: number, last: number): number {
  const length = last - first + 1
  let inverses = 0
  for (let i = first; i <= last; i++) inverses += 1 / weights[words[i].label]
  const others = words[last].position - words[first].position + 1 - length
  // Words may share a position. Half as many other words as steps between the hits are assumed then.
  return length / inverses / (1 + (others >= 0 ? others : (length - 1) >> 1))
}

/**
 * ts_rank_cd. It sums over the paper's covers: extents that satisfy the query and contain no shorter extent that does. They may
 * overlap. Stripped lexemes do not count.
 */
export function coverRank(weights: Weights, vector: TsVector, { root }: TsQuery, normalization: number): number {
  if (root === undefined || vector.length === 0) return 0
  const { words, index } = matchingWords(vector, root)
  let score = 0
  let covers = 0
  let lastCentre = 0
  let inverseGaps = 0
  for (let start = 0, end = 0; end < words.length; end++) {
    if (!index.satisfies(start, end)) continue
    let first = end
    while (first > start && !index.satisfies(first, end)) first--
    score += density(weights, words, first, end)
    const centre = (words[first].position + words[end].position) / 2
    if (covers++ > 0 && centre > lastCentre) inverseGaps += 1 / (centre - lastCentre)
    lastCentre = centre
    // With negation, a cover that begins later may end earlier, so the end starts over too.
    start = first + 1
    end = first
  }
  if (normalization === 0) return float4(score)
  const spacing = inverseGaps > 0 ? covers / inverseGaps : 1
  return normalized(score, normalization, { vector, base: Math.E, spacing }, (exact) => exact)
}
