/**
 * What a text is made of, as PostgreSQL's default parser has it: words, numbers, hyphenated words and their parts, e-mail
 * addresses, hosts, URLs, files, tags. Each kind has the number that pg_ts_config_map gives it.
 *
 *   "well-known@x 1.5"   16 well-known · 11 well · 12 - · 11 known · 12 @ · 1 x · 12 ␠ · 20 1.5
 *
 * Most of a text is plain words and blanks; only what stands next to a sign that could belong to more is looked at by the
 * expressions below.
 *
 * Not here: what becomes of the tokens (dictionaries.ts).
 */
import { charge } from '../../base/index.ts'
import { utf8Length } from '../types/string/code-points.ts'
import { maxLexeme } from '../types/string/tsvector.ts'
import type { TypeContext } from '../types/type.ts'
export const tokenKinds: readonly (readonly [number, string, string])[] = [
  [1, 'asciiword', 'Word, all ASCII'],
  [2, 'word', 'Word, all letters'],
  [3, 'numword', 'Word, letters and digits'],
  [4, 'email', 'Email address'],
  [5, 'url', 'URL'],
  [6, 'host', 'Host'],
  [7, 'sfloat', 'Scientific notation'],
  [8, 'version', 'Version number'],
  [9, 'hword_numpart', 'Hyphenated word part, letters and digits'],
  [10, 'hword_part', 'Hyphenated word part, all letters'],
  [11, 'hword_asciipart', 'Hyphenated word part, all ASCII'],
  [12, 'blank', 'Space symbols'],
  [13, 'tag', 'XML tag'],
  [14, 'protocol', 'Protocol head'],
  [15, 'numhword', 'Hyphenated word, letters and digits'],
  [16, 'asciihword', 'Hyphenated word, all ASCII'],
  [17, 'hword', 'Hyphenated word, all letters'],
  [18, 'url_path', 'URL path'],
  [19, 'file', 'File or path name'],
  [20, 'float', 'Decimal notation'],
  [21, 'int', 'Signed integer'],
  [22, 'uint', 'Unsigned integer'],
  [23, 'entity', 'XML entity'],
]

export type TakeToken = (kind: number, text: string) => void

const letters = '[\\p{Alphabetic}\\p{M}\\p{Nd}]*'
const start = '(?:[0-9]+(?=\\p{Alphabetic})|(?![0-9])[\\p{Alphabetic}\\p{Nd}])'
const label = '[A-Za-z0-9]+(?:[-_][A-Za-z0-9]+)*'
const domain = `${label}(?:\\.${label})*\\.[A-Za-z]{2,}(?![A-Za-z0-9])(?::[0-9]+)?`
const segment = '(?:\\.(?=/)|\\.\\.(?=[/\\s]|$)|\\.?[A-Za-z0-9_][A-Za-z0-9_\\-]*(?:\\.[A-Za-z0-9_][A-Za-z0-9_\\-]*)*)'
const below = `/(?:~(?![.]))?${segment}`

const expression = (source: string) => new RegExp(source, 'uy')
const plainBlank = /[\s,;()"'][^A-Za-z0-9\-+&/<\x80-\uffff]*/y
const part = expression(`${label}(?:\\.${label})*`)
const email = expression(`${label}(?:\\.${label})*@${domain}`)
const host = expression(domain)
const urlPath = /\/[!#-;=?-[\]_a-z~]+/y
const protocol = /[A-Za-z]+:\/\//y
const mixed = `(?:[0-9]+\\p{Alphabetic}|\\p{Alphabetic}[\\p{Alphabetic}\\p{M}]*[0-9])${letters}`
const relativeFile = expression(
  `(?:[0-9]+(?=/)|[0-9]*[A-Za-z][A-Za-z0-9]*(?=[.\\/])|${mixed}(?=[.\\/]))(?:\\.[A-Za-z0-9_][A-Za-z0-9_\\-]*)*(?:${below})*`,
)
const rootedFile = expression(`(?:\\.\\.?|~)?(?:${below})+|~(?![.])${segment}(?:${below})*|\\.\\.(?=[/\\s]|$)`)
const scientific = /[-+]?[0-9]+(?:\.[0-9]+)?[eE][-+]?[0-9]+/y
const version = /[0-9]+(?:\.[0-9]+){2,}/y
const decimal = /[-+]?[0-9]+\.[0-9]+(?![0-9]|\.[0-9])/y
const signed = /[-+][0-9]+(?![0-9]|\.[0-9])/y
const word = expression(start + letters)
const compound = expression(`${start}${letters}(?:-${start}${letters})+`)
const unsigned = /[0-9]+/y
const attributes = '(?:"[^"]*"?|\'[^\']*\'?|[\\w\\s#%&\\-.\\/:=?~]+)*'
/** A tag up to the place of its closing `>`. It never backtracks, so its length is the cost of the attempt. */
const openTag = expression(
  `<(?:!--[^]*?(?:--(?=>)|$)|![dD][oO][^>]*|\\?xml[^>]*|\\/?[A-Za-z:][\\p{Alphabetic}\\w:.\\-]*(?:\\s${attributes}|\\/)?)?`,
)
const entity = /&(?:#[0-9]+|#[xX][0-9A-Fa-f]+|[A-Za-z_:][A-Za-z0-9_:.-]*);/y
const blank = expression('[^][^\\p{Alphabetic}\\p{M}\\p{Nd}\\-+&/<]*')
const ignored = /.*?(?=<\/(?:script|style))|.+/isy

function at(expression: RegExp, text: string, place: number): string | undefined {
  expression.lastIndex = place
  return expression.exec(text)?.[0]
}

const isAscii = (text: string) => /^[A-Za-z]+$/.test(text)
const hasDigit = (text: string) => /[0-9]/.test(text)

/** @param kinds of a word of ASCII letters, of letters, and of letters and digits */
function wordKind(text: string, kinds: readonly [number, number, number]): number {
  return isAscii(text) ? kinds[0] : hasDigit(text) ? kinds[2] : kinds[1]
}

const isLetter = (c: number): boolean => (c | 0x20) >= 0x61 && (c | 0x20) <= 0x7a
const isDigit = (c: number): boolean => c >= 0x30 && c <= 0x39

/** Whether the ASCII letters and digits before `place` cannot be part of a longer token. */
function endsToken(text: string, place: number): boolean {
  if (place === text.length) return true
  const c = text.charCodeAt(place)
  if (c === 0x2e || c === 0x3a) return place + 1 === text.length || text.charCodeAt(place + 1) <= 0x20
  return c < 0x80 && c !== 0x2d && c !== 0x2f && c !== 0x40 && c !== 0x5f
}

/** Calls `take` with the tokens that are short enough to be lexemes. */
export function readShortTokens(text: string, context: TypeContext | undefined, take: TakeToken): void {
  readTokens(text, (kind, token) => {
    if (token.length <= maxLexeme / 3 || utf8Length(token) <= maxLexeme) return take(kind, token)
    context?.notice?.('word is too long to be indexed', {
      code: 'program_limit_exceeded',
      detail: `Words longer than ${maxLexeme + 1} characters are ignored.`,
    })
  })
}

/** Calls `take` with every token, in order. */
export function readTokens(text: string, take: TakeToken): void {
  const names: Names = { noneBefore: 0 }
  let place = 0
  while (place < text.length) {
    let end = place
    let digits = 0
    for (; end < text.length; end++) {
      const c = text.charCodeAt(end)
      if (isDigit(c)) digits++
      else if (!isLetter(c)) break
    }
    if (end > place) {
      const kind = digits === 0 ? 1 : digits === end - place ? 22 : 3
      // Digits before a letter may be the start of a number such as 1e5.
      if ((kind !== 3 || at(scientific, text, place) === undefined) && endsToken(text, end)) {
        take(kind, text.slice(place, end))
        place = end
        continue
      }
    } else {
      const isSingle =
        text.charCodeAt(place) === 0x20 && place + 1 < text.length && isLetter(text.charCodeAt(place + 1))
      const space = isSingle ? ' ' : at(plainBlank, text, place)
      if (space !== undefined) {
        take(12, space)
        place += space.length
        continue
      }
    }
    place += compositeToken(text, place, take, names)
  }
}

/** If no host or address begins at a dotted name's start, none begins within it, so a long name is scanned once. */
interface Names {
  noneBefore: number
}

/** Takes what begins here; the answer is how long it is. */
function compositeToken(text: string, place: number, take: TakeToken, names: Names): number {
  const c = text.charCodeAt(place)
  const one = (kind: number, found: string) => {
    take(kind, found)
    return found.length
  }
  if (c === 0x3c) {
    const open = at(openTag, text, place)!
    if (open === '<' || text[place + open.length] !== '>') {
      charge(open.length >> 3)
      return one(12, at(blank, text, place)!)
    }
    const found = `${open}>`
    take(13, found)
    if (!/^<(?:script|style)\b/i.test(found)) return found.length
    const skipped = at(ignored, text, place + found.length) ?? ''
    if (skipped !== '') take(12, skipped)
    return found.length + skipped.length
  }
  if (c === 0x26) {
    const found = at(entity, text, place)
    if (found !== undefined) return one(23, found)
  }
  const alphanumeric = (c >= 0x30 && c <= 0x39) || (c >= 0x41 && c <= 0x5a) || (c >= 0x61 && c <= 0x7a)
  const head = alphanumeric ? at(protocol, text, place) : undefined
  if (head !== undefined) return one(14, head)
  if (alphanumeric && place >= names.noneBefore) {
    const named = at(email, text, place)
    if (named !== undefined) return one(4, named)
    const site = at(host, text, place)
    if (site !== undefined) {
      const path = at(urlPath, text, place + site.length)
      if (path !== undefined) take(5, site + path)
      take(6, site)
      if (path !== undefined) take(18, path)
      return site.length + (path?.length ?? 0)
    }
    names.noneBefore = place + at(part, text, place)!.length
  }
  const power = at(scientific, text, place)
  if (power !== undefined) return one(7, power)
  const rooted = !alphanumeric && c < 0x80
  const file = at(rooted ? rootedFile : relativeFile, text, place)
  if (file !== undefined && (rooted || /[./]/.test(file))) return one(19, file)
  for (const [kind, expression] of [
    [8, version],
    [20, decimal],
    [21, signed],
  ] as const) {
    const found = at(expression, text, place)
    if (found !== undefined) return one(kind, found)
  }
  const whole = at(compound, text, place)
  if (whole !== undefined) return hyphenated(whole, text, place, take)
  const single = at(word, text, place)
  if (single !== undefined) return one(wordKind(single, [1, 2, 3]), single)
  const digits = at(unsigned, text, place)
  if (digits !== undefined) return one(22, digits)
  return one(12, at(blank, text, place)!)
}

/** The whole, then its parts and the hyphens between them. A number after it has no sign: the hyphen is one more. */
function hyphenated(whole: string, text: string, place: number, take: TakeToken): number {
  take(wordKind(whole.replaceAll('-', ''), [16, 17, 15]), whole)
  whole.split('-').forEach((part, i) => {
    if (i > 0) take(12, '-')
    take(wordKind(part, [11, 10, 9]), part)
  })
  const end = place + whole.length
  if (text[end] !== '-' || !/[0-9]/.test(text[end + 1] ?? '')) return whole.length
  take(12, '-')
  return whole.length + 1
}
