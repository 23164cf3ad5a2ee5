/** Chooses the event database of a local table. Their names are global, but each belongs to one SQL database. */
import { DbError } from '../../base/index.ts'
import type { Observation } from '../../io/problems.ts'
import type { Catalog } from '../../sql/catalog/catalog.ts'
import type { RelationDescriptor } from '../../sql/catalog/descriptors.ts'
import { optionOf } from '../../sql/catalog/table-traits.ts'
import type { DdlContext } from '../../sql/session/contexts.ts'
import type { Database } from '../../sql/session/database/database.ts'
import { isLocalTable, storeName, storeOption } from './local-table.ts'

/** Returns the qualified names of all local tables by event database. `own` replaces its database's committed catalog. */
function tablesByStore(database: Database, own?: Catalog): Map<string, string[]> {
  const tables = new Map<string, string[]>()
  for (const { oid, name } of database.databases()) {
    const catalog = oid === own?.databaseOid ? own : database.catalog(oid)
    for (const table of catalog.relationsWhere(isLocalTable)) {
      const store = storeName(catalog, table)
      tables.set(store, [...(tables.get(store) ?? []), `${name}.${catalog.schema(table.schema)?.name}.${table.name}`])
    }
  }
  return tables
}

/** A new table gets the event database of its name or option, unless another table or another SQL database has it. */
export function withStore(session: DdlContext, table: RelationDescriptor): RelationDescriptor {
  const { catalog, databaseOid, databaseName } = session
  const usual = storeName(catalog, table)
  const given = optionOf(table, storeOption)
  const used = tablesByStore(session.database, catalog)
  const isFree = (name: string): boolean => {
    const holder = catalog.eventDatabaseNamed(name)?.sqlDatabase ?? databaseOid
    return !used.has(name) && (holder === databaseOid || (name === given && catalog.database(holder) === undefined))
  }
  const qualified = `${usual}-${databaseName.toLowerCase().replace(/[^a-z0-9_]/g, '_')}`.slice(0, 56)
  const wanted = given ?? usual
  let name = wanted
  for (let n = 1; !isFree(name); n++) name = n === 1 ? qualified : `${qualified}-${n}`
  if (name !== wanted)
    session.notice(`local table "${table.name}" uses the event database "${name}"`, 'WARNING', {
      detail: `"${wanted}" holds the rows of another table or database.`,
      hint: `Use that name for sync and HTTP, or choose one with the option ${storeOption}.`,
    })
  const options = table.options!.filter((option) => !option.startsWith(`${storeOption}=`))
  return { ...table, options, eventView: name === usual && given === undefined ? undefined : name }
}

/** Earlier releases gave local tables of one name the same event database. They keep it. */
export function* sharedStores(database: Database): Iterable<Observation> {
  for (const [store, tables] of tablesByStore(database)) {
    if (tables.length < 2) continue
    const cause = new DbError('duplicate_object', `the local tables ${tables.join(' and ')} share their rows`, {
      hint: 'To separate one, copy the rows that it needs, drop it and create it again.',
    })
    yield ['storage', `event database ${store}`, cause]
  }
}
