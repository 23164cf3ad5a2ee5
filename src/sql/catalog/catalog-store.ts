/**
 * The catalog's place in the store: descriptors under keys of storage id 1, read once at start, written by the
 * transaction that changes them.
 */
import { DbError, knobs, storageIds, type Timestamp } from '../../base/index.ts'
import { ByteWriter } from '../../encoding/index.ts'
import { type KeyChange, keyText, storageEnd, type TransactionStore } from '../../transaction/index.ts'
import type { Change } from './catalog.ts'
import { type Descriptor, type Kind, kinds } from './descriptors.ts'

export const catalogStorage = storageIds.catalog
export const catalogSpan = { start: storageEnd(catalogStorage - 1), end: storageEnd(catalogStorage) }

/** Kinds of objects that all databases share. */
const sharedKinds = new Set<Kind>(['database', 'role', 'setting', 'eventDatabase'])

export function isShared(kind: Kind): boolean {
  return sharedKinds.has(kind)
}

export function descriptorKey(database: number, kind: Kind, oid: number, sub: number): Uint8Array {
  const out = new ByteWriter(20)
  out.u32(catalogStorage)
  out.u32(isShared(kind) ? 0 : database)
  out.u8(kinds.indexOf(kind))
  out.u32(oid)
  out.u32(sub)
  return out.copy()
}

/** What is locked to take a name. It never has a value. */
export function nameKey(database: number, kind: Kind, name: string): Uint8Array {
  return Buffer.concat([descriptorKey(database, kind, 0, 0), Buffer.from(name)])
}

export function encodeDescriptor(descriptor: Descriptor): Uint8Array {
  return Buffer.from(JSON.stringify(descriptor))
}

export interface StoredChange extends Change {
  readonly database: number
}

/** Returns false for the key of a name lock. */
export function isDescriptorKey(key: Uint8Array): boolean {
  return key.length === 17
}

/** Decodes a write to a `descriptorKey`. A deletion has no value. */
export function decodeStoredChange(key: Uint8Array, value: Uint8Array | undefined): StoredChange {
  const view = new DataView(key.buffer, key.byteOffset, key.length)
  const kind = kinds[key[8]]
  if (kind === undefined) throw new DbError('data_corrupted', `the catalog holds an object of unknown kind ${key[8]}`)
  const descriptor: Descriptor | undefined = value && JSON.parse(Buffer.from(value).toString())
  return { database: view.getUint32(4), kind, oid: view.getUint32(9), sub: view.getUint32(13), descriptor }
}

/** Every stored entry of one storage id, in key order. The timestamp that it was read at. */
export function readAll(
  store: TransactionStore,
  storage: number,
  visit: (key: Uint8Array, value: Uint8Array, timestamp: Timestamp) => void,
): Promise<Timestamp> {
  const start = new ByteWriter(4)
  start.u32(storage)
  const end = new ByteWriter(4)
  end.u32(storage + 1)
  return store.scan({ start: start.copy(), end: end.copy() }, visit)
}

/** An object and the commit that last changed it. */
export interface CatalogEntry {
  readonly change: StoredChange
  readonly timestamp: Timestamp
}

export interface CatalogVersions {
  readonly at: Timestamp
  readonly entries: readonly CatalogEntry[]
}

/** Entries by key, which the forks of one database share so that each decodes only what has changed. */
export type DecodedEntries = Map<string, CatalogEntry>

export type Decode = (key: Uint8Array, value: Uint8Array | undefined, timestamp: Timestamp) => StoredChange

export function decodingOnce(decoded: DecodedEntries): Decode {
  return (key, value, timestamp) => {
    const text = keyText(key, 0, key.length)
    let entry = decoded.get(text)
    if (entry?.timestamp !== timestamp)
      decoded.set(text, (entry = { change: decodeStoredChange(key, value), timestamp }))
    return entry.change
  }
}

/** Every stored object with the commit that wrote it. */
export async function readCatalogVersions(
  store: TransactionStore,
  decode: Decode = decodeStoredChange,
): Promise<CatalogVersions> {
  const entries: CatalogEntry[] = []
  const at = await readAll(store, catalogStorage, (key, value, timestamp) => {
    entries.push({ change: decode(key, value, timestamp), timestamp })
  })
  return { at, entries }
}

/**
 * Returns the last change of each object after a timestamp, drops included. Returns undefined if reading all objects is
 * necessary or cheaper: the history has been collected, or is long.
 */
export async function readCatalogChanges(
  store: TransactionStore,
  after: Timestamp,
  decode: Decode,
): Promise<CatalogVersions | undefined> {
  const subscription = store.feed.subscribe({ spans: [catalogSpan], after })
  const last = new Map<string, KeyChange>()
  try {
    for (let count = 0; count < knobs.maxCatalogChangesRead;) {
      const { changes, resolved, pending } = await subscription.next(0)
      count += changes.length
      for (const change of changes)
        if (isDescriptorKey(change.key)) last.set(keyText(change.key, 0, change.key.length), change)
      if (pending !== undefined) continue
      const entries = Array.from(last.values(), ({ key, value, timestamp }) => ({
        change: decode(key, value, timestamp),
        timestamp,
      }))
      return { at: resolved, entries }
    }
  } catch (error) {
    if (!(error instanceof DbError) || error.code !== 'snapshot_too_old') throw error
  } finally {
    subscription.close()
  }
  return undefined
}
