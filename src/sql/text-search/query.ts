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
    configurationOf(configuration),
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

interface Cleaned {
  readonly node: QueryNode | undefined
  /** Positions that gaps at the left and right end take up. */
  readonly left: number
  readonly right: number
}

/** Takes the gaps out. */
function clean(node: OpenNode): Cleaned {
  switch (node.kind) {
    case 'word':
      return { node, left: 0, right: 0 }
    case 'gap':
      return { node: undefined, left: 0, right: 0 }
    case 'not': {
      const arg = clean(node.arg)
      return { ...arg, node: arg.node && { kind: 'not', arg: arg.node } }
    }
  }
  const left = clean(node.left)
  const right = clean(node.right)
  const phrase = node.kind === 'phrase'
  const distance = phrase ? node.distance : 0
  if (left.node === undefined && right.node === undefined) {
    const width = phrase ? left.left + distance + right.left : Math.max(left.left, right.left)
    return { node: undefined, left: width, right: width }
  }
  if (left.node === undefined)
    return { node: right.node, left: phrase ? left.left + distance + right.left : 0, right: right.right }
  if (right.node === undefined)
    return { node: left.node, left: left.left, right: phrase ? left.right + distance + right.right : 0 }
  if (!phrase) return { node: join(node.kind, left.node, right.node), left: 0, right: 0 }
  const whole = Math.min(maxDistance, distance + left.right + right.left)
  return { node: join('phrase', left.node, right.node, whole), left: left.left, right: right.right }
}

function finish(node: OpenNode | undefined, text: string, context: TypeContext): TsQuery {
  if (node === undefined) {
    noLexemes(text, context)
    return new TsQuery(undefined)
  }
  const query = clean(node).node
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
  for (let at = 0; at < text.length; ) {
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
