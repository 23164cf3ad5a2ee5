/** Key rotation and its progress. The functions act on the node that the session is connected to, or on all stores of its host. */

import { DbError } from '../../../base/index.ts'
import type { KeyRotation } from '../../../storage/index.ts'
import { readAllStats } from '../../catalog/privileges.ts'
import { suspendFor } from '../../execute/awaited.ts'
import type { CallContext } from '../../session/contexts.ts'
import type { Database } from '../../session/database/database.ts'
import { storeCommand } from '../../session/database/store-commands.ts'
import { sessionFunction } from './session-functions.ts'

function rotationOf({ encryption }: Database): KeyRotation {
  if (encryption !== undefined) return encryption
  throw new DbError('object_not_in_prerequisite_state', 'this node is not encrypted', {
    hint: 'Start it with --key-file and --encrypt-existing.',
  })
}

const rewrapAll = storeCommand('lattice_rotate_master_key', (database) => rotationOf(database).rotateMasterKey())
const rotateAll = storeCommand('lattice_rotate_data_key', (database) => rotationOf(database).rotateDataKey())
const allStatuses = storeCommand('lattice_encryption_status', ({ encryption }) => encryption?.status())

function rotate<T>(session: CallContext, command: (database: Database) => Promise<T[]>): T {
  if (!session.rights.superuser)
    throw new DbError('insufficient_privilege', 'must be superuser to rotate encryption keys')
  return suspendFor(session.running!, command, () => command(session.database))[0]
}

const rotateMasterKey = (session: CallContext): string => rotate(session, rewrapAll)
const rotateDataKey = (session: CallContext): number => rotate(session, rotateAll)

/** Of several stores, it reports one that has not finished, with the files of all. */
function encryptionStatus({ rights, database, running }: CallContext): string {
  if (!rights.superuser && !rights.roles.has(readAllStats))
    throw new DbError('insufficient_privilege', 'permission denied for function lattice_encryption_status', {
      hint: 'Use a superuser or a member of pg_read_all_stats.',
    })
  const all = suspendFor(running!, allStatuses, () => allStatuses(database)).flatMap((one) => one ?? [])
  const status = all.find(({ error }) => error) ?? all.find(({ state }) => state !== 'encrypted') ?? all[0]
  if (status === undefined) return JSON.stringify({ state: 'plaintext' })
  const { state, masterKey, dataKey, cipher, error } = status
  const total = (count: 'filesDone' | 'filesTotal'): number => all.reduce((sum, one) => sum + one[count], 0)
  return JSON.stringify({
    state,
    master_key: masterKey,
    data_key: dataKey,
    cipher,
    files_done: total('filesDone'),
    files_total: total('filesTotal'),
    error,
  })
}

export function registerEncryptionFunctions(): void {
  sessionFunction('lattice_rotate_master_key', rotateMasterKey)
  sessionFunction('lattice_rotate_data_key', rotateDataKey)
  sessionFunction('lattice_encryption_status', encryptionStatus)
}
