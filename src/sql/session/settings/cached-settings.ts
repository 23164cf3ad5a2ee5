/** Parsed copies of the settings that every statement or row reads. */

import { knobs } from '../../../base/index.ts'
import { maxAdmittedRequests } from '../../../io/index.ts'
import type { Isolation } from '../../../transaction/index.ts'
import type { CommandContext } from '../contexts.ts'
import { memoryCeiling } from './roles.ts'

export class CachedSettings {
  /** The hard limit of a statement's memory, in bytes. */
  statementMemory = 0
  roleMemory = Number.POSITIVE_INFINITY
  /** session_replication_role = replica: foreign keys are neither checked nor acted on. */
  isReplica = false
  /**
   * Whether the client is pg_dump, which restricts the kinds of relations when it connects. It reads the catalogs as version
   * 15's, so they show it later features in forms that it copies (docs/decisions/catalog.md).
   */
  isDump = false
  /** 0 for no limit. */
  admissionMs = 0
  planCache = true
  monitored = true
  slowMicros = Number.POSITIVE_INFINITY
  /** In milliseconds. */
  maxStaleness = 0
  defaultIsolation: Isolation = 'read committed'
  defaultReadOnly = false
  commitTokens = false
  tracksState = false
  #workMemory = 0
  #hashMemory = 0
  readonly #session: CommandContext

  constructor(session: CommandContext) {
    this.#session = session
  }

  /** work_mem in bytes, or less while other transactions share the node's memory for queries. */
  get workMemory(): number {
    const {
      store: { budget, active },
      memory,
      io,
    } = this.#session.database
    if (memory.isScarce) {
      // Of the large requests, only the admitted ones grow.
      const growing = maxAdmittedRequests + Math.max(0, active.size - io.scheduler.memory.large.size)
      return Math.min(this.#workMemory, memory.sessions.limit / 4 / growing)
    }
    if (budget === undefined) return this.#workMemory
    return Math.min(this.#workMemory, Math.max(knobs.minWorkMemory, budget.queries / Math.max(1, active.size)))
  }

  /** The memory of a hash table: up to hash_mem_multiplier times `workMemory`, while memory is plentiful. */
  get hashMemory(): number {
    const { store, memory } = this.#session.database
    const share = (store.budget?.queries ?? Number.POSITIVE_INFINITY) / Math.max(4, store.active.size)
    return Math.max(this.workMemory, memory.isScarce ? 0 : Math.min(this.#hashMemory, share))
  }

  read(): void {
    const { settings, timeout, timeouts, database, databaseOid, authenticated } = this.#session
    const isExempt = database.catalog(databaseOid).role(authenticated)?.superuser === true
    const ceiling = isExempt ? Number.POSITIVE_INFINITY : settings.number(memoryCeiling)
    this.statementMemory = Math.min(settings.number('lattice.statement_memory'), ceiling) * 1024
    this.roleMemory = settings.number('lattice.role_memory') * 1024 || Number.POSITIVE_INFINITY
    this.#workMemory = Math.min(settings.number('work_mem') * 1024, this.roleMemory / 8, knobs.maxWorkMemory)
    this.#hashMemory = Math.min(
      this.#workMemory * settings.number('hash_mem_multiplier'),
      Math.min(this.statementMemory, this.roleMemory) / 8,
    )
    this.admissionMs = isExempt ? 0 : settings.number('lattice.admission_timeout')
    const { task } = this.#session
    if (!task.owner.isBackground) task.weight = settings.number('lattice.cpu_weight')
    this.isReplica = settings.get('session_replication_role') === 'replica'
    timeout.limitMs = settings.number('statement_timeout')
    const wasDump = this.isDump
    this.isDump =
      settings.get('restrict_nonsystem_relation_kind') === 'view, foreign-table' ||
      // Older releases of pg_dump do not restrict them.
      (settings.get('search_path') === '' && settings.get('synchronize_seqscans') === 'off')
    if (this.isDump !== wasDump) this.#session.systemRows.clear()
    // pg_dump turns the limit off itself only for a server that reports version 17.
    timeouts.limitTransactions(
      this.isDump || this.#session.processId === 0 ? 0 : settings.number('transaction_timeout'),
    )
    timeouts.lock = settings.number('lock_timeout')
    timeouts.idleSession = settings.number('idle_session_timeout')
    timeouts.idleInTransaction = settings.number('idle_in_transaction_session_timeout')
    this.maxStaleness = settings.number('lattice.max_staleness')
    this.commitTokens = settings.on('lattice.commit_tokens')
    this.tracksState = settings.on('lattice.track_session')
    this.planCache = settings.on('lattice.plan_cache')
    this.monitored = settings.on('lattice.diagnostics')
    const slowMs = settings.number('lattice.slow_query_threshold')
    this.slowMicros = slowMs < 0 ? Number.POSITIVE_INFINITY : slowMs * 1000
    const isolation = settings.get('default_transaction_isolation')
    // Literals are compared by their address, and this is compared several times a statement.
    this.defaultIsolation =
      (['repeatable read', 'serializable'] as const).find((level) => level === isolation) ?? 'read committed'
    this.defaultReadOnly = settings.on('default_transaction_read_only')
  }
}
