/**
 * The value of tsquery: a tree of words and what joins them; undefined inside one that asks for nothing.
 *
 *   'fat':*A & !( 'cat' <2> 'rat' )
 *
 *   sent and stored   number of nodes u32 │ node, its right part, its left part …
 *                     word  01 │ weights u8 │ prefix u8 │ text 00       operator  02 │ not 1, and 2, or 3, phrase 4 │ distance u16
 *
 * Not here: reading texts with a configuration's dictionaries (text-search/query.ts), asking (text-search/match.ts).
 */

import { DbError } from '../../../base/index.ts'
import type { ByteWriter } from '../../../encoding/index.ts'
import { BaseType, readI32, zeroAt } from '../base-type.ts'
import { keyText, skipKeyText } from '../key-encoding.ts'
import { compareByKey, keyString, release, scratch } from '../scratch.ts'
import type { TypeContext } from '../type.ts'
import { decodeText } from './client-text.ts'
import { decodeUtf8, utf8Length } from './code-points.ts'
import { isLexeme, maxLexeme, quoteLexeme, readLexeme } from './tsvector.ts'

export interface WordNode {
  readonly kind: 'word'
  readonly text: string
  /** Bits of the weights that will do: A 8, B 4, C 2, D 1; 0 for any. */
  readonly weights: number
  readonly prefix: boolean
}

export interface NotNode {
  readonly kind: 'not'
  readonly arg: QueryNode
}

export interface JoinNode {
  readonly kind: 'and' | 'or' | 'phrase'
  readonly left: QueryNode
  readonly right: QueryNode
  /** Of a phrase: how many positions the right part ends after the left one. */
  readonly distance: number
}

export type QueryNode = WordNode | NotNode | JoinNode

export class TsQuery {
  readonly root: QueryNode | undefined

  constructor(root: QueryNode | undefined) {
    this.root = root
  }
}

export const maxDistance = 16_384

export function badDistance(): DbError {
  return new DbError(
    'invalid_parameter_value',
    `distance in phrase operator must be an integer value between zero and ${maxDistance} inclusive`,
  )
}

export function join(kind: JoinNode['kind'], left: QueryNode, right: QueryNode, distance = 0): JoinNode {
  return { kind, left, right, distance }
}

/** What a word of the text stands for. */
export type ReadWord = (text: string, weights: number, prefix: boolean) => OpenNode

/** A place that a stop word has left: it still counts in distances. */
export interface Gap {
  readonly kind: 'gap'
}

export type OpenNode =
  | WordNode
  | Gap
  | { readonly kind: 'not'; readonly arg: OpenNode }
  | {
      readonly kind: JoinNode['kind']
      readonly left: OpenNode
      readonly right: OpenNode
      readonly distance: number
    }

const priorities = { or: 1, and: 2, phrase: 3, not: 4, word: 5 } as const
const phrase = /<(?:-|(\d+))>/y
const modifiers = /:([abcdABCD*]*)/y
const deepest = 5000
/** Reading and showing recurse: a deeper tree could be stored, and never be read again. */
const deepestStored = 3000
const tooDeep = () => new DbError('statement_too_complex', 'stack depth limit exceeded')

/** Reads a query's text: operators by priority, all of them joining to the left. */
class QueryReader {
  readonly #text: string
  readonly #word: ReadWord
  #at = 0
  #depth = 0

  constructor(text: string, word: ReadWord) {
    this.#text = text
    this.#word = word
  }

  /** Undefined for a text without any word. */
  read(): OpenNode | undefined {
    this.#blanks()
    if (this.#at === this.#text.length) return undefined
    const root = this.#joined(1)
    if (this.#at < this.#text.length) throw this.#error()
    return root
  }

  #error(): DbError {
    return new DbError('syntax_error', `syntax error in tsquery: "${this.#text}"`)
  }

  #blanks(): void {
    while (/\s/.test(this.#text[this.#at] ?? '-')) this.#at++
  }

  #joined(level: number): OpenNode {
    if (level === 4) return this.#operand()
    let left = this.#joined(level + 1)
    for (;;) {
      this.#blanks()
      const c = this.#text[this.#at]
      let distance = 0
      if (level === 3 && c === '<') {
        phrase.lastIndex = this.#at
        const match = phrase.exec(this.#text)
        if (match === null) throw this.#error()
        distance = match[1] === undefined ? 1 : Number(match[1])
        if (distance > maxDistance) throw badDistance()
        this.#at = phrase.lastIndex
      } else if (c !== undefined && c === (level === 2 ? '&' : level === 1 ? '|' : '')) this.#at++
      else return left
      left = {
        kind: level === 1 ? 'or' : level === 2 ? 'and' : 'phrase',
        left,
        right: this.#joined(level + 1),
        distance,
      }
    }
  }

  #operand(): OpenNode {
    if (++this.#depth > deepest) throw tooDeep()
    this.#blanks()
    const c = this.#text[this.#at]
    let node: OpenNode
    if (c === undefined) throw new DbError('syntax_error', `no operand in tsquery: "${this.#text}"`)
    if (c === '!') {
      this.#at++
      node = { kind: 'not', arg: this.#operand() }
    } else if (c === '(') {
      this.#at++
      node = this.#joined(1)
      if (this.#text[this.#at] !== ')') throw this.#error()
      this.#at++
    } else {
      if (c === ':') throw this.#error()
      const { text, end } = readLexeme(this.#text, this.#at, true, () => this.#error())!
      this.#at = end
      modifiers.lastIndex = end
      const given = modifiers.exec(this.#text)
      let weights = 0
      for (const letter of given?.[1].toUpperCase() ?? '') if (letter !== '*') weights |= 1 << 'DCBA'.indexOf(letter)
      if (given !== null) this.#at = modifiers.lastIndex
      node = this.#word(text, weights, given?.[1].includes('*') === true)
    }
    this.#depth--
    return node
  }
}

export function readQuery(text: string, word: ReadWord): OpenNode | undefined {
  return new QueryReader(text, word).read()
}

export function noLexemes(text: string, context: TypeContext | undefined): void {
  context?.notice?.(`text-search query doesn't contain lexemes: "${text}"`)
}

function format(node: QueryNode, outer: number, right: boolean): string {
  if (node.kind === 'word') {
    const weights = [...'ABCD'].filter((_, i) => (node.weights & (8 >> i)) !== 0).join('')
    const marks = (node.prefix ? '*' : '') + weights
    return marks === '' ? quoteLexeme(node.text) : `${quoteLexeme(node.text)}:${marks}`
  }
  if (node.kind === 'not') return `!${format(node.arg, priorities.not, false)}`
  const own = priorities[node.kind]
  const sign = node.kind === 'and' ? '&' : node.kind === 'or' ? '|' : node.distance === 1 ? '<->' : `<${node.distance}>`
  const text = `${format(node.left, own, false)} ${sign} ${format(node.right, own, true)}`
  return own < outer || (right && own === outer && node.kind === 'phrase') ? `( ${text} )` : text
}

const codes = { not: 1, and: 2, or: 3, phrase: 4 } as const
const kinds = ['', 'not', 'and', 'or', 'phrase'] as const

/** Nodes as PostgreSQL keeps them: each before its parts, right before left. */
export function nodesOf(root: QueryNode | undefined): QueryNode[] {
  const out: QueryNode[] = []
  const open = root === undefined ? [] : [root]
  for (let node = open.pop(); node !== undefined; node = open.pop()) {
    out.push(node)
    if (node.kind === 'not') open.push(node.arg)
    else if (node.kind !== 'word') open.push(node.left, node.right)
  }
  return out
}

function isDeeper(node: QueryNode, most: number): boolean {
  if (node.kind === 'word') return false
  if (most === 0) return true
  return node.kind === 'not'
    ? isDeeper(node.arg, most - 1)
    : isDeeper(node.left, most - 1) || isDeeper(node.right, most - 1)
}

export class TsQueryType extends BaseType {
  parse(text: string, _typmod?: number, context?: TypeContext): TsQuery {
    const root = readQuery(text, (word, weights, prefix) => {
      if (utf8Length(word) > maxLexeme)
        throw new DbError('program_limit_exceeded', `word is too long in tsquery: "${text}"`)
      return { kind: 'word', text: word, weights, prefix }
    })
    if (root === undefined) noLexemes(text, context)
    return new TsQuery(root as QueryNode | undefined)
  }

  format({ root }: TsQuery): string {
    return root === undefined ? '' : format(root, 0, false)
  }

  encode({ root }: TsQuery, out: ByteWriter): void {
    const nodes = nodesOf(root)
    if (nodes.length > deepestStored && isDeeper(root!, deepestStored)) throw tooDeep()
    out.u32(nodes.length)
    for (const node of nodes) {
      if (node.kind === 'word') {
        out.u8(1)
        out.u8(node.weights)
        out.u8(node.prefix ? 1 : 0)
        out.utf8(node.text)
        out.u8(0)
      } else {
        out.u8(2)
        out.u8(codes[node.kind])
        if (node.kind === 'phrase') out.u16(node.distance)
      }
    }
  }

  decode(bytes: Uint8Array, start: number, end: number, client?: TypeContext): TsQuery {
    const broken = () => new DbError('invalid_binary_representation', 'invalid tsquery')
    let left = end - start < 4 ? -1 : readI32(bytes, start)
    let at = start + 4
    const node = (depth: number): QueryNode => {
      if (client && depth > deepestStored) throw tooDeep()
      if (left-- <= 0 || at + 2 > end) throw broken()
      const type = bytes[at++]
      if (type === 1) {
        const zero = zeroAt(bytes, at + 2, end)
        if (zero < 0) throw broken()
        const word: WordNode = {
          kind: 'word',
          weights: bytes[at] & 15,
          prefix: bytes[at + 1] !== 0,
          text: (client ? decodeText : decodeUtf8)(bytes, at + 2, zero),
        }
        if (client && !isLexeme(word.text)) throw broken()
        at = zero + 1
        return word
      }
      const kind = kinds[bytes[at++]]
      if (type !== 2 || kind === undefined || kind === '') throw broken()
      if (kind === 'not') return { kind, arg: node(depth + 1) }
      const distance = kind === 'phrase' ? (bytes[at++] << 8) | bytes[at++] : 0
      if (client && distance > maxDistance) throw badDistance()
      const right = node(depth + 1)
      return join(kind, node(depth + 1), right, distance)
    }
    const root = left === 0 ? undefined : node(0)
    if (left !== 0 || at !== end) throw broken()
    return new TsQuery(root)
  }

  override compare(a: TsQuery, b: TsQuery): number {
    return compareByKey(this, a, b)
  }

  override key(value: TsQuery): string {
    return keyString(this, value)
  }

  /** By the number of nodes, then by length, then node by node: operators first, words by their checksums. */
  override encodeKey({ root }: TsQuery, out: ByteWriter): void {
    const nodes = nodesOf(root)
    out.u32(nodes.length)
    let length = 0
    for (const n of nodes) if (n.kind === 'word') length += utf8Length(n.text) + 1
    out.u32(length)
    const write = (n: QueryNode): void => {
      out.u8(n.kind === 'word' ? 2 : 1)
      if (n.kind === 'word') {
        out.u32(~(legacyCrc(n.text) ^ 0x80000000))
        keyText(n.text, out)
        return
      }
      out.u8(5 - codes[n.kind])
      if (n.kind === 'not') write(n.arg)
      else {
        write(n.right)
        write(n.left)
        out.u16(0xffff - n.distance)
      }
    }
    if (root !== undefined) write(root)
  }

  override skipKey(bytes: Uint8Array, start: number): number {
    let at = start + 8
    const skip = (): void => {
      if (bytes[at] === 2) {
        at = skipKeyText(bytes, at + 5)
        return
      }
      const operator = 5 - bytes[at + 1]
      at += 2
      skip()
      if (operator === codes.not) return
      skip()
      at += 2
    }
    if (readI32(bytes, start) > 0) skip()
    return at
  }
}

/** Table of CRC-32, whose polynomial is reversed. */
const table = Int32Array.from({ length: 256 }, (_, byte) => {
  let c = byte
  for (let i = 0; i < 8; i++) c = c & 1 ? (c >>> 1) ^ 0xedb88320 : c >>> 1
  return c
})

/** Adds a byte to PostgreSQL's old CRC-32: the reflected table, shifted the other way. */
export const legacyCrcStep = (crc: number, byte: number): number => table[(crc >>> 24) ^ byte] ^ (crc << 8)

function legacyCrc(text: string): number {
  let crc = -1
  const out = scratch()
  for (let i = 0, length = out.utf8(text); i < length; i++) crc = legacyCrcStep(crc, out.buffer[i])
  release(out)
  return ~crc
}
