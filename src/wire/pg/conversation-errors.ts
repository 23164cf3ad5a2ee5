/** The errors that a conversation raises itself, and those that end it. */
import { DbError } from '../../base/index.ts'

/** Errors that end the session whatever it was doing. */
export const fatal: ReadonlySet<string> = new Set([
  'admin_shutdown',
  'crash_shutdown',
  'database_dropped',
  'idle_in_transaction_session_timeout',
  'idle_session_timeout',
  'transaction_timeout',
])

export class Shutdown extends DbError {}

export const shutdown = (): DbError =>
  new Shutdown('admin_shutdown', 'terminating connection due to administrator command')

export function noStatement(name: string): never {
  const which = name === '' ? 'unnamed prepared statement' : `prepared statement "${name}"`
  throw new DbError('invalid_sql_statement_name', `${which} does not exist`)
}

export function noPortal(name: string): never {
  throw new DbError('invalid_cursor_name', `portal "${name}" does not exist`)
}

export function noFunctionCalls(): never {
  throw new DbError('feature_not_supported', 'function calls of the fast-path interface are not supported', {
    hint: 'Call the function in a SELECT.',
  })
}
