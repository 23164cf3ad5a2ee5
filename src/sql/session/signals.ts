/** The privilege check and the error for cancelling or terminating another session. */
import { DbError } from '../../base/index.ts'
import type { CatalogAccess } from './contexts.ts'

export function cancelledByUser(): DbError {
  return new DbError('query_canceled', 'canceling statement due to user request')
}

export function terminated(): DbError {
  return new DbError('admin_shutdown', 'terminating connection due to administrator command')
}

/** Raises insufficient_privilege unless the session may do that to those of the role. */
export function requireSignal(
  s: Pick<CatalogAccess, 'catalog' | 'rights'>,
  role: number,
  doing: 'cancel' | 'terminate',
): void {
  if (s.rights.superuser) return
  const [what, whose] =
    doing === 'cancel' ? ['cancel', 'query is being canceled'] : ['terminate', 'process is being terminated']
  if (s.catalog.role(role)?.superuser === true)
    throw new DbError(
      'insufficient_privilege',
      `must be a superuser to ${what} superuser ${doing === 'cancel' ? 'query' : 'process'}`,
    )
  if (!s.rights.roles.has(role) && !s.rights.roles.has(signalBackend))
    throw new DbError(
      'insufficient_privilege',
      `must be a member of the role whose ${whose} or member of pg_signal_backend`,
    )
}

/** pg_signal_backend, whose members may. */
const signalBackend = 4200
