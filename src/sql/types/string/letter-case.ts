/** Small and capital letters, by Unicode whatever the locale: lower(), upper(), ILIKE and citext agree by these. */
import { codePointLength } from './code-points.ts'

/** One letter at a time, as C's towupper: what would become two letters stays. */
function mapLetters(text: string, map: (letter: string) => string): string {
  let out = ''
  for (const letter of text) {
    const mapped = map(letter)
    out += mapped.length > letter.length && codePointLength(mapped) > 1 ? letter : mapped
  }
  return out
}

/** No letter becomes shorter: when the whole is as long as before, none has become two. */
export function upperCase(text: string): string {
  const whole = text.toUpperCase()
  return whole.length === text.length ? whole : mapLetters(text, (c) => c.toUpperCase())
}

/** A sigma at the end of a word would look at its neighbours. */
export function lowerCase(text: string): string {
  const whole = text.toLowerCase()
  return whole.length === text.length && !text.includes('Σ') ? whole : mapLetters(text, (c) => c.toLowerCase())
}
