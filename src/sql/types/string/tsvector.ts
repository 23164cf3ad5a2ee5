/**
 * The value of tsvector: the lexemes of a document, in order and each once, and where they stand in it.
 *
 *   'cat':2,7A 'fat':1      words  cat        fat
 *                           places [2, 7 │ A] [1]      none of a word whose places are not known
 *
 * A place is the position, 1 to 16383, with its weight in the two bits above: A 3, B 2, C 1, D 0.
 *
 *   sent and stored   count u32 │ word, 00, number of places u16, place u16 … │ …
 *
 * Lookups search the stored form in place, and rely on its limit of 255 places.
 *
 * Not here: making them of texts (text-search/vector.ts).
 */

import { charge, DbError, partitionPoint } from '../../../base/index.ts'
import type { ByteWriter } from '../../../encoding/index.ts'
import { BaseType, readI32, zeroAt } from '../base-type.ts'
import { keyText, skipKeyText } from '../key-encoding.ts'
import { keyString } from '../scratch.ts'
import { copyToShared, shared } from '../shared-buffer.ts'
import type { TypeContext } from '../type.ts'
import { youngArray } from '../young-array.ts'
import { decodeText } from './client-text.ts'
import { compareText, decodeUtf8, utf8Length } from './code-points.ts'

export const maxPosition = 16_383
const maxPlaces = 255
export const maxLexeme = 2046
const maxBytes = 1_048_575

export type Places = readonly number[]

export interface Lexeme {
  /** Distinct within a vector, and ascending with the word. */
  readonly id: number
  readonly places: Places | undefined
}

/** A word or prefix to look up. */
export class Term {
  readonly text: string
  readonly isPrefix: boolean
  readonly bytes: Uint8Array

  constructor(text: string, isPrefix: boolean) {
    this.text = text
    this.isPrefix = isPrefix
    this.bytes = Buffer.from(text)
  }
}

interface Stored {
  readonly bytes: Uint8Array
  readonly start: number
  readonly end: number
}

const noLexemes: readonly Lexeme[] = []

/** A vector from a row keeps its stored form, in which terms are looked up. Only other uses decode its words. */
export class TsVector {
  readonly stored: Stored | undefined
  #words: readonly string[] | undefined
  #places: readonly (Places | undefined)[] | undefined
  #storedBytes = -1

  /** Words must be ordered and distinct; `vectorOf` takes them as they come. */
  constructor(
    words: readonly string[] | undefined,
    places: readonly (Places | undefined)[] | undefined,
    stored?: Stored,
  ) {
    this.#words = words
    this.#places = places
    this.stored = stored
  }

  get words(): readonly string[] {
    return this.#words ?? this.#decoded().words
  }

  get places(): readonly (Places | undefined)[] {
    return this.#places ?? this.#decoded().places
  }

  #decoded(): TsVector {
    const { bytes, start, end } = this.stored!
    const vector = decodeVector(bytes, start, end, undefined)
    this.#words = vector.words
    this.#places = vector.places
    return vector
  }

  /** The number of words. */
  get length(): number {
    return this.#words?.length ?? readI32(this.stored!.bytes, this.stored!.start)
  }

  /** The size of PostgreSQL's form without its header. It settles most comparisons. */
  get storedBytes(): number {
    if (this.#storedBytes < 0)
      this.#storedBytes = this.length * 4 + (this.stored ? storedSize(this.stored) : sizeOf(this))
    return this.#storedBytes
  }

  /** Returns the lexemes that a term matches, in order. */
  lexemes(term: Term): readonly Lexeme[] {
    if (this.stored !== undefined) return storedLexemes(this.stored, term)
    const { words, places } = this
    const found: Lexeme[] = []
    let id = partitionPoint(0, words.length, (i) => compareText(words[i], term.text) < 0)
    for (; id < words.length && (term.isPrefix ? words[id].startsWith(term.text) : words[id] === term.text); id++)
      found.push({ id, places: places[id] })
    charge(found.length)
    return found
  }
}

/**
 * Returns the first end of a word at or after `from`, or at least `to` if there is none before it. Only there do two zeros follow
 * another byte: a word has fewer than 256 places, and their positions ascend from 1.
 */
function wordEnd(bytes: Uint8Array, from: number, to: number): number {
  let at = from
  while (at < to && (bytes[at] !== 0 || bytes[at + 1] !== 0 || bytes[at - 1] === 0)) at++
  return at
}

/** Returns the start of the word after the one that ends there. */
const nextWord = (bytes: Uint8Array, end: number): number => end + 3 + 2 * bytes[end + 2]

/** Returns how many bytes of the word at `at` are the term's. */
function sharedBytes(bytes: Uint8Array, at: number, term: Uint8Array): number {
  let same = 0
  while (same < term.length && bytes[at + same] === term[same]) same++
  return same
}

/** A binary search over the bytes. UTF-8 sorts as the words do, and the zero that ends one sorts before any letter. */
function storedLexemes({ bytes, start, end }: Stored, { bytes: term, isPrefix }: Term): readonly Lexeme[] {
  // Invariant: a word starts at `low`, and those before it are below the term.
  let low = start + 4
  for (let high = end; high - low > 24;) {
    const middle = (low + high) >> 1
    const zero = wordEnd(bytes, middle, high)
    const at = zero < high ? nextWord(bytes, zero) : end
    const same = at < end ? sharedBytes(bytes, at, term) : term.length
    if (same < term.length && bytes[at + same] < term[same]) low = at
    else high = middle
  }
  let found: Lexeme[] | undefined
  let id = low
  while (id < end) {
    const same = sharedBytes(bytes, id, term)
    let zero = id + same
    if (same < term.length ? bytes[zero] > term[same] : !isPrefix && bytes[zero] !== 0) break
    while (zero < end && bytes[zero] !== 0) zero++
    const next = nextWord(bytes, zero)
    if (same === term.length) {
      const places = new Array<number>(bytes[zero + 2])
      for (let i = 0, at = zero + 3; at < next; at += 2) places[i++] = (bytes[at] << 8) | bytes[at + 1]
      const lexeme = { id: id - start, places: places.length === 0 ? undefined : places }
      if (!isPrefix) return [lexeme]
      found ??= []
      found.push(lexeme)
    }
    id = next
  }
  charge(1 + ((id - low) >> 3))
  return found ?? noLexemes
}

export const isLexeme = (word: string) => word !== '' && utf8Length(word) <= maxLexeme
export const positionOf = (place: number) => place & 0x3fff
export const weightOf = (place: number) => place >> 14
export const placeOf = (position: number, weight: number) => (weight << 14) | Math.min(position, maxPosition)

/** Of a position that is there twice the greater weight counts. */
export function mergedPlaces(places: number[]): Places {
  let ascending = 1
  while (ascending < places.length && positionOf(places[ascending - 1]) < positionOf(places[ascending])) ascending++
  if (ascending < places.length) places.sort((a, b) => positionOf(a) - positionOf(b) || b - a)
  else if (places.length <= maxPlaces) return places
  const out: number[] = []
  for (const place of places) {
    if (out.length > 0 && positionOf(out[out.length - 1]) === positionOf(place)) continue
    out.push(place)
    if (out.length === maxPlaces || positionOf(place) === maxPosition) break
  }
  return out
}

/** Estimate: up to so many words, an insertion sort costs less than a call of `sort`. */
const maxInsertedWords = 16

function sortWords(words: string[]): void {
  if (words.length > maxInsertedWords) return void words.sort(compareText)
  for (let i = 1; i < words.length; i++) {
    const word = words[i]
    let at = i
    for (; at > 0 && compareText(words[at - 1], word) > 0; at--) words[at] = words[at - 1]
    words[at] = word
  }
}

/** @param found each word with its places, in any order; none for words without */
export function vectorOf(found: ReadonlyMap<string, number[]>): TsVector {
  const words = [...found.keys()]
  sortWords(words)
  return checkedVector(
    words,
    words.map((w) => {
      const places = found.get(w)!
      return places.length === 0 ? undefined : places.length === 1 ? places : mergedPlaces(places)
    }),
  )
}

/** As the constructor, with the limit of a vector's size. */
export function checkedVector(words: readonly string[], places: readonly (Places | undefined)[]): TsVector {
  const vector = new TsVector(words, places)
  const size = sizeOf(vector)
  if (size > maxBytes)
    throw new DbError(
      'program_limit_exceeded',
      `string is too long for tsvector (${size} bytes, max ${maxBytes} bytes)`,
    )
  return vector
}

/** Bytes that PostgreSQL's form has after its entries, by which it orders vectors first. */
function sizeOf({ words, places }: TsVector): number {
  let size = 0
  for (let i = 0; i < words.length; i++) {
    size += utf8Length(words[i])
    const own = places[i]
    if (own !== undefined) size += (size & 1) + 2 + own.length * 2
  }
  return size
}

/** As `sizeOf`, without decoding. */
function storedSize({ bytes, start, end }: Stored): number {
  let size = 0
  for (let at = start + 4; at < end;) {
    const zero = zeroAt(bytes, at, end)
    if (zero < 0) throw broken()
    size += zero - at
    if (bytes[zero + 2] > 0) size += (size & 1) + 2 + bytes[zero + 2] * 2
    at = nextWord(bytes, zero)
  }
  return size
}

function comparePlaces(a: Places, b: Places): number {
  let order = b.length - a.length
  for (let i = 0; order === 0 && i < a.length; i++)
    order = positionOf(b[i]) - positionOf(a[i]) || weightOf(b[i]) - weightOf(a[i])
  return order
}

export interface LexemeText {
  readonly text: string
  /** Where the rest begins. */
  readonly end: number
}

/** Signs that end a word of a query that is not quoted. */
const operators = '!|&()<'

/**
 * Reads one word of a tsvector's or tsquery's text, quoted or not; undefined at the end. `fail` makes the error of that type.
 */
export function readLexeme(input: string, from: number, query: boolean, fail: () => DbError): LexemeText | undefined {
  let at = from
  while (at < input.length && /\s/.test(input[at])) at++
  if (at === input.length) return undefined
  const quoted = input[at] === "'"
  if (quoted) at++
  let text = ''
  for (; at < input.length; at++) {
    const c = input[at]
    if (c === '\\') {
      at++
      if (at === input.length) throw new DbError('syntax_error', `there is no escaped character: "${input}"`)
      text += input[at]
    } else if (quoted) {
      if (c !== "'") text += c
      else if (input[at + 1] === "'") {
        text += c
        at++
      } else {
        if (text === '') throw fail()
        return { text, end: at + 1 }
      }
    } else if (text !== '' && (c === ':' || /\s/.test(c) || (query && operators.includes(c)))) break
    else if (query && operators.includes(c)) throw fail()
    else text += c
  }
  if (quoted) throw fail()
  return { text, end: at }
}

/** A word as both types write it. */
export function quoteLexeme(word: string): string {
  return `'${/['\\]/.test(word) ? word.replace(/['\\]/g, '$&$&') : word}'`
}

const weights = 'DCBA'
const list = /:(\d+[abcdABCD*]?(?:,\d+[abcdABCD*]?)*)(?=\s|$)/y

function parseVector(input: string): TsVector {
  const fail = () => new DbError('syntax_error', `syntax error in tsvector: "${input}"`)
  const found = new Map<string, number[]>()
  for (let at = 0; ;) {
    const word = readLexeme(input, at, false, fail)
    if (word === undefined) return vectorOf(found)
    const bytes = utf8Length(word.text)
    if (bytes > maxLexeme)
      throw new DbError('program_limit_exceeded', `word is too long (${bytes} bytes, max ${maxLexeme} bytes)`)
    at = word.end
    let places = found.get(word.text)
    if (places === undefined) {
      places = []
      found.set(word.text, places)
    }
    if (input[at] !== ':') continue
    list.lastIndex = at
    const match = list.exec(input)
    if (match === null) throw fail()
    for (const one of match[1].split(',')) {
      const position = Number.parseInt(one, 10)
      if (position === 0) throw new DbError('syntax_error', `wrong position info in tsvector: "${input}"`)
      const letter = one[one.length - 1].toUpperCase()
      places.push(placeOf(position, letter === '*' ? 3 : Math.max(0, weights.indexOf(letter))))
    }
    at = list.lastIndex
  }
}

function formatPlace(place: number): string {
  const weight = weightOf(place)
  return weight === 0 ? String(place) : `${positionOf(place)}${weights[weight]}`
}

const broken = (): DbError => new DbError('invalid_binary_representation', 'invalid tsvector')

function decodeVector(bytes: Uint8Array, start: number, end: number, client: TypeContext | undefined): TsVector {
  const count = end - start < 4 ? -1 : readI32(bytes, start)
  if (count < 0 || count * 3 > end - start) throw broken()
  const words = youngArray<string>(count)
  const places = youngArray<Places | undefined>(count)
  let at = start + 4
  for (let i = 0; i < count; i++) {
    const zero = zeroAt(bytes, at, end)
    if (zero < 0 || zero + 3 > end) throw broken()
    words[i] = (client ? decodeText : decodeUtf8)(bytes, at, zero)
    const length = (bytes[zero + 1] << 8) | bytes[zero + 2]
    at = zero + 3
    if (at + length * 2 > end) throw broken()
    if (length > 0) {
      const own: number[] = new Array(length)
      for (let j = 0; j < length; j++, at += 2) own[j] = (bytes[at] << 8) | bytes[at + 1]
      places[i] = own
    } else places[i] = undefined
    if (client !== undefined && i > 0 && compareText(words[i - 1], words[i]) >= 0) throw broken()
  }
  if (client === undefined) return new TsVector(words, places)
  if (at !== end || !words.every(isLexeme) || places.some((own) => own?.some((place) => positionOf(place) === 0)))
    throw broken()
  return vectorOf(new Map(words.map((word, i) => [word, [...(places[i] ?? [])]])))
}

export class TsVectorType extends BaseType {
  parse(text: string): TsVector {
    return parseVector(text)
  }

  format({ words, places }: TsVector): string {
    return words
      .map((word, i) => {
        const own = places[i]
        return own === undefined ? quoteLexeme(word) : `${quoteLexeme(word)}:${own.map(formatPlace).join(',')}`
      })
      .join(' ')
  }

  encode(value: TsVector, out: ByteWriter): void {
    const { stored } = value
    if (stored !== undefined) return out.range(stored.bytes, stored.start, stored.end)
    const { words, places } = value
    out.u32(words.length)
    for (let i = 0; i < words.length; i++) {
      out.utf8(words[i])
      out.u8(0)
      const own = places[i]
      out.u16(own?.length ?? 0)
      if (own !== undefined) for (const place of own) out.u16(place)
    }
  }

  decode(bytes: Uint8Array, start: number, end: number, client?: TypeContext): TsVector {
    if (client !== undefined) return decodeVector(bytes, start, end, client)
    const at = copyToShared(bytes, start, end)
    return new TsVector(undefined, undefined, { bytes: shared, start: at, end: at + end - start })
  }

  /** The order of `encodeKey`. */
  override compare(a: TsVector, b: TsVector): number {
    let order = a.storedBytes - b.storedBytes || a.length - b.length
    for (let i = 0; order === 0 && i < a.length; i++) {
      const own = a.places[i]
      const other = b.places[i]
      order = Number(own === undefined) - Number(other === undefined) || compareText(a.words[i], b.words[i])
      if (order === 0 && own !== undefined) order = comparePlaces(own, other!)
    }
    return Math.sign(order)
  }

  override key(value: TsVector): string {
    return keyString(this, value)
  }

  /** By size, then word by word: those with places first, more of them first, later ones first, greater weights first. */
  override encodeKey(value: TsVector, out: ByteWriter): void {
    out.u32(value.storedBytes)
    out.u32(value.words.length)
    value.words.forEach((word, i) => {
      const own = value.places[i]
      out.u8(own === undefined ? 1 : 0)
      keyText(word, out)
      if (own === undefined) return
      out.u16(0xffff - own.length)
      for (const place of own) {
        out.u16(0xffff - positionOf(place))
        out.u8(3 - weightOf(place))
      }
    })
  }

  override skipKey(bytes: Uint8Array, start: number): number {
    let at = start + 8
    for (let i = readI32(bytes, start + 4); i > 0; i--) {
      const bare = bytes[at] === 1
      at = skipKeyText(bytes, at + 1)
      if (!bare) at += 2 + 3 * (0xffff - ((bytes[at] << 8) | bytes[at + 1]))
    }
    return at
  }
}
