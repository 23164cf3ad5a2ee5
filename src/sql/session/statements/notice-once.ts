/** What functions have to say is said once a statement, however often they are called. */
import type { TypeContext } from '../../types/type.ts'
import type { CatalogAccess, Notices } from '../contexts.ts'

export function toldOnce(session: CatalogAccess & Notices): TypeContext['notice'] {
  let statement = -1
  const told = new Set<string>()
  return (message, fields) => {
    const { statementMicros } = session.types
    if (statement !== statementMicros) told.clear()
    statement = statementMicros
    if (told.has(message)) return
    told.add(message)
    session.notice(message, 'NOTICE', fields)
  }
}
