/**
 * Tables whose changes are events of an event database, and that take changes from one: consensus tables, which stores
 * that seldom meet keep alike.
 *
 *   ALTER TABLE account SET ("publish.to" = 'account_changes', "apply.from" = 'account_changes')
 *
 * Reserved storage 5 holds what both sides have to remember, beside the rows and by the same commits:
 *
 *   u32 5 │ u32 0                                   16 hexadecimal digits: the origin of all that this cluster publishes
 *   u32 5 │ u32 table │ 'c' │ u16 column            written by the commit that added the column, or for 0 that ended a restore
 *   u32 5 │ u32 table │ 'k' │ row key, no storage   the RowVersion that an event left, or {} of a DELETE here
 *   u32 5 │ u32 table │ 'p' │ store.incarnation     position up to which a store's events are applied
 *
 * Not here: what a commit publishes (publishing.ts), applying (appliers.ts).
 */
import { DbError, getOrInsert, ROW, type Step, storageIds, type Timestamp, WAIT } from '../../../base/index.ts'
import { ByteWriter } from '../../../encoding/index.ts'
import type { Io } from '../../../io/index.ts'
import type { Catalog } from '../../../sql/catalog/catalog.ts'
import type { RelationDescriptor } from '../../../sql/catalog/descriptors.ts'
import { optionOf } from '../../../sql/catalog/table-traits.ts'
import { pendingKey } from '../../../sql/ddl/table/pending-key.ts'
import { forUpdate, settle, type Transaction } from '../../../transaction/index.ts'
import { isLocal, storeName } from '../local-table.ts'

export const bridgeStorage = storageIds.bridges

const encoder = new TextEncoder()
const decoder = new TextDecoder()

export const publishTarget = (table: RelationDescriptor) => optionOf(table, 'publish.to')
export const applySource = (table: RelationDescriptor) => optionOf(table, 'apply.from')

export function isBridged(table: RelationDescriptor): boolean {
  return table.options !== undefined && (publishTarget(table) ?? applySource(table)) !== undefined
}

const known = new WeakMap<Catalog, ReadonlyMap<number, RelationDescriptor>>()

/** Bridged tables by storage id. */
export function bridgedTables(catalog: Catalog): ReadonlyMap<number, RelationDescriptor> {
  return getOrInsert(known, catalog, () => {
    const found = catalog.relationsWhere(isBridged).filter((r) => primaryColumns(r) !== undefined)
    return new Map(found.map((table) => [table.storage, table]))
  })
}

export const nameOption = 'bridge_name'

/** The table's name in events. It outlasts renames. */
export function publishedName(catalog: Catalog, table: RelationDescriptor, schema?: string): string {
  return optionOf(table, nameOption) ?? storeName(catalog, table, schema)
}

export function refused(what: string, hint: string): DbError {
  return new DbError('feature_not_supported', what, { hint })
}

/** Raises feature_not_supported for a finished table that cannot be bridged as its options say. */
export function checkBridged(table: RelationDescriptor): void {
  if (!isBridged(table)) return
  const what = publishTarget(table) === undefined ? 'apply changes from' : 'publish its changes to'
  if (table.relkind !== 'r' || table.persistence === 't' || isLocal(table))
    throw refused(`"${table.name}" cannot ${what} an event database`, 'Only permanent consensus tables can be bridged.')
  if (table.partitioning !== undefined)
    throw refused(
      `"${table.name}" cannot ${what} an event database: it is partitioned`,
      'Bridge its partitions instead.',
    )
  if (primaryColumns(table) === undefined && pendingKey(table) === undefined)
    throw refused(
      `"${table.name}" cannot ${what} an event database: it has no primary key`,
      'Add a primary key: changes identify rows by it.',
    )
}

/** Raises feature_not_supported for a change of definition after which rows could not be told from one another. */
export function checkBridgedChange(before: RelationDescriptor, after: RelationDescriptor): void {
  if (!isBridged(before) || !isBridged(after) || primaryColumns(before) === undefined) return
  if (pendingKey(before) !== undefined) return
  const sameKey = String(primaryColumns(before)) === String(primaryColumns(after))
  if (before.storage === after.storage && sameKey) return
  const what = sameKey ? 'TRUNCATE and table rewrites are' : 'changing the primary key is'
  throw refused(
    `${what} not supported on bridged table "${before.name}"`,
    'DELETE the rows, or RESET ("publish.to", "apply.from") first.',
  )
}

export function primaryColumns(table: RelationDescriptor): readonly number[] | undefined {
  return table.constraints.find((c) => c.type === 'p')?.columns
}

// ---- reserved storage

const originKey = keyOf(0, '', undefined)

function keyOf(table: number, kind: string, rest: Uint8Array | undefined): Uint8Array {
  const out = new ByteWriter(64)
  out.u32(bridgeStorage)
  out.u32(table)
  if (kind !== '') out.u8(kind.charCodeAt(0))
  if (rest !== undefined) out.range(rest, 0, rest.length)
  return out.copy()
}

/** @param row key of a row, with its storage id. */
export function stampKey(table: RelationDescriptor, row: Uint8Array): Uint8Array {
  return keyOf(table.oid, 'k', row.subarray(4))
}

/** Format: stands for a column in `addedKey`. The rows that were there at that commit came from a dump. */
export const restoredRows = 0

export function addedKey(table: RelationDescriptor, column: number): Uint8Array {
  return keyOf(table.oid, 'c', Uint8Array.of(column >> 8, column))
}

/** @param life "store.incarnation": positions are a store's own. */
export function positionKey(table: RelationDescriptor, life: string): Uint8Array {
  return keyOf(table.oid, 'p', encoder.encode(life))
}

export function put(tx: Transaction, key: Uint8Array, value: unknown): void {
  const bytes = encoder.encode(JSON.stringify(value))
  tx.put(key, bytes, 0, bytes.length)
}

export interface Entry<T> {
  readonly value: T
  /** Of the commit that wrote it. */
  readonly at: Timestamp
}

/** An entry at the transaction's snapshot, its own earlier statements' writes included. */
export async function entry<T>(tx: Transaction, key: Uint8Array): Promise<Entry<T> | undefined> {
  if ((await settle(tx, () => tx.get(key))) !== ROW) return undefined
  const { slab, valueStart, valueEnd, timestamp } = tx.found
  return { value: JSON.parse(decoder.decode(slab.bytes.subarray(valueStart, valueEnd))) as T, at: timestamp }
}

/** What this cluster's events are told by; undefined before the first table is bridged. */
export async function originOf(tx: Transaction): Promise<string | undefined> {
  if ((await settle(tx, () => tx.getLatest(originKey))) !== ROW) return undefined
  const { slab, valueStart, valueEnd } = tx.found
  return decoder.decode(slab.bytes.subarray(valueStart, valueEnd))
}

/** Sees to it that there is an origin, by the transaction that bridges a table. */
export function* makeOrigin(
  x: { blocker: { ready(): Promise<void> } | undefined },
  tx: Transaction,
  io: Pick<Io, 'random'>,
): Generator<Step, void, void> {
  const waited = function* (step: () => Step): Generator<Step, Step, void> {
    for (;;) {
      const answer = step()
      if (answer !== WAIT) return answer
      x.blocker = tx.blocker
      yield WAIT
    }
  }
  yield* waited(() => tx.lockRow(originKey, forUpdate))
  if ((yield* waited(() => tx.getLatest(originKey))) === ROW) return
  const text = io.random.bytes(8).toHex()
  const bytes = encoder.encode(text)
  tx.put(originKey, bytes, 0, bytes.length)
}
