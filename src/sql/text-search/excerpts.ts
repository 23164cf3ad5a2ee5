/**
 * Selects the ranges of tokens that a headline shows (PostgreSQL manual, 12.3.4).
 *
 * Prefix sums give the words and hits of any range in constant time, so each edge of an excerpt is stated as the nearest
 * token that meets a condition.
 */
import { Effort } from '../../base/index.ts'
import { nodesOf, type QueryNode, type WordNode } from '../types/string/tsquery.ts'
import { countBelow, type Hit, HitIndex } from './hits.ts'

export interface Token {
  readonly position: number
  /** The query term that it matches. */
  readonly term: WordNode | undefined
  readonly highlighted: boolean
  /** Whether it counts towards MinWords and MaxWords. */
  readonly isWord: boolean
  /** Whether an excerpt reads well that begins or ends with it. */
  readonly isEdge: boolean
}

/** Whether a token only counts its word again, for a further term. */
export const isRepeat = ({ term, highlighted }: Token): boolean => term !== undefined && !highlighted

/** Token indexes, both included. */
export interface Range {
  readonly from: number
  readonly to: number
}

/** A fragment without its context. */
interface Core extends Range {
  readonly words: number
  readonly hits: number
}

export interface Limits {
  readonly minWords: number
  readonly maxWords: number
  readonly maxFragments: number
}

/** Returns the first index on the way from `start` to `limit`, in either direction, that passes the test; else `limit`. */
function seek(start: number, limit: number, test: (index: number) => boolean): number {
  const step = limit < start ? -1 : 1
  let index = start
  while (index !== limit && !test(index)) index += step
  return index
}

function prefixSums(tokens: readonly Token[], counts: (token: Token) => boolean): Int32Array {
  const sums = new Int32Array(tokens.length + 1)
  for (let i = 0; i < tokens.length; i++) sums[i + 1] = sums[i] + Number(counts(tokens[i]))
  return sums
}

/** Returns the first of the items with the highest score. Scores compare lexicographically. */
function best<T>(items: readonly T[], score: (item: T) => readonly number[]): T {
  let winner = items[0]
  let highest = score(winner)
  for (const item of items) {
    const own = score(item)
    const at = own.findIndex((value, i) => value !== highest[i])
    if (at < 0 || own[at] < highest[at]) continue
    winner = item
    highest = own
  }
  return winner
}

export class Excerpts {
  readonly #tokens: readonly Token[]
  readonly #limits: Limits
  readonly #last: number
  readonly #wordSums: Int32Array
  readonly #hitSums: Int32Array
  readonly #effort = Effort.current()

  /** @param tokens at least one */
  constructor(tokens: readonly Token[], limits: Limits) {
    this.#tokens = tokens
    this.#limits = limits
    this.#last = tokens.length - 1
    this.#wordSums = prefixSums(tokens, (token) => token.isWord)
    this.#hitSums = prefixSums(tokens, (token) => token.highlighted)
  }

  /** Returns the ranges to show, in document order. Without a match, that is the first MinWords words. */
  select(root: QueryNode | undefined): Range[] {
    const matches = root === undefined ? [] : this.#matches(root)
    const ranges = this.#limits.maxFragments !== 0 ? this.#fragments(matches) : this.#passage(matches)
    return matches.length > 0 && this.#limits.maxFragments >= 0
      ? ranges
      : [{ from: 0, to: this.#nthWord(0, this.#limits.minWords) }]
  }

  #words(from: number, to: number): number {
    return this.#wordSums[to + 1] - this.#wordSums[from]
  }

  #hits(from: number, to: number): number {
    return this.#hitSums[to + 1] - this.#hitSums[from]
  }

  /** The index of the nth word from `from` on, or of the last token. */
  #nthWord(from: number, n: number): number {
    return Math.min(this.#last, countBelow(this.#wordSums, this.#wordSums[from] + n) - 1)
  }

  readonly #isEdge = (index: number): boolean => this.#tokens[index].isEdge

  /** For each hit, the shortest range that begins there and satisfies the query. Ranges far too long to show are skipped. */
  #matches(root: QueryNode): Range[] {
    const hits: Hit[] = []
    for (const [place, { term, position }] of this.#tokens.entries()) if (term) hits.push({ term, position, place })
    const index = new HitIndex(root, hits)
    const horizon = 10 * Math.max(this.#limits.maxWords, 10) * Math.max(this.#limits.maxFragments, 1)
    const readsPositions = nodesOf(root).some(({ kind }) => kind === 'phrase')
    return hits.flatMap(({ place: from }, first) => {
      for (let i = first; i < hits.length && hits[i].place < from + horizon; i++) {
        this.#effort.spend(readsPositions ? i - first + 1 : 1)
        if (index.satisfies(from, hits[i].place)) return [{ from, to: hits[i].place }]
      }
      return []
    })
  }

  /** One excerpt. It should show its whole match, then have many hits, then end well. */
  #passage(matches: readonly Range[]): Range[] {
    if (matches.length === 0) return []
    const candidates = matches.map((match) => ({ match, ...this.#sized(match) }))
    const score = ({ match, from, to }: Range & { readonly match: Range }): number[] => [
      Number(to >= match.to),
      this.#hits(from, to),
      Number(this.#isEdge(to)),
    ]
    return [best(candidates, score)]
  }

  /** Brings a match to between MinWords and MaxWords. It grows to the right, and to the left only at the text's end. */
  #sized({ from, to }: Range): Range {
    const { minWords, maxWords } = this.#limits
    this.#effort.spend(Math.min(maxWords, this.#tokens.length))
    if (this.#words(from, to) >= maxWords)
      return { from, to: seek(this.#nthWord(from, maxWords), this.#nthWord(from, minWords + 1) - 1, this.#isEdge) }
    const suffices = (words: number, edge: number): boolean =>
      words >= maxWords || (words >= minWords && this.#isEdge(edge))
    const end = seek(to, this.#last, (i) => suffices(this.#words(from, i), i))
    if (this.#words(from, end) >= minWords) return { from, to: end }
    return { from: seek(from, 0, (i) => suffices(this.#words(i, end), i)), to: end }
  }

  /** Greedily picks up to MaxFragments excerpts that do not overlap: most hits first, then fewest words. */
  #fragments(matches: readonly Range[]): Range[] {
    const picked: Range[] = []
    let cores = matches.flatMap((match) => this.#cores(match))
    const isShown = (index: number): boolean => !isRepeat(this.#tokens[index])
    for (let n = 0; cores.length > 0 && n < this.#limits.maxFragments; n++) {
      this.#effort.spend(cores.length)
      const core = best(cores, ({ hits, words }) => [hits, -words])
      const fragment = this.#centred(core, picked)
      const first = seek(fragment.from, fragment.to, isShown)
      if (isShown(first)) picked.push({ from: first, to: seek(fragment.to, first, isShown) })
      cores = cores.filter(({ from, to }) => to < fragment.from || from > fragment.to)
    }
    return picked.sort((a, b) => a.from - b.from)
  }

  /** Splits a match into runs of MaxWords. Each begins at a highlighted token, and each but the last ends at one. */
  #cores(match: Range): Core[] {
    this.#effort.spend(match.to - match.from + 1)
    const isHighlighted = (index: number): boolean => this.#tokens[index].highlighted
    const cores: Core[] = []
    for (let next = match.from; next <= match.to;) {
      const from = seek(next, match.to, isHighlighted)
      const full = Math.min(match.to, this.#nthWord(from, this.#limits.maxWords))
      const isLast = match.to <= full + 1
      const to = isLast ? match.to : seek(full + 1, from, isHighlighted)
      // The token after a full run may join it, but is not counted.
      const words = this.#words(from, full) - (isLast ? 0 : this.#words(to + 1, full + 1))
      cores.push({ from, to, words, hits: this.#hits(from, full) })
      next = to + 1
    }
    return cores
  }

  /** Adds context up to MaxWords, at most half of it on the left, and none that another fragment shows. */
  #centred(core: Core, others: readonly Range[]): Range {
    const { maxWords } = this.#limits
    const spare = maxWords - core.words
    if (spare <= 0) return core
    const floor = others.reduce((low, { to }) => (to < core.from ? Math.max(low, to + 1) : low), 0)
    const ceiling = others.reduce((high, { from }) => (from > core.to ? Math.min(high, from - 1) : high), this.#last)
    const widest = seek(core.from, floor, (i) => this.#words(i, core.from - 1) >= spare >> 1)
    const from = seek(widest, core.from, this.#isEdge)
    const right = spare - this.#words(from, core.from - 1)
    return { from, to: seek(Math.min(ceiling, this.#nthWord(core.to + 1, right)), core.to, this.#isEdge) }
  }
}
