/**
 * Quoting of identifiers and literals: quote_ident, quote_literal, quote_nullable.
 *
 * Not here: format() (text-format.ts).
 */

import pgKeywords from '../../catalog/data/pg_keywords.json' with { type: 'json' }
import { catalogCells } from '../../types/catalog-table.ts'
import type { TypeContext } from '../../types/type.ts'
import { replaceText } from './text-builder.ts'

/** Words that need quotes as identifiers: all keywords but the unreserved ones, and the one that PostgreSQL 16 reserves. */
const keywords = new Set(['system_user'])
for (const line of pgKeywords.rows) {
  const [word, category] = catalogCells(line)
  if (category !== 'U') keywords.add(word!)
}

let quotesAll = false

/** Runs synchronous code that writes names for a user, under the session's quote_all_identifiers. */
export function withQuoting<T>({ quotesAllIdentifiers = false }: TypeContext, write: () => T): T {
  const before = quotesAll
  quotesAll = quotesAllIdentifiers
  try {
    return write()
  } finally {
    quotesAll = before
  }
}

/** Whether a name that is no keyword can stand without quotes. */
export const isBareName = (name: string): boolean => !quotesAll && /^[a-z_][a-z0-9_]*$/.test(name)

export function quoteIdentifier(name: string): string {
  return isBareName(name) && !keywords.has(name) ? name : `"${replaceText(name, '"', '""')}"`
}

/** With backslashes it becomes an escape string, E'…'. */
export function quoteLiteral(text: string): string {
  if (!/['\\]/.test(text)) return `'${text}'`
  const body = replaceText(replaceText(text, "'", "''"), '\\', '\\\\')
  return text.includes('\\') ? `E'${body}'` : `'${body}'`
}
