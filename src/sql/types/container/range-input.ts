/**
 * The text form of ranges: what stands between the brackets, and the quotes around it.
 *
 *   [1,5)   (,2024-01-01]   ["a ""b""",c\,d)   empty
 *
 * Not here: what the bounds mean (range.ts).
 */
import { DbError } from '../../../base/index.ts'

export interface WrittenRange {
  /** Undefined where there is no bound. */
  readonly lower: string | undefined
  readonly upper: string | undefined
  readonly lowerInclusive: boolean
  readonly upperInclusive: boolean
}

const space = /\s/

/** The parts of a range's text; undefined for the empty range. Raises invalid_text_representation. */
export function readRange(text: string): WrittenRange | undefined {
  const fail = (detail: string) =>
    new DbError('invalid_text_representation', `malformed range literal: "${text}"`, { detail })
  let at = 0
  const skipSpace = () => {
    while (at < text.length && space.test(text[at])) at++
  }
  const bound = (): string | undefined => {
    if (text[at] === ',' || text[at] === ')' || text[at] === ']') return undefined
    let out = ''
    let quoted = false
    while (quoted || (text[at] !== ',' && text[at] !== ')' && text[at] !== ']')) {
      const c = text[at++]
      if (c === undefined || (c === '\\' && at === text.length)) throw fail('Unexpected end of input.')
      if (c === '\\') out += text[at++]
      else if (c !== '"') out += c
      else if (quoted && text[at] === '"') out += text[at++]
      else quoted = !quoted
    }
    return out
  }
  skipSpace()
  if (text.slice(at, at + 5).toLowerCase() === 'empty') {
    at += 5
    skipSpace()
    if (at < text.length) throw fail('Junk after "empty" key word.')
    return undefined
  }
  if (text[at] !== '[' && text[at] !== '(') throw fail('Missing left parenthesis or bracket.')
  const lowerInclusive = text[at++] === '['
  const lower = bound()
  if (text[at++] !== ',') throw fail('Missing comma after lower bound.')
  const upper = bound()
  if (text[at] === ',') throw fail('Too many commas.')
  const upperInclusive = text[at++] === ']'
  skipSpace()
  if (at < text.length) throw fail('Junk after right parenthesis or bracket.')
  return { lower, upper, lowerInclusive, upperInclusive }
}

/** A bound's text, in quotes where it needs them. */
export function quoteBound(text: string): string {
  if (text !== '' && !/[ \t-\r"\\()[\],]/.test(text)) return text
  return `"${/["\\]/.test(text) ? text.replace(/["\\]/g, '$&$&') : text}"`
}
