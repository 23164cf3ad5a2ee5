/**
 * Index keys in the order of an ICU collation. JavaScript has ICU's comparison but not its sort keys, so a text's key is
 * its path through a fixed tree of comparisons: at each level, a binary search for the last pivot letter that can follow
 * the letters so far without passing the text.
 *
 *   key    u8 (1 + pivot)… │ 00 │ the text's own key
 *
 * Texts part where one is below a pivot and the other is not, so the paths never contradict the collation, whatever its
 * rules. Texts with one path, such as 'Ab' and 'ab', are in code point order: scans sort them (indexes/btree/collated-scan.ts).
 */
import type { ByteWriter } from '../../../encoding/index.ts'
import type { Type } from '../../types/type.ts'
import { icuCompare } from '../collations.ts'
import { type Compare, withOrder } from './collated-type.ts'

/** Letters in a path. */
const maxDepth = 16
const maxPivots = 255

function letters(first: number, last: number, step = 1): string {
  let text = ''
  for (let code = first; code <= last; code += step) text += String.fromCharCode(code)
  return text
}

/** Latin, Greek, Cyrillic, Hebrew and Arabic, and samples of Devanagari, Thai, kana, Hangul and Han. Folded keys depend on this list. */
const candidates = [
  " _-,.'@/0123456789abcdefghijklmnopqrstuvwxyzåäöæøüñçčšžłıőűþ",
  letters(0x3b1, 0x3c9),
  letters(0x430, 0x44f),
  letters(0x5d0, 0x5ea),
  letters(0x627, 0x63a) + letters(0x641, 0x64a),
  letters(0x905, 0x939, 6) + letters(0xe01, 0xe2e, 6) + letters(0x3042, 0x3093, 6),
  letters(0xac00, 0xd7a3, 588) + letters(0x4e00, 0x9fa5, 640),
].join('')

/** Returns the candidates that the collation takes for different letters, in its order. The index's descriptor keeps them. */
export function pivotsFor(locale: string): string {
  const compare = icuCompare(locale)
  let pivots = ''
  // U+FFFF sorts after all letters. A pivot must follow every text that begins with the one before: not 'ä' or 'æ' after 'a'.
  for (const letter of [...candidates].sort(compare))
    if (pivots === '' || compare(letter, `${pivots.at(-1)}\uffff`) > 0) pivots += letter
  return pivots.slice(0, maxPivots)
}

/** Encodes as the path alone, which bounds the keys of all texts that compare like it. */
export class CollationBound {
  readonly text: string

  constructor(text: string) {
    this.text = text
  }
}

/** Returns the end of the path that begins at `start`. */
export function skipPath(bytes: Uint8Array, start: number): number {
  return bytes.indexOf(0, start) + 1
}

/** Returns the letters of a text's path, and writes its bytes to `out`. It ends early at an equal text if there is no `out`. */
export function spelling(text: string, compare: Compare, pivots: string, out?: ByteWriter): string {
  let path = ''
  while (path.length < maxDepth) {
    let [low, high] = [0, pivots.length]
    while (low < high) {
      const middle = (low + high) >> 1
      if (compare(path + pivots[middle], text) <= 0) low = middle + 1
      else high = middle
    }
    if (low === 0) break
    out?.u8(low)
    path += pivots[low - 1]
    if (out === undefined && compare(path, text) === 0) break
  }
  return path
}

/** Returns the type with the collation's order and keys. */
export function withCollationKeys(type: Type, locale: string, pivots: string): Type {
  const compare = icuCompare(locale)
  return Object.assign(
    withOrder(type, (a, b) => compare(a, b) || type.compare(a, b)),
    {
      encodeKey(value: string | CollationBound, out: ByteWriter): void {
        spelling(typeof value === 'string' ? value : value.text, compare, pivots, out)
        out.u8(0)
        if (typeof value === 'string') type.encodeKey(value, out)
      },
      skipKey: (bytes: Uint8Array, start: number): number => type.skipKey(bytes, skipPath(bytes, start)),
    },
  )
}
