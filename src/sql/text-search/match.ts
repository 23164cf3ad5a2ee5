/**
 * Whether a document has what a query asks for.
 *
 * Within a phrase a part is answered by the positions at which it ends, or by those at which it does not ("anywhere but"),
 * and by how many positions it is wide:
 *
 *   fat <-> cat   over  fat:1,4 cat:2   →   ends at 2, 1 wide
 *
 * Not here: ranks (rank.ts), which rows to look at (indexes/inverted/tokens.ts).
 */
import { charge } from '../../base/index.ts'
import type { JoinNode, QueryNode, TsQuery, WordNode } from '../types/string/tsquery.ts'
import { type Places, positionOf, Term, type TsVector, weightOf } from '../types/string/tsvector.ts'

/** Where words stand: a tsvector, or a part of one. */
export interface Document {
  has(word: WordNode): boolean
  /** In ascending order; undefined when the word is there, but nobody knows where. */
  positions(word: WordNode): readonly number[] | undefined
}

/** Whether an occurrence has one of the weight labels that the term asks for. */
export const hasWeight = (place: number, { weights }: WordNode): boolean =>
  weights === 0 || (weights & (1 << weightOf(place))) !== 0

const terms = new WeakMap<WordNode, Term>()

export function termOf(word: WordNode): Term {
  let term = terms.get(word)
  if (term === undefined) terms.set(word, (term = new Term(word.text, word.prefix)))
  return term
}

class VectorDocument implements Document {
  readonly #vector: TsVector

  constructor(vector: TsVector) {
    this.#vector = vector
  }

  has(word: WordNode): boolean {
    for (const { places } of this.#vector.lexemes(termOf(word)))
      if (word.weights === 0 || places === undefined || places.some((p) => hasWeight(p, word))) return true
    return false
  }

  positions(word: WordNode): readonly number[] | undefined {
    const found: Places[] = []
    for (const { places } of this.#vector.lexemes(termOf(word))) {
      if (places === undefined) return undefined
      found.push(word.weights === 0 ? places : places.filter((p) => hasWeight(p, word)))
    }
    for (const places of found) charge(4 * places.length)
    if (found.length === 1) return found[0].map(positionOf)
    return [...new Set(found.flat().map(positionOf))].sort((a, b) => a - b)
  }
}

interface Ends {
  readonly at: readonly number[]
  /** Everywhere but there. */
  readonly except: boolean
  readonly width: number
}

/** Both of two ascending lists, or what only the first has. */
function merge(a: readonly number[], b: readonly number[], how: 'both' | 'either' | 'first'): number[] {
  charge(2 * (a.length + b.length))
  if (how === 'either') return [...new Set([...a, ...b])].sort((x, y) => x - y)
  const other = new Set(b)
  return a.filter((x) => other.has(x) === (how === 'both'))
}

function intersect(a: Ends, b: Ends, width: number): Ends {
  if (a.except && b.except) return { at: merge(a.at, b.at, 'either'), except: true, width }
  if (a.except) return { at: merge(b.at, a.at, 'first'), except: false, width }
  return { at: merge(a.at, b.at, b.except ? 'first' : 'both'), except: false, width }
}

function shifted(ends: Ends, by: number): Ends {
  return by === 0 ? ends : { ...ends, at: ends.at.map((p) => p + by) }
}

const isNowhere = (ends: Ends) => !ends.except && ends.at.length === 0
const opposite = (ends: Ends): Ends => ({ ...ends, except: !ends.except })

/** Undefined when a position that it takes is not known. */
function endsOf(node: QueryNode, document: Document): Ends | undefined {
  charge(1)
  if (node.kind === 'word') {
    const at = document.positions(node)
    return at && { at, except: false, width: 0 }
  }
  if (node.kind === 'not') {
    const arg = endsOf(node.arg, document)
    return arg && opposite(arg)
  }
  const left = endsOf(node.left, document)
  const right = endsOf(node.right, document)
  if (left === undefined || right === undefined) return undefined
  if (node.kind === 'or' && isNowhere(left) !== isNowhere(right)) return isNowhere(left) ? right : left
  // What matches nowhere has no width.
  if (isNowhere(left) || isNowhere(right)) return { at: [], except: false, width: 0 }
  if (node.kind === 'phrase')
    return intersect(shifted(left, node.distance + right.width), right, node.distance + left.width + right.width)
  const width = Math.max(left.width, right.width)
  const a = shifted(left, width - left.width)
  const b = shifted(right, width - right.width)
  return node.kind === 'and' ? intersect(a, b, width) : opposite(intersect(opposite(a), opposite(b), width))
}

function phraseMatches(node: JoinNode, document: Document): boolean {
  const ends = endsOf(node, document)
  return ends !== undefined && !isNowhere(ends)
}

export function matchesNode(node: QueryNode, document: Document): boolean {
  charge(1)
  switch (node.kind) {
    case 'word':
      return document.has(node)
    case 'not':
      return !matchesNode(node.arg, document)
    case 'and':
      return matchesNode(node.left, document) && matchesNode(node.right, document)
    case 'or':
      return matchesNode(node.left, document) || matchesNode(node.right, document)
    case 'phrase':
      return phraseMatches(node, document)
  }
}

export function matches(vector: TsVector, { root }: TsQuery): boolean {
  return root !== undefined && matchesNode(root, new VectorDocument(vector))
}
