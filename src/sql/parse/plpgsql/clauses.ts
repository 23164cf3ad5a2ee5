/** Cutting the text of PL/pgSQL statements into their clauses, without reading the SQL in them. */
import { DbError } from '../../../base/index.ts'

/** A variable, or a field in it: a.b.c. */
export interface Target {
  readonly name: string
  readonly path: readonly string[]
}

const letter = String.raw`[\w\x80-\uffff]`
const inWord = String.raw`[\w$\x80-\uffff]`
/** What a name looks like; arguments are $1, $2, too. */
export const namePattern = String.raw`(?:(?:"[^"]*")+|${letter}${inWord}*|\$\d+)`
/** What a target looks like. */
export const targetPattern = String.raw`${namePattern}(?:\s*\.\s*${namePattern})*`

/** A pattern for the beginning of a text, in any case. */
export function beginning(parts: TemplateStringsArray, ...patterns: string[]): RegExp {
  return new RegExp(`^${String.raw(parts, ...patterns)}`, 'i')
}

const names = new RegExp(namePattern, 'g')

export function target(text: string): Target {
  const [name, ...path] = (text.match(names) ?? [text]).map(identifier)
  return { name, path }
}

/** Constants with escapes go on in the next line with them. */
const escaped = String.raw`'[^'\\]*(?:(?:\\.|''|'[ \t\r]*\n\s*')[^'\\]*)*'`
const token = new RegExp(String.raw`[eE]${escaped}|'[^']*'|(\$${letter}*\$).*?\1|${namePattern}|--[^\n\r]*|/\*|.`, 'sy')

function tokenAt(text: string, at: number): string {
  token.lastIndex = at
  return token.exec(text)![0]
}

/** The text with blanks for its comments, so that no clause has to reckon with them, and all stays in its line. */
export function withoutComments(text: string): string {
  let out = ''
  while (out.length < text.length) {
    const next = tokenAt(text, out.length)
    if (next === '/*') out += commentAt(text.slice(out.length)).replaceAll(/[^\n]/g, ' ')
    else out += next.startsWith('--') ? ' '.repeat(next.length) : next
  }
  return out
}

/** Comments may have others in them. */
function commentAt(text: string): string {
  let depth = 0
  for (const { 0: mark, index } of text.matchAll(/\/\*|\*\//g)) {
    depth += mark === '/*' ? 1 : -1
    if (depth === 0) return text.slice(0, index + 2)
  }
  throw new DbError('syntax_error', 'unterminated /* comment')
}

const withinWord = beginning`${letter}${inWord}`

/** What a pattern matches at a place, unless that ends within a word: \b knows of no letters beyond ASCII. */
export function matchAt(text: string, at: number, pattern: RegExp): string | undefined {
  const found = pattern.exec(text.slice(at))?.[0]
  return found === undefined || withinWord.test(text.slice(at + found.length - 1)) ? undefined : found
}

/** Where a pattern stands outside of quotes and parentheses; -1 when nowhere. */
export function scan(text: string, from: number, stop: RegExp): number {
  let depth = 0
  for (let at = from; at < text.length; at += tokenAt(text, at).length) {
    if (depth === 0 && matchAt(text, at, stop) !== undefined) return at
    if (text[at] === '(' || text[at] === '[') depth++
    if (text[at] === ')' || text[at] === ']') depth--
  }
  return -1
}

export function splitWord(text: string, word: string): [string, string] | undefined {
  const pattern = new RegExp(`^${word}\\b`, 'i')
  const at = scan(text, 0, pattern)
  return at < 0 ? undefined : [text.slice(0, at).trim(), text.slice(at + word.length).trim()]
}

const into = beginning`\s*(strict\s+)?(${targetPattern}(?:\s*,\s*${targetPattern})*)`

/** Takes INTO a, b out of a statement. INSERT INTO and the like stay. */
export function takeInto(text: string): { text: string; into: readonly Target[] | undefined; strict: boolean } {
  let at = scan(text, 0, /^into\b/i)
  while (at >= 0 && /\b(insert|merge)\s+$/i.test(text.slice(0, at))) at = scan(text, at + 4, /^into\b/i)
  const m = at < 0 ? null : into.exec(text.slice(at + 4))
  if (m === null) return { text, into: undefined, strict: false }
  return {
    text: `${text.slice(0, at)} ${text.slice(at + 4 + m[0].length)}`.trim(),
    into: splitTop(m[2]).map(target),
    strict: m[1] !== undefined,
  }
}

/** Splits at commas outside of quotes and parentheses. */
export function splitTop(text: string): string[] {
  const out: string[] = []
  let from = 0
  for (;;) {
    const at = scan(text, from, /^,/)
    if (at < 0) break
    out.push(text.slice(from, at).trim())
    from = at + 1
  }
  out.push(text.slice(from).trim())
  return out
}

export function identifier(text: string): string {
  return text.startsWith('"')
    ? text.slice(1, -1).replaceAll('""', '"')
    : text.replaceAll(/[A-Z]/g, (c) => c.toLowerCase())
}
