/** The job that runs a subscription. As in PostgreSQL, it retries after every error unless `disable_on_error` is set. */
import { DbError, knobs } from '../../../base/index.ts'
import { redactCredentials } from '../../../io/index.ts'
import { waitAtMost } from '../../../io/timers.ts'
import type { Job, JobKinds } from '../../../jobs/index.ts'
import type { ConnectPublisher, PublisherConnection } from '../../../sql/ports/publisher.ts'
import { type Database, superuser } from '../../../sql/session/database/database.ts'
import type { DatabaseService } from '../../../sql/session/modules.ts'
import { transact } from '../../../transaction/index.ts'
import { LocalProgress } from './local-progress.ts'
import { dropSlot, dropSlotHint, isTransient } from './publisher-queries.ts'
import { SourceGuard } from './source-guard.ts'
import {
  deleteSubscription,
  lockRecord,
  parseLsn,
  putRecord,
  readSubscriptions,
  type Subscription,
} from './subscription-records.ts'
import { SubscriptionWorker } from './subscription-worker.ts'
import { discardCopy } from './table-copy.ts'

export function isHeld({ position, applyUntil }: Subscription): boolean {
  return applyUntil !== undefined && position !== undefined && parseLsn(position) >= parseLsn(applyUntil)
}

export class SubscriptionService implements DatabaseService {
  readonly jobKinds: JobKinds = {
    subscription: {
      run: (job) => {
        const { io } = this.#database
        const guard = new SourceGuard(io, (connection) => this.connect(connection))
        return this.#run(job, guard)
          .finally(() => guard.stop())
          .finally(io.guest?.hold())
      },
      revert: (job) => this.#abandon(job),
    },
  }
  readonly #database: Database
  readonly #connect: ConnectPublisher

  constructor(database: Database, connect: ConnectPublisher) {
    this.#database = database
    this.#connect = connect
  }

  async connect(connection: string): Promise<PublisherConnection> {
    try {
      return await this.#connect(connection)
    } catch (error) {
      if (!(error instanceof DbError) || /^(42601|22|0A)/.test(error.sqlstate)) throw error
      throw new DbError('connection_failure', `could not connect to the publisher: ${error.message}`, {
        hint: 'Check that every node reaches it, and that the role has LOGIN and REPLICATION and is admitted by pg_hba.conf.',
        cause: error,
      })
    }
  }

  async withPublisher<T>(connection: string, work: (publisher: PublisherConnection) => Promise<T>): Promise<T> {
    const publisher = await this.connect(connection)
    return work(publisher).finally(() => publisher.close())
  }

  /** Disables the subscription, so that its job commits nothing more, and takes back an unfinished copy. */
  async halt(oid: number): Promise<void> {
    const record = await transact(this.#database.store, async (tx) => {
      const stored = await lockRecord(tx, oid)
      const disabled = stored && { ...stored, enabled: false, version: stored.version + 1 }
      if (disabled !== undefined) putRecord(tx, disabled)
      return disabled
    })
    if (record?.copy === undefined || !this.#database.knows(record.database)) return
    const local = new LocalProgress(this.#database, record, superuser)
    await discardCopy(local).finally(() => local.session.close())
  }

  async #read(job: Job): Promise<Subscription | undefined> {
    return (await readSubscriptions(this.#database.store, job.record.id))[0]
  }

  async #run(job: Job, guard: SourceGuard): Promise<void> {
    let stoppedBy: Subscription['error']
    for (let isWaiting = false; ;) {
      const subscription = await this.#read(job)
      stoppedBy = subscription?.enabled ? undefined : subscription?.error
      if (subscription === undefined) return
      guard.watch(subscription)
      const database = this.#database
      while (database.sync?.isCurrent() === false) await database.sync.renew()
      if (!database.knows(subscription.database)) throw new DbError('invalid_catalog_name', 'the database was dropped')
      if (subscription.enabled && !isHeld(subscription)) {
        isWaiting = false
        await this.#follow(job, subscription)
        continue
      }
      if (stoppedBy !== undefined) {
        // The publisher keeps its WAL meanwhile.
        const error = new DbError('object_not_in_prerequisite_state', `stopped: ${stoppedBy.message}`, {
          hint: stoppedBy.hint,
        })
        const applies = (): boolean =>
          stoppedBy !== undefined && !job.signal.aborted && database.knows(subscription.database)
        database.io.problems.report('job', `subscription ${subscription.name}`, error, applies)
      }
      if (!isWaiting) await job.save({ phase: 'waiting' })
      isWaiting = true
      await job.pause(knobs.subscriptionPollMs)
    }
  }

  /** Runs a worker until it ends or the subscription changes. Throws its error as a transient one. */
  async #follow(job: Job, subscription: Subscription): Promise<void> {
    const { tasks, clock } = this.#database.io
    let worker: SubscriptionWorker | undefined
    let running: Promise<true> | undefined
    const stop = (): void => worker?.stop()
    job.signal.addEventListener('abort', stop)
    try {
      if (this.#database.catalog(subscription.database).role(subscription.owner)?.superuser !== true)
        throw new DbError('insufficient_privilege', 'the owner of the subscription is no longer a superuser', {
          hint: 'Run ALTER SUBSCRIPTION … OWNER TO with a superuser.',
        })
      worker = new SubscriptionWorker(this.#database, subscription, () => this.connect(subscription.connection))
      running = worker.run().then(() => true)
      const { rows: before = 0 } = job.record
      let saved = { phase: '', rows: 0, micros: 0 }
      while (!(await waitAtMost(tasks, knobs.subscriptionPollMs, running))) {
        const current = await this.#read(job)
        if (current?.version !== subscription.version || !this.#database.knows(subscription.database)) return
        const rows = before + worker.local.copiedRows + current.changes - subscription.changes
        const micros = clock.monotonicMicros()
        if (worker.local.phase === saved.phase && micros - saved.micros < (rows === saved.rows ? 30e6 : 1e6)) continue
        saved = { phase: worker.local.phase, rows, micros }
        await job.save({ phase: worker.local.phase, rows })
      }
    } catch (error) {
      job.signal.throwIfAborted()
      await this.#fail(subscription, error)
    } finally {
      job.signal.removeEventListener('abort', stop)
      stop()
      await running?.catch(() => {})
    }
  }

  async #fail({ oid, version }: Subscription, cause: unknown): Promise<void> {
    const { sqlstate, message, hint } = cause instanceof DbError ? cause : new DbError('internal_error', String(cause))
    const error = { sqlstate, message: redactCredentials(message), hint }
    const isRefused =
      cause instanceof DbError && cause.cause instanceof DbError && /^(28|3D|42|58)/.test(cause.cause.sqlstate)
    const retries = await transact(this.#database.store, async (tx) => {
      const stored = await lockRecord(tx, oid)
      if (stored?.version !== version) return false
      // One retry tells a lasting error from a race with DDL or a moment of memory pressure.
      const stops =
        stored.disablesOnError && stored.error?.sqlstate === sqlstate && (isRefused || !isTransient(sqlstate))
      putRecord(tx, { ...stored, error, ...(stops && { enabled: false, version: version + 1 }) })
      return !stops
    })
    if (retries) throw new DbError('connection_failure', error.message, { hint, cause })
  }

  /** The job was cancelled or its database dropped. An unreachable publisher's slot is reported as a problem. */
  async #abandon(job: Job): Promise<undefined> {
    const subscription = await this.#read(job)
    if (subscription === undefined) return
    const { oid, name, slot, connection } = subscription
    await this.halt(oid).catch((error: unknown) => {
      if (!(error instanceof DbError) || isTransient(error.sqlstate)) throw error
      this.#database.io.problems.report('job', `indexes of subscription ${name}`, error)
    })
    if (slot !== undefined)
      await this.withPublisher(connection, (publisher) => dropSlot(publisher, slot)).catch((cause: Error) => {
        const error = new DbError('connection_failure', `could not drop the slot: ${cause.message}`, {
          hint: `To free it, ${dropSlotHint(slot)}.`,
        })
        this.#database.io.problems.report('job', `subscription ${name}`, error)
      })
    await transact(this.#database.store, async (tx) => {
      await lockRecord(tx, oid)
      deleteSubscription(tx, oid)
    })
  }
}
