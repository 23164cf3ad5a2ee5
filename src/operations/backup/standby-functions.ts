/** The SQL functions and the view of a standby (docs/operating/standby.md). */
import { DbError } from '../../base/index.ts'
import { suspendFor } from '../../sql/execute/awaited.ts'
import type { CallContext, CatalogAccess, NodeAccess } from '../../sql/session/contexts.ts'
import { within } from '../../sql/session/database/within.ts'
import { microsTo2000 } from '../../sql/session/type-context.ts'
import { sessionFunction } from '../../sql/system/functions/session-functions.ts'
import { type Cells, define } from '../../sql/system/views/relation.ts'
import { endLsn } from '../../sql/types/commit-lsn.ts'

/** The longest delay of a timer. */
const maxWaitMs = 2 ** 31 - 1

async function promote(session: CallContext, wait: boolean, waitSeconds: number): Promise<boolean> {
  const { standby, inRecovery, io } = session.database
  if (!session.rights.superuser)
    throw new DbError('insufficient_privilege', 'permission denied for function pg_promote', {
      hint: 'Use a superuser.',
    })
  if (!inRecovery)
    throw new DbError('object_not_in_prerequisite_state', 'recovery is not in progress', {
      hint: 'Only a standby can be promoted.',
    })
  if (waitSeconds <= 0) throw new DbError('numeric_value_out_of_range', '"wait_seconds" must be positive')
  const promoted = standby!.promote(session.settings.on('lattice.fence_primary'))
  if (!wait) return true
  const settled = Promise.allSettled([promoted])
  if ((await within(io, Math.min(maxWaitMs, waitSeconds * 1000), settled)) === undefined) return false
  for (const warning of await promoted) session.notice(warning, 'WARNING')
  return true
}

function standbyRows({ database, rights }: CatalogAccess & NodeAccess): Cells[] {
  const status = database.standby?.status()
  if (status === undefined) return []
  const { source, state, currentAsOf, lagSeconds, error } = status
  const locations = rights.superuser ? { source, error } : {}
  return [{ state, current_as_of: currentAsOf - microsTo2000, lag_seconds: lagSeconds, ...locations }]
}

export function registerStandbyFunctions(): void {
  sessionFunction('pg_is_in_recovery', ({ database }) => database.inRecovery)
  sessionFunction('pg_last_xact_replay_timestamp', ({ database }) => {
    const at = database.standby?.lastCommit
    return at === undefined ? null : at - microsTo2000
  })
  for (const name of ['pg_last_wal_receive_lsn', 'pg_last_wal_replay_lsn'])
    sessionFunction(name, ({ database }) => {
      const at = database.standby?.lastCommit
      return at === undefined ? null : endLsn(at)
    })
  sessionFunction('pg_promote', (session, wait = true, waitSeconds = 60) =>
    suspendFor(session.running!, promote, () => promote(session, wait, waitSeconds)),
  )
  define('lattice_standby', standbyRows, 'live')
}
