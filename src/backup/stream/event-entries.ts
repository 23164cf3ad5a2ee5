/**
 * Event stores, and so local tables, as entries. A store's settings precede its first record.
 *
 *   0 │ store name  →  settings and view definitions as JSON
 *   1 │ store name  →  a record, as sync sends it
 *   2 │ store name  →  nothing: the store was deleted at the entry's timestamp
 */
import { crc32 } from 'node:zlib'
import { DbError, knobs, type Timestamp } from '../../base/index.ts'
import type { SyncStore } from '../../events/store/index.ts'
import { viewFromDefinition } from '../../events/store/views/index.ts'
import { readRecord } from '../../replication/sync/index.ts'
import { type Batch, BatchBuilder, EntryReader } from './entries.ts'
import type { EventSettings, EventStores, NodeStores, Positions } from './source.ts'

const settingsEntry = 0
const recordEntry = 1
const deletionEntry = 2
/** The sender of restored records. */
const noPeer = new Uint8Array(16)

interface StoredSettings extends EventSettings {
  readonly views: Readonly<Record<string, unknown>>
}

const entryKey = (kind: number, name: string): Uint8Array => Buffer.concat([Uint8Array.of(kind), Buffer.from(name)])

/** Reads what this node's stores have received after the positions. Each node numbers its events differently. */
export async function* readEvents({ events, batchBytes }: NodeStores, positions: Positions): AsyncGenerator<Batch> {
  const stores = await events?.()
  const builder = new BatchBuilder('events', batchBytes)
  for (const name of new Set([...(stores?.registered().keys() ?? []), ...(stores?.deletions.keys() ?? [])])) {
    const deletedAt = stores!.deletions.get(name) ?? 0
    if (deletedAt > (positions[`deleted ${name}`] ?? 0)) {
      builder.add(entryKey(deletionEntry, name), deletedAt, new Uint8Array(0))
      positions[`deleted ${name}`] = deletedAt
      positions[`settings ${name}`] = 0
    }
    const [registered, opened] = [stores!.registered().get(name), await stores!.open(name)]
    if (registered === undefined || opened === undefined) continue
    const [{ schema, bySql }, { store, views }] = [registered, opened]
    const settings: StoredSettings = { schema, bySql, views: Object.fromEntries(views.definitions()) }
    const text = Buffer.from(JSON.stringify(settings))
    if (positions[`settings ${name}`] !== crc32(text)) builder.add(entryKey(settingsEntry, name), 0, text)
    positions[`settings ${name}`] = crc32(text)
    const key = entryKey(recordEntry, name)
    const position = `events ${store.identity.store} ${store.identity.incarnation}`
    for (const end = store.position; (positions[position] ?? 0) < end;) {
      const { ids, upTo } = await store.idsAfter(positions[position] ?? 0, knobs.backupPageEvents, undefined)
      const keys = ids.map((id) => id.key)
      for await (const records of recordsOf(store, keys)) {
        for (const record of records) builder.add(key, readRecord(record).timestamp, record)
        if (builder.isFull) yield* builder.take()
      }
      positions[position] = upTo.position
    }
  }
  yield* builder.take()
}

/** As `readEvents`, for a backup whose catalog is as of `at`. Throws snapshot_too_old if a store was deleted since. */
export async function* readEventsSince(stores: NodeStores, positions: Positions, at: Timestamp): AsyncGenerator<Batch> {
  // Other nodes may have acknowledged events that are still on their way.
  for (const name of [...((await stores.events?.())?.registered().keys() ?? [])]) await stores.syncEvents?.(name)
  yield* readEvents(stores, positions)
  for (const [name, deletedAt] of (await stores.events?.())?.deletions ?? [])
    if (deletedAt > at) throw new DbError('snapshot_too_old', `event database "${name}" was deleted during the backup`)
}

async function* recordsOf(store: SyncStore, keys: readonly Uint8Array[]): AsyncGenerator<readonly Uint8Array[]> {
  let behind: Uint8Array | undefined
  for (let from = 0; from < keys.length;) {
    const page = await store.records(keys.slice(from), knobs.backupEventPageBytes, store.position, behind)
    yield page.records
    from += page.taken
    behind = page.behind
  }
}

/**
 * Applies the entries at or below `until`. Settings and erasures have timestamp 0.
 * @param targets the stores that receive the entries of a store
 */
export async function applyEventEntries(
  stores: EventStores,
  bytes: Uint8Array,
  until: number,
  targets = (name: string): readonly string[] => [name],
): Promise<void> {
  const records = new Map<string, Uint8Array[]>()
  for (const entry = new EntryReader(bytes); entry.next();) {
    if (entry.timestamp > until) continue
    for (const name of targets(Buffer.from(entry.key.subarray(1)).toString())) {
      if (entry.key[0] === settingsEntry)
        await configure(stores, name, JSON.parse(Buffer.from(entry.value!).toString()))
      else if (entry.key[0] === deletionEntry) {
        records.delete(name)
        await stores.delete(name, entry.timestamp)
      } else if (records.has(name)) records.get(name)!.push(entry.value!)
      else records.set(name, [entry.value!])
    }
  }
  for (const [name, list] of records) {
    const { store } = (await stores.open(name))!
    for (let from = 0; from < list.length; from += knobs.backupPageEvents)
      await store.receive(noPeer, list.slice(from, from + knobs.backupPageEvents), undefined)
  }
}

async function configure(stores: EventStores, name: string, { views: wanted, ...settings }: StoredSettings) {
  await stores.create(name, settings)
  const { views } = (await stores.open(name))!
  for (const [view, definition] of [...views.definitions()])
    if (JSON.stringify(definition) !== JSON.stringify(wanted[view])) await views.remove(view)
  for (const [view, definition] of Object.entries(wanted))
    if (!views.definitions().has(view)) await views.add(viewFromDefinition(definition))
}
