/** Controls the subscription of an import, and waits for it. */
import { setTimeout as sleep } from 'node:timers/promises'
import { type AnyRow, type Client, DbError } from '../../client/index.ts'
import { isTransient } from '../../operations/import/subscriptions/publisher-queries.ts'
import { type Lsn, parseLsn } from '../../operations/import/subscriptions/subscription-records.ts'
import { quoteLiteral } from '../../sql/functions/string/quote.ts'
import { formatBytes } from '../format-bytes.ts'
import type { Servers } from './servers.ts'

export const subscription = 'lattice_import'
const pollMs = 50
const reportMs = 2_000
/** A connection error must last this long to end the command. The subscription itself keeps retrying. */
const outageMs = 60_000

/** Returns the name of the running import's publication and slot. */
export async function importName(target: Client): Promise<string | undefined> {
  const [row] = await target.sql`select subpublications[1] as name from pg_subscription
    where subname = ${subscription} and subdbid = (select oid from pg_database where datname = current_database())`
  return row?.name
}

export class ImportStopped extends DbError {
  constructor({ error, hint }: AnyRow) {
    super('object_not_in_prerequisite_state', `the import has stopped: ${error}`, {
      detail: 'The source keeps its WAL until the import continues, or ends with --abandon.',
      hint: `${hint ?? 'Remove the cause.'} Then run the command again. --recopy TABLE replaces a table's rows and skips its pending changes.`,
    })
  }
}

export class ImportSubscription {
  readonly #servers: Servers

  constructor(servers: Servers) {
    this.#servers = servers
  }

  /** Runs clauses of ALTER SUBSCRIPTION in one transaction. */
  async alter(...clauses: string[]): Promise<void> {
    await using tx = await this.#servers.target.begin()
    for (const clause of clauses) await tx.query(`alter subscription ${subscription} ${clause}`)
    await tx.commit()
  }

  /** Continues after a stop, perhaps with a new password, and lifts the hold of an interrupted verification. */
  async resume(): Promise<void> {
    const { error, apply_until: hold } = await this.#status()
    if (error !== null)
      await this.alter(`connection ${quoteLiteral(this.#servers.connection)}`, 'set (disable_on_error)', 'enable')
    if (hold !== null) await this.applyUntil(undefined)
  }

  /** Waits until the tables are copied and the source's commits so far are applied. Returns the number of changes since the start. */
  async catchUp(): Promise<number> {
    const { source } = this.#servers
    await this.waitFor('0/0')
    // A commit with synchronous_commit = off may not be flushed yet. This commit flushes it.
    await source.query("set synchronous_commit = local; select pg_logical_emit_message(true, 'lattice', '')")
    return this.waitFor((await source.query('select pg_current_wal_flush_lsn()'))[0][0]!)
  }

  /** An ALTER clears the error of a stop, so it also continues the subscription. */
  applyUntil(position: Lsn | undefined): Promise<void> {
    return this.alter(`set (apply_until = ${position === undefined ? 'none' : `'${position}'`})`, 'enable')
  }

  async waitFor(position: Lsn): Promise<number> {
    const began = Date.now()
    for (let [reported, healthy] = [began, began]; ; await sleep(reported === began ? pollMs : 4 * pollMs)) {
      const status = await this.#status().catch((cause: DbError) => {
        // The target may be failing over.
        if (!isTransient(cause.sqlstate) || Date.now() - healthy > outageMs) throw cause
      })
      if (status === undefined) continue
      const { state, error, hint, tables, tables_copied: copied, rows_done: rows, phase } = status
      const lag = Number(parseLsn(position) - parseLsn(status.position ?? '0/0'))
      if (state === 'disabled' && error !== null) throw new ImportStopped(status)
      if (state === 'disabled')
        throw new DbError('object_not_in_prerequisite_state', 'the import is paused', {
          hint: `Run ALTER SUBSCRIPTION ${subscription} ENABLE.`,
        })
      if (state !== 'copying' && lag <= 0) return Number(status.changes)
      // An error stays until the next progress, and these phases may take long.
      const isWorking =
        error === null || (!status.sqlstate.startsWith('08') && /^(building|resuming|copying)/.test(phase))
      if (isWorking) healthy = Date.now()
      else if (Date.now() - healthy > outageMs)
        throw new DbError('object_not_in_prerequisite_state', `the import is waiting: ${error}`, {
          hint: hint ?? undefined,
        })
      if (Date.now() - reported < reportMs) continue
      reported = Date.now()
      const progress =
        state === 'copying'
          ? `${copied} of ${tables} tables, ${rows ?? 0} rows, ${phase}`
          : `${formatBytes(lag)} of WAL to apply`
      this.#servers.print(isWorking ? progress : `retrying: ${error}`)
    }
  }

  async #status(): Promise<AnyRow> {
    const [status] = await this.#servers.target.sql`select s.*, applied_lsn::text as position, j.phase, j.rows_done
      from lattice_subscriptions s left join lattice_jobs j on j.id = s.job_id where s.name = ${subscription}`
    if (status === undefined) throw new DbError('undefined_object', 'the import was abandoned or cut over')
    return status
  }
}
