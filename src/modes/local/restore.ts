/** Restores local tables from a backup. Each copy gets a new event database, because the original's outlasts DROP TABLE. */
import { applyEventEntries, readSteps } from '../../backup/index.ts'
import { awaited } from '../../sql/execute/awaited.ts'
import type { TableRestorer } from '../../sql/methods/table-restorer.ts'
import { claimEventDatabase } from './event-owners.ts'
import { groupedTable } from './group-view.ts'
import { requireLocal } from './local-session.ts'
import { isContinuousView, storeName } from './local-table.ts'

export const localRestore: TableRestorer['restore'] = {
  companions: (table, backup) =>
    [...backup.relations()].filter((r) => isContinuousView(r) && groupedTable(r.view!, backup).oid === table.oid),
  *define(session, table, schemas) {
    const stores = yield* awaited(session, requireLocal({ session }).tables.databases())
    const isTaken = (name: string) => stores.registered().has(name) || session.catalog.eventDatabaseNamed(name)
    const usual = storeName(schemas, { ...table, eventView: undefined })
    let name = usual
    while (isTaken(name)) name = `${usual.slice(0, 50)}-${session.newOid()}`
    yield* claimEventDatabase(session, name, table)
    return { ...table, eventView: name }
  },
  *copyRows(session, { repository, plan, backup, relations, progress }) {
    const stores = yield* awaited(session, requireLocal({ session }).tables.databases())
    const copies = Map.groupBy(relations, ({ oid }) => storeName(backup, backup.relationOf(oid)))
    const targets = (name: string) => copies.get(name)?.map((table) => storeName(backup, table)) ?? []
    const copy = async () => {
      for await (const { bytes, until } of readSteps(repository, plan.steps, ['events'])) {
        await applyEventEntries(stores, bytes, until, targets)
        await progress(0)
      }
    }
    yield* awaited(session, copy())
  },
}

/** A continuous view is computed again from the restored events of its table. */
export const continuousRestore: TableRestorer['restore'] = {
  companions: (view, backup) => [groupedTable(view.view!, backup)],
}
