/**
 * Trigrams of texts and how many two texts share: the functions and operators of the extension pg_trgm.
 *
 *   'Two cats'     ␠␠t ␠tw two wo␠   ␠␠c ␠ca cat ats ts␠
 *
 * A trigram is a number of three bytes, as in PostgreSQL: its letters where they are ASCII, else a hash of them. The bytes'
 * first bits are turned, so that numbers sort as PostgreSQL's signed bytes do.
 *
 * Not here: what patterns ask of trigrams (trigram-patterns.ts), indexes (indexes/inverted/tokens.ts).
 */

import { charge } from '../../../base/index.ts'
import { lastParsed } from '../../regexp/parse-cache.ts'
import { arrayOf } from '../../types/container/array.ts'
import { textOid } from '../../types/oids.ts'
import { lowerCase } from '../../types/string/letter-case.ts'
import { legacyCrcStep } from '../../types/string/tsquery.ts'
import type { TypeContext } from '../../types/type.ts'
import type { FunctionCode, FunctionMaker } from '../function.ts'

const signs = 0x808080

export const wordsOf = /[\p{Alphabetic}\p{Nd}]+/gu

/** Adds the UTF-8 of a code point to a CRC. */
function withLetter(before: number, code: number): number {
  if (code < 0x80) return legacyCrcStep(before, code)
  let following = code < 0x800 ? 1 : code < 0x10000 ? 2 : 3
  let crc = legacyCrcStep(before, ((0xff80 >> following) & 0xff) | (code >> (6 * following)))
  while (following-- > 0) crc = legacyCrcStep(crc, 0x80 | ((code >> (6 * following)) & 0x3f))
  return crc
}

/** Calls `take` with the trigrams of three neighbours each, in their order. */
export function cutTrigrams(letters: string, take: (trigram: number) => void): void {
  for (let at = 0, first = -1, second = -1; at < letters.length; at++) {
    const third = letters.codePointAt(at)!
    if (third > 0xffff) at++
    if (first >= 0) take(trigramOf(first, second, third))
    first = second
    second = third
  }
}

function trigramOf(a: number, b: number, c: number): number {
  if ((a | b | c) < 0x80) return ((a << 16) | (b << 8) | c) ^ signs
  // The first three bytes of the CRC count.
  const crc = ~withLetter(withLetter(withLetter(-1, a), b), c)
  return (((crc & 0xff) << 16) | (crc & 0xff00) | ((crc >>> 16) & 0xff)) ^ signs
}

const wordLetter = /[\p{Alphabetic}\p{Nd}]/u

/** Takes a code point in lower case. */
function isWordLetter(code: number): boolean {
  if (code >= 0xc0 && code < 0x250) return code !== 0xd7 && code !== 0xf7
  if (code > 0x7f) return wordLetter.test(String.fromCodePoint(code))
  return (code >= 0x61 && code <= 0x7a) || (code >= 0x30 && code <= 0x39)
}

/** Returns the trigrams of a text's words in their order. `ends` gets the position of each word's last trigram. */
function allTrigrams(text: string, ends?: Set<number>): number[] {
  const lower = lowerCase(text)
  const trigrams: number[] = []
  for (let at = 0, first = 0x20, second = 0x20; at <= lower.length; at++) {
    const code = at < lower.length ? lower.codePointAt(at)! : 0x20
    if (code > 0xffff) at++
    const third = isWordLetter(code) ? code : 0x20
    if (third === 0x20 && second === 0x20) continue
    trigrams.push(trigramOf(first, second, third))
    if (third === 0x20) ends?.add(trigrams.length - 1)
    first = third === 0x20 ? third : second
    second = third
  }
  return trigrams
}

/** The different trigrams of a text, in order. */
export function trigramsOf(text: string): number[] {
  const all = allTrigrams(text)
  if (all.length > sortSpace.length) return [...new Int32Array(new Set(all)).sort()]
  for (let i = 0; i < all.length; i++) sortSpace[i] = all[i]
  const sorted = sortSpace.subarray(0, all.length).sort()
  let count = 0
  for (let i = 0; i < sorted.length; i++) if (i === 0 || sorted[i] !== sorted[i - 1]) all[count++] = sorted[i]
  return count === all.length ? all : all.slice(0, count)
}

/** Allocating a typed array takes longer than sorting or hashing a short one. */
const sortSpace = new Int32Array(1024)

/** Trigrams in the order of the text, and where words end among them. */
interface Placed {
  readonly trigrams: readonly number[]
  readonly ends: ReadonlySet<number>
}

function placed(text: string): Placed {
  const ends = new Set<number>()
  const trigrams = allTrigrams(text, ends)
  return { trigrams, ends }
}

/** Of single precision, as PostgreSQL reckons. */
function share(common: number, one: number, other: number): number {
  return Math.fround(common / (one + other - common))
}

/** Takes trigrams in any order, with repetitions. A slot of the hash table holds a trigram above a bit for each list that has it. */
function similarity(a: readonly number[], b: readonly number[]): number {
  if (a.length === 0 || b.length === 0) return 0
  const shift = Math.max(Math.clz32(a.length + b.length) - 1, 7)
  const mask = -1 >>> shift
  const slots = mask < sortSpace.length ? sortSpace.fill(0, 0, mask + 1) : new Int32Array(mask + 1)
  let distinct = 0
  let common = 0
  for (let list = 1; list <= 2; list++)
    for (const trigram of list === 1 ? a : b) {
      let at = Math.imul(trigram, 0x9e3779b1) >>> shift
      for (let probes = 0; slots[at] !== 0 && slots[at] >> 2 !== trigram; at = (at + 1) & mask)
        if (++probes > 16) charge(1)
      if (slots[at] === 0) distinct++
      else if ((slots[at] & list) === 0) common++
      slots[at] |= (trigram << 2) | list
    }
  return Math.fround(common / distinct)
}

/** For each trigram of a list, the index of its next occurrence, or the list's length. */
function nextOccurrences(trigrams: readonly number[]): number[] {
  const next = trigrams.slice()
  const later = new Map<number, number>()
  for (let i = trigrams.length - 1; i >= 0; i--) {
    next[i] = later.get(trigrams[i]) ?? trigrams.length
    later.set(trigrams[i], i)
  }
  return next
}

/**
 * The greatest similarity between the wanted trigrams and an extent of the text; if strict, an extent of whole words.
 * The search is greedy, which PostgreSQL's results require: no extent starts before the best one for the previous end.
 */
function extentSimilarity(wanted: readonly number[], { trigrams, ends }: Placed, strict: boolean): number {
  const wantedSet = new Set(wanted)
  const isWanted = trigrams.map((trigram) => wantedSet.has(trigram))
  const next = nextOccurrences(trigrams)
  let greatest = 0
  let floor = 0
  for (let end = 0; end < trigrams.length; end++) {
    if (strict ? !ends.has(end) : !isWanted[end]) continue
    charge((end - floor) >> 1)
    let best = 0
    // The extent grows to the left, and counts each trigram at its last occurrence. Ties go to the longer extent.
    for (let start = end, lowest = floor, distinct = 0, common = 0; start >= lowest; start--) {
      if (next[start] > end) {
        distinct++
        if (isWanted[start]) common++
      }
      const score = share(common, wanted.length, distinct)
      if (score < best || (strict && start > 0 && !ends.has(start - 1))) continue
      best = score
      floor = start
    }
    greatest = Math.max(greatest, best)
  }
  return greatest
}

export type Measure = 'similarity' | 'word' | 'strict'

type Measuring = () => (a: string, b: string) => number

const measures: Readonly<Record<Measure, Measuring>> = {
  similarity: () => {
    const ofA = lastParsed((text) => allTrigrams(text))
    const ofB = lastParsed((text) => allTrigrams(text))
    return (a, b) => similarity(ofA(a), ofB(b))
  },
  word: () => {
    const wanted = lastParsed(trigramsOf)
    return (a, b) => extentSimilarity(wanted(a), placed(b), false)
  },
  strict: () => {
    const wanted = lastParsed(trigramsOf)
    return (a, b) => extentSimilarity(wanted(a), placed(b), true)
  },
}

/** From which similarity on texts are similar to the operators, unless settings say otherwise. */
export const usualThresholds: Readonly<Record<Measure, number>> = { similarity: 0.3, word: 0.6, strict: 0.5 }

export function thresholdOf(measure: Measure, context: TypeContext): number {
  return (context.trigramThresholds ?? usualThresholds)[measure]
}

const similar =
  (measure: Measure, swapped = false): FunctionMaker =>
  () => {
    const of = measures[measure]()
    return (a: string, b: string, context: TypeContext) =>
      (swapped ? of(b, a) : of(a, b)) >= thresholdOf(measure, context)
  }

const distance =
  (measure: Measure, swapped = false): FunctionMaker =>
  () => {
    const of = measures[measure]()
    return (a: string, b: string) => Math.fround(1 - (swapped ? of(b, a) : of(a, b)))
  }

export const trigramMakers: Record<string, FunctionMaker> = {
  similarity: measures.similarity,
  similarity_op: similar('similarity'),
  similarity_dist: distance('similarity'),
  word_similarity: measures.word,
  word_similarity_op: similar('word'),
  word_similarity_commutator_op: similar('word', true),
  word_similarity_dist_op: distance('word'),
  word_similarity_dist_commutator_op: distance('word', true),
  strict_word_similarity: measures.strict,
  strict_word_similarity_op: similar('strict'),
  strict_word_similarity_commutator_op: similar('strict', true),
  strict_word_similarity_dist_op: distance('strict'),
  strict_word_similarity_dist_commutator_op: distance('strict', true),
}

const printable = /^[A-Za-z0-9 ]{3}$/

function shown(trigram: number): string {
  const bytes = trigram ^ signs
  const text = String.fromCharCode(bytes >> 16, (bytes >> 8) & 0xff, bytes & 0xff)
  return printable.test(text) ? text : `0x${bytes.toString(16).padStart(6, '0')}`
}

export const trigramCode: Record<string, FunctionCode> = {
  show_trgm: (text: string) => arrayOf(textOid, trigramsOf(text).map(shown)),
  show_limit: (context: TypeContext) => Math.fround(thresholdOf('similarity', context)),
}
