/** Parses a format, pattern or name once, since it is usually the same in every row. Errors are not cached. */
import { TextCache } from '../../base/index.ts'

type Parser<T, Text = string> = (text: Text, option?: string) => T

/** Limit: the entries of all parsers together. */
const maxEntries = 4096
/** Limit: their memory. */
export const maxParsedBytes = 16 << 20
/** Estimate: a parsed form takes this much for each character of its text, and an entry as much as `entryCharacters` more. */
const bytesPerCharacter = 32
const entryCharacters = 16

/** The results of all parsers on this thread. Their sizes are bytes. */
export const parsedForms = new TextCache<unknown>(maxEntries, maxParsedBytes)
let parsers = 0

/** Keeps the last result. It suits one call site, or an argument that is compared by identity. */
export function lastParsed<T, Text = string>(parse: (text: Text, option: string) => T): Parser<T, Text> {
  let lastText: Text | undefined
  let lastOption = ''
  let parsed: T
  return (text, option = '') => {
    if (text !== lastText || option !== lastOption) {
      parsed = parse(text, option)
      lastText = text
      lastOption = option
    }
    return parsed
  }
}

/**
 * Keeps results for all sessions. An option contains no NUL.
 * @param sizeOf in characters, for a result that can be much larger than its text
 */
export function cachedParser<T>(
  parse: (text: string, option: string) => T,
  sizeOf: (parsed: T) => number = () => 0,
): Parser<T> {
  const id = parsers++
  return lastParsed((text, option) => {
    const key = `${id} ${option}\0${text}`
    let parsed = parsedForms.get(key) as T | undefined
    if (parsed === undefined) {
      parsed = parse(text, option)
      if (parsed !== undefined)
        parsedForms.set(key, parsed, bytesPerCharacter * (entryCharacters + Math.max(key.length, sizeOf(parsed))))
    }
    return parsed
  })
}
