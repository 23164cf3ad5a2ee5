/**
 * LIKE over stored text. One native search for the pattern's longest literal covers many adjacent values, and only those
 * that contain it become strings. In UTF-8, a match of the bytes is a match of the characters.
 */
import { compileLike } from '../../functions/string/like.ts'
import { lastParsed } from '../../regexp/parse-cache.ts'
import { decodeUtf8 } from '../../types/string/code-points.ts'
import type { Arena } from './arena.ts'
import { isPlainText } from './stored-text.ts'
import { numberVector, type Vector } from './vector.ts'

/** Estimate: below these, or if over a third of the values contain the literal, decoding all of them is faster. */
const [minLiteralBytes, minValuesPerSearch] = [3, 8]
/** Limit: a longer pattern is left to the function, which charges its effort. */
const maxPatternLength = 256
/** Estimate: searching so many bytes between two values is cheaper than another call. */
const maxGap = 256

const prepare = lastParsed((pattern) => ({
  test: compileLike(pattern),
  literal: Buffer.from(pattern.split('%').reduce((a, b) => (b.length > a.length ? b : a))),
}))

/** Returns undefined if the function itself should compute the batch. @param wanted 0 for NOT LIKE */
export function storedLike(texts: Vector, patterns: Vector, wanted: number, arena: Arena): Vector | undefined {
  const { bytes: stored, nulls, count } = texts
  if (stored === undefined || texts.values !== undefined || !isPlainText(stored.type)) return undefined
  const pattern: string | null = patterns.isConstant ? patterns.valueAt(0) : null
  if (pattern === null || pattern.length > maxPatternLength || /[_\\]/.test(pattern)) return undefined
  const { test, literal } = prepare(pattern)
  if (literal.length < minLiteralBytes) return undefined
  const { slabs, starts, ends } = stored
  const out = arena.numbers().fill(1 - wanted, 0, count)
  let hits = 0
  for (let from = 0, to = 1, searches = 0; from < count; from = to++) {
    if (nulls?.[from]) continue
    if (minValuesPerSearch * (searches++ - 1) > from) return undefined
    const slab = slabs[from]
    let end = ends[from]
    for (; to < count; to++) {
      if (nulls?.[to]) continue
      if (slabs[to] !== slab || starts[to] < end || starts[to] > end + maxGap) break
      end = ends[to]
    }
    const bytes = Buffer.from(slab.bytes.buffer, slab.bytes.byteOffset, end)
    for (let i = from, at = -1; i < to; i++) {
      if (nulls?.[i]) continue
      if (at < starts[i] && (at = bytes.indexOf(literal, starts[i])) < 0) break
      if (at >= ends[i]) continue
      if (3 * (hits++ - minValuesPerSearch) > i) return undefined
      if (test(decodeUtf8(slab.bytes, starts[i], ends[i]))) out[i] = wanted
    }
  }
  return numberVector('boolean', out, nulls, count)
}
