/** Prepared statements in the form in which they move between threads. */
import type { Prepared } from '../../sql/session-api.ts'
import type { StatementDefinition } from './protocol.ts'

export function definitionOf({ text, parameterTypes, fields }: Prepared): StatementDefinition {
  const columns = JSON.stringify(fields?.map(({ name, type }) => [name, type.oid]) ?? null)
  return { text, types: parameterTypes.map(({ oid }) => oid), columns }
}
