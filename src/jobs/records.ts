/** Durable job records: one JSON value per job in the replicated keyspace (docs/formats/jobs.md). */
import { type DbError, storageIds } from '../base/index.ts'
import { ByteWriter } from '../encoding/index.ts'
import { readForUpdate, storageEnd, type Transaction, type TransactionStore, transact } from '../transaction/index.ts'

export interface JobSpec {
  /** An object id. */
  readonly id: number
  readonly kind: string
  readonly description: string
  readonly database: number
  /** The role whose members may see and cancel the job. */
  readonly owner: number
  /** JSON that only the job's kind interprets. */
  readonly payload: unknown
}

export type JobError = Pick<DbError, 'code' | 'message'> &
  Partial<Pick<DbError, 'detail' | 'hint' | 'schema' | 'table' | 'constraint'>>

export interface JobRecord extends JobSpec {
  readonly state: 'running' | 'reverting' | 'succeeded' | 'failed' | 'cancelled'
  /** The node that holds the lease; 0 on a standalone node. */
  readonly node: number
  /** Raised by each adoption. A runner with an older attempt can no longer change the record. */
  readonly attempt: number
  readonly leaseEndMicros: number
  readonly createdMicros: number
  readonly finishedMicros?: number
  readonly checkpoint?: unknown
  readonly phase?: string
  readonly rows?: number
  /** A client on another node waits for the job, so the maintenance window does not hold it. */
  readonly awaited?: boolean
  /** The reason for reverting. */
  readonly error?: JobError
}

export function isFinished({ state }: JobRecord): boolean {
  return state !== 'running' && state !== 'reverting'
}

export function jobKey(id: number): Uint8Array {
  const key = new ByteWriter(8)
  key.u32(storageIds.jobs)
  key.u32(id)
  return key.copy()
}

export function putRecord(tx: Transaction, record: JobRecord): void {
  tx.put(jobKey(record.id), Buffer.from(JSON.stringify(record)))
}

const decode = (bytes: Uint8Array): JobRecord => JSON.parse(Buffer.from(bytes).toString())

/** Reads all records, or the one with the id. */
export async function readRecords(store: TransactionStore, id?: number): Promise<JobRecord[]> {
  const records: JobRecord[] = []
  const span = { start: jobKey(id ?? 0), end: id === undefined ? storageEnd(storageIds.jobs) : jobKey(id + 1) }
  await store.scan(span, (_key, value) => records.push(decode(value)))
  return records
}

export type RecordChange = (record: JobRecord) => Partial<JobRecord> | undefined

/** Changes a record atomically. Returns undefined if it is missing or `change` declines. */
export function updateRecord(
  store: TransactionStore,
  id: number,
  change: RecordChange,
): Promise<JobRecord | undefined> {
  return transact(store, (tx) => updateRecordIn(tx, id, change))
}

export async function updateRecordIn(
  tx: Transaction,
  id: number,
  change: RecordChange,
): Promise<JobRecord | undefined> {
  const stored = await readForUpdate(tx, jobKey(id))
  if (stored === undefined) return undefined
  const before = decode(stored)
  const changed = change(before)
  const after = changed && { ...before, ...changed }
  if (after !== undefined) putRecord(tx, after)
  return after
}
