/** The mark in a table's descriptor that stops its writes, also while no node holds the job's lock. */

import { descriptorKey } from '../../sql/catalog/catalog-store.ts'
import type { RelationDescriptor } from '../../sql/catalog/descriptors.ts'
import { changingMode } from '../../sql/catalog/table-traits.ts'
import type { Writing } from '../../sql/execute/modify/row-writer.ts'
import { modeChangeKind } from '../../sql/methods/table-mover.ts'
import type { DdlContext } from '../../sql/session/contexts.ts'
import { inBackground } from '../../sql/session/database/background.ts'
import { type Database, superuser } from '../../sql/session/database/database.ts'
import { catchUpWith, lockKeys } from '../../sql/session/transaction/table-locks.ts'

/** Sets or removes the job's mark. It takes no table lock, because the job's other transaction has that. */
export function* setFrozen(session: DdlContext, oid: number, job: number, storages: number[] | undefined): Writing {
  const key = descriptorKey(session.databaseOid, 'relation', oid, 0)
  yield* lockKeys(session, [key])
  yield* catchUpWith(session, key)
  const table = session.catalog.relation(oid)
  if (table === undefined) return
  if (storages !== undefined && table.modeChange !== undefined) throw changingMode(table)
  if (storages === undefined && table.modeChange?.job !== job) return
  for (const storage of table.modeChange?.storages ?? []) session.catalogWriter.dropStorage(storage)
  session.change('relation', oid, { ...table, modeChange: storages && { job, storages } })
}

const isFrozen = (table: RelationDescriptor): boolean => table.modeChange !== undefined

/** Backups and standbys have the descriptors but not the jobs. Their tables stay in the old mode. */
export async function thawOrphans(database: Database, stopped: () => boolean): Promise<void> {
  for (const { oid: databaseOid } of database.databases())
    for (const { oid, modeChange } of database.catalog(databaseOid).relationsWhere(isFrozen)) {
      if ((await database.jobs.list()).some((job) => job.id === modeChange!.job && job.kind === modeChangeKind))
        continue
      const background = { database, databaseOid, name: 'mode change cleanup', stopped }
      await inBackground(background, superuser, (session) => setFrozen(session, oid, modeChange!.job, undefined))
    }
}
