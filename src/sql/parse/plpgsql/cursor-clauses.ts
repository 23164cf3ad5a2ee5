/** Cursors as PL/pgSQL writes them: what declares one, and what OPEN, FETCH and loops say of it. */
import { DbError } from '../../../base/index.ts'
import { beginning, identifier, namePattern, scan, splitTop, splitWord } from './clauses.ts'

/** A cursor that is declared with its query. Its arguments are variables of the query. */
export interface BoundCursor {
  readonly name: string
  readonly scroll: boolean | undefined
  readonly args: readonly { readonly name: string; readonly type: string }[]
  readonly query: string
}

/** Where FETCH and MOVE go, as the parse tree of SQL has it; `count` is an expression. */
export interface Movement {
  readonly direction: string
  readonly count: string | undefined
  readonly howMany: number
  /** Several rows may be on the way. */
  readonly several: boolean
}

const everything = 0x7fffffff

export function scrolling(no: string | undefined, scroll: string | undefined): boolean | undefined {
  return scroll === undefined ? undefined : no === undefined
}

/** "name [NO SCROLL] CURSOR [(arguments)] FOR query"; undefined when it declares something else. */
export function boundCursor(text: string): BoundCursor | undefined {
  const m = beginning`(${namePattern})\s+(?:(no\s+)?(scroll)\s+)?cursor\b`.exec(text)
  if (m === null) return undefined
  const rest = text.slice(m[0].length)
  const at = scan(rest, 0, /^(for|is)\b/i)
  if (at < 0) throw new DbError('syntax_error', `syntax error in DECLARE: "${text}"`)
  const list = rest.slice(0, at).trim()
  const args = list === '' ? [] : splitTop(list.slice(1, -1)).map(argument)
  const query = rest.slice(at).replace(/^\w+\s*/, '')
  return { name: identifier(m[1]), scroll: scrolling(m[2], m[3]), args, query }
}

function argument(text: string): { name: string; type: string } {
  const m = beginning`(${namePattern})\s+([\s\S]+)$`.exec(text)
  if (m === null) throw new DbError('syntax_error', `syntax error at or near "${text}"`)
  return { name: identifier(m[1]), type: m[2] }
}

/** The values that a cursor is opened with, in the order of its arguments. @param text "(…)", or empty */
export function givenArguments(cursor: BoundCursor, text: string): string[] {
  const wrong = (what: string) => new DbError('syntax_error', what)
  const { name, args } = cursor
  if (text === '') {
    if (args.length > 0) throw wrong(`cursor "${name}" has arguments`)
    return []
  }
  if (!text.startsWith('(')) throw wrong(`syntax error at or near "${/^\w+|^./.exec(text)![0]}"`)
  if (args.length === 0) throw wrong(`cursor "${name}" has no arguments`)
  const given = splitTop(text.slice(1, -1))
  if (given.length > args.length) throw wrong(`too many arguments for cursor "${name}"`)
  const out: string[] = []
  given.forEach((part, i) => {
    const named = beginning`(${namePattern})\s*(?::=|=>)\s*([\s\S]+)$`.exec(part)
    const at = named === null ? i : args.findIndex((a) => a.name === identifier(named[1]))
    if (at < 0) throw wrong(`cursor "${name}" has no argument named "${identifier(named![1])}"`)
    if (out[at] !== undefined)
      throw wrong(`value for parameter "${args[at].name}" of cursor "${name}" specified more than once`)
    out[at] = named === null ? part : named[2]
  })
  if (given.length < args.length) throw wrong(`not enough arguments for cursor "${name}"`)
  return out
}

const fixed: Readonly<Record<string, readonly [direction: string, howMany: number]>> = {
  next: ['FETCH_FORWARD', 1],
  prior: ['FETCH_BACKWARD', 1],
  first: ['FETCH_ABSOLUTE', 1],
  last: ['FETCH_ABSOLUTE', -1],
  all: ['FETCH_FORWARD', everything],
}

/** What stands between FETCH or MOVE and INTO: a direction and a cursor's name. */
export function movement(text: string): { readonly cursor: string; readonly move: Movement } {
  const parts = splitWord(text, 'from') ?? splitWord(text, 'in')
  const way = parts === undefined ? '' : parts[0].toLowerCase()
  const cursor = identifier(parts === undefined ? text : parts[1])
  const to = (direction: string, howMany: number, count?: string, several = false) => ({
    cursor,
    move: { direction, howMany, count, several },
  })
  if (way === '') return to('FETCH_FORWARD', 1)
  if (way in fixed) return to(...fixed[way], undefined, way === 'all')
  const m = /^(forward|backward|absolute|relative)\b\s*([\s\S]*)$/i.exec(parts![0])
  if (m === null) return to('FETCH_FORWARD', 1, parts![0], true)
  const direction = `FETCH_${m[1].toUpperCase()}`
  if (m[2] === '') return to(direction, 1)
  const several = /^(for|back)/i.test(m[1])
  return /^all$/i.test(m[2]) ? to(direction, everything, undefined, true) : to(direction, 1, m[2], several)
}
