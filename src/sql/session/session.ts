/**
 * A session: settings, the current transaction, prepared statements and portals, caches of plans.
 *
 * Its public members are documented in contexts.ts, session-api.ts and execute/session.ts, through which other code uses it.
 */

import { isCustomSetting } from '../../base/identity-settings.ts'
import {
  DbError,
  END,
  type ErrorCode,
  type ErrorFields,
  floatZero,
  knobs,
  requireOrderingThread,
  type Step,
  WAIT,
} from '../../base/index.ts'
import type { Clock, Task } from '../../io/index.ts'
import { endWait, LockOwner, type Transaction } from '../../transaction/index.ts'
import { readOnlyStandby } from '../../transaction/store.ts'
import { type BindContext, ParameterTypes } from '../bind/context.ts'
import type { Catalog } from '../catalog/catalog.ts'
import type { Deferrable, Descriptor, Kind, RelationDescriptor, RoleDescriptor } from '../catalog/descriptors.ts'
import { explicitPath, type NameScope, schemaName, splitPath } from '../catalog/names.ts'
import { Rights } from '../catalog/privileges.ts'
import { isRegional } from '../catalog/regional-tables.ts'
import { storedContext } from '../catalog/stored-constants.ts'
import { changingMode } from '../catalog/table-traits.ts'
import { Currvals } from '../execute/currvals.ts'
import type { Eval, Execution } from '../execute/execution.ts'
import { GeneratedValues } from '../execute/generated-values.ts'
import type { RowWriter, Writing } from '../execute/modify/row-writer.ts'
import type { MovableQuery, MovableRun, Mover } from '../execute/operators/movable.ts'
import { Participants } from '../execute/participant.ts'
import type { ReadRecorder } from '../execute/reads/read-recorder.ts'
import type { Sequences } from '../execute/sequences.ts'
import type { Terms } from '../execute/session.ts'
import { SessionEpoch } from '../execute/session-epoch.ts'
import { noteCommand, requireFinalRun } from '../execute/speculation.ts'
import type { SpillSpace } from '../execute/spill.ts'
import { type TableAccess, Tables } from '../execute/tables.ts'
import type { Node } from '../parse/parser.ts'
import { parse } from '../parse/parser.ts'
import { compileDefault, lateWriter, standaloneWriter } from '../plan/modify/plan-modify.ts'
import { PlanBuilder } from '../plan/scope.ts'
import type {
  ConnectOptions,
  Portal,
  Prepared,
  Script,
  SessionEvents,
  SettingState,
  SqlSession,
} from '../session-api.ts'
import type { Type, TypeContext, Value } from '../types/type.ts'
import { LatestStatement } from './activity.ts'
import { Casts } from './casts.ts'
import type { ClientSession, CommandContext } from './contexts.ts'
import type { Database } from './database/database.ts'
import { DiskSpill } from './database/spill-files.ts'
import { BlockReplay } from './failover/block-replay.ts'
import { LockAffinity } from './failover/lock-affinity.ts'
import { resumeSession } from './failover/resume.ts'
import { SessionTokens } from './failover/session-tokens.ts'
import { StateReports } from './failover/state-reports.ts'
import { SessionMemory } from './memory/session-memory.ts'
import type { RoutineRuntime } from './modules.ts'
import { Notifications } from './notify/notifications.ts'
import { currentRow } from './portals/current-row.ts'
import { SessionPortals } from './portals/portals.ts'
import { moverFor } from './portals/query-mover.ts'
import { requireUnrestricted } from './restricted.ts'
import { rowEstimator } from './row-estimates.ts'
import { awaitAdmission, awaitTurn, taskOf } from './scheduling.ts'
import { bindSession, sessionOf } from './session-lookup.ts'
import { CachedSettings } from './settings/cached-settings.ts'
import { initializeSettings } from './settings/initial-settings.ts'
import { actingAs, settleRoles } from './settings/roles.ts'
import { reportedSettings, Settings } from './settings/settings.ts'
import { settingStates } from './settings/system-settings.ts'
import { SessionTimeouts } from './settings/timeouts.ts'
import { settleTypes } from './settings/type-settings.ts'
import { cancelledByUser } from './signals.ts'
import { onlyStatement } from './statements/deferred-statement.ts'
import { EarlyLocks } from './statements/early-locks.ts'
import { NamedStatements } from './statements/named-statements.ts'
import { Reading } from './statements/parse-queue.ts'
import { EarlyWait } from './statements/statement-monitor.ts'
import { Repetition } from './statements/statement-retry.ts'
import { StatementTimeout } from './statements/statement-timeout.ts'
import { StatementCache } from './statements/statements.ts'
import { SystemRows } from './system-rows.ts'
import { admission } from './transaction/admission.ts'
import { SessionAdvisoryLocks } from './transaction/advisory-locks.ts'
import { AsOf, asOfSetting } from './transaction/as-of.ts'
import { OwnCatalog } from './transaction/catalog-overlay.ts'
import { CatalogWriter } from './transaction/catalog-writer.ts'
import { DeferredChecks } from './transaction/deferred-checks.ts'
import { EffectLog } from './transaction/effect-log.ts'
import { requireCurrentKeys } from './transaction/outdated-keys.ts'
import { snapshotOrigin } from './transaction/snapshot-import.ts'
import { TransactionBlock } from './transaction/transaction-block.ts'
import { microsTo2000, typeContextOf } from './type-context.ts'

const readsOf = (types: TypeContext): ReadRecorder => sessionOf(types).reads!

export class Session implements SqlSession, CommandContext {
  readonly database: Database
  readonly processId: number
  readonly secretKey: number
  readonly databaseOid: number
  readonly options: ConnectOptions
  readonly types: TypeContext
  readonly settings: Settings
  readonly owner: LockOwner
  readonly task: Task
  readonly statements: NamedStatements
  readonly memory: SessionMemory
  readonly portals: SessionPortals
  readonly systemRows: SystemRows = new SystemRows(this)
  readonly tables: Tables
  readonly statementCache: StatementCache
  readonly spill: SpillSpace
  readonly deferred: DeferredChecks
  readonly timeouts: SessionTimeouts
  readonly participants: Participants
  readonly epoch = new SessionEpoch()
  readonly casts = new Casts(this)
  readonly reading = new Reading(this, (text) => this.statementCache.knows(text))
  readonly #earlyLocks = new EarlyLocks(this)
  readonly earlyWait = new EarlyWait(this)
  readonly repetition = new Repetition(this)
  events: SessionEvents = { notice: () => {}, parameter: () => {}, notification: () => {}, terminate: () => {} }
  readonly block: TransactionBlock
  readonly startupWarnings: readonly DbError[]
  readonly cachedSettings: CachedSettings = new CachedSettings(this)
  readonly timeout: StatementTimeout = new StatementTimeout(this)
  readonly latestStatement: LatestStatement = new LatestStatement(this)
  currvals = new Currvals()
  cancelled: DbError | undefined
  rejection: DbError | undefined
  blocker: { ready(): Promise<void> } | undefined
  readonly authenticated: number
  sessionRole: number
  role: number
  acting = 0
  restricted = false
  temporarySchema = 0
  readonly startedMicros: number
  onWorker: ClientSession['onWorker']
  closed = false
  readonly notifications = new Notifications(this)
  readonly asOf = new AsOf(this)
  readonly #own = new OwnCatalog(() => this.asOf.catalog ?? this.database.catalog(this.databaseOid), this.epoch)
  readonly catalogWriter: CatalogWriter
  #names: NameScope | undefined
  running: Execution | undefined
  reads: ReadRecorder | undefined
  readonly #onClose = new Set<() => void>()
  readonly advisory = new SessionAdvisoryLocks(this)
  readonly effects: EffectLog = new EffectLog(this)
  readonly commitTokens: SessionTokens = new SessionTokens(this)
  readonly generated: GeneratedValues = new GeneratedValues(this)
  readonly replay: BlockReplay
  readonly lockAffinity: LockAffinity = new LockAffinity()
  readonly #reports: StateReports = new StateReports(this)
  isSeeded = false
  effectCount = 0
  work = floatZero

  constructor(database: Database, processId: number, databaseOid: number, role: number, options: ConnectOptions) {
    this.database = database
    this.processId = processId
    this.databaseOid = databaseOid
    this.options = options
    this.block = new TransactionBlock(this)
    this.procedures = database.modules.routines(this)
    this.catalogWriter = new CatalogWriter(database, databaseOid, this.#own, this.block)
    this.authenticated = role
    this.sessionRole = role
    this.role = role
    this.replay = new BlockReplay(this)
    const random = database.io.random.bytes(4)
    this.secretKey = new DataView(random.buffer, random.byteOffset).getInt32(0)
    this.owner = new LockOwner(processId)
    this.task = taskOf(this)
    this.memory = new SessionMemory(this)
    this.portals = new SessionPortals(this.memory)
    this.statements = new NamedStatements(this.memory)
    if (database.sync !== undefined) this.owner.admission = (table, mode) => admission(this, table, mode)
    this.startedMicros = database.io.clock.wallMicros()
    this.settings = new Settings((name, value) => this.#settingChanged(name, value), database.maxConnections)
    this.types = typeContextOf(this)
    this.tables = new Tables(
      () => this.types.types,
      (type: Type, text: string) => type.parse(text, -1, storedContext(this.types)),
    )
    this.statementCache = new StatementCache(this)
    this.spill = new DiskSpill(database.io, database.temporaryDirectory, database.encryptsSpill)
    this.timeouts = new SessionTimeouts(database.io.tasks, (error) => this.events.terminate(error))
    this.deferred = new DeferredChecks()
    this.participants = new Participants(database.services.flatMap((service) => service.participant?.(this) ?? []))
    bindSession(this.types, { session: this })
    this.cachedSettings.read()
    this.startupWarnings = initializeSettings(this)
  }

  // ---- what running statements ask

  get clock(): Clock {
    return this.database.io.clock
  }
  get sequences(): Sequences {
    return this.database.sequences
  }
  numberSetting(name: string): number {
    return name === 'lattice.statement_memory' ? this.cachedSettings.statementMemory / 1024 : this.settings.number(name)
  }
  textSetting(name: string): string {
    return this.settings.get(name)
  }
  service<T>(kind: new (...args: never[]) => T): T {
    return this.database.service(kind)
  }
  get catalog(): Catalog {
    return this.#own.current
  }
  withCatalog<T>(catalog: Catalog, work: () => T): T {
    return this.#own.using(catalog, work)
  }
  get seesCommittedCatalog(): boolean {
    return this.#own.equals(this.database.catalog(this.databaseOid))
  }
  get hasOnlyAddedRelations(): boolean {
    return this.#own.onlyAddsRelationsTo(this.database.catalog(this.databaseOid))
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
  roleOf(oid: number): RoleDescriptor {
    const role = this.catalog.role(oid)
    if (role === undefined) throw new DbError('undefined_object', `role with OID ${oid} does not exist`)
    return role
  }
  currentSchema(): string | undefined {
    const [first] = explicitPath(this.names)
    return first === undefined ? undefined : schemaName(this.names, first)
  }
  notice(
    message: string,
    severity = 'NOTICE',
    fields?: ErrorFields & { readonly code?: ErrorCode },
    origin?: string,
  ): void {
    const order = ['DEBUG', 'LOG', 'INFO', 'NOTICE', 'WARNING']
    const least = this.settings
      .get('client_min_messages')
      .toUpperCase()
      .replace(/^DEBUG.*/, 'DEBUG')
    if (severity !== 'INFO' && order.indexOf(severity) < (least === 'ERROR' ? 9 : order.indexOf(least))) return
    requireFinalRun(this.block.tx)
    this.effectCount++
    if (!this.effects.isNewNotice(`${severity} ${origin ?? message.replace(/ \d+ /g, ' ')}`)) return
    this.events.notice({
      severity,
      error: new DbError(
        fields?.code ?? (severity === 'WARNING' ? 'warning' : 'successful_completion'),
        message,
        fields,
      ),
    })
  }
  requireWritable(command: string, written: RelationDescriptor | undefined): void {
    if (this.database.inRecovery) throw readOnlyStandby(command)
    if (this.block.tx?.readOnly && written?.persistence !== 't')
      throw new DbError('read_only_sql_transaction', `cannot execute ${command} in a read-only transaction`)
  }
  defaultOf(table: TableAccess, column: number): Eval | undefined {
    const builder = this.planBuilder(this.bindContext('', new ParameterTypes([], false)))
    const { scope } = standaloneWriter(builder, table.descriptor)
    return compileDefault(scope, table, column)?.eval
  }
  compileWriter(x: Execution, table: number, replicated?: number): RowWriter {
    const builder = this.planBuilder({ ...this.bindContext('', new ParameterTypes([], false)), replicated })
    return lateWriter(builder, x, this.catalog.relationOf(table))
  }
  defer(constraint: Deferrable, check: (x: Execution) => Writing): boolean {
    const deferred = this.deferred.defer(constraint, check)
    // A pending check cannot move to another thread.
    if (deferred) requireOrderingThread()
    // The commit would run the check with other privileges, unless it belongs to the same restricted operation.
    if (deferred && !this.block.commitsRestricted) requireUnrestricted(this, 'fire deferred trigger')
    return deferred
  }

  moverFor(query: MovableQuery, run: MovableRun, isStatement: boolean): Mover | undefined {
    return this.options.recordsReads ? undefined : moverFor(this, query, run, isStatement)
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
    return this.task.isSpent()
  }

  readonly tableRows = rowEstimator(this)

  planBuilder(context: BindContext): PlanBuilder {
    return new PlanBuilder(context, this.tables, this.tableRows)
  }

  bindContext(text: string, parameters: ParameterTypes): BindContext {
    const { recordsReads } = this.options
    return {
      names: this.names,
      types: this.types,
      text,
      parameters,
      dependencies: [],
      notice: (m, s) => this.notice(m, s),
      localeVersions: this.database.io.localeVersions,
      fenceOf: this.options.isMoved ? undefined : this.database.fenceOf,
      isNewerThanSnapshot: this.#own.isNewerThanSnapshot,
      beforeRebuild: (table) => this.#beforeRebuild(table),
      // Fragments on other nodes and threads would not record their reads.
      planning: recordsReads
        ? { ...this.settings.planning, distribution: 'off', parallel: false }
        : this.settings.planning,
      nodeMemory: this.database.memory.sessions.limit,
      reads: recordsReads ? readsOf : undefined,
      cluster: this.database.cluster,
      hosts: this.options.isMoved || recordsReads ? undefined : this.database.hosts,
      isMoved: this.options.isMoved,
    }
  }

  #beforeRebuild(table: number): Catalog | undefined {
    const origin = snapshotOrigin(this)
    const past = origin && this.#own.beforeRebuild(table)
    return past && (origin === 'own' || this.database.keepsReplaced(past.relationOf(table).storage)) ? past : undefined
  }

  #settingChanged(name: string, value: string): void {
    if (this.settings !== undefined && name !== 'role' && !isCustomSetting(name)) this.cachedSettings.read()
    if (this.types === undefined) return
    this.memory.noteSetting(name, value)
    this.epoch.advance()
    settleTypes(this.types, name, value)
    switch (name) {
      case 'standard_conforming_strings':
        this.reading.conforming = value === 'on'
        break
      case asOfSetting:
        this.asOf.select(value)
        break
      case 'quote_all_identifiers':
        this.systemRows.clear()
        break
      case 'search_path':
        this.#names = undefined
        break
      case 'role':
      case 'session_authorization':
        settleRoles(this)
        break
    }
    this.statementCache?.scopes.settingChanged(name)
    if (reportedSettings.includes(name)) this.events.parameter(name, value)
  }

  // ---- the front door

  *reported(): Iterable<readonly [string, string]> {
    for (const name of reportedSettings) {
      const value = name === 'is_superuser' ? (this.rights.superuser ? 'on' : 'off') : this.settings.get(name)
      yield [name, value]
    }
  }
  listSettings(): SettingState[] {
    return settingStates(this.settings, this.rights.superuser)
  }
  reportChanges(report: (name: string, value: string) => void): void {
    this.#reports.send(report)
  }
  get mobility(): SqlSession['mobility'] {
    if (!this.cachedSettings.tracksState) return undefined
    return this.notifications.channels.size > 0 ? 'listening' : 'movable'
  }
  get status(): 'I' | 'T' | 'E' {
    return !this.block.isExplicit ? 'I' : this.block.failed ? 'E' : 'T'
  }
  admit(): Step {
    const { block, advisory, replay } = this
    if (replay.isCancelled) this.rejection = cancelledByUser()
    // Others may be waiting for its locks.
    if (block.tx !== undefined || block.isExplicit || advisory.holdsSessionLocks) return awaitTurn(this)
    if (!this.task.scheduler.mustQueue(this.task)) return END
    this.#called()
    return awaitAdmission(this)
  }
  resume(request: string): Generator<Step, string, void> | undefined {
    this.#called()
    return this.replay.seals && resumeSession(this, request)
  }

  parse(text: string): Step {
    const read = this.reading.written(text)
    const step = this.#earlyLocks.advance(read)
    if (step !== END || this.earlyWait.waiting) this.earlyWait.note(step, text)
    return step === END ? this.reading.advance(read) : step
  }
  script(text: string): Script {
    this.#called()
    this.latestStatement.note(text)
    const command = this.options.replication ? this.database.modules.replicationPortal(this, text) : undefined
    if (command === undefined) return this.statementCache.script(this.reading.written(text, true))
    const portals = [command]
    return { next: () => portals.pop() }
  }
  prepare(text: string, parameterTypes: readonly number[], unnamed = false): Prepared {
    this.#called()
    this.latestStatement.note(text)
    const read = this.reading.written(text, true)
    return this.statementCache.prepareText(read, parameterTypes, unnamed, () =>
      onlyStatement(this.reading.take(read) ?? parse(read)),
    )
  }
  bind(prepared: Prepared, values: readonly Value[]): Portal {
    this.#called()
    this.block.alone = true
    const { statementCache } = this
    return statementCache.counted(statementCache.bind(prepared, values, false), prepared.text)
  }
  /** The client asks for something: it is idle no more, and a cancel that came while it was has nothing to cancel. */
  #called(): void {
    this.timeouts.busy()
    this.cancelled = undefined
  }
  syncFollows = false
  sync(): Step {
    this.syncFollows = false
    if (!this.block.isExplicit) {
      const step = this.block.finishImplicit()
      if (step !== END) return step
      this.rejection = undefined
    }
    if (this.replay.awaitTicket() === WAIT) return WAIT
    this.repetition.end()
    this.effects.clear()
    if (this.advisory.awaitReleases() === WAIT) return WAIT
    for (const participant of this.participants.active) if (participant.settle?.() === WAIT) return WAIT
    this.notifications.deliver()
    if (this.running !== undefined && this.latestStatement.text.length > knobs.largeMessageBytes)
      this.statements.trimUnnamed()
    this.latestStatement.trim()
    // It has the transaction, with all that it has written.
    this.running = undefined
    this.timeouts.idle(this.block.isExplicit)
    return END
  }
  repeat(error: unknown): boolean {
    const repeats = this.repetition.begin(error)
    if (repeats) this.effects.rewind()
    return repeats
  }
  ready(): Promise<void> {
    const ready = this.blocker?.ready() ?? Promise.resolve()
    // A cancel that came before the wait began had no wait to end.
    if (this.cancelled !== undefined) (this.owner.waiting ?? this.owner.remote)?.abort(this.cancelled)
    const { waiting, remote } = this.owner
    const limited = this.timeouts.lock > 0 && (waiting !== undefined || remote?.forLock === true)
    return this.earlyWait.watch(limited ? this.timeouts.lockWait(this.owner, ready) : ready)
  }
  fail(): void {
    this.earlyWait.fail()
    this.#endWaits(new DbError('query_canceled', 'canceling statement'))
    this.procedures.abandon()
    this.cancelled = undefined
    this.block.fail()
  }
  cancel(error = cancelledByUser()): void {
    if (this.onWorker !== undefined) return this.onWorker.cancel()
    this.cancelled = error
    this.replay.noteCancellation()
    if (error.code === 'query_canceled') this.block.tx?.cancelCommit?.(error)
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
    if (this.block.tx?.committing || (this.block.tx?.ended && !this.block.failed)) void this.#leaveAfterCommit()
    else this.#leave()
  }
  /** What follows a commit is owed also when nobody waits for the answer: notifications, dropped storages. */
  async #leaveAfterCommit(): Promise<void> {
    try {
      while (this.block.commit() === WAIT) await this.ready()
    } catch (error) {
      this.database.io.log.info('unattended-commit-failed', { error: String(error) })
    }
    if (!this.database.io.dead) this.#leave()
  }
  #leave(): void {
    if (this.block.tx !== undefined && !this.block.tx.ended) this.block.abort()
    for (const participant of this.participants.active) participant.end()
    this.advisory.end()
    this.notifications.abort()
    this.notifications.end()
    if (!this.options.recordsReads) this.database.sessions.delete(this.processId)
    this.statementCache.forgetPrivate()
    this.memory.close()
    this.dropTemporary()
  }

  // ---- transactions

  transaction(): Transaction {
    return this.block.open()
  }
  startStatement(): void {
    const tx = this.block.open()
    this.replay.keepSnapshot(tx)
    this.asOf.enter(tx)
    tx.startStatement()
    if (tx.isolation !== 'read committed') {
      this.#own.noteSnapshot()
      if (this.database.inRecovery) this.#own.pin()
    }
    // A transaction of one statement began with it.
    const micros = !this.block.isExplicit && tx.statement === 1 ? tx.startMicros : this.clock.wallMicros()
    this.types.statementMicros = micros - microsTo2000
  }
  endWithin(atomic: boolean, how: { readonly commit: boolean; readonly chain: boolean }): Writing {
    noteCommand(this)
    return this.database.modules.endWithin(this, atomic, how)
  }
  relyOn(table: number, isDelete = false): void {
    this.effectCount++
    const relation = this.catalog.relation(table)
    if (relation?.modeChange !== undefined) throw changingMode(relation)
    requireCurrentKeys(this.database, this.catalog, relation, isDelete)
    // Its fence lies in one region. DDL that matters to stored rows also raises the fences of its partitions.
    if (relation?.partitioning !== undefined && isRegional(this.catalog, relation)) return
    this.catalogWriter.relyOn(this.block.tx!, table)
  }

  noteSnapshotCatalog(catalog: Catalog): void {
    this.#own.noteSnapshot(catalog)
    // Cached plans may use indexes that are newer than this snapshot.
    if (catalog !== this.catalog) this.statementCache.scopes.invalidatePlans()
  }

  noteEstimate(operator: string, estimated: number, actual: number): void {
    this.database.monitor.estimates.note(operator, estimated, actual)
  }

  requireFilled(relation: RelationDescriptor): void {
    this.#own.requireFilled(relation, snapshotOrigin(this) === 'own')
  }

  // ---- catalog changes

  change(kind: Kind, oid: number, descriptor: Descriptor | undefined, sub = 0): void {
    const stamped = descriptor?.kind === 'relation' ? this.catalogWriter.stamped(descriptor) : descriptor
    this.catalogWriter.changeIn(this.databaseOid, kind, oid, stamped, sub)
  }
  newOid(): number {
    return this.database.newOid(this.catalogWriter.restartableCommands > 0)
  }

  // ---- temporary objects

  dropTemporary(): void {
    if (this.temporarySchema === 0) return
    this.database.dropTemporary(this.databaseOid, this.temporarySchema)
    this.temporarySchema = 0
  }
}
