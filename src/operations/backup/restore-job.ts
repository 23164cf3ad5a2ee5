/** Restores one database or table from a backup into the running cluster, under a new name, in one transaction. */

import {
  booleanRule,
  collect,
  EntryReader,
  formatTime,
  keyFileRule,
  parseOptions,
  parseTime,
  planRestore,
  Repository,
  readSteps,
  sourceId,
  textRule,
} from '../../backup/index.ts'
import { compareBytes, DbError, largeValueMark, type Steps, storageIds, storageOfKey, YIELD } from '../../base/index.ts'
import { redactLocation } from '../../io/index.ts'
import type { Job, JobKind } from '../../jobs/index.ts'
import { Catalog } from '../../sql/catalog/catalog.ts'
import { decodeCatalogChange } from '../../sql/catalog/catalog-history.ts'
import { isShared, type StoredChange } from '../../sql/catalog/catalog-store.ts'
import { splitPath } from '../../sql/catalog/names.ts'
import { type RowTranslator, rowTranslator } from '../../sql/ddl/database/copied-references.ts'
import { renumberObjects } from '../../sql/ddl/database/copy-database.ts'
import { withClaims } from '../../sql/ddl/object-locks.ts'
import { awaited } from '../../sql/execute/awaited.ts'
import { skipRecords } from '../../sql/execute/modify/change-recorder.ts'
import { sequenceKey } from '../../sql/execute/sequences.ts'
import { jobTransaction } from '../../sql/jobs/job-session.ts'
import { type RestoreSource, restoreKind, tableRestorers } from '../../sql/methods/table-restorer.ts'
import type { CatalogAccess, DdlContext, NodeAccess } from '../../sql/session/contexts.ts'
import type { Database } from '../../sql/session/database/database.ts'
import { isRecordKey } from '../../transaction/feed/change-records.ts'
import { keyText } from '../../transaction/index.ts'
import { firstClusterRowId, hasRowIds, rowIdOf } from './identifiers.ts'
import { restoreForeignKeys } from './restored-foreign-keys.ts'
import {
  databaseObjects,
  fullRestoreHint,
  type RestoredObject,
  tableObjects,
  withCurrentRoles,
} from './restored-objects.ts'

export interface RestoreOptions {
  /** The database to restore, or the one that held `table`. Default: the session's. */
  readonly database?: string
  readonly table?: string
  /** The new name. A table is restored into the session's database. */
  readonly as?: string
  readonly at?: string
  readonly keyFile?: string
  /** Restores a table without its foreign keys, triggers and rules. */
  readonly bare?: boolean
}

const rules = {
  database: textRule,
  table: textRule,
  as: textRule,
  at: textRule,
  keyFile: keyFileRule,
  bare: booleanRule,
}

interface Payload extends RestoreOptions {
  readonly location: string
  readonly database: string
  readonly as: string
  readonly timestamp: number
  readonly settings: []
}

/** Checks the options, the key and the time before a job exists. */
export async function restoreSpec(session: CatalogAccess & NodeAccess, location: string, json: string) {
  const options = parseOptions<RestoreOptions>(json, rules)
  const { as, at, table, database = session.databaseName } = options
  if (as === undefined || (table ?? options.database) === undefined)
    throw new DbError('invalid_parameter_value', 'a restore needs the option "as", and "database" or "table"')
  if (options.bare && table === undefined)
    throw new DbError('invalid_parameter_value', 'the option "bare" needs "table"')
  const repository = await Repository.open(session.database.io, location, options)
  const { timestamp } = await planRestore(repository, at === undefined ? undefined : parseTime(at))
  const payload: Payload = { ...options, location, database, as, timestamp, settings: [] }
  const description = `restore ${table ?? database} as ${as} from ${redactLocation(location)}`
  return { spec: { kind: restoreKind, description, payload }, time: formatTime(timestamp) }
}

/** Visits the writes to the storages in order: the snapshot, then the changes. Yields after each part. */
async function* replay(
  { repository, plan }: RestoreSource,
  storages: ReadonlySet<number>,
  visit: (entry: EntryReader) => void,
) {
  const wanted = [...storages]
  const steps = plan.steps.filter(
    ({ part: { storages: range } }) => !range || wanted.some((id) => id >= range[0] && id <= range[1]),
  )
  for await (const { bytes, after, until } of readSteps(repository, steps, ['snapshot', 'changes'])) {
    for (const entry = new EntryReader(bytes); entry.next();)
      if (entry.timestamp > after && entry.timestamp <= until && storages.has(storageOfKey(entry.key))) visit(entry)
    yield
  }
}

async function readDefinitions(source: RestoreSource, name: string) {
  const changes = new Map<string, StoredChange>()
  const counters = new Map<number, Uint8Array | undefined>()
  const visit = ({ key, value }: EntryReader): void => {
    if (storageOfKey(key) === storageIds.sequences) return void counters.set(storageOfKey(key, 4), value?.slice())
    const change = decodeCatalogChange(key, value)
    if (change !== undefined) changes.set(keyText(key, 0, key.length), { ...change, database: storageOfKey(key, 4) })
  }
  await collect(replay(source, new Set([storageIds.catalog, storageIds.sequences]), visit))
  const stored = [...changes.values()].filter(({ descriptor }) => descriptor !== undefined)
  const shared = stored.filter(({ kind }) => isShared(kind))
  const oid = Catalog.empty(0).with(shared).databaseNamed(name)?.oid
  if (oid === undefined) throw notInBackup('invalid_catalog_name', `database "${name}"`, source)
  return { backup: Catalog.empty(oid).with([...shared, ...stored.filter((c) => c.database === oid)]), counters }
}

function notInBackup(
  code: 'invalid_catalog_name' | 'undefined_table',
  object: string,
  { plan }: RestoreSource,
): DbError {
  return new DbError(code, `${object} did not exist at ${formatTime(plan.timestamp)}`, { hint: 'Choose another time.' })
}

/** Splits `schema.name` as SQL does. */
function qualified(text: string): { schema: string | undefined; name: string } {
  const parts = splitPath(text.replace(/\.(?=([^"]*"[^"]*")*[^"]*$)/g, ','))
  if (parts.length < 1 || parts.length > 2 || Buffer.byteLength(parts.at(-1)!) > 63)
    throw new DbError('invalid_name', `invalid name "${text}"`)
  return { schema: parts.at(-2), name: parts.at(-1)! }
}

export function restoreJob(database: Database): JobKind {
  return {
    async run(job) {
      const payload = job.record.payload as Payload
      const repository = await Repository.open(database.io, payload.location, payload)
      const source = { repository, plan: await planRestore(repository, payload.timestamp) }
      const definitions = await readDefinitions(source, payload.database)
      const isForeign = repository.source !== (await sourceId(database.store))
      await jobTransaction(database, job, (session) =>
        withClaims(session, function* () {
          // The new object takes the job's id, so a job that is adopted after its commit finds it.
          const { id } = job.record
          if ((session.catalog.database(id) ?? session.catalog.relation(id)) !== undefined) return { tag: '' }
          const defined = yield* define(session, job, source, definitions.backup)
          yield* copyRows(session, job, source, { ...definitions, ...defined, isForeign })
          if (payload.table !== undefined && !payload.bare)
            yield* restoreForeignKeys(session, { ...definitions, ...defined, isForeign })
          return { tag: '' }
        }),
      )
    },
  }
}

function* define(session: DdlContext, { record }: Job, source: RestoreSource, backup: Catalog) {
  const { table: tableName, as, bare = false } = record.payload as Payload
  const { catalog } = session
  const adopt = <D extends RestoredObject['descriptor']>(d: D) =>
    withCurrentRoles(d, backup, catalog, session.role) as D
  function* write(found: RestoredObject[], schemas: Catalog, target: number, fixed: [number, number][]) {
    const objects: RestoredObject[] = []
    for (const object of found) {
      const d = adopt(object.descriptor)
      const defining = d.kind === 'relation' && tableRestorers.of(d).restore?.define?.(session, d, schemas)
      objects.push({ ...object, descriptor: defining ? yield* defining : d })
    }
    const { oids, storages } = renumberObjects(session, objects, target, new Map(fixed))
    const translators = new Map<number, RowTranslator>()
    // A single table's rows still name the objects around it.
    for (const { descriptor: d } of tableName === undefined ? found : []) {
      if (d.kind !== 'relation' || tableRestorers.of(d).restore !== undefined) continue
      const translate = rowTranslator(session, backup, d, oids, fullRestoreHint)
      if (translate !== undefined) translators.set(d.storage, translate)
    }
    return { objects, storages, translators, copies: oids, oids: tableName === undefined ? oids : undefined }
  }
  if (tableName === undefined) {
    if (Buffer.byteLength(as) > 63) throw new DbError('name_too_long', `the name "${as}" is longer than 63 bytes`)
    if (catalog.databaseNamed(as)) throw new DbError('duplicate_database', `database "${as}" already exists`)
    const objects = databaseObjects(backup)
    session.change('database', record.id, { ...adopt(backup.database(backup.databaseOid)!), oid: record.id, name: as })
    return yield* write(objects, backup, record.id, [])
  }
  const [from, to] = [qualified(tableName), qualified(as)]
  const table = backup.relationNamed(backup.schemaNamed(from.schema ?? 'public')?.oid ?? 0, from.name)
  if (
    table === undefined ||
    (table.relkind !== 'r' && table.relkind !== 'm' && tableRestorers.of(table).restore === undefined)
  )
    throw notInBackup('undefined_table', `table "${tableName}"`, source)
  const schemaName = to.schema ?? from.schema ?? 'public'
  const schema = catalog.schemaNamed(schemaName)?.oid
  if (schema === undefined) throw new DbError('invalid_schema_name', `schema "${schemaName}" does not exist`)
  const objects = tableObjects(backup, table, { catalog, types: session.types, schema, name: to.name }, bare)
  for (const { descriptor: d } of objects)
    if ('schema' in d && (catalog.relationNamed(schema, d.name) ?? catalog.typeNamed(schema, d.name)))
      throw new DbError('duplicate_table', `relation "${d.name}" already exists`, { hint: 'Choose another name.' })
  return yield* write(objects, catalog, session.databaseOid, [[table.oid, record.id]])
}

interface Copy extends Awaited<ReturnType<typeof readDefinitions>> {
  readonly objects: readonly RestoredObject[]
  readonly storages: ReadonlyMap<number, number>
  /** By the backup's storage id. */
  readonly translators: ReadonlyMap<number, RowTranslator>
  readonly oids: ReadonlyMap<number, number> | undefined
  readonly copies: ReadonlyMap<number, number>
  readonly isForeign: boolean
}

function* copyRows(session: DdlContext, job: Job, source: RestoreSource, copy: Copy): Steps {
  const { backup, counters, objects, storages, oids } = copy
  const tx = session.transaction()
  const keyless = objects.flatMap(({ descriptor: d }) =>
    d.kind === 'relation' && hasRowIds(backup, d) ? d.storage : [],
  )
  const lastRowIds = new Map(keyless.map((storage) => [storage, 0]))
  const highest = new Map<number, Uint8Array>()
  const noKey = new Uint8Array(0)
  const tables = objects.flatMap(({ descriptor: d }) => (d.kind === 'relation' && d.relkind === 'r' ? d : []))
  const tableStorages = new Set(tables.map(({ storage }) => storage))
  for (const { oid } of tables) skipRecords(tx, copy.copies.get(oid)!)
  let rows = 0
  const parts = replay(source, new Set(storages.keys()), ({ key, value }) => {
    const from = storageOfKey(key)
    // A key of four bytes is a schema fence.
    if (key.length === 4) return
    // A change record would be published again, as a change of the original table.
    if (tableStorages.has(from) && isRecordKey(key)) return
    if (lastRowIds.has(from) && key[4] !== largeValueMark)
      lastRowIds.set(from, Math.max(lastRowIds.get(from)!, rowIdOf(key)))
    const to = storages.get(from)!
    for (let i = 0; i < 4; i++) key[i] = to >>> (24 - 8 * i)
    // The full backup comes first and in key order, so most keys are new.
    const isNew = compareBytes(key, highest.get(to) ?? noKey) > 0
    if (isNew) highest.set(to, Uint8Array.from(key))
    const translate = key[4] === largeValueMark ? undefined : copy.translators.get(from)
    if (value === undefined) tx.delete(key)
    else tx.put(key, translate?.(value) ?? value, 0, value.length, isNew)
    rows++
  })
  try {
    while (!(yield* awaited(session, parts.next())).done) {
      yield* awaited(session, job.save({ phase: 'copying rows', rows }))
      while (tx.overlay.backlog !== undefined) yield* awaited(session, tx.overlay.backlog)
      yield YIELD
    }
  } finally {
    void parts.return(undefined)
  }
  for (const [from, to] of storages) {
    const lastRowId = lastRowIds.get(from) ?? 0
    if (copy.isForeign && lastRowId >= firstClusterRowId)
      throw new DbError('feature_not_supported', "cannot restore another cluster's table that has no primary key", {
        detail: 'Its row ids could collide with those of this cluster.',
        hint: fullRestoreHint,
      })
    const stored = counters.get(from)
    const counter = lastRowId > 0 ? `${lastRowId} t` : stored && Buffer.from(stored).toString()
    if (counter === undefined) continue
    tx.put(sequenceKey(to), Buffer.from(counter))
    session.sequences.load(to, counter)
  }
  const progress = async (more: number): Promise<void> => {
    job.signal.throwIfAborted()
    await job.save({ phase: 'copying rows', rows: (rows += more) })
  }
  const all = objects.flatMap(({ descriptor }) => (descriptor.kind === 'relation' ? descriptor : []))
  for (const [{ restore }, relations] of Map.groupBy(all, (relation) => tableRestorers.of(relation)))
    if (restore?.copyRows) yield* restore.copyRows(session, { ...source, backup, relations, storages, oids, progress })
}
