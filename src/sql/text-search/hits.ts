/**
 * The occurrences of a query's terms in a document, in document order. Ranking and headlines both ask whether a run of
 * consecutive hits satisfies the query on its own.
 */
import { charge } from '../../base/index.ts'
import { lastParsed } from '../regexp/parse-cache.ts'
import { nodesOf, type QueryNode, type WordNode } from '../types/string/tsquery.ts'
import { type Document, matchesNode } from './match.ts'

export interface Hit {
  readonly term: WordNode
  readonly position: number
  /** The hit's place in document order. Terms that match the same word may share a place. */
  readonly place: number
}

/** A query is usually the same in every row. */
const wordsOf = lastParsed((root: QueryNode) => nodesOf(root).filter((node): node is WordNode => node.kind === 'word'))

export function termsOf(root: QueryNode | undefined): readonly WordNode[] {
  const words = root === undefined ? [] : wordsOf(root)
  charge(2 * words.length)
  return words
}

/** Returns how many items of an ascending list are below `bound`. */
export function countBelow(list: ArrayLike<number>, bound: number): number {
  let low = 0
  for (let high = list.length; low < high;) {
    const middle = (low + high) >> 1
    if (list[middle] < bound) low = middle + 1
    else high = middle
  }
  return low
}

const slotsOf = lastParsed((root: QueryNode) => new Map(wordsOf(root).map((word, slot) => [word, slot])))

const noPostings = { places: [], positions: [] }

/** A posting list per term, seen through a window of places. */
export class HitIndex implements Document {
  readonly #root: QueryNode
  readonly #slots: ReadonlyMap<WordNode, number>
  /** By slot. A term without hits has none. */
  readonly #postings: { readonly places: number[]; readonly positions: number[] }[]
  #first = 0
  #last = 0

  /** @param hits ordered by place */
  constructor(root: QueryNode, hits: readonly Hit[]) {
    this.#root = root
    this.#slots = slotsOf(root)
    this.#postings = new Array(termsOf(root).length)
    for (const { term, place, position } of hits) {
      const slot = this.#slots.get(term)!
      const list = this.#postings[slot]
      if (list === undefined) this.#postings[slot] = { places: [place], positions: [position] }
      else {
        list.places.push(place)
        list.positions.push(position)
      }
    }
  }

  /** Whether the hits at places `first` to `last`, both included, satisfy the query. */
  satisfies(first: number, last: number): boolean {
    this.#first = first
    this.#last = last
    return matchesNode(this.#root, this)
  }

  has(term: WordNode): boolean {
    const { places } = this.#postings[this.#slots.get(term)!] ?? noPostings
    const at = countBelow(places, this.#first)
    return at < places.length && places[at] <= this.#last
  }

  positions(term: WordNode): readonly number[] {
    const { places, positions } = this.#postings[this.#slots.get(term)!] ?? noPostings
    const within = positions.slice(countBelow(places, this.#first), countBelow(places, this.#last + 1))
    charge(1 + within.length)
    return within
  }
}
