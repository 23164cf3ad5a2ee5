/** Adaptive indexing: builds the indexes that the advisor keeps finding, within a budget, and drops those that no node uses. */
import { DbError } from '../../base/index.ts'
import { adaptiveIndexName, IndexUse, isAdaptiveIndexName } from '../../monitoring/index-use.ts'
import type { RelationDescriptor } from '../../sql/catalog/descriptors.ts'
import { storageSpan } from '../../sql/execute/tables.ts'
import { quoteIdentifier } from '../../sql/functions/string/quote.ts'
import type { WorkerContext } from '../../sql/session/contexts.ts'
import { type Database, superuser } from '../../sql/session/database/database.ts'
import { ownSession } from '../../sql/session/database/internal-sessions.ts'
import { runStatement } from '../../sql/session/database/run-statement.ts'
import { SystemSettings } from '../../sql/session/settings/system-settings.ts'
import type { Value } from '../../sql/types/type.ts'
import { type IndexAdvice, indexBytes, indexTarget } from './index-advisor.ts'
import { gather, probe } from './probe.ts'
import type { SlowQueryLog } from './slow-query-log.ts'

const minSlowCalls = 3
const minSpeedup = 5
/** The same index is not tried again for this long. */
const retryMicros = 3600e6
/** The advisory lock that lets one node at a time spend the budget. */
const budgetLock = 0x6c61_7474_6978

const idleSeconds = probe('index-idle', (database, index: number) => database.service(IndexUse).idleSeconds(index))

export class AdaptiveIndexing {
  readonly #database: Database
  readonly #log: SlowQueryLog
  readonly #triedMicros = new Map<string, number>()
  readonly #sessions = new Set<WorkerContext>()
  #round: Promise<void> | undefined
  #stopped = false

  constructor(database: Database, log: SlowQueryLog) {
    this.#database = database
    this.#log = log
  }

  #setting(name: string): number {
    return this.#database.service(SystemSettings).node.number(name)
  }

  /** Starts a round, unless one is in flight. */
  poll(): void {
    const { io, jobs, inRecovery } = this.#database
    const enabled = this.#database.service(SystemSettings).node.on('lattice.adaptive_indexing')
    if (!enabled || inRecovery || this.#round !== undefined || !jobs.window(io.clock.wallMicros())) return
    this.#round = this.#dropUnused()
      .then(() => this.#createBest())
      .catch((error: unknown) => {
        if (!this.#stopped) io.log.warn('adaptive-indexing-failed', { error: String(error) })
      })
      .finally(() => (this.#round = undefined))
  }

  async stop(): Promise<void> {
    this.#stopped = true
    for (const session of this.#sessions) session.cancel()
    await this.#round
  }

  #ownIndexes(): { readonly database: number; readonly index: RelationDescriptor }[] {
    return [...this.#database.databases()].flatMap(({ oid: database }) =>
      [...this.#database.catalog(database).relations()]
        .filter(({ name, index }) => index?.unique === false && isAdaptiveIndexName(name))
        .map((index) => ({ database, index })),
    )
  }

  async #dropUnused(): Promise<void> {
    const use = this.#database.service(IndexUse)
    const limit = this.#setting('lattice.adaptive_index_unused')
    for (const { database, index } of this.#ownIndexes()) {
      if (!use.has(index.oid) || index.index!.build !== undefined) use.note(index.oid)
      if (use.idleSeconds(index.oid) < limit) continue
      if (this.#database.cluster?.leads(storageSpan(index.storage).start) === false) continue
      const catalog = this.#database.catalog(database)
      // Foreign key checks read an index without a plan, so their use is not recorded.
      const { table, columns } = index.index!
      const { constraints } = catalog.relationOf(table)
      if (constraints.some((c) => c.foreign !== undefined && c.columns.includes(columns[0].column))) continue
      const { responses, missing } = await gather(this.#database, idleSeconds, index.oid)
      const idle = missing.length > 0 ? 0 : Math.min(...responses.map(([, seconds]) => seconds))
      use.note(index.oid, idle)
      if (idle < limit) continue
      const name = `${quoteIdentifier(catalog.schema(index.schema)!.name)}.${quoteIdentifier(index.name)}`
      await this.#inSession(database, (session) => this.#execute(session, `DROP INDEX CONCURRENTLY IF EXISTS ${name}`))
      this.#log.advisor.forget(table)
      this.#database.io.log.info('adaptive-index-dropped', { index: name, idleSeconds: Math.round(idle) })
    }
  }

  async #createBest(): Promise<void> {
    const { clock } = this.#database.io
    for (const [target, micros] of this.#triedMicros)
      if (clock.monotonicMicros() - micros > retryMicros) this.#triedMicros.delete(target)
    const wanted = (await this.#log.advisor.advice())
      .filter((advice) => advice.slowCalls >= minSlowCalls && advice.speedup >= minSpeedup)
      .filter((advice) => !this.#triedMicros.has(indexTarget(advice)))
    if (wanted.length === 0) return
    const free = await this.#freeBytes()
    const [best] = wanted.filter(({ bytes }) => bytes <= free).sort((a, b) => b.savingMs - a.savingMs)
    if (best !== undefined) await this.#inSession(best.database, (session) => this.#create(session, best))
  }

  async #create(session: WorkerContext, advice: IndexAdvice): Promise<void> {
    const { clock, log } = this.#database.io
    const locked = await this.#execute(session, `SELECT pg_catalog.pg_try_advisory_lock(${budgetLock})`)
    if (locked !== true || advice.bytes > (await this.#freeBytes())) return
    const name = adaptiveIndexName(advice.tableName, advice.columns)
    const on = indexTarget(advice)
    this.#triedMicros.set(on, clock.monotonicMicros())
    await this.#execute(session, `CREATE INDEX CONCURRENTLY IF NOT EXISTS ${name} ON ${on}`)
    log.info('adaptive-index-created', { index: name, on, estimatedSpeedup: Math.round(advice.speedup) })
  }

  async #freeBytes(): Promise<number> {
    let free = this.#setting('lattice.adaptive_index_budget') * 1024
    for (const { database, index } of this.#ownIndexes())
      free -= await this.#inSession(database, async (session) => {
        const { table, columns } = index.index!
        const numbers = columns.map(({ column }) => column)
        const relation = session.catalog.relation(table)
        return relation === undefined ? 0 : indexBytes(session, relation, numbers)
      })
    return free
  }

  async #inSession<T>(database: number, work: (session: WorkerContext) => Promise<T>): Promise<T> {
    const session = ownSession(this.#database, database, superuser)
    session.cachedSettings.monitored = false
    this.#sessions.add(session)
    try {
      return await work(session)
    } finally {
      this.#sessions.delete(session)
      session.close()
    }
  }

  /** Runs one statement, and returns the first value of its result. */
  async #execute(session: WorkerContext, text: string): Promise<Value | undefined> {
    if (this.#stopped) throw new DbError('admin_shutdown', 'the node is stopping')
    return runStatement(session, text, 'adaptive indexing')
  }
}
