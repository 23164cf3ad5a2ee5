/**
 * Metaphone: how an English word sounds, letter by letter.
 *
 *   'Thompson'  TMSN       X is sh, 0 is th
 *
 * Source: Lawrence Philips, Hanging on the Metaphone, Computer Language, December 1990, with PostgreSQL's additions.
 */
import { caseRules } from '../../types/string/letter-case.ts'

/** A word and a place in it; letters beyond its ends are ''. */
interface Place {
  readonly word: string
  readonly at: number
}

const letter = ({ word, at }: Place, offset: number): string => {
  const code = at + offset >= 0 && at + offset < word.length ? word.charCodeAt(at + offset) : 0
  return code >= 0x41 && code <= 0x5a ? word[at + offset] : ''
}
const oneOf = (letters: string, c: string): boolean => c !== '' && letters.includes(c)
const isVowel = (c: string): boolean => oneOf('AEIOU', c)
/** Letters that make C and G soft. */
const softens = (c: string): boolean => oneOf('IEY', c)

/** A sound, and how many more letters it stands for. */
type Sound = readonly [sound: string, more: number] | string

const rules: Readonly<Record<string, (p: Place) => Sound>> = {
  B: (p) => (letter(p, -1) === 'M' ? '' : 'B'),
  C: (p) => {
    if (softens(letter(p, 1))) {
      if (letter(p, 1) === 'I' && letter(p, 2) === 'A') return 'X'
      return letter(p, -1) === 'S' ? '' : 'S'
    }
    if (letter(p, 1) !== 'H') return 'K'
    return [letter(p, 2) === 'R' || letter(p, -1) === 'S' ? 'K' : 'X', 1]
  },
  D: (p) => (letter(p, 1) === 'G' && softens(letter(p, 2)) ? ['J', 1] : 'T'),
  G: (p) => {
    if (letter(p, 1) === 'H') return oneOf('BDH', letter(p, -3)) || letter(p, -4) === 'H' ? '' : ['F', 1]
    if (letter(p, 1) === 'N') return letter(p, 2) === '' || (letter(p, 2) === 'E' && letter(p, 3) === 'D') ? '' : 'K'
    return softens(letter(p, 1)) && letter(p, -1) !== 'G' ? 'J' : 'K'
  },
  H: (p) => (isVowel(letter(p, 1)) && !oneOf('CGPST', letter(p, -1)) ? 'H' : ''),
  K: (p) => (letter(p, -1) === 'C' ? '' : 'K'),
  P: (p) => (letter(p, 1) === 'H' ? 'F' : 'P'),
  Q: () => 'K',
  S: (p) => {
    if (letter(p, 1) === 'I' && oneOf('OA', letter(p, 2))) return 'X'
    if (letter(p, 1) === 'H') return ['X', 1]
    return letter(p, 1) + letter(p, 2) + letter(p, 3) === 'CHW' ? ['X', 2] : 'S'
  },
  T: (p) => {
    if (letter(p, 1) === 'I' && oneOf('OA', letter(p, 2))) return 'X'
    return letter(p, 1) === 'H' ? ['0', 1] : 'T'
  },
  V: () => 'F',
  W: (p) => (isVowel(letter(p, 1)) ? 'W' : ''),
  X: () => 'KS',
  Y: (p) => (isVowel(letter(p, 1)) ? 'Y' : ''),
  Z: () => 'S',
}
const unchanged = 'FJLMNR'

/** What a word begins with sounds otherwise than within it: a sound, and how many letters it stands for. */
function beginning(p: Place): readonly [sound: string, letters: number] {
  const [first, second] = [letter(p, 0), letter(p, 1)]
  if (first === 'A') return second === 'E' ? ['E', 2] : ['A', 1]
  if (oneOf('GKP', first) && second === 'N') return ['N', 2]
  if (first === 'W' && oneOf('HR', second)) return [second, 2]
  if (first === 'W' && isVowel(second)) return ['W', 2]
  if (first === 'X') return ['S', 1]
  return isVowel(first) ? [first, 1] : ['', 0]
}

/** @param most letters of the answer */
export function metaphone(text: string, most: number): string {
  const word = caseRules.ascii.upper(text)
  const start = word.search(/[A-Z]/)
  if (start < 0) return ''
  const [first, used] = beginning({ word, at: start })
  let out = first
  for (let at = start + used; at < word.length && out.length < most; at++) {
    const c = word[at]
    // Of two that are the same the first counts, but for CC.
    if (c < 'A' || c > 'Z' || (c === word[at - 1] && c !== 'C')) continue
    const sound = oneOf(unchanged, c) ? c : (rules[c]?.({ word, at }) ?? '')
    out += typeof sound === 'string' ? sound : sound[0]
    if (typeof sound !== 'string') at += sound[1]
  }
  return out.slice(0, most)
}
