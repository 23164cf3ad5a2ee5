/**
 * Abbreviated keys for collated text. JavaScript has no access to ICU's sort keys, so the sort ranks the characters of its
 * own input by comparing them. Contractions, expansions and numeric collations make this an estimate, which the sort corrects.
 */
import { knobs, probe } from '../../../base/index.ts'

type Compare = (a: string, b: string) => number

/** Format: the most characters in a key. */
const maxCharacters = 12
/** Limit: the alphabet is sorted without yielding. */
const maxAlphabet = 4096

/** Returns undefined if ranking the characters would cost about as much as it saves. */
export function* collatedAbbreviator(
  count: number,
  textOf: (row: number) => string | null,
  compare: Compare,
  slice: { readonly spent: boolean },
): Generator<void, ((text: string) => number) | undefined, void> {
  function* forEachText(visit: (text: string) => void): Generator<void, void, void> {
    for (let row = 0; row < count; row++) {
      const text = textOf(row)
      if (text !== null) visit(text)
      if (row % knobs.sortKeysPerClockCheck === 0 && slice.spent) yield
    }
  }
  let first: string | undefined
  let prefix = 256
  yield* forEachText((text) => {
    first ??= text
    for (let i = 0; i < prefix; i++) if (text.charCodeAt(i) !== first.charCodeAt(i)) prefix = i
  })
  const ranks = new Uint16Array(1 << 16)
  const alphabet: string[] = []
  yield* forEachText((text) => {
    for (let i = prefix, end = Math.min(text.length, prefix + 2 * maxCharacters); i < end; i++) {
      if (ranks[text.charCodeAt(i)] === 0) alphabet.push(text[i])
      ranks[text.charCodeAt(i)] = 1
    }
  })
  if (alphabet.length > Math.min(maxAlphabet, count / 2)) return undefined
  probe('collatedKeysAbbreviated')
  const base = 1 + rankCharacters(alphabet, compare, ranks)
  const digits = Math.min(maxCharacters, Math.floor(52 / Math.log2(base)))
  return (text) => {
    let [key, left] = [0, digits]
    for (let i = prefix, end = Math.min(text.length, prefix + 2 * maxCharacters); i < end && left > 0; i++) {
      const rank = ranks[text.charCodeAt(i)]
      if (rank === 0) continue
      key = key * base + rank
      left--
    }
    for (; left > 0; left--) key *= base
    return key
  }
}

/** Gives each character its primary weight, or 0 if it is ignorable. Returns the highest. */
function rankCharacters(alphabet: string[], compare: Compare, ranks: Uint16Array): number {
  let [previous, rank] = ['', 0]
  for (const character of alphabet.sort(compare)) {
    // Two characters have one primary weight if the letters after them decide the order.
    if (compare(`${previous}f`, `${character}b`) < 0 || compare(`${previous}b`, `${character}f`) > 0) rank++
    ranks[character.charCodeAt(0)] = rank
    previous = character
  }
  return rank
}
