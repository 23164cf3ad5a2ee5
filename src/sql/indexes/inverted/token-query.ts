/** Boolean queries over the tokens of an inverted index, and their derivation from a tsquery. */
import { knobs } from '../../../base/index.ts'
import type { QueryNode } from '../../types/string/tsquery.ts'
import { entryToken, isWholeToken } from './tokens.ts'

export type TokenQuery =
  | { readonly kind: 'token' | 'prefix'; readonly token: string; readonly isEveryRow?: true }
  | { readonly kind: 'any'; readonly parts: readonly TokenQuery[] }
  | { readonly kind: 'all'; readonly parts: readonly TokenQuery[]; readonly without: readonly TokenQuery[] }

export interface TokenSearch {
  /** Finds every row that satisfies the condition. */
  readonly query: TokenQuery
  /** It finds no others. */
  readonly isExact: boolean
}

export const noRows: TokenSearch = { query: { kind: 'any', parts: [] }, isExact: true }

/** Every row whose value is not NULL has the empty token. */
export function everyRow(column: number): TokenSearch {
  return { query: { kind: 'token', token: entryToken('', column), isEveryRow: true }, isExact: false }
}

export function isEveryRow({ query }: TokenSearch): boolean {
  return 'isEveryRow' in query
}

export function withToken(token: string, column: number, kind: 'token' | 'prefix' = 'token'): TokenSearch {
  return { query: { kind, token: entryToken(token, column) }, isExact: isWholeToken(token) }
}

export function anyOf(parts: readonly TokenSearch[], column: number): TokenSearch {
  if (parts.length === 1) return parts[0]
  if (parts.length > knobs.maxTokenAlternatives || parts.some(isEveryRow)) return everyRow(column)
  return {
    query: { kind: 'any', parts: parts.map((part) => part.query) },
    isExact: parts.every((part) => part.isExact),
  }
}

/** @param excluded rows that one of these finds do not satisfy the condition, if it is exact */
export function allOf(
  required: readonly TokenSearch[],
  column: number,
  excluded: readonly TokenSearch[] = [],
): TokenSearch {
  const parts = required.filter((part) => !isEveryRow(part)).slice(0, knobs.maxRequiredTokens)
  const without = excluded
    .filter(({ query, isExact }) => isExact && query.kind !== 'prefix')
    .slice(0, knobs.maxRequiredTokens)
  const isExact =
    parts.length === required.length &&
    without.length === excluded.length &&
    parts.every((part) => part.isExact && (part.query.kind !== 'prefix' || parts.length === 1))
  const queries = (parts.length > 0 ? parts : [everyRow(column)]).map((part) => part.query)
  if (queries.length === 1 && without.length === 0) return { query: queries[0], isExact }
  return { query: { kind: 'all', parts: queries, without: without.map((part) => part.query) }, isExact }
}

export function lossy({ query }: TokenSearch): TokenSearch {
  return { query, isExact: false }
}

/** @param inPhrase a negation there denies a position, and not the word */
export function textSearch(node: QueryNode, column: number, inPhrase = false): TokenSearch {
  if (node.kind === 'word') {
    const search = withToken(node.text, column, node.prefix ? 'prefix' : 'token')
    return node.weights === 0 ? search : lossy(search)
  }
  const isPositional = inPhrase || node.kind === 'phrase'
  const sub = (part: QueryNode): TokenSearch => textSearch(part, column, isPositional)
  const operands = node.kind === 'not' ? [node] : operandsOf(node)
  if (node.kind === 'or') return anyOf(operands.map(sub), column)
  const required = operands.filter((part) => part.kind !== 'not').map(sub)
  if (isPositional) return lossy(allOf(required, column))
  return allOf(
    required,
    column,
    operands.flatMap((part) => (part.kind === 'not' ? [sub(part.arg)] : [])),
  )
}

/** Flattens a chain of one operator. */
function operandsOf(root: QueryNode): QueryNode[] {
  const operands: QueryNode[] = []
  for (const open = [root]; open.length > 0;) {
    const node = open.pop()!
    if (node.kind === root.kind && 'left' in node) open.push(node.right, node.left)
    else operands.push(node)
  }
  return operands
}
