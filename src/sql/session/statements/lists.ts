/**
 * Statements that differ in the length of an IN list or of VALUES share a plan. A lexer finds long lists whose items differ
 * only in their values (parameters, or literals in a statement without parameters), and cuts each down to two items:
 *
 *   INSERT INTO t VALUES ($1, $2), ($3, $4), … ($99, $100)      template    INSERT INTO t VALUES ($1, $2), ($3, $4)
 *
 * Only the template is parsed and bound. Each list in its bound query then becomes arrays, which are parameters. If any
 * step fails, the statement is bound as it stands, which also raises its errors.
 */

import { knobs } from '../../../base/index.ts'
import { contains } from '../../bind/function-call.ts'
import { mapChildren } from '../../bind/scope.ts'
import { emptyQuery } from '../../bind/select.ts'
import { unnestFunction } from '../../plan/joins/from-problem.ts'
import { columnsRead } from '../../plan/unread-columns.ts'
import type { ArrayExpr, Entry, Expr, Query } from '../../query.ts'
import { recordOid } from '../../types/oids.ts'
import type { Type, TypeLookup } from '../../types/type.ts'
import { isWord, liftable } from './literals.ts'

export interface List {
  /** Values in an item. */
  readonly width: number
  /** For the values of the template's two items: their parameter numbers, or the byte offsets of their literals. */
  readonly marks: readonly number[]
  /** Item by item: the index of the client's parameter, or a literal's text. */
  readonly values: readonly (number | string | null)[]
}

export interface Lists {
  readonly template: string
  /** The template with the kinds of its lists' literals in their place. */
  readonly shape: string
  readonly lists: readonly List[]
  /** For each parameter of the template, the index of the client's. Empty if the values are literals. */
  readonly parameters: readonly number[]
}

/** A parameter or a literal. Literals of different kinds have different types. */
interface Token {
  readonly kind: 'parameter' | 'string' | 'int4' | 'int8' | 'numeric' | 'other'
  readonly value: number | string | null
  readonly start: number
  readonly end: number
}

const [dollar, quote, doubleQuote, open, close, comma] = [...'$\'"(),'].map((c) => c.charCodeAt(0))
const isDigit = (c: number): boolean => c >= 48 && c <= 57
const listStart = /in\s*\(\s*|values\s*(?=\()/iy
const separator = /\s*,\s*/y
const listEnd = /\s*\)/y

function matchAt(pattern: RegExp, text: string, at: number): string | undefined {
  pattern.lastIndex = at
  return pattern.exec(text)?.[0]
}

/** Returns undefined at a comment, an escape string, a dollar quote or an unterminated quote. */
function tokenAt(text: string, start: number): Token | undefined {
  const c = text.charCodeAt(start)
  let end = start + 1
  if (c === quote || c === doubleQuote) {
    do end = text.indexOf(text[start], end) + 2
    while (end > 1 && text.charCodeAt(end - 1) === c)
    if (end === 1) return undefined
    const value = text.slice(start + 1, end - 2).replaceAll("''", "'")
    return { kind: c === quote ? 'string' : 'other', value, start, end: end - 1 }
  }
  if (c === dollar || isDigit(c)) {
    while (isDigit(text.charCodeAt(end)) || text[end] === '.') end++
    const value = text.slice(c === dollar ? start + 1 : start, end)
    if (isWord(text.charCodeAt(end)) || value === '') return undefined
    if (c === dollar) return { kind: 'parameter', value: Number(value) - 1, start, end }
    const isPlain = value.length === 1 || value[0] !== '0' || value[1] === '.'
    const integer = value.length < 10 ? 'int4' : value.length > 10 && value.length < 19 ? 'int8' : 'other'
    return { kind: !isPlain ? 'other' : value.includes('.') ? 'numeric' : integer, value, start, end }
  }
  if (isWord(c)) {
    while (isWord(text.charCodeAt(end)) || isDigit(text.charCodeAt(end))) end++
    if (text.charCodeAt(end) === quote) return undefined
  } else if (text.startsWith('--', start) || text.startsWith('/*', start) || c === 92) return undefined
  return { kind: 'other', value: null, start, end }
}

/** A list's first item: its values, and the texts around them. */
interface Pattern {
  readonly values: readonly Token[]
  readonly gaps: readonly string[]
  /** For each value, whether it is a whole item of IN or cell of VALUES. Other items may have NULL or a sign there. */
  readonly alone: readonly boolean[]
}

function patternAt(text: string, start: number, isRow: boolean, hasParameters: boolean): Pattern | undefined {
  const values: Token[] = []
  const gaps: string[] = []
  const alone: boolean[] = []
  let from = start
  let at = start
  for (let depth = 0; ;) {
    const c = text.charCodeAt(at)
    if (depth === 0 && (isRow ? at > start : c === comma || c === close)) break
    const token = at < text.length ? tokenAt(text, at) : undefined
    if (token === undefined) return undefined
    if (c === open || text[at] === '[') depth++
    else if (c === close || text[at] === ']') depth--
    else if (hasParameters ? token.kind === 'parameter' : token.kind !== 'other') {
      const gap = text.slice(from, at)
      const isFirst = isRow ? /[(,]$/.test(gap.trimEnd()) : at === start
      alone.push(!hasParameters && depth === Number(isRow) && isFirst && /[,)]/.test(text[token.end] ?? ''))
      values.push(token)
      gaps.push(gap)
      from = token.end
    }
    at = token.end
  }
  return values.length === 0 ? undefined : { values, gaps: [...gaps, text.slice(from, at)], alone }
}

/** Adds the values of an item that fits the pattern. Returns its end, or -1. */
function readItem(text: string, start: number, { values, gaps, alone }: Pattern, out: Token['value'][]): number {
  let at = start
  for (let i = 0; ; i++) {
    if (!text.startsWith(gaps[i], at)) return -1
    at += gaps[i].length
    if (i === values.length) return at
    const isSigned = alone[i] && text[at] === '-' && values[i].kind !== 'string' && text[at + 1] !== '0'
    const token = tokenAt(text, isSigned ? at + 1 : at)
    if (token?.kind === values[i].kind) out.push(isSigned ? `-${token.value}` : token.value)
    else if (token !== undefined && alone[i] && text.slice(at, token.end).toLowerCase() === 'null') out.push(null)
    else return -1
    at = token.end
  }
}

function listAt(text: string, start: number, isRow: boolean, hasParameters: boolean) {
  const pattern = patternAt(text, start, isRow, hasParameters)
  if (pattern === undefined || (!isRow && pattern.values.length > 1)) return undefined
  const values: Token['value'][] = []
  let end = readItem(text, start, pattern, values)
  while (end >= 0) {
    const between = matchAt(separator, text, end)
    if (between === undefined) break
    end = readItem(text, end + between.length, pattern, values)
  }
  if (end < 0 || values.length < knobs.minTemplateListItems * pattern.values.length) return undefined
  return isRow || matchAt(listEnd, text, end) ? { pattern, values, end } : undefined
}

/** Returns undefined unless the text has long lists, and its parameters are $1, $2, … in this order. */
export function findLists(text: string): Lists | undefined {
  if (
    text.length < 3 * knobs.minTemplateListItems ||
    text.length > knobs.maxTemplateTextLength ||
    !/\b(in|values)\s*\(/i.test(text)
  )
    return undefined
  const hasParameters = /\$1\b/.test(text)
  const lists: List[] = []
  const parameters: number[] = []
  let template = ''
  let shape = ''
  const add = (own: string, shown = own): void => {
    template += own
    shape += shown
  }
  let from = 0
  let expected = 0
  let attempts = 0
  for (let at = 0; at < text.length;) {
    const token = tokenAt(text, at)
    if (token === undefined) return undefined
    if (token.kind === 'parameter') {
      if (!hasParameters || token.value !== expected) return undefined
      add(`${text.slice(from, at)}$${parameters.push(expected++)}`)
      from = token.end
    }
    const keyword = isWord(text.charCodeAt(at)) ? matchAt(listStart, text, at) : undefined
    // Nested lists would be read again for each level.
    if (keyword !== undefined && ++attempts > knobs.minTemplateListItems) return undefined
    const found = keyword && listAt(text, at + keyword.length, /^v/i.test(keyword), hasParameters)
    if (found) {
      const { pattern, values } = found
      if (hasParameters && values.some((value, i) => value !== expected + i)) return undefined
      add(text.slice(from, at + keyword.length))
      const marks = [0, 1].flatMap((item) => {
        add(item === 0 ? '' : ', ')
        const own = pattern.values.map(({ kind, start, end }, i) => {
          add(pattern.gaps[i])
          const mark = hasParameters ? parameters.push(expected + i) : Buffer.byteLength(template)
          add(kind === 'parameter' ? `$${mark}` : text.slice(start, end), `\0${kind}`)
          return mark
        })
        add(pattern.gaps.at(-1)!)
        return own
      })
      lists.push({ width: pattern.values.length, marks, values })
      if (hasParameters) expected += values.length
      from = found.end
    }
    at = found ? found.end : token.end
  }
  add(text.slice(from))
  return lists.length === 0 || hasParameters !== expected > 0 ? undefined : { template, shape, lists, parameters }
}

/** The type of one value in the items of a list. */
export interface ListColumn {
  readonly type: Type
  readonly typmod: number
}

/** These are matched with equal expressions elsewhere in the query, which a template cannot tell. */
const matchedClauses = new Set(['groupBy', 'orderBy', 'distinct', 'windows', 'rewritten'])

/**
 * Replaces the lists of a bound template by array parameters, which follow its own: one for each column of each list.
 * Returns undefined if a list has not reached the query as one array or VALUES.
 */
export function liftLists(
  query: Query,
  { lists, parameters }: Lists,
  types: TypeLookup,
): { query: Query; columns: ListColumn[][] } | undefined {
  const columns: ListColumn[][] = lists.map(() => [])
  const markOf = (e: Expr): number | undefined =>
    parameters.length > 0 ? (e.kind === 'param' ? e.number : undefined) : e.kind === 'const' ? e.at : undefined
  const listOf = (e: Expr): number => lists.findIndex(({ marks }) => marks.includes(markOf(e)!))
  let failed = false

  /** Returns the first item with its values replaced, and their arrays. Returns undefined if it is of no list. */
  const lift = (item: readonly Expr[], replace: (value: Expr, column: number) => Expr) => {
    const arrays: Expr[] = []
    const visit = (e: Expr): Expr => {
      const list = listOf(e)
      if (list < 0) return mapChildren(e, visit)
      const column = lists[list].marks.indexOf(markOf(e)!)
      const type = types.type(e.type)
      const isAsWritten = e.kind !== 'const' || (liftable(e, types) && e.text === lists[list].values[column])
      failed ||= !isAsWritten || type.array === 0 || type.category === 'A' || type.oid === recordOid
      const number = parameters.length + lists.slice(0, list).reduce((n, { width }) => n + width, 0) + column + 1
      columns[list][column] = { type, typmod: e.typmod }
      arrays[column] = { kind: 'param', number, type: type.array, typmod: -1 }
      return replace(e, column)
    }
    const exprs = item.map(visit)
    if (arrays.length === 0) return undefined
    failed ||= item.some((e) => (['var', 'sublink', 'agg', 'window'] as const).some((kind) => contains(e, kind)))
    return { exprs, arrays }
  }

  const liftArray = ({ items: [item], type }: ArrayExpr): Expr | undefined => {
    const lifted = lift([item], (e) => ({ kind: 'casevalue', type: e.type, typmod: e.typmod }))
    if (lifted === undefined) return undefined
    const [[each], [arg]] = [lifted.exprs, lifted.arrays]
    // These have a 'casevalue' of their own.
    failed ||= (['case', 'chain', 'arraycoerce'] as const).some((kind) => contains(item, kind))
    return each.kind === 'casevalue' ? arg : { kind: 'arraycoerce', arg, each, form: 'implicit', type, typmod: -1 }
  }

  const liftValues = ({ rows, ...entry }: Entry & { kind: 'values' }): Entry | undefined => {
    const read: Expr[] = []
    const lifted = lift(
      rows[0],
      ({ type, typmod }, i) => (read[i] = { kind: 'var', up: 0, entry: 0, column: i + 1, type, typmod }),
    )
    return lifted && { ...entry, kind: 'subquery', query: unnested(lifted.arrays, read, lifted.exprs) }
  }

  const walk = (tree: unknown, isMatched: boolean): unknown => {
    if (typeof tree !== 'object' || tree === null) return tree
    if (Array.isArray(tree)) return tree.map((item) => walk(item, isMatched))
    const node = tree as Expr | Entry
    if (node.kind === 'anyall' && node.inList && !isMatched) {
      const right = mapArray(node.right, liftArray)
      if (right !== undefined) return { ...node, left: walk(node.left, isMatched), right }
    }
    const values = node.kind === 'values' && !isMatched && node.rows.length === 2 ? liftValues(node) : undefined
    if (values !== undefined) return values
    failed ||= listOf(node as Expr) >= 0
    return Object.fromEntries(
      Object.entries('modify' in tree ? withoutUnreadCells(tree as Query) : node).map(([key, value]) => [
        key,
        walk(value, isMatched || matchedClauses.has(key)),
      ]),
    )
  }
  const lifted = walk(query, false) as Query
  failed ||= lists.some(({ width }, i) => Object.keys(columns[i]).length !== width)
  return failed ? undefined : { query: lifted, columns }
}

/** Replaces the cells that an INSERT does not read by NULL. As targets of a subquery, volatile defaults would run twice. */
function withoutUnreadCells(query: Query): Query {
  if (query.command !== 'insert') return query
  const entries = query.entries.map((source, at) => {
    if (source.kind !== 'subquery' || source.query.orderBy.length > 0) return source
    const read = columnsRead(query)[at]
    const cell = (e: Expr, i: number): Expr =>
      read.has(i + 1) ? e : { kind: 'const', text: undefined, type: e.type, typmod: e.typmod }
    const lists = source.query.entries.map((entry) =>
      entry.kind === 'values' ? { ...entry, rows: entry.rows.map((row) => row.map(cell)) } : entry,
    )
    return { ...source, query: { ...source.query, entries: lists } }
  })
  return { ...query, entries }
}

/** Maps the array of an IN list, below the casts that the operator needs. */
function mapArray(e: Expr, map: (array: ArrayExpr) => Expr | undefined): Expr | undefined {
  if (e.kind === 'array') return e.items.length === 2 ? map(e) : undefined
  if (e.kind !== 'relabel' && e.kind !== 'arraycoerce') return undefined
  const arg = mapArray(e.arg, map)
  return arg && { ...e, arg }
}

/** SELECT targets FROM unnest(arrays). */
function unnested(arrays: readonly Expr[], read: readonly Expr[], targets: readonly Expr[]): Query {
  const columns = read.map(({ type, typmod }, i) => ({ name: `column${i + 1}`, type, typmod }))
  const functions = columns.map((column, i) => {
    const call: Expr = { kind: 'srf', func: unnestFunction, args: [arrays[i]], type: column.type, typmod: -1 }
    return { call, columns: [column], composite: false }
  })
  return {
    ...emptyQuery(),
    entries: [
      {
        kind: 'function',
        functions,
        columns,
        ordinality: false,
        lateral: false,
        alias: '*VALUES*',
        explicitAlias: false,
      },
    ],
    from: [{ kind: 'entry', entry: 0 }],
    targets: targets.map((expr, i) => ({ expr, name: `column${i + 1}`, junk: false })),
  }
}
