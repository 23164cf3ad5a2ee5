/**
 * A session: settings, the current transaction, prepared statements and portals, caches of plans.
 *
 * Its public members are documented in contexts.ts, session-api.ts and execute/session.ts, through which other code uses it.
 */

import {
  DbError,
  END,
  type ErrorCode,
  type ErrorFields,
  knobs,
  requireOrderingThread,
  type Step,
  WAIT,
} from '../../base/index.ts'
import type { Clock, Timer } from '../../io/index.ts'
import { type DatabaseUsage, UsageCounters } from '../../monitoring/usage-counters.ts'
import { DuplicateKey, endWait, type Isolation, LockOwner, type Transaction } from '../../transaction/index.ts'
import { readOnlyStandby } from '../../transaction/store.ts'
import { type BindContext, ParameterTypes } from '../bind/context.ts'
import type { Catalog, Change } from '../catalog/catalog.ts'
import type { Deferrable, Descriptor, Kind, RelationDescriptor, RoleDescriptor } from '../catalog/descriptors.ts'
import { explicitPath, type NameScope, schemaName, splitPath } from '../catalog/names.ts'
import { Rights } from '../catalog/privileges.ts'
import { primaryKeyViolation } from '../execute/constraints/staged-keys.ts'
import type { Eval, Execution } from '../execute/execution.ts'
import type { RowWriter, Writing } from '../execute/modify/row-writer.ts'
import type { TransactionParticipant } from '../execute/participant.ts'
import type { Sequences } from '../execute/sequences.ts'
import type { Terms } from '../execute/session.ts'
import { SessionEpoch } from '../execute/session-epoch.ts'
import { requireFinalRun } from '../execute/speculation.ts'
import type { SpillSpace } from '../execute/spill.ts'
import { type TableAccess, Tables } from '../execute/tables.ts'
import type { Node } from '../parse/parser.ts'
import { parse } from '../parse/parser.ts'
import { compileDefault, lateWriter, standaloneWriter } from '../plan/modify/plan-modify.ts'
import { PlanBuilder } from '../plan/scope.ts'
import type { ConnectOptions, Portal, Prepared, Script, SessionEvents, SqlSession } from '../session-api.ts'
import type { Type, TypeContext, Value } from '../types/type.ts'
import { Casts } from './casts.ts'
import type { ClientSession, CommandContext } from './contexts.ts'
import type { Database } from './database/database.ts'
import { DiskSpill } from './database/spill-files.ts'
import type { RoutineRuntime } from './modules.ts'
import { currentRow } from './portals/current-row.ts'
import { SessionPortals } from './portals/portals.ts'
import { requireUnrestricted } from './restricted.ts'
import { rowEstimator } from './row-estimates.ts'
import { bindSession } from './session-lookup.ts'
import { initializeSettings } from './settings/initial-settings.ts'
import { actingAs, memoryCeiling, settleRoles } from './settings/roles.ts'
import { reportedSettings, Settings } from './settings/settings.ts'
import { SessionTimeouts } from './settings/timeouts.ts'
import { settleTypes } from './settings/type-settings.ts'
import { EarlyLocks } from './statements/early-locks.ts'
import { Reading } from './statements/parse-queue.ts'
import { EarlyWait } from './statements/statement-monitor.ts'
import { Repetition } from './statements/statement-retry.ts'
import { StatementTimeout } from './statements/statement-timeout.ts'
import { type PreparedStatement, StatementCache } from './statements/statements.ts'
import { admission } from './transaction/admission.ts'
import { SessionAdvisoryLocks } from './transaction/advisory-locks.ts'
import { AsOf, asOfSetting } from './transaction/as-of.ts'
import { OwnCatalog } from './transaction/catalog-overlay.ts'
import { CatalogWriter } from './transaction/catalog-writer.ts'
import { DeferredChecks } from './transaction/deferred-checks.ts'
import { EffectLog } from './transaction/effect-log.ts'
import { Notifications } from './transaction/notifications.ts'
import type { Savepoint } from './transaction/savepoints.ts'
import { rollBackToSavepoint, takeSavepoint } from './transaction/savepoints.ts'
import { hasOwnSnapshot } from './transaction/snapshot-import.ts'
import { microsTo2000, typeContextOf } from './type-context.ts'

const minWorkMemory = 4 * 1024 * 1024

export class Session implements SqlSession, CommandContext {
  readonly database: Database
  readonly processId: number
  readonly secretKey: number
  readonly databaseOid: number
  readonly options: ConnectOptions
  readonly types: TypeContext
  readonly settings: Settings
  readonly owner: LockOwner
  readonly statements = new Map<string, Prepared>()
  readonly portals = new SessionPortals()
  readonly cache = new Map<number, readonly (readonly Value[])[]>()
  readonly tables: Tables
  readonly statementCache: StatementCache
  readonly spill: SpillSpace
  readonly deferred: DeferredChecks
  readonly timeouts: SessionTimeouts
  readonly participants: readonly TransactionParticipant[]
  readonly epoch = new SessionEpoch()
  readonly casts = new Casts(this)
  readonly reading = new Reading(this, (text) => this.statementCache.knows(text))
  readonly #earlyLocks = new EarlyLocks(this)
  readonly earlyWait = new EarlyWait(this)
  readonly repetition = new Repetition(this)
  events: SessionEvents = { notice: () => {}, parameter: () => {}, notification: () => {}, terminate: () => {} }
  tx: Transaction | undefined
  block: 'none' | 'explicit' = 'none'
  alone = true
  get inBlock(): boolean {
    return this.block === 'explicit' || !this.alone || this.procedures.running
  }
  failed = false
  savepoints: Savepoint[] = []
  cancelled: DbError | undefined
  blocker: { ready(): Promise<void> } | undefined
  readonly authenticated: number
  sessionRole: number
  role: number
  acting = 0
  restricted = false
  commitsRestricted = false
  temporarySchema = 0
  currentText = ''
  readonly startedMicros: number
  stateMicros = 0
  onWorker: ClientSession['onWorker']
  onText: ClientSession['onText']
  closed = false
  nextIsolation: Isolation | undefined
  nextReadOnly: boolean | undefined
  deferrable: boolean | undefined
  readonly notifications = new Notifications(this)
  readonly asOf = new AsOf(this)
  readonly #own = new OwnCatalog(() => this.asOf.catalog ?? this.database.catalog(this.databaseOid), this.epoch)
  readonly catalogWriter: CatalogWriter
  #cachedVersion = -1
  #cachedRole = 0
  #names: NameScope | undefined
  running: Execution | undefined
  currentValues = new Map<number, number | bigint>()
  lastSequence: number | undefined
  sequenceRecord: Promise<void> | undefined
  readonly #usage: DatabaseUsage
  readonly #onClose = new Set<() => void>()
  readonly advisory = new SessionAdvisoryLocks(this)
  readonly effects: EffectLog = new EffectLog(this)

  constructor(database: Database, processId: number, databaseOid: number, role: number, options: ConnectOptions) {
    this.database = database
    this.processId = processId
    this.databaseOid = databaseOid
    this.options = options
    this.#usage = database.service(UsageCounters).of(databaseOid)
    this.procedures = database.modules.routines(this)
    this.catalogWriter = new CatalogWriter(database, databaseOid, this.#own)
    this.authenticated = role
    this.sessionRole = role
    this.role = role
    const random = database.io.random.bytes(4)
    this.secretKey = new DataView(random.buffer, random.byteOffset).getInt32(0)
    this.owner = new LockOwner(processId)
    if (database.sync !== undefined) this.owner.admission = (table, mode) => admission(this, table, mode)
    this.startedMicros = database.io.clock.wallMicros()
    this.settings = new Settings((name, value) => this.#settingChanged(name, value), database.maxConnections)
    this.types = typeContextOf(this)
    this.tables = new Tables(
      () => this.types.types,
      (type: Type, text: string) => type.parse(text, -1, this.types),
    )
    this.statementCache = new StatementCache(this)
    this.spill = new DiskSpill(database.io, database.temporaryDirectory, database.encryptsSpill)
    this.timeouts = new SessionTimeouts(database.io.tasks, (error) => this.events.terminate(error))
    this.deferred = new DeferredChecks()
    this.participants = database.services.flatMap((service) => service.participant?.(this) ?? [])
    bindSession(this.types, this)
    this.#readHotSettings()
    initializeSettings(this)
  }

  // ---- what running statements ask

  get clock(): Clock {
    return this.database.io.clock
  }
  get sequences(): Sequences {
    return this.database.sequences
  }
  numberSetting(name: string): number {
    return name === 'lattice.statement_memory' ? this.statementMemory / 1024 : this.settings.number(name)
  }
  service<T>(kind: new (...args: never[]) => T): T {
    return this.database.service(kind)
  }
  get catalog(): Catalog {
    return this.#own.current
  }
  get changes(): readonly Change[] {
    return this.#own.changes
  }
  get names(): NameScope {
    const { catalog } = this
    if (this.#names?.catalog !== catalog || this.#names.rights.role.oid !== this.role) {
      this.#names = {
        catalog,
        searchPath: splitPath(this.settings.get('search_path')),
        rights: new Rights(catalog, this.roleOf(this.role)),
        temporarySchema: this.temporarySchema,
      }
    }
    return this.#names
  }
  get rights(): Rights {
    return this.names.rights
  }
  get databaseName(): string {
    return this.catalog.database(this.databaseOid)?.name ?? ''
  }
  get currentUser(): string {
    return this.roleOf(this.role).name
  }
  get sessionUser(): string {
    return this.roleOf(this.sessionRole).name
  }
  /** Settings that every statement or row asks for, kept as numbers. */
  statementMemory = 0
  #workMemory = 0

  /** work_mem, or less while other transactions share the node's memory for queries. */
  get workMemory(): number {
    const { budget, active } = this.database.store
    if (budget === undefined) return this.#workMemory
    return Math.min(this.#workMemory, Math.max(minWorkMemory, budget.queries / Math.max(1, active.size)))
  }

  #statementTimeout = 0
  readonly timeout: StatementTimeout = new StatementTimeout(this)
  isReplica = false
  planCache = true
  monitored = true
  slowMicros = Number.POSITIVE_INFINITY
  /** When the commit in flight began to wait, on the monotonic clock; -1 if none does. */
  #commitSince = -1
  #defaultIsolation: Isolation = 'read committed'
  #defaultReadOnly = false
  maxStaleness = 0
  newestSeen = 0
  noteSeen(at: number): void {
    if (at > this.newestSeen) this.newestSeen = at
  }
  roleOf(oid: number): RoleDescriptor {
    const role = this.catalog.role(oid)
    if (role === undefined) throw new DbError('undefined_object', `role with OID ${oid} does not exist`)
    return role
  }
  currentSchema(): string | undefined {
    const [first] = explicitPath(this.names)
    return first === undefined ? undefined : schemaName(this.names, first)
  }
  notice(message: string, severity = 'NOTICE', fields?: ErrorFields & { readonly code?: ErrorCode }): void {
    const order = ['DEBUG', 'LOG', 'INFO', 'NOTICE', 'WARNING']
    const least = this.settings
      .get('client_min_messages')
      .toUpperCase()
      .replace(/^DEBUG.*/, 'DEBUG')
    if (severity !== 'INFO' && order.indexOf(severity) < (least === 'ERROR' ? 9 : order.indexOf(least))) return
    requireFinalRun(this.tx)
    if (!this.effects.isNewNotice(`${severity} ${message} ${fields?.detail}`)) return
    this.events.notice({
      severity,
      error: new DbError(
        fields?.code ?? (severity === 'WARNING' ? 'warning' : 'successful_completion'),
        message,
        fields,
      ),
    })
  }
  noteSequence(sequence: number, value: number | bigint): void {
    this.currentValues.set(sequence, value)
    this.lastSequence = sequence
  }
  requireWritable(command: string, written: RelationDescriptor | undefined): void {
    if (this.database.inRecovery) throw readOnlyStandby(command)
    if (this.tx?.readOnly && written?.persistence !== 't')
      throw new DbError('read_only_sql_transaction', `cannot execute ${command} in a read-only transaction`)
  }
  defaultOf(table: TableAccess, column: number): Eval | undefined {
    const builder = this.planBuilder(this.bindContext('', new ParameterTypes([], false)))
    const { scope } = standaloneWriter(builder, table.descriptor)
    return compileDefault(scope, table, column)
  }
  compileWriter(x: Execution, table: number): RowWriter {
    const builder = this.planBuilder(this.bindContext('', new ParameterTypes([], false)))
    return lateWriter(builder, x, this.catalog.relationOf(table))
  }
  get deferredQueue(): DeferredChecks {
    return this.deferred
  }
  defer(constraint: Deferrable, check: (x: Execution) => Writing): boolean {
    const deferred = this.deferred.defer(constraint, check)
    // A pending check cannot move to another thread.
    if (deferred) requireOrderingThread()
    // The commit would run the check with other privileges, unless it belongs to the same restricted operation.
    if (deferred && !this.commitsRestricted) requireUnrestricted(this, 'fire deferred trigger')
    return deferred
  }

  readonly procedures: RoutineRuntime
  utilityPortal(node: Node, text: string, last: boolean, whole: string): Portal {
    return this.database.modules.utilityPortal(this, node, text, last, whole)
  }
  actingAs<T>(terms: Terms, step: () => T): T {
    return actingAs(this, terms, step)
  }
  readonly currentRow = (cursor: string, table: number) => currentRow(this, cursor, table)

  get sliceSpent(): boolean {
    if (this.cancelled !== undefined) {
      const error = this.cancelled
      this.cancelled = undefined
      throw error
    }
    const now = this.clock.monotonicMicros()
    if (now < this.#sliceEnd) return false
    this.#sliceEnd = now + knobs.commandSliceMicros
    return true
  }
  #sliceEnd = 0

  readonly tableRows = rowEstimator(this)

  planBuilder(context: BindContext): PlanBuilder {
    return new PlanBuilder(context, this.tables, this.tableRows)
  }

  bindContext(text: string, parameters: ParameterTypes): BindContext {
    return {
      names: this.names,
      types: this.types,
      text,
      parameters,
      dependencies: [],
      notice: (m, s) => this.notice(m, s),
      fenceOf: this.database.fenceOf,
      isNewerThanSnapshot: this.#own.isNewerThanSnapshot,
      beforeRebuild: (table) =>
        this.processId !== 0 && hasOwnSnapshot(this.tx) ? this.#own.beforeRebuild(table) : undefined,
      planning: this.settings.planning,
      cluster: this.database.cluster,
      hosts: this.database.hosts,
    }
  }

  #readHotSettings(): void {
    const isExempt = this.database.catalog(this.databaseOid).role(this.authenticated)?.superuser === true
    const ceiling = isExempt ? Number.POSITIVE_INFINITY : this.settings.number(memoryCeiling)
    this.statementMemory = Math.min(this.settings.number('lattice.statement_memory'), ceiling) * 1024
    this.#workMemory = Math.min(this.settings.number('work_mem') * 1024, knobs.maxWorkMemory)
    this.isReplica = this.settings.get('session_replication_role') === 'replica'
    this.#statementTimeout = this.settings.number('statement_timeout')
    this.timeouts.lock = this.settings.number('lock_timeout')
    this.timeouts.idleSession = this.settings.number('idle_session_timeout')
    this.timeouts.idleInTransaction = this.settings.number('idle_in_transaction_session_timeout')
    this.maxStaleness = this.settings.number('lattice.max_staleness')
    this.planCache = this.settings.on('lattice.plan_cache')
    this.monitored = this.settings.on('lattice.diagnostics')
    const slowMs = this.settings.number('lattice.slow_query_threshold')
    this.slowMicros = slowMs < 0 ? Number.POSITIVE_INFINITY : slowMs * 1000
    const isolation = this.settings.get('default_transaction_isolation')
    // Literals are compared by their address, and this is compared several times a statement.
    this.#defaultIsolation =
      (['repeatable read', 'serializable'] as const).find((level) => level === isolation) ?? 'read committed'
    this.#defaultReadOnly = this.settings.on('default_transaction_read_only')
  }

  #settingChanged(name: string, value: string): void {
    if (this.settings !== undefined) this.#readHotSettings()
    if (this.types === undefined) return
    this.epoch.advance()
    settleTypes(this.types, name, value)
    switch (name) {
      case 'standard_conforming_strings':
        this.reading.conforming = value === 'on'
        break
      case asOfSetting:
        this.asOf.select(value)
        break
      case 'search_path':
        this.#names = undefined
        break
      case 'role':
      case 'session_authorization':
        settleRoles(this)
        break
    }
    this.statementCache?.settingChanged(name)
    if (reportedSettings.includes(name)) this.events.parameter(name, value)
  }

  // ---- the front door

  *reported(): Iterable<readonly [string, string]> {
    for (const name of reportedSettings) {
      const value = name === 'is_superuser' ? (this.rights.superuser ? 'on' : 'off') : this.settings.get(name)
      yield [name, value]
    }
  }
  get status(): 'I' | 'T' | 'E' {
    return this.block === 'none' ? 'I' : this.failed ? 'E' : 'T'
  }
  parse(text: string): Step {
    const read = this.reading.written(text)
    const step = this.#earlyLocks.advance(read)
    if (step !== END || this.earlyWait.waiting) this.earlyWait.note(step, text)
    return step === END ? this.reading.advance(read) : step
  }
  script(text: string): Script {
    this.#called()
    this.noteText(text)
    const command = this.options.replication ? this.database.modules.replicationPortal(this, text) : undefined
    if (command === undefined) return this.statementCache.script(this.reading.written(text, true))
    const portals = [command]
    return { next: () => portals.pop() }
  }
  prepare(text: string, parameterTypes: readonly number[], unnamed = false): Prepared {
    this.#called()
    this.noteText(text)
    const read = this.reading.written(text, true)
    return this.statementCache.prepareText(read, parameterTypes, unnamed, () => {
      const raw = this.reading.take(read) ?? parse(read)
      if (raw.length > 1) throw new DbError('syntax_error', 'cannot insert multiple commands into a prepared statement')
      return raw[0]
    })
  }
  bind(prepared: Prepared, values: readonly Value[]): Portal {
    this.#called()
    this.alone = true
    const { statementCache } = this
    return statementCache.counted(statementCache.bind(prepared as PreparedStatement, values, false), prepared.text)
  }
  /** The client asks for something: it is idle no more, and a cancel that came while it was has nothing to cancel. */
  #called(): void {
    this.timeouts.busy()
    this.cancelled = undefined
  }
  syncFollows = false
  sync(): Step {
    this.syncFollows = false
    if (this.block !== 'explicit') {
      const step = this.finishImplicit()
      if (step !== END) return step
    }
    this.repetition.end()
    this.effects.clear()
    this.notifications.deliver()
    // It has the transaction, with all that it has written.
    this.running = undefined
    this.timeouts.idle(this.block === 'explicit')
    return END
  }
  repeat(error: unknown): boolean {
    const repeats = this.repetition.begin(error)
    if (repeats) this.effects.rewind()
    return repeats
  }
  finishImplicit(): Step {
    if (this.block === 'explicit') return END
    if (this.tx !== undefined) return this.commit()
    // SET needs no transaction to be one's work.
    this.settings.commit()
    return END
  }
  ready(): Promise<void> {
    const ready = this.blocker?.ready() ?? Promise.resolve()
    const { waiting, remote } = this.owner
    const limited = this.timeouts.lock > 0 && (waiting !== undefined || remote?.forLock === true)
    return this.earlyWait.watch(limited ? this.timeouts.lockWait(this.owner, ready) : ready)
  }
  fail(): void {
    this.earlyWait.fail()
    this.#endWaits(new DbError('query_canceled', 'canceling statement'))
    this.procedures.abandon()
    this.cancelled = undefined
    if (this.block === 'explicit') {
      this.failed = true
      this.#letGo()
      return
    }
    this.abort()
  }
  /** A failed transaction can only be rolled back: others need not wait for its locks until that is said. */
  #letGo(): void {
    const { tx } = this
    if (tx === undefined || tx.ended) return
    const last = this.savepoints.at(-1)
    if (last === undefined) tx.rollback()
    else tx.rollbackTo(last.store)
    this.advisory.releaseSince(last?.advisory ?? 0)
  }
  limitStatement(): Timer | undefined {
    return this.#statementTimeout === 0 ? undefined : this.timeout.start(this.repetition.leftOf(this.#statementTimeout))
  }
  cancel(error = new DbError('query_canceled', 'canceling statement due to user request')): void {
    if (this.onWorker !== undefined) return this.onWorker.cancel()
    this.cancelled = error
    this.owner.waiting?.abort(error)
    this.owner.remote?.abort(error)
    this.reading.abort(error)
  }
  /** Nobody comes back for what was waited for. */
  #endWaits(error: DbError): void {
    endWait(this.owner, error)
    this.reading.abort(error)
    this.owner.remote?.abort(error)
  }
  onClose(hook: () => void): () => void {
    if (this.closed) hook()
    else this.#onClose.add(hook)
    return () => this.#onClose.delete(hook)
  }
  close(): void {
    if (this.closed) return
    this.closed = true
    this.timeouts.busy()
    this.#endWaits(new DbError('query_canceled', 'session closed'))
    for (const [, portal] of this.portals) portal.close()
    for (const hook of this.#onClose) hook()
    if (this.tx?.committing || (this.tx?.ended && !this.failed)) void this.#leaveAfterCommit()
    else this.#leave()
  }
  /** What follows a commit is owed also when nobody waits for the answer: notifications, dropped storages. */
  async #leaveAfterCommit(): Promise<void> {
    try {
      while (this.commit() === WAIT) await this.ready()
    } catch (error) {
      this.database.io.log.info('unattended-commit-failed', { error: String(error) })
    }
    if (!this.database.io.dead) this.#leave()
  }
  #leave(): void {
    if (this.tx !== undefined && !this.tx.ended) this.abort()
    for (const participant of this.participants) participant.end()
    this.advisory.end()
    this.notifications.end()
    this.database.sessions.delete(this.processId)
    this.dropTemporary()
  }
  noteText(text: string): void {
    this.currentText = text
    this.stateMicros = this.clock.wallMicros()
    this.onText?.(text, this.stateMicros)
  }

  // ---- transactions

  transaction(): Transaction {
    if (this.tx === undefined) {
      this.database.cluster?.checkClock()
      if (!this.repetition.isRetry) this.effects.clear()
      const isolation = this.nextIsolation ?? this.#defaultIsolation
      const readOnly = this.database.inRecovery || (this.nextReadOnly ?? this.#defaultReadOnly)
      this.tx = this.database.store.begin(this.owner, isolation, readOnly)
      this.types.transactionMicros = this.tx.startMicros - microsTo2000
    }
    return this.tx
  }
  startStatement(): void {
    const tx = this.transaction()
    this.asOf.enter(tx)
    tx.startStatement()
    if (tx.isolation !== 'read committed') {
      this.#own.noteSnapshot()
      if (this.database.inRecovery) this.#own.pin()
    }
    // A transaction of one statement began with it.
    const micros = this.block === 'none' && tx.statement === 1 ? tx.startMicros : this.clock.wallMicros()
    this.types.statementMicros = micros - microsTo2000
  }
  requireLive(): void {
    if (this.failed) {
      throw new DbError(
        'in_failed_sql_transaction',
        'current transaction is aborted, commands ignored until end of transaction block',
      )
    }
  }

  commit(reliesOnLocks = this.inBlock): Step {
    const { tx } = this
    if (tx === undefined) {
      this.#ended(true)
      return END
    }
    if (this.deferred.runAll(this) === WAIT) return WAIT
    if (this.temporarySchema !== 0 && this.database.modules.endTemporaryTables(this) === WAIT) return WAIT
    const record = this.sequenceRecord
    this.sequenceRecord = undefined
    // A commit with writes comes behind it in the log anyway.
    if (record !== undefined && tx.overlay.empty) return this.#wait({ blocker: { ready: () => record } })
    for (const participant of this.participants) if (participant.prepare(tx) === WAIT) return this.#wait(participant)
    let step: Step
    try {
      this.catalogWriter.prepare(tx)
      step = tx.commit(reliesOnLocks)
    } catch (error) {
      // Perhaps another node has changed a table that this one does not know of yet.
      if (error instanceof DbError && error.code === 'serialization_failure') this.database.sync?.refreshSoon()
      const reported = error instanceof DuplicateKey ? primaryKeyViolation(this.catalog, error.key) : error
      if (tx.ended) this.#ended(false)
      throw reported
    }
    if (step === WAIT) return this.#wait(tx)
    for (const participant of this.participants) if (participant.commit() === WAIT) return this.#wait(participant)
    this.#ended(true)
    return END
  }
  #wait(on: Pick<TransactionParticipant, 'blocker'>): Step {
    if (this.monitored && this.#commitSince < 0 && !this.tx?.isMirrored)
      this.#commitSince = this.clock.monotonicMicros()
    this.blocker = on.blocker
    return WAIT
  }
  endWithin(atomic: boolean, how: { readonly commit: boolean; readonly chain: boolean }): Writing {
    return this.database.modules.endWithin(this, atomic, how)
  }
  abort(): void {
    if (this.tx !== undefined && !this.tx.ended) this.tx.rollback()
    this.#ended(false)
  }

  relyOn(table: number): void {
    this.catalogWriter.relyOn(this.tx!, table)
  }

  noteSnapshotCatalog(catalog: Catalog): void {
    this.#own.noteSnapshot(catalog)
    // Cached plans may use indexes that are newer than this snapshot.
    if (catalog !== this.catalog) this.statementCache.invalidatePlans()
  }

  noteEstimate(operator: string, estimated: number, actual: number): void {
    this.database.monitor.estimates.note(operator, estimated, actual)
  }

  requireFilled(relation: RelationDescriptor): void {
    this.#own.requireFilled(relation, this.processId !== 0 && hasOwnSnapshot(this.tx))
  }

  #ended(committed: boolean): void {
    if (this.#commitSince >= 0) {
      if (committed) this.database.monitor.commitLatency.add(this.clock.monotonicMicros() - this.#commitSince)
      this.#commitSince = -1
    }
    if (this.tx !== undefined && this.processId !== 0 && !this.tx.isMirrored) {
      if (committed) this.#usage.commits++
      else this.#usage.rollbacks++
    }
    const logged = (this.tx?.commitTimestamp ?? 0) > 0
    for (const participant of this.participants) participant.end()
    if (committed && this.tx !== undefined) this.noteSeen(Math.max(this.tx.snapshot, this.tx.commitTimestamp))
    if (committed) this.effects.clear()
    this.tx = undefined
    this.asOf.leave()
    this.types.transactionMicros = 0
    // It may be the transaction, with all that it has written.
    this.blocker = undefined
    this.block = 'none'
    this.failed = false
    if (this.savepoints.length > 0) this.savepoints = []
    this.deferred.clear()
    this.catalogWriter.end(committed, logged)
    this.nextIsolation = undefined
    this.nextReadOnly = undefined
    this.deferrable = undefined
    if (committed) {
      this.settings.commit()
      this.notifications.commit()
    } else {
      this.settings.rollback()
      this.notifications.rollbackTo({ listens: 0, sent: 0 })
    }
    this.portals.end(committed)
    this.advisory.releaseSince(0)
  }

  savepoint(name: string): void {
    this.savepoints.push(takeSavepoint(this, name))
  }
  rollbackTo(name: string): void {
    rollBackToSavepoint(this, name)
  }

  // ---- catalog changes

  change(kind: Kind, oid: number, descriptor: Descriptor | undefined, sub = 0): void {
    this.changeIn(this.databaseOid, kind, oid, descriptor, sub)
  }
  changeUnfenced(oid: number, descriptor: RelationDescriptor | undefined): void {
    this.relyOn(oid)
    this.catalogWriter.change(
      this.transaction(),
      this.databaseOid,
      { kind: 'relation', oid, sub: 0, descriptor },
      false,
    )
  }
  changeIn(database: number, kind: Kind, oid: number, descriptor: Descriptor | undefined, sub = 0): void {
    this.catalogWriter.change(this.transaction(), database, { kind, oid, sub, descriptor })
  }
  dropStorage(storage: number): void {
    this.catalogWriter.dropStorage(storage)
  }
  newOid(): number {
    return this.database.newOid()
  }
  refreshCache(): void {
    const { version } = this.catalog
    const changed = this.#own.changes.length > 0
    if (version === this.#cachedVersion && this.role === this.#cachedRole && !changed) return
    this.cache.clear()
    this.#cachedVersion = changed ? -1 : version
    this.#cachedRole = this.role
  }

  // ---- temporary objects

  dropTemporary(): void {
    if (this.temporarySchema === 0) return
    this.database.dropTemporary(this.databaseOid, this.temporarySchema)
    this.temporarySchema = 0
  }
}
