/**
 * The job runner: leases, adoption, retries and cancellation.
 *
 *   running ─► succeeded
 *      └─ error or cancel ─► reverting ─► failed, cancelled
 *
 * A job starts on the node that creates it. When its lease expires, the leaseholder of the job records adopts it.
 * The lease only avoids duplicate work: a paused node may run on briefly, so a kind's steps must be idempotent.
 */
import { DbError, knobs } from '../base/index.ts'
import { type Io, type Observation, PeriodicTask, redactCredentials, redactLocation, sleep } from '../io/index.ts'
import { type OwnedTransaction, type TransactionStore, transact } from '../transaction/index.ts'
import type { MaintenanceWindow } from './maintenance-window.ts'
import {
  isFinished,
  type JobError,
  type JobRecord,
  type JobSpec,
  jobKey,
  putRecord,
  type RecordChange,
  readRecords,
  updateRecord,
  updateRecordIn,
} from './records.ts'

const leaseMicros = 10_000_000
export const heldPhase = 'waiting for maintenance window'
/** A running job that saves no progress for this long is reported as stuck. */
const stuckMicros = 600e6
/** A retried job has recovered once it counts further rows, or saves progress this long after its last error. */
const recoveredMicros = 60e6
/** How long the failure of a job that nobody waited for stays an open problem. */
const unseenFailureMicros = 86_400e6
/** Finished jobs kept per kind. */
const historyLength = 100
const cancelled: JobError = { code: 'query_canceled', message: 'the job was cancelled' }

export interface Job {
  /** The record when this run began. */
  readonly record: JobRecord
  /** Aborted by cancellation, loss of the lease and shutdown. */
  readonly signal: AbortSignal
  /** Saves progress durably. Throws if the job must stop. */
  save(progress: Pick<JobRecord, 'checkpoint' | 'phase' | 'rows'>): Promise<void>
  /** Saves progress atomically with the transaction. Throws unless this run has the job, and `from` is its stored checkpoint. */
  saveIn(tx: OwnedTransaction, from: unknown, progress: Parameters<Job['save']>[0]): Promise<void>
  /** Throws if the job must stop. */
  pause(ms: number): Promise<void>
  /** Call it before each step of heavy work. Waits for the maintenance window, unless a client waits for the job. */
  awaitWindow(): Promise<void>
}

export interface JobKind {
  /** Continues from the record's checkpoint. Called again after a transient error. */
  run(job: Job): Promise<void>
  /** Undoes partial work, and is retried until it returns. 'succeeded' reports that the work was already complete. */
  revert?(job: Job): Promise<'succeeded' | undefined>
}

export type JobKinds = Readonly<Record<string, JobKind>>

interface Cluster {
  readonly nodeId: number
  leads(key: Uint8Array): boolean
}

interface Lease {
  record: JobRecord
  controller: AbortController
  lost: boolean
  /** Monotonic time of the launch or the last saved progress. */
  progressMicros: number
  /** The error that the job is being retried after, until it has recovered. */
  failure?: unknown
  failedMicros: number
  done?: Promise<void>
}

export class JobRunner {
  window: MaintenanceWindow = () => true
  /** For each local caller of `wait`: its job, and whether a client still depends on it. */
  readonly #waiters = new Set<{ readonly id: number; readonly isAttended: () => boolean }>()
  readonly #io: Io
  readonly #store: TransactionStore
  readonly #cluster: Cluster | undefined
  readonly #kinds = new Map<string, JobKind>()
  readonly #leases = new Map<number, Lease>()
  readonly #heartbeat: PeriodicTask
  /** Whether a standalone node may have an unfinished job that it is not running. */
  #mayHaveOrphans = true
  #listed: readonly JobRecord[] = []

  constructor(io: Io, store: TransactionStore, cluster: Cluster | undefined) {
    this.#io = io
    this.#store = store
    this.#cluster = cluster
    this.#heartbeat = new PeriodicTask(io, 'job heartbeat', knobs.jobHeartbeatMs, () => this.#renewAndAdopt(), {
      bestEffort: true,
    })
    io.problems.watch(() => this.#troubled())
  }

  /** The records as last read, on the node that adopts jobs. Empty on the others. */
  get overseen(): readonly JobRecord[] {
    return (this.#cluster?.leads(jobKey(0)) ?? true) ? this.#listed : []
  }

  register(name: string, kind: JobKind): void {
    this.#kinds.set(name, kind)
  }

  /** Starts renewing leases and adopting jobs. */
  start(): void {
    this.#heartbeat.start()
  }

  /** Interrupts the jobs that run here. They resume on another node or after a restart. */
  async close(): Promise<void> {
    const stopped = this.#heartbeat.stop()
    const leases = [...this.#leases.values()]
    for (const lease of leases) interrupt(lease)
    await Promise.all([stopped, ...leases.map(({ done }) => done)])
  }

  /** Writes a job's record. The job starts when the transaction commits. */
  create(tx: OwnedTransaction, spec: JobSpec): void {
    this.#store.versionGate.requireJobKind(spec.kind)
    const createdMicros = this.#io.clock.wallMicros()
    const record: JobRecord = { ...spec, ...this.#newLease(), state: 'running', attempt: 1, createdMicros }
    putRecord(tx, record)
    tx.onEnd(() => {
      if (tx.commitTimestamp > 0) this.#launch(record)
    })
  }

  /** Creates a job and waits for it. */
  async run(spec: JobSpec, isAttended?: () => boolean): Promise<void> {
    await transact(this.#store, (tx) => this.create(tx, spec))
    await this.wait(spec.id, isAttended)
  }

  async list(): Promise<JobRecord[]> {
    const records = await readRecords(this.#store)
    this.#listed = [...records]
    return records
  }

  /**
   * Waits until a job finishes on any node, and throws its error.
   * @param isAttended whether a client is waiting, which exempts the job from the maintenance window
   */
  async wait(id: number, isAttended = (): boolean => true): Promise<void> {
    const waiter = { id, isAttended }
    this.#waiters.add(waiter)
    await this.#poll(id, isAttended).finally(() => this.#waiters.delete(waiter))
  }

  async #poll(id: number, isAttended: () => boolean): Promise<void> {
    while (!this.#stopped) {
      const lease = this.#leases.get(id)
      await (lease?.done ?? sleep(this.#io.tasks, knobs.jobRetryMs))
      if (this.#stopped) break
      const records = lease ? [lease.record] : await readRecords(this.#store, id).catch(ignoreTransient)
      if (records?.length === 0) throw new DbError('undefined_object', `job ${id} does not exist`)
      if (records?.[0].phase === heldPhase && isAttended())
        await updateRecord(this.#store, id, () => ({ awaited: true })).catch(ignoreTransient)
      if (records === undefined || !isFinished(records[0])) continue
      const { error } = records[0]
      if (error === undefined) return
      throw new DbError(error.code, error.message, error)
    }
    throw new DbError('admin_shutdown', `the node is stopping; job ${id} will resume`)
  }

  /** Requests cancellation. Returns false unless the job was running. `authorize` may throw. */
  async cancel(id: number, authorize?: (record: JobRecord) => void): Promise<boolean> {
    const changed = await updateRecord(this.#store, id, (record) => {
      authorize?.(record)
      return record.state === 'running' ? { state: 'reverting', error: cancelled } : undefined
    })
    const lease = this.#leases.get(id)
    if (changed !== undefined && lease !== undefined) interrupt(lease)
    return changed !== undefined
  }

  get #stopped(): boolean {
    return this.#heartbeat.stopped
  }

  *#troubled(): Iterable<Observation> {
    for (const { record, failure, progressMicros } of this.#leases.values()) {
      const idleMicros = this.#io.clock.monotonicMicros() - progressMicros
      if (failure !== undefined) yield [...subjectOf(record), failure]
      else if (idleMicros > stuckMicros && record.phase !== heldPhase && record.phase !== 'waiting')
        yield [...subjectOf(record), stuck(record, idleMicros)]
    }
  }

  #newLease(): Pick<JobRecord, 'node' | 'leaseEndMicros'> {
    return { node: this.#cluster?.nodeId ?? 0, leaseEndMicros: this.#io.clock.wallMicros() + leaseMicros }
  }

  async #renewAndAdopt(): Promise<void> {
    if (this.#cluster !== undefined)
      await Promise.all([...this.#leases.values()].map((lease) => this.#update(lease, () => ({}))))
    if (this.#stopped || !(this.#cluster?.leads(jobKey(0)) ?? this.#mayHaveOrphans)) return
    const isOrphan = (record: JobRecord): boolean =>
      !isFinished(record) &&
      !this.#leases.has(record.id) &&
      this.#kinds.has(record.kind) &&
      (record.node === 0 || record.leaseEndMicros < this.#io.clock.wallMicros())
    for (const { id } of (await this.list()).filter(isOrphan)) {
      const adopted = await updateRecord(this.#store, id, (record) =>
        isOrphan(record) ? { ...this.#newLease(), attempt: record.attempt + 1 } : undefined,
      )
      if (adopted !== undefined) this.#launch(adopted)
    }
    this.#mayHaveOrphans = false
  }

  /** Changes the record under the lease, renews the lease, and interrupts a run that is out of date. */
  async #update(lease: Lease, change: RecordChange): Promise<void> {
    const { id, attempt, state } = lease.record
    const record = await updateRecord(this.#store, id, (stored) =>
      stored.attempt === attempt && !isFinished(stored) ? { ...change(stored), ...this.#newLease() } : undefined,
    )
    if (record === undefined) lease.lost = true
    else lease.record = record
    if (record?.state !== state) interrupt(lease)
  }

  #launch(record: JobRecord): void {
    const progressMicros = this.#io.clock.monotonicMicros()
    const lease: Lease = { record, controller: new AbortController(), lost: false, progressMicros, failedMicros: 0 }
    this.#leases.set(record.id, lease)
    lease.done = this.#drive(lease).finally(() => this.#leases.delete(record.id))
  }

  async #drive(lease: Lease): Promise<void> {
    await this.#io.tasks.yield()
    for (let failures = 0; !this.#stopped && !lease.lost && !isFinished(lease.record);) {
      try {
        await this.#advance(lease)
      } catch (error) {
        if (this.#stopped) return
        lease.failure = error
        lease.failedMicros = this.#io.clock.monotonicMicros()
        this.#io.log.info('job-retry', { job: lease.record.id, error: String(error) })
        await sleep(this.#io.tasks, knobs.jobRetryMs * Math.min(++failures, 10))
      }
    }
  }

  /** Takes the job to its next state. */
  async #advance(lease: Lease): Promise<void> {
    lease.controller = new AbortController()
    await this.#update(lease, () => ({}))
    const job = this.#jobOf(lease)
    if (job.signal.aborted) return
    const { kind: name, state, error } = job.record
    const kind = this.#kinds.get(name)!
    if (state === 'reverting') {
      const outcome = await kind.revert?.(job)
      return this.#finish(lease, outcome ?? (error?.code === cancelled.code ? 'cancelled' : 'failed'))
    }
    try {
      await kind.run(job)
    } catch (cause) {
      if (job.signal.aborted) return
      if (isTransient(cause)) throw cause
      return this.#update(lease, (stored) => ({ state: 'reverting', error: stored.error ?? describeError(cause) }))
    }
    await this.#finish(lease, 'succeeded')
  }

  #jobOf(lease: Lease): Job {
    const { signal } = lease.controller
    return {
      record: lease.record,
      signal,
      save: (progress) => this.#save(lease, progress).then(() => signal.throwIfAborted()),
      saveIn: async (tx, from, progress) => {
        const isCurrent = ({ attempt, state, checkpoint }: JobRecord): boolean =>
          attempt === lease.record.attempt && state === 'running' && JSON.stringify(checkpoint) === JSON.stringify(from)
        if (!(await updateRecordIn(tx, lease.record.id, (stored) => (isCurrent(stored) ? progress : undefined))))
          throw new DbError('serialization_failure', 'the job was cancelled or adopted')
        this.#noteProgress(lease, progress)
      },
      pause: (ms) => sleep(this.#io.tasks, ms).then(() => signal.throwIfAborted()),
      awaitWindow: () => this.#awaitWindow(lease, signal),
    }
  }

  async #save(lease: Lease, progress: Parameters<Job['save']>[0]): Promise<void> {
    const { rows = 0 } = lease.record
    await this.#update(lease, () => progress)
    this.#noteProgress(lease, progress, rows)
  }

  #noteProgress(lease: Lease, progress: Parameters<Job['save']>[0], rows = lease.record.rows ?? 0): void {
    lease.progressMicros = this.#io.clock.monotonicMicros()
    if ((progress.rows ?? 0) > rows || lease.progressMicros - lease.failedMicros > recoveredMicros)
      lease.failure = undefined
  }

  async #awaitWindow(lease: Lease, signal: AbortSignal): Promise<void> {
    const { id, phase } = lease.record
    const mayRun = (): boolean =>
      this.window(this.#io.clock.wallMicros()) ||
      lease.record.awaited === true ||
      [...this.#waiters].some((waiter) => waiter.id === id && waiter.isAttended())
    if (mayRun()) return
    await this.#update(lease, () => ({ phase: heldPhase }))
    while (!mayRun() && !signal.aborted) await sleep(this.#io.tasks, knobs.jobWindowPollMs)
    lease.progressMicros = this.#io.clock.monotonicMicros()
    signal.throwIfAborted()
    await this.#update(lease, () => ({ phase: phase === heldPhase ? undefined : phase }))
  }

  async #finish(lease: Lease, state: JobRecord['state']): Promise<void> {
    const end = { state, finishedMicros: this.#io.clock.wallMicros(), checkpoint: undefined, phase: undefined }
    await this.#update(lease, ({ error, payload }) => ({
      ...end,
      payload: withoutCredentials(payload),
      error: state === 'succeeded' ? undefined : error,
    }))
    this.#reportUnseenFailure(lease.record)
    const history = (await this.list()).filter((record) => record.kind === lease.record.kind && isFinished(record))
    const expired = history.sort((a, b) => b.finishedMicros! - a.finishedMicros!).slice(historyLength)
    await transact(this.#store, (tx) => {
      for (const { id } of expired) tx.delete(jobKey(id))
    })
  }

  /** A waiter gets the error instead. Failed backups are reported by destination, until one succeeds. */
  #reportUnseenFailure(record: JobRecord): void {
    const { id, state, error, awaited, finishedMicros } = record
    const [kind, subject] = subjectOf(record)
    if (state !== 'failed' || kind === 'backup' || awaited || [...this.#waiters].some((one) => one.id === id)) return
    const isRedone = (other: JobRecord): boolean =>
      other.state === 'succeeded' && isSameWork(other, record) && other.finishedMicros! > finishedMicros!
    const applies = (): boolean =>
      this.#io.clock.wallMicros() - finishedMicros! < unseenFailureMicros && !this.#listed.some(isRedone)
    this.#io.problems.report(kind, subject, new DbError(error!.code, error!.message, error), applies)
  }
}

/** Only a running job needs the credentials of its `location`. */
function withoutCredentials(payload: unknown): unknown {
  const location = (payload as { location?: unknown } | undefined)?.location
  return typeof location === 'string' ? { ...(payload as object), location: redactLocation(location) } : payload
}

const isSameWork = (a: JobRecord, b: JobRecord): boolean =>
  a.kind === b.kind && a.database === b.database && a.description === b.description

/** The kind and subject of a job's problem. */
export function subjectOf({ id, kind, description }: JobSpec): readonly ['backup' | 'job', string] {
  return [
    kind === 'backup' ? 'backup' : 'job',
    `job ${id} (${description.startsWith(kind) ? description : `${kind} ${description}`})`,
  ]
}

function stuck({ id, phase }: JobRecord, idleMicros: number): DbError {
  const where = phase === undefined ? '' : ` in phase "${phase}"`
  return new DbError('query_canceled', `no progress for ${Math.round(idleMicros / 60e6)} minutes${where}`, {
    hint: `Check lattice_lock_waits and lattice_nodes, or call lattice_cancel_job(${id}).`,
  })
}

function interrupt({ controller }: Lease): void {
  controller.abort(new DbError('query_canceled', 'the job was interrupted'))
}

/** Connection failures, conflicts and ambiguous commits. */
function isTransient(error: unknown): boolean {
  return error instanceof DbError && (error.retryable || /^(08|40)/.test(error.sqlstate))
}

function ignoreTransient(error: unknown): undefined {
  if (!isTransient(error)) throw error
}

function describeError(error: unknown): JobError {
  if (!(error instanceof DbError)) return { code: 'internal_error', message: redactCredentials(String(error)) }
  const { code, message, detail, hint, schema, table, constraint } = error
  return {
    code,
    message: redactCredentials(message),
    detail: detail && redactCredentials(detail),
    hint,
    schema,
    table,
    constraint,
  }
}
