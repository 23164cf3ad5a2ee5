/**
 * Texts that people type as tsqueries: to_tsquery, plainto_tsquery, phraseto_tsquery and websearch_to_tsquery.
 *
 * Every word goes through the configuration's dictionaries. One that falls apart ("well-known") becomes a phrase; a stop
 * word goes, and what is left of a phrase around it keeps its distance:
 *
 *   cat <-> the <-> dog   →   'cat' <2> 'dog'
 *
 * Not here: the language of tsquery itself (types/string/tsquery.ts).
 */
import { DbError } from '../../base/index.ts'
import { utf8Length } from '../types/string/code-points.ts'
import {
  join,
  maxDistance,
  noLexemes,
  type OpenNode,
  type QueryNode,
  readQuery,
  TsQuery,
} from '../types/string/tsquery.ts'
import { maxLexeme } from '../types/string/tsvector.ts'
import type { TypeContext } from '../types/type.ts'
import { configurationOf } from './dictionaries.ts'
import { lexemesOf } from './vector.ts'

const gap: OpenNode = { kind: 'gap' }

/** The lexemes of a text, joined; a gap where there are none. */
function wordsOf(
  configuration: number,
  text: string,
  kind: 'and' | 'phrase',
  weights: number,
  prefix: boolean,
  context: TypeContext,
): OpenNode {
  let node: OpenNode | undefined
  let last = 0
  lexemesOf(
    configurationOf(configuration, context),
    text,
    0,
    (lexeme, position) => {
      const word: QueryNode = { kind: 'word', text: lexeme, weights, prefix }
      const distance = kind === 'phrase' ? position - last : 0
      // Stop words before the first one are a gap, too.
      if (node === undefined) node = distance > 1 ? { kind, left: gap, right: word, distance: distance - 1 } : word
      else node = { kind, left: node, right: word, distance }
      last = position
    },
    context,
  )
  return node ?? gap
}

/** A subquery without its stop words, and the positions that they took up on each side; with no word left, all `before`. */
interface Padded {
  readonly before: number
  readonly node: QueryNode | undefined
  readonly after: number
}

function padding(positions: number): Padded {
  return { before: positions, node: undefined, after: 0 }
}

/** Padding between two words becomes distance. Padding at an end stays, for an enclosing phrase. */
function followedBy(a: Padded, distance: number, b: Padded): Padded {
  const between = a.after + distance + b.before
  if (a.node === undefined) return { ...b, before: a.before + between }
  if (b.node === undefined) return { ...a, after: between }
  return { before: a.before, node: join('phrase', a.node, b.node, Math.min(maxDistance, between)), after: b.after }
}

/** The operands of AND and OR overlap. If both have words, their paddings could disagree, so the result has none. */
function overlaid(a: Padded, kind: 'and' | 'or', b: Padded): Padded {
  if (a.node === undefined) return b.node === undefined ? padding(Math.max(a.before, b.before)) : b
  return b.node === undefined ? a : { before: 0, node: join(kind, a.node, b.node), after: 0 }
}

function withoutStopWords(node: OpenNode): Padded {
  if (node.kind === 'gap') return padding(0)
  if (node.kind === 'word') return { before: 0, node, after: 0 }
  if (node.kind === 'not') {
    const arg = withoutStopWords(node.arg)
    return { ...arg, node: arg.node && { kind: 'not', arg: arg.node } }
  }
  const left = withoutStopWords(node.left)
  const right = withoutStopWords(node.right)
  return node.kind === 'phrase' ? followedBy(left, node.distance, right) : overlaid(left, node.kind, right)
}

function finish(node: OpenNode | undefined, text: string, context: TypeContext): TsQuery {
  if (node === undefined) {
    noLexemes(text, context)
    return new TsQuery(undefined)
  }
  const query = withoutStopWords(node).node
  if (query === undefined)
    context.notice?.("text-search query contains only stop words or doesn't contain lexemes, ignored")
  return new TsQuery(query)
}

export function writtenQuery(configuration: number, text: string, context: TypeContext): TsQuery {
  const root = readQuery(text, (word, weights, prefix) => {
    if (utf8Length(word) > maxLexeme)
      throw new DbError('program_limit_exceeded', `word is too long in tsquery: "${text}"`)
    return wordsOf(configuration, word, 'phrase', weights, prefix, context)
  })
  return finish(root, text, context)
}

export function plainQuery(configuration: number, text: string, kind: 'and' | 'phrase', context: TypeContext): TsQuery {
  return finish(text === '' ? undefined : wordsOf(configuration, text, kind, 0, false, context), text, context)
}

const quotedText = /"([^"]*)(?:"|$)/y
/** "or" is an operator only if a separator and more text follow it. */
const alternative = /or(?=[^\p{L}\p{M}\p{N}_-]\s*\S)/iuy
const plainWord = /[^\s"!|&()<:]+/y

/** Words, "phrases", or, and a minus before what must not be there. Nothing that is typed is an error. */
export function webQuery(configuration: number, text: string, context: TypeContext): TsQuery {
  const any: OpenNode[] = []
  let all: OpenNode | undefined
  let negations = 0
  /** After "or" another "or" is a word no more, and before any word it is none. */
  let open = false
  const add = (node: OpenNode) => {
    let whole = node
    for (; negations > 0; negations--) whole = { kind: 'not', arg: whole }
    all = all === undefined ? whole : { kind: 'and', left: all, right: whole, distance: 0 }
    open = true
  }
  for (let at = 0; at < text.length;) {
    const c = text[at]
    if (c === '"') {
      quotedText.lastIndex = at
      const match = quotedText.exec(text)!
      add(match[1] === '' ? gap : wordsOf(configuration, match[1], 'phrase', 0, false, context))
      at = quotedText.lastIndex
      continue
    }
    if (c === '-' && (at === 0 || /[\s\-"!|&()<:]/.test(text[at - 1]))) {
      negations++
      at++
      continue
    }
    alternative.lastIndex = at
    if (open && negations === 0 && alternative.test(text)) {
      any.push(all!)
      all = undefined
      open = false
      at += 2
      continue
    }
    plainWord.lastIndex = at
    const word = plainWord.exec(text)
    if (word === null) {
      at++
      continue
    }
    add(wordsOf(configuration, word[0], 'phrase', 0, false, context))
    at = plainWord.lastIndex
  }
  if (all !== undefined) any.push(all)
  if (text.trim() === '') return finish(undefined, text, context)
  return finish(
    any.reduce<OpenNode>((left, right) => (left === gap ? right : { kind: 'or', left, right, distance: 0 }), gap),
    text,
    context,
  )
}
