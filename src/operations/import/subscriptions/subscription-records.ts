/** Subscriptions as stored: up to three JSON values each in the replicated keyspace (docs/formats/subscriptions.md). */
import { type DbError, storageIds } from '../../../base/index.ts'
import { ByteWriter } from '../../../encoding/index.ts'
import { readForUpdate, storageEnd, type Transaction, type TransactionStore } from '../../../transaction/index.ts'

/** A log sequence number in PostgreSQL's notation, such as 16/B374D848. */
export type Lsn = string

/** A table's initial copy, between the commits of its pieces. */
export interface PartialCopy {
  readonly table: number
  /** Invariant: up to the cursor, the rows that the publisher has not changed since this position are equal. */
  readonly position: Lsn
  /** The publisher's table and the order of its rows, to which the cursor belongs. */
  readonly shape?: string
  readonly cursor?: readonly string[]
  readonly rows: number
  readonly commits: number
  /** Only indexes are missing. */
  readonly isLoaded?: boolean
  /** The indexes that are still to be built. */
  readonly indexes: readonly number[]
}

export interface SubscriptionRecord {
  /** Also the id of its job. */
  readonly oid: number
  readonly name: string
  readonly database: number
  readonly owner: number
  readonly connection: string
  readonly publications: readonly string[]
  /** Absent after SET (slot_name = NONE). */
  readonly slot?: string
  /** Whether the job still has to create the slot. */
  readonly createsSlot: boolean
  /** The slot's output plugin, unless it is pgoutput. */
  readonly plugin?: 'test_decoding'
  readonly enabled: boolean
  readonly disablesOnError?: boolean
  readonly copy?: PartialCopy
  /** Tables to empty before their next copy. */
  readonly recopy?: readonly number[]
  /** Commits at or after this position wait. */
  readonly applyUntil?: Lsn
  /** Raised by ALTER SUBSCRIPTION. A worker that started on another version commits nothing. */
  readonly version: number
  /** Every commit before it is applied. Written with the rows. Invariant: the slot is not confirmed beyond it. */
  readonly position?: Lsn
  readonly changes: number
  /** The publisher's time of the last applied commit, in microseconds since 2000. */
  readonly lastCommitMicros?: number
  /** The cause of the current retries, or of the stop. */
  readonly error?: Pick<DbError, 'sqlstate' | 'message' | 'hint'>
}

/** By local table OID: the position at which the table was copied, or null until then. Earlier commits are in the copy. */
export type TableStates = Readonly<Record<number, Lsn | null>>

/** With `test_decoding`, by local table OID: the version of the publisher's table before its copy (table-versions.ts). */
export type TableVersions = Readonly<Record<number, string>>

export interface Subscription extends SubscriptionRecord {
  readonly tables: TableStates
  readonly versions?: TableVersions
}

export function parseLsn(lsn: Lsn): bigint {
  const [high, low] = lsn.split('/')
  return (BigInt(`0x${high}`) << 32n) | BigInt(`0x${low}`)
}

export function formatLsn(lsn: bigint): Lsn {
  return `${(lsn >> 32n).toString(16)}/${(lsn & 0xffff_ffffn).toString(16)}`.toUpperCase()
}

function keyOf(oid: number, part: 0 | 1 | 2): Uint8Array {
  const key = new ByteWriter(9)
  key.u32(storageIds.subscriptions)
  key.u32(oid)
  key.u8(part)
  return key.copy()
}

const encode = (value: object): Uint8Array => Buffer.from(JSON.stringify(value))
const decode = <T>(bytes: Uint8Array): T => JSON.parse(Buffer.from(bytes).toString())

/** Reads all subscriptions, or the one with the OID. */
export async function readSubscriptions(store: TransactionStore, oid?: number): Promise<Subscription[]> {
  const all: Subscription[] = []
  const end = oid === undefined ? storageEnd(storageIds.subscriptions) : keyOf(oid + 1, 0)
  await store.scan({ start: keyOf(oid ?? 0, 0), end }, (key, value) => {
    all.push(key[8] === 0 ? decode(value) : { ...all.pop()!, [key[8] === 1 ? 'tables' : 'versions']: decode(value) })
  })
  return all
}

export async function lockRecord(tx: Transaction, oid: number): Promise<SubscriptionRecord | undefined> {
  const stored = await readForUpdate(tx, keyOf(oid, 0))
  return stored && decode(stored)
}

/** The caller holds the lock of the record. */
export async function lockTables(tx: Transaction, oid: number): Promise<TableStates> {
  return decode((await readForUpdate(tx, keyOf(oid, 1)))!)
}

/** Serializes the creation of a database's subscriptions, whose names are unique. The key never has a value. */
export async function lockNames(tx: Transaction): Promise<void> {
  await readForUpdate(tx, keyOf(0, 0))
}

export function putRecord(tx: Transaction, record: SubscriptionRecord): void {
  tx.put(keyOf(record.oid, 0), encode(record))
}

export function putTables(tx: Transaction, oid: number, tables: TableStates): void {
  tx.put(keyOf(oid, 1), encode(tables))
}

export function putVersions(tx: Transaction, oid: number, versions: TableVersions): void {
  tx.put(keyOf(oid, 2), encode(versions))
}

export function deleteSubscription(tx: Transaction, oid: number): void {
  tx.delete(keyOf(oid, 0))
  tx.delete(keyOf(oid, 1))
  tx.delete(keyOf(oid, 2))
}
