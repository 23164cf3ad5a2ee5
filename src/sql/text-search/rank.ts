/**
 * How well a document answers a query: ts_rank by how often words stand in it and how near to each other, ts_rank_cd by how
 * densely its passages cover the query.
 *
 * The constants are PostgreSQL's, which computes partly in single precision; so does this, to answer with the same digits.
 *
 * Source: the PostgreSQL manual, 12.3.3; Clarke, Cormack and Tudhope, "Relevance Ranking for One to Three Term Queries".
 */
import { DbError } from '../../base/index.ts'
import type { SqlArray } from '../types/container/array.ts'
import { compareText } from '../types/string/code-points.ts'
import { nodesOf, type QueryNode, type TsQuery, type WordNode } from '../types/string/tsquery.ts'
import { maxPosition, type Places, positionOf, type TsVector, weightOf } from '../types/string/tsvector.ts'
import { type Document, matchesNode, someWord } from './match.ts'

const single = Math.fround

/** Of D, C, B and A. */
type Weights = readonly number[]
const usual: Weights = [0.1, 0.2, 0.4, 1].map(single)

export function weightsOf(array: SqlArray | undefined): Weights {
  if (array === undefined) return usual
  if (array.dimensions.length !== 1)
    throw new DbError('array_subscript_error', 'array of weight must be one-dimensional')
  if (array.items.length < 4) throw new DbError('array_subscript_error', 'array of weight is too short')
  if (array.items.includes(null)) throw new DbError('null_value_not_allowed', 'array of weight must not contain nulls')
  return usual.map((own, i) => {
    const given = array.items[i] as number
    if (given > 1) throw new DbError('invalid_parameter_value', 'weight out of range')
    return given >= 0 ? single(given) : own
  })
}

/** Bits of the last argument: what the rank is divided by. */
const byLogLength = 1
const byLength = 2
const byDistance = 4
const byWords = 8
const byLogWords = 16
const byItself = 32

function lengthOf({ places }: TsVector): number {
  return places.reduce((sum, own) => sum + (own?.length ?? 1), 0)
}

/** Each word of a query once, in order. */
function wordsOf(root: QueryNode): WordNode[] {
  const words = nodesOf(root).filter((n): n is WordNode => n.kind === 'word')
  words.sort((a, b) => compareText(a.text, b.text))
  return words.filter((w, i) => i === 0 || w.text !== words[i - 1].text)
}

/** Stands for the places of a word that has none. */
const nowhere: Places = [maxPosition]
const unplaced: Places = [0]

function nearness(distance: number): number {
  return distance > 100 ? 1e-30 : single(1 / (1.005 + 0.05 * Math.exp(single(distance) / 1.5 - 2)))
}

function rankTogether(weights: Weights, vector: TsVector, words: readonly WordNode[]): number {
  const seen: (Places | undefined)[] = []
  let rank = -1
  words.forEach((word, n) => {
    someWord(vector, word, (i) => {
      const own = vector.places[i] ?? nowhere
      seen[n] = own
      for (let k = 0; k < n; k++) {
        const other = seen[k]
        if (other === undefined) continue
        for (const a of own)
          for (const b of other) {
            let distance = Math.abs(positionOf(a) - positionOf(b))
            if (distance === 0 && own !== nowhere && other !== nowhere) continue
            if (distance === 0) distance = maxPosition + 1
            const weight = single(
              Math.sqrt(single(single(weights[weightOf(a)] * weights[weightOf(b)]) * single(nearness(distance)))),
            )
            rank = rank < 0 ? weight : single(1 - (1 - rank) * (1 - weight))
          }
      }
      return false
    })
  })
  return rank
}

function rankApart(weights: Weights, vector: TsVector, words: readonly WordNode[]): number {
  let rank = 0
  for (const word of words) {
    someWord(vector, word, (i) => {
      const own = vector.places[i] ?? unplaced
      let sum = 0
      let best = -1
      let bestAt = 0
      own.forEach((place, at) => {
        const weight = weights[weightOf(place)]
        sum = single(sum + single(weight / ((at + 1) * (at + 1))))
        if (weight > best) {
          best = weight
          bestAt = at
        }
      })
      // The sum of 1/n² goes to π²/6.
      rank = single(rank + single(single(best + sum) - single(best / ((bestAt + 1) * (bestAt + 1)))) / 1.64493406685)
      return false
    })
  }
  return words.length > 0 ? single(rank / words.length) : rank
}

export function rank(weights: Weights, vector: TsVector, { root }: TsQuery, method: number): number {
  const count = vector.words.length
  if (count === 0 || root === undefined) return 0
  const words = wordsOf(root)
  const together = (root.kind === 'and' || root.kind === 'phrase') && words.length > 1
  let out = (together ? rankTogether : rankApart)(weights, vector, words)
  if (out < 0) out = single(1e-20)
  if (method & byLogLength) out = single(out / (Math.log(lengthOf(vector) + 1) / Math.log(2)))
  if (method & byLength) out = single(out / lengthOf(vector))
  if (method & byWords) out = single(out / count)
  if (method & byLogWords) out = single(out / (Math.log(count + 1) / Math.log(2)))
  if (method & byItself) out = single(out / single(out + 1))
  return out
}

/** One word of the document that the query names, at one place. */
interface Spot {
  readonly position: number
  readonly weight: number
  readonly words: readonly WordNode[]
}

function spotsOf(vector: TsVector, root: QueryNode): Spot[] {
  const asked = nodesOf(root).filter((n): n is WordNode => n.kind === 'word')
  const byWord = new Map<number, WordNode[]>()
  for (const word of asked) {
    someWord(vector, word, (i) => {
      const known = byWord.get(i)
      if (known === undefined) byWord.set(i, [word])
      else known.push(word)
      return false
    })
  }
  const out: Spot[] = []
  for (const [i, words] of byWord)
    for (const place of vector.places[i] ?? []) {
      const fitting = words.filter((w) => w.weights === 0 || (w.weights & (1 << weightOf(place))) !== 0)
      if (fitting.length > 0) out.push({ position: positionOf(place), weight: weightOf(place), words: fitting })
    }
  return out.sort((a, b) => a.position - b.position || a.weight - b.weight)
}

/** A passage of the document: the spots that were added. */
class Passage implements Document {
  readonly #positions = new Map<WordNode, number[]>()

  add({ words, position }: Spot, before: boolean): void {
    for (const word of words) {
      const known = this.#positions.get(word)
      if (known === undefined) this.#positions.set(word, [position])
      else if (before) known.unshift(position)
      else known.push(position)
    }
  }

  has(word: WordNode): boolean {
    return this.#positions.has(word)
  }

  positions(word: WordNode): readonly number[] {
    return this.#positions.get(word) ?? []
  }
}

interface Cover {
  readonly first: number
  readonly last: number
}

/** The shortest passages that answer the query, each beginning after the one before it. */
function* covers(spots: readonly Spot[], root: QueryNode): Iterable<Cover> {
  for (let from = 0; from < spots.length; ) {
    const ahead = new Passage()
    let last = from
    for (; last < spots.length; last++) {
      ahead.add(spots[last], false)
      if (matchesNode(root, ahead)) break
    }
    if (last === spots.length) return
    const back = new Passage()
    let first = last
    for (; first > from; first--) {
      back.add(spots[first], true)
      if (matchesNode(root, back)) break
    }
    yield { first, last }
    from = first + 1
  }
}

export function coverRank(weights: Weights, vector: TsVector, { root }: TsQuery, method: number): number {
  if (root === undefined) return 0
  const spots = spotsOf(vector, root)
  let out = 0
  let distances = 0
  let before = 0
  let count = 0
  for (const { first, last } of covers(spots, root)) {
    let inverse = 0
    for (let i = first; i <= last; i++) inverse += 1 / weights[spots[i].weight]
    const from = spots[first].position
    const to = spots[last].position
    const noise = to - from - (last - first)
    out += (last - first + 1) / inverse / (1 + (noise < 0 ? (last - first) >> 1 : noise))
    const middle = (from + to) / 2
    if (count > 0 && middle > before) distances += 1 / (middle - before)
    before = middle
    count++
  }
  const words = vector.words.length
  if (method & byLogLength && words > 0) out /= Math.log(lengthOf(vector) + 1)
  if (method & byLength && words > 0) out /= lengthOf(vector)
  if (method & byDistance && count > 0 && distances > 0) out /= count / distances
  if (method & byWords && words > 0) out /= words
  if (method & byLogWords && words > 0) out /= Math.log(words + 1) / Math.log(2)
  if (method & byItself) out /= out + 1
  return single(out)
}
