/** Key rotation and its progress. The functions act on the node that the session is connected to. */

import { DbError } from '../../../base/index.ts'
import type { KeyRotation } from '../../../storage/index.ts'
import { readAllStats } from '../../catalog/privileges.ts'
import { suspendFor } from '../../execute/awaited.ts'
import type { Session } from '../../session/session.ts'
import { sessionFunction } from './session-functions.ts'

function rotationOf({ rights, database }: Session): KeyRotation {
  if (!rights.superuser) throw new DbError('insufficient_privilege', 'must be superuser to rotate encryption keys')
  if (database.encryption !== undefined) return database.encryption
  throw new DbError('object_not_in_prerequisite_state', 'this node is not encrypted', {
    hint: 'Start it with --key-file and --encrypt-existing.',
  })
}

function rotateMasterKey(session: Session): string {
  const rotation = rotationOf(session)
  return suspendFor(session.running!, rotateMasterKey, () => rotation.rotateMasterKey())
}

function rotateDataKey(session: Session): number {
  const rotation = rotationOf(session)
  return suspendFor(session.running!, rotateDataKey, () => rotation.rotateDataKey())
}

function encryptionStatus({ rights, database }: Session): string {
  if (!rights.superuser && !rights.roles.has(readAllStats))
    throw new DbError('insufficient_privilege', 'permission denied for function lattice_encryption_status', {
      hint: 'Use a superuser or a member of pg_read_all_stats.',
    })
  const status = database.encryption?.status()
  if (status === undefined) return JSON.stringify({ state: 'plaintext' })
  const { state, masterKey, dataKey, filesDone, filesTotal, error } = status
  return JSON.stringify({
    state,
    master_key: masterKey,
    data_key: dataKey,
    files_done: filesDone,
    files_total: filesTotal,
    error,
  })
}

let registered = false

export function registerEncryptionFunctions(): void {
  if (registered) return
  registered = true
  sessionFunction('lattice_rotate_master_key', rotateMasterKey)
  sessionFunction('lattice_rotate_data_key', rotateDataKey)
  sessionFunction('lattice_encryption_status', encryptionStatus)
}
