/** Parses a format, pattern or name once, since it is usually the same in every row. Errors are not cached. */
import { TextCache } from '../../base/index.ts'

type Parser<T, Text = string> = (text: Text, option?: string) => T

/** Limit: the entries of one cache, and the sum of their sizes in characters. */
const maxEntries = 1024
/** Limit: see `maxEntries`. */
const maxCharacters = 262_144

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
 * Keeps a bounded number of results for all sessions. An option contains no NUL.
 * @param sizeOf for a result that can be much larger than its text
 */
export function cachedParser<T>(
  parse: (text: string, option: string) => T,
  sizeOf: (parsed: T) => number = () => 0,
): Parser<T> {
  const cache = new TextCache<T>(maxEntries, maxCharacters)
  return lastParsed((text, option) => {
    const key = option === '' && !text.includes('\0') ? text : `${option}\0${text}`
    let parsed = cache.get(key)
    if (parsed === undefined) {
      parsed = parse(text, option)
      if (parsed !== undefined) cache.set(key, parsed, Math.max(key.length, sizeOf(parsed)))
    }
    return parsed
  })
}
