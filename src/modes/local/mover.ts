/** How tables enter and leave the local mode. An arriving table gets an empty event database, and a leaving one's stays. */

import { DbError } from '../../base/index.ts'
import { rowsViewName } from '../../events/local-tables/rows-view.ts'
import type { RelationDescriptor } from '../../sql/catalog/descriptors.ts'
import { optionOf, withOption } from '../../sql/catalog/table-traits.ts'
import { awaited } from '../../sql/execute/awaited.ts'
import type { TableMover } from '../../sql/methods/table-mover.ts'
import type { DdlContext } from '../../sql/session/contexts.ts'
import type { SqlArray } from '../../sql/types/container/array.ts'
import { checkLocalTable } from './definition.ts'
import { recordEventOwners } from './event-owners.ts'
import { LocalService } from './local-service.ts'
import { requireLocal } from './local-session.ts'
import { isContinuousView, isMerging, keyColumn, mergeKind, storeName, storeOption } from './local-table.ts'
import type { OpenTable } from './local-tables.ts'
import { RowJson } from './row-json.ts'
import { pageByKey } from './row-source.ts'

export const localMover: TableMover = {
  *withDefaults(session, table) {
    const { tables } = requireLocal({ session })
    const given = optionOf(table, storeOption)
    const wanted =
      given ??
      storeName(session.catalog, table)
        .toLowerCase()
        .replace(/[^a-z0-9_-]/g, '_')
    let name = wanted
    for (
      let n = 2;
      session.catalog.eventDatabaseNamed(name) || !(yield* awaited(session, tables.isUnused(name)));
      n++
    ) {
      if (given !== undefined)
        throw new DbError('duplicate_object', `event database "${given}" already exists`, {
          hint: 'Choose another name, or call lattice_drop_event_database().',
        })
      name = `${wanted.slice(0, 56)}-${n}`
    }
    if (given === undefined && name !== table.name)
      session.notice(`local table "${table.name}" uses the event database "${name}"`, 'WARNING', {
        hint: 'Use that name for sync and HTTP.',
      })
    const key = table.constraints.find(({ type }) => type === 'p')?.columns
    const column = table.columns.find(({ number, dropped }) => !dropped && !key?.includes(number))
    return {
      ...(isMerging(table) || !column ? table : withOption(table, `merge.${column.name}`, 'lww')),
      eventView: name,
    }
  },
  check({ catalog, types }, table) {
    if (!isMerging(table)) throw new DbError('feature_not_supported', 'rows without a column outside the primary key')
    checkLocalTable(table, types.types)
    const serial = catalog
      .mentioning('relation', table.oid)
      .filter(({ sequence }) => sequence?.ownedTable === table.oid)
    const names = serial.map(
      ({ sequence }) => `serial or identity column "${table.columns[sequence!.ownedColumn! - 1].name}"`,
    )
    if (names.length > 0) throw new DbError('feature_not_supported', names.join('\n'))
  },
  checkRow({ types }, table, values) {
    for (const column of table.columns) {
      if (mergeKind(table, column) !== 'set') continue
      const array = values[column.number - 1] as SqlArray | null
      const keys = new Set(array?.items.map((item) => item === null || types.types.type(array.elementOid).key(item)))
      if (keys.size !== array?.items.length || array.dimensions.length > 1)
        throw new DbError('data_exception', `column "${column.name}" has a value that is not a set`, {
          hint: 'Replace NULL by an empty array, and remove duplicates and further dimensions.',
        })
    }
  },
  *losses({ catalog }, table) {
    return catalog
      .mentioning('relation', table.oid)
      .filter(isContinuousView)
      .map(({ name }) => `continuous view "${name}"`)
  },
  *leaving(session, table) {
    session.notice(`later events in "${storeName(session.catalog, table)}" will not reach "${table.name}"`, 'WARNING', {
      detail:
        'Sync peers may have writes that they have not sent. The event database keeps those, and lattice_problems reports them.',
      hint: 'Once all peers have stopped, call lattice_drop_event_database().',
    })
  },
  async settle(database, catalog, table) {
    const { tables, events } = database.service(LocalService)
    const { name, views, merging } = await tables.open(storeName(catalog, table), isMerging(table))
    await tables.outbox.drain(true)
    await events.syncWithNodes(name)
    if (merging) await views.settled(rowsViewName)
  },
  countWrites: async (session, table) => (await opened(session, table)).store.count,
  *read(session, table, from, limit) {
    const { found, next } = yield* awaited(
      session,
      opened(session, table).then((open) => pageByKey(open, from, limit)),
    )
    const json = new RowJson(table, session.types, keyColumn(table))
    return { rows: found.map((row) => json.values(row)), next }
  },
  left(session, table, copiedEvents) {
    recordEventOwners(session, table)
    const descriptor = session.catalog.eventDatabaseNamed(storeName(session.catalog, table))!
    session.change('eventDatabase', descriptor.oid, { ...descriptor, copiedEvents })
  },
  async discard(database, { eventView }) {
    // While a node is down, the copy stays as an ordinary event database.
    await database
      .service(LocalService)
      .drops.drop(eventView!)
      .catch((error: unknown) => {
        if (!(error instanceof DbError)) throw error
        database.io.log.warn('event-database-stays', { name: eventView, reason: error.message })
      })
  },
}

function opened(session: DdlContext, table: RelationDescriptor): Promise<OpenTable> {
  return requireLocal({ session }).tables.open(storeName(session.catalog, table), isMerging(table))
}
