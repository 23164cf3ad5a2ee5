/** The `expire rows` job, which deletes the expired rows of one table, and the timer that starts it. */

import { knobs, type Steps, successor } from '../../base/index.ts'
import { PeriodicTask } from '../../io/index.ts'
import type { Job, JobKinds } from '../../jobs/index.ts'
import type { RelationDescriptor } from '../../sql/catalog/descriptors.ts'
import { writerFor } from '../../sql/ddl/index/indexes.ts'
import { nextBatch, relay } from '../../sql/execute/awaited.ts'
import type { Execution } from '../../sql/execute/execution.ts'
import { lock } from '../../sql/execute/modify/row-locks.ts'
import { forEachPrefetched } from '../../sql/execute/prefetch.ts'
import { isDry } from '../../sql/execute/speculation.ts'
import { rowSpan, storageSpan } from '../../sql/execute/tables.ts'
import { jobTransaction } from '../../sql/jobs/job-session.ts'
import type { DdlContext } from '../../sql/session/contexts.ts'
import { Turns } from '../../sql/session/database/background.ts'
import type { Database } from '../../sql/session/database/database.ts'
import { asOwner } from '../../sql/session/restricted.ts'
import { lockTable } from '../../sql/session/transaction/table-locks.ts'
import { forUpdate, keyText, rowExclusive, textKey } from '../../transaction/index.ts'
import { type ExpiringWriter, isExpired } from './expiring-writer.ts'
import { expiryColumn } from './expiry.ts'

const kind = 'expire rows'
const periodMs = 60_000
/** A simulated cluster notices that it is blocked only after its last timer. */
const maxTimerMs = 10_000
const microsTo2000 = 946_684_800_000_000
/** A round is followed by a rest of this many times its duration, if that is longer than the period. */
const restFactor = 20

interface Checkpoint {
  /** A rewrite changes the table's storage, which restarts the scan. */
  readonly storage: number
  readonly next: string
}

interface Batch {
  readonly deleted: number
  /** Undefined at the end of the table. */
  readonly checkpoint?: Checkpoint
}

/** Reads up to `knobs.ttlBatchRows` rows. Returns the expired ones' keys, and the last key unless the table has ended. */
function* scan(
  x: Execution,
  writer: ExpiringWriter,
  start: Uint8Array | undefined,
): Steps<[Uint8Array[], Uint8Array?]> {
  const { access } = writer.options
  const span = rowSpan(access.descriptor)
  const cursor = x.tx.cursor({ start: start ?? span.start, end: span.end })
  const expired: Uint8Array[] = []
  try {
    for (let rows = 0; ;) {
      if (!(yield* nextBatch(x, cursor))) return [expired]
      const { count, slabs, slab, keyStart, keyEnd, valueStart } = cursor.batch
      const keyAt = (i: number): Uint8Array => new Uint8Array(slabs[slab[i]].bytes.subarray(keyStart[i], keyEnd[i]))
      for (let i = 0; i < count; i++) {
        const { bytes, view } = slabs[slab[i]]
        if (isExpired(x, access.read(writer.column, bytes, view, valueStart[i]))) expired.push(keyAt(i))
        if (++rows === knobs.ttlBatchRows) return [expired, keyAt(i)]
      }
    }
  } finally {
    cursor.close()
  }
}

/** Locked rows are left for the next round, so the job never waits for a writer. */
function* deleteExpired(x: Execution, writer: ExpiringWriter, from: Checkpoint | undefined): Steps<Batch> {
  const { storage } = writer.options.access.descriptor
  const [keys, last] = yield* scan(x, writer, from?.storage === storage ? textKey(from.next) : undefined)
  // The scan waits while this node's clock is wrong, so the statement's time may lie in the future.
  x.types.statementMicros = Math.min(x.types.statementMicros, x.tx.store.wallMicros() - microsTo2000)
  let deleted = 0
  yield* forEachPrefetched(x, keys, function* (key) {
    const row = (yield* lock(x, key, forUpdate, 'skip')) ? yield* writer.expiredRow(x, key) : undefined
    if (row === undefined) return
    yield* writer.delete(x, key, row)
    if (!isDry(x)) deleted++
  })
  const next = last && successor(last)
  return { deleted, checkpoint: next && { storage, next: keyText(next, 0, next.length) } }
}

function* reclaimBatch(session: DdlContext, oid: number, from: Checkpoint | undefined): Steps<Batch> {
  yield* lockTable(session, oid, rowExclusive)
  const table = session.catalog.relation(oid)
  if (table === undefined || expiryColumn(table) === undefined) return { deleted: 0 }
  session.startStatement()
  session.relyOn(oid)
  return yield* deleteBatch(session, table, from)
}

/** Deletes all expired rows in the session's transaction. */
export function* deleteAllExpired(session: DdlContext, table: RelationDescriptor): Steps<void> {
  let from: Checkpoint | undefined
  do from = (yield* deleteBatch(session, table, from)).checkpoint
  while (from !== undefined)
}

function* deleteBatch(session: DdlContext, table: RelationDescriptor, from: Checkpoint | undefined): Steps<Batch> {
  return yield* asOwner(session, table.owner, function* () {
    const { writer, x } = writerFor(session, table)
    const steps = deleteExpired(x, writer as ExpiringWriter, from)
    try {
      return yield* relay(session, x, steps)
    } finally {
      steps.return({ deleted: 0 })
    }
  })
}

export class Reclaimer {
  readonly jobKinds: JobKinds = { [kind]: { run: (job) => this.#run(job) } }
  readonly #database: Database
  readonly #rounds: PeriodicTask
  /** Time until the next round. */
  #restMs = periodMs
  readonly #turns: Turns

  constructor(database: Database) {
    this.#database = database
    this.#turns = new Turns(database.io)
    const period = (): number => Math.min(this.#restMs, maxTimerMs)
    this.#rounds = new PeriodicTask(database.io, 'row expiry', period, () => this.#round())
  }

  start(): void {
    this.#rounds.start()
  }

  async stop(): Promise<void> {
    void this.#rounds.stop()
  }

  /** Outside the maintenance window it starts nothing. */
  async #round(): Promise<void> {
    this.#restMs -= maxTimerMs
    if (this.#restMs > 0) return
    this.#restMs = periodMs
    const database = this.#database
    const { io, jobs } = database
    const began = io.clock.monotonicMicros()
    const tables = [...database.databases()].flatMap(({ oid }) =>
      database
        .catalog(oid)
        .relationsWhere(expires)
        .map((table) => ({ oid, table })),
    )
    for (const { oid, table } of tables) {
      if (this.#rounds.stopped || !this.#leads(table) || !jobs.window(io.clock.wallMicros())) continue
      const payload = { table: table.oid, settings: [] }
      const subject = `row expiry of ${table.name} (${table.oid})`
      const applies = (): boolean => {
        const now = database.knows(oid) ? database.catalog(oid).relation(table.oid) : undefined
        return now !== undefined && Boolean(expiryColumn(now)) && this.#leads(now)
      }
      await this.#turns.take(table.oid, async () => {
        try {
          const id = database.newOid()
          await jobs.run({ id, kind, description: table.name, database: oid, owner: table.owner, payload }, () => true)
          io.problems.resolve('job', subject)
        } catch (error) {
          if (!this.#rounds.stopped) io.problems.report('job', subject, error, applies)
        }
      })
    }
    this.#restMs = Math.max(periodMs, restFactor * Math.ceil((io.clock.monotonicMicros() - began) / 1000))
  }

  #leads(table: RelationDescriptor): boolean {
    return this.#database.cluster?.leads(storageSpan(table.storage).start) ?? true
  }

  async #run(job: Job): Promise<void> {
    const { table } = job.record.payload as { table: number }
    let checkpoint = job.record.checkpoint as Checkpoint | undefined
    let rows = job.record.rows ?? 0
    do {
      const from = checkpoint
      const batch = await jobTransaction(this.#database, job, (session) => reclaimBatch(session, table, from))
      checkpoint = batch.checkpoint
      rows += batch.deleted
      if (batch.deleted > 0) await job.save({ checkpoint, rows })
      await job.pause(1)
    } while (checkpoint !== undefined)
  }
}

function expires(table: RelationDescriptor): boolean {
  return expiryColumn(table) !== undefined
}
