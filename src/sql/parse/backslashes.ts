/**
 * Texts of sessions with standard_conforming_strings = off: there 'a\nb' is what E'a\nb' is to the grammar, which is
 * given that instead.
 */
import { DbError } from '../../base/index.ts'

/** What is skipped as a whole: comments, names, strings of other kinds, and words, which a string's mark may be part of. */
const skipped =
  /--[^\n]*|"[^"]*"|\$([A-Za-z_\u0080-\uffff][\w\u0080-\uffff]*)?\$|[A-Za-z_\u0080-\uffff][\w$\u0080-\uffff]*|\/\*|'/g

/** The text as the grammar reads it. @param found is told of each such string by what follows its first backslash */
export function withEscapes(text: string, found: (escaped: string) => void): string {
  if (!text.includes('\\')) return text
  let out = ''
  let from = 0
  const next = new RegExp(skipped)
  for (let m = next.exec(text); m !== null; m = next.exec(text)) {
    const [token] = m
    if (token === '/*') next.lastIndex = afterComment(text, m.index)
    else if (token[0] === '$') {
      const end = text.indexOf(token, next.lastIndex)
      next.lastIndex = end < 0 ? text.length : end + token.length
    } else if (token === "'") {
      const { end, escaped } = readString(text, next.lastIndex)
      next.lastIndex = end
      if (escaped === undefined) continue
      const before = text[m.index - 1] ?? ' '
      // E'…' is marked already; x'…' and b'…' have no escapes.
      if (/[exbn]/i.test(before) && !/[\w$]/.test(text[m.index - 2] ?? ' ')) continue
      out += `${text.slice(from, m.index)}${/[\w$]/.test(before) ? ' ' : ''}E`
      from = m.index
      found(escaped)
    }
  }
  return out + text.slice(from)
}

/** Call with the setting off. A routine's body is parsed once for all sessions, with the setting on. */
export function requireNoEscapes(body: string): void {
  withEscapes(body, () => {
    throw new DbError(
      'feature_not_supported',
      "a backslash in a routine's string is not supported with standard_conforming_strings = off",
      { hint: "Write the string as E'…', or turn the setting on." },
    )
  })
}

function readString(text: string, from: number): { end: number; escaped: string | undefined } {
  let escaped: string | undefined
  let at = from
  for (; at < text.length; at++) {
    if (text[at] === '\\') {
      at++
      escaped ??= text[at]
    } else if (text[at] === "'") {
      if (text[at + 1] !== "'") break
      at++
    }
  }
  return { end: at + 1, escaped }
}

/** Comments may be nested. */
function afterComment(text: string, from: number): number {
  let depth = 0
  const ends = /\/\*|\*\//g
  ends.lastIndex = from
  for (let m = ends.exec(text); m !== null; m = ends.exec(text)) {
    depth += m[0] === '/*' ? 1 : -1
    if (depth === 0) return ends.lastIndex
  }
  return text.length
}
