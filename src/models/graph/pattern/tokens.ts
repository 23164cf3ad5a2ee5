/** The lexer of graph queries, and a cursor over its tokens. */
import { DbError } from '../../../base/index.ts'

export interface Token {
  /** A `name` was written in backticks, so it is never a keyword. */
  readonly kind: 'word' | 'name' | 'string' | 'integer' | 'float' | 'symbol' | 'end'
  readonly text: string
  readonly start: number
  readonly end: number
}

const maxCharacters = 65_536
const blank = /\s+|\/\/[^\n]*|\/\*[\s\S]*?\*\//y
const forms: readonly (readonly [Token['kind'], RegExp])[] = [
  ['word', /[\p{L}_][\p{L}\p{N}_]*/uy],
  ['name', /`(?:[^`]|``)+`/y],
  ['string', /'(?:[^'\\]|\\[\s\S])*'|"(?:[^"\\]|\\[\s\S])*"/y],
  ['float', /\d*\.\d+(?:e[+-]?\d+)?|\d+e[+-]?\d+/iy],
  ['integer', /0x[\da-f]+|0o[0-7]+|\d+/iy],
  ['symbol', /<>|!=|<=|>=|=~|\.\.|\|\||\/(?!\*)|[-+*%^=<>()[\]{},.:|$;&!]/y],
]
const escapes: Readonly<Record<string, string>> = { n: '\n', t: '\t', r: '\r', b: '\b', f: '\f' }

export function unsupported(feature: string, hint?: string): DbError {
  return new DbError('feature_not_supported', `${feature} is not supported in a graph query`, { hint })
}

export function tooComplex(cause: string): DbError {
  return new DbError('statement_too_complex', `graph query ${cause}`, {
    hint: 'Pass long lists as parameters, or split the query.',
  })
}

function syntaxError(message: string, at: number): DbError {
  return new DbError('syntax_error', `syntax error at character ${at + 1} of the graph query: ${message}`)
}

function unquote(literal: string, at: number): string {
  return literal.slice(1, -1).replace(/\\(u(?!0000)[\da-fA-F]{4}|[\s\S])/g, (_, code: string) => {
    if (code.length > 1) return String.fromCharCode(Number.parseInt(code.slice(1), 16))
    if (`\\'"`.includes(code)) return code
    if (escapes[code] === undefined) throw syntaxError(`invalid escape \\${code}`, at)
    return escapes[code]
  })
}

function tokenAt(source: string, start: number): Token {
  for (const [kind, form] of forms) {
    form.lastIndex = start
    let text = form.exec(source)?.[0]
    if (text === undefined) continue
    if (kind === 'string') text = unquote(text, start)
    if (kind === 'name') text = text.slice(1, -1).replaceAll('``', '`')
    return { kind, text, start, end: form.lastIndex }
  }
  const opens = `'"\`/`.includes(source[start])
  throw syntaxError(opens ? 'unterminated string, name or comment' : `unexpected "${source[start]}"`, start)
}

export class Tokens {
  readonly #source: string
  readonly #tokens: Token[] = []
  #at = 0

  constructor(source: string) {
    if (source.length > maxCharacters) throw tooComplex(`is longer than ${maxCharacters} characters`)
    this.#source = source
    for (let at = 0; at < source.length;) {
      blank.lastIndex = at
      if (blank.test(source)) at = blank.lastIndex
      else at = this.#tokens[this.#tokens.push(tokenAt(source, at)) - 1].end
    }
    this.#tokens.push({ kind: 'end', text: '', start: source.length, end: source.length })
  }

  peek(ahead = 0): Token {
    return this.#tokens[Math.min(this.#at + ahead, this.#tokens.length - 1)]
  }

  next(): Token {
    const token = this.peek()
    if (token.kind !== 'end') this.#at++
    return token
  }

  /** Tests for a symbol, or for a keyword given in upper case. */
  sees(text: string, ahead = 0): boolean {
    const token = this.peek(ahead)
    return (token.kind === 'symbol' || token.kind === 'word') && token.text.toUpperCase() === text
  }

  seesName(ahead = 0): boolean {
    return this.peek(ahead).kind === 'word' || this.peek(ahead).kind === 'name'
  }

  /** Consumes the whole sequence, or nothing. */
  accept(...texts: string[]): boolean {
    if (!texts.every((text, i) => this.sees(text, i))) return false
    this.#at += texts.length
    return true
  }

  expect(text: string): void {
    if (!this.accept(text)) throw this.expected(`"${text}"`)
  }

  name(): string {
    if (!this.seesName()) throw this.expected('a name')
    return this.next().text
  }

  /** Reads one or more items separated by commas. */
  list<T>(item: () => T): T[] {
    const items = [item()]
    while (this.accept(',')) items.push(item())
    return items
  }

  /** Returns the source text from `first` through the last consumed token. */
  since(first: Token): string {
    return this.#source.slice(first.start, this.#tokens[this.#at - 1].end)
  }

  expected(wanted: string): DbError {
    const { kind, text, start } = this.peek()
    return syntaxError(`expected ${wanted}, found ${kind === 'end' ? 'the end' : `"${text.slice(0, 40)}"`}`, start)
  }
}
