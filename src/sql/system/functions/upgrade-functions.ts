/** `lattice_finalize_upgrade()`, which ends a rolling upgrade. */
import { DbError, formats } from '../../../base/index.ts'
import { suspendFor } from '../../execute/awaited.ts'
import type { CallContext } from '../../session/contexts.ts'
import { sessionFunction } from './session-functions.ts'

function finalizeUpgrade(session: CallContext): number {
  if (!session.rights.superuser) throw new DbError('insufficient_privilege', 'must be superuser to finalize an upgrade')
  const { cluster } = session.database
  if (cluster === undefined) return formats.cluster.current
  return suspendFor(session.running!, finalizeUpgrade, () => cluster.finalizeUpgrade())
}

export function registerUpgradeFunctions(): void {
  sessionFunction('lattice_finalize_upgrade', finalizeUpgrade)
}
