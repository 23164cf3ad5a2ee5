/**
 * The worker threads of a standalone node (docs/decisions/threads.md). They run clients' sessions and the fragments of heavy
 * queries. The thread that opened the store orders the commits, and runs whatever a worker cannot.
 */
import { DbError } from '../../base/index.ts'
import { Backoff, type Socket, sleep } from '../../io/index.ts'
import { Catalog } from '../../sql/catalog/catalog.ts'
import type { Database } from '../../sql/session/database/database.ts'
import type { SharedCache } from '../../storage/index.ts'
import type { StandaloneStore } from '../../transaction/index.ts'
import { WorkerSessions } from '../../transaction/threads/worker-sessions.ts'
import type { ConnectionWorkers } from '../../wire/index.ts'
import type { RemoteSocket } from './remote-socket.ts'
import { WorkerHosts } from './worker-hosts.ts'
import { type WorkerOwner, WorkerThread } from './worker-thread.ts'

/** A transaction that returns from a worker needs the catalog of its snapshot. */
const keptCatalogs = 4096

export class ThreadPool implements ConnectionWorkers, WorkerOwner {
  readonly store: StandaloneStore
  readonly sessions: WorkerSessions
  readonly hosts: WorkerHosts
  /** By their number minus 1. */
  readonly workers: WorkerThread[] = []
  requests = 0
  readonly #count: number
  readonly #cache: SharedCache
  readonly #catalogs = new Map<number, ReadonlyMap<number, Catalog>>()
  #catalogSerial = 0
  #database: Database | undefined
  #isStopped = false

  /** Throws feature_not_supported for an engine that threads cannot share. */
  constructor(store: StandaloneStore, count: number) {
    const { engine, io } = store
    if (engine.shareCache === undefined || io.threads === undefined)
      throw new DbError('feature_not_supported', 'threads need a data directory with the lsm engine', {
        hint: 'Remove the option "threads".',
      })
    this.store = store
    this.#count = count
    this.#cache = engine.shareCache(count)
    this.sessions = store.workers = new WorkerSessions(store.tables, store.visible)
    this.hosts = new WorkerHosts(0, count, engine, io.clock, (worker, body) => this.exchange(worker, body))
  }

  get database(): Database {
    return this.#database!
  }

  async start(database: Database): Promise<void> {
    this.#database = database
    this.#catalogs.set(0, database.catalogs())
    database.onInstall = (oid, changes) => {
      this.#catalogs.set(++this.#catalogSerial, database.catalogs())
      this.#catalogs.delete(this.#catalogSerial - keptCatalogs)
      for (const worker of this.workers) worker.post({ database: oid, changes })
    }
    for (let number = 1; number <= this.#count; number++) this.#startWorker(number)
    await Promise.all(this.workers.map(({ started }) => started))
    for (let number = 1; number <= this.#count; number++) void this.#replaceWhenEnded(number)
  }

  #startWorker(number: number): WorkerThread {
    const { database, store } = this
    const count = this.#count
    const { budget } = store
    const catalogs = Array.from(
      database.catalogs(),
      ([oid, catalog]) => [oid, [...catalog.changesSince(Catalog.empty(oid))]] as const,
    )
    return (this.workers[number - 1] = new WorkerThread(this, {
      number,
      count,
      signals: this.sessions.signals.buffer,
      cache: this.#cache,
      budget: budget && { ...budget, queries: budget.queries / count, transactions: budget.transactions / count },
      temporaryDirectory: database.encryption === undefined ? database.temporaryDirectory : undefined,
      catalogs: new Map(catalogs),
      catalogSerial: this.#catalogSerial,
    }))
  }

  async #replaceWhenEnded(number: number): Promise<void> {
    const { io } = this.store
    const backoff = new Backoff(10, 10_000)
    for (;;) {
      const reason = await this.workers[number - 1].ended
      if (this.#isStopped || io.dead) return
      io.log.error('worker-thread-ended', { thread: number, reason: reason instanceof Error ? reason.stack : reason })
      await sleep(io.tasks, backoff.next())
      if (this.#isStopped) return
      this.#startWorker(number).started.then(
        () => backoff.reset(),
        () => {},
      )
    }
  }

  catalogAt(serial: number, database: number): Catalog | undefined {
    return this.#catalogs.get(serial)?.get(database)
  }

  exchange(number: number, body: Uint8Array): Promise<Uint8Array> {
    const worker = this.workers[number - 1]
    if (worker?.isServing) return worker.calls.call('exchange', body)
    return Promise.reject(new DbError('connection_failure', `worker thread ${number} is starting`))
  }

  adopt(socket: Socket): RemoteSocket | undefined {
    const serving = this.workers.filter(({ isServing }) => isServing)
    return serving.toSorted((a, b) => a.sockets.size - b.sockets.size)[0]?.adopt(socket)
  }

  async stop(): Promise<void> {
    this.#isStopped = true
    for (const worker of this.workers) worker.terminate()
    await Promise.all(this.workers.map(({ ended }) => ended))
  }
}
