/**
 * Moves a long read-only query to a worker thread, which runs it again from the start at the same snapshot. The local execution
 * stays suspended until the first rows arrive, and continues if the worker fails.
 */
import { DbError, END, knobs, probe, ROW, type Step, WAIT, YIELD } from '../../../base/index.ts'
import { ByteWriter } from '../../../encoding/index.ts'
import { difference } from '../../../storage/index.ts'
import type { ClusterTransaction } from '../../../transaction/index.ts'
import type { Execution } from '../../execute/execution.ts'
import { sharedSnapshot } from '../../execute/read-barrier.ts'
import { RowSerializer } from '../../execute/spill.ts'
import { merged } from '../../plan/distributed/assignment.ts'
import { storedSpans } from '../../plan/heavy-reads.ts'
import type { Plan } from '../../plan/plan.ts'
import type { MovedRows, QueryImage, RemoteQuery } from '../../ports/long-work-threads.ts'
import { isReadable } from '../../types/container/record.ts'
import type { CallContext, RoutineContext, StatementLifecycle } from '../contexts.ts'
import type { PreparedStatement } from '../statements/prepared-statement.ts'

const numbers = new WeakMap<object, number>()
let lastNumber = 0

/** Call it when a query that has returned no row yields. The catalog must be that of the statement's start. */
export function tryMove(
  session: CallContext & StatementLifecycle & RoutineContext,
  statement: PreparedStatement,
  plan: Plan,
  x: Execution,
): MovedQuery | undefined {
  const { task, database, catalog } = session
  const { builder, query } = plan
  if (!knobs.movedQueries || database.threads === undefined || statement.placement === 'stays') return undefined
  if (
    task.usedMicros > knobs.maxMovedMicros ||
    (task.usedMicros < knobs.minMovedMicros && statement.placement !== 'moves')
  )
    return undefined
  const onlyReads = plan.onlyReads || (plan.command === 'select' && plan.locks.length === 0)
  if (!onlyReads || builder.callsVolatile || builder.isDistributed || x.tx.isolation === 'serializable')
    return undefined
  const isTied =
    !session.seesCommittedCatalog || database.inRecovery || Number.isFinite(session.cachedSettings.roleMemory)
  if (isTied || session.procedures.running || !session.settings.planning.parallel || !task.scheduler.isContended(task))
    return undefined
  const spans = storedSpans(catalog, plan.locks)
  const at = database.cluster === undefined ? x.tx.shareSnapshot(spans) : sharedSnapshot(x)
  if (at === undefined) return undefined
  const held = database.cluster && merged((x.tx as ClusterTransaction).current.finalSpans())
  if (held !== undefined && spans.some((span) => difference(span, held).length > 0)) return undefined
  const types = statement.valueTypes().map((oid) => session.types.types.type(oid))
  if (![...types, ...plan.fields!.map(({ type }) => type)].every(isReadable)) return undefined
  const workers = database.threads.request(knobs.contendedSliceMicros)
  if (workers === undefined) return undefined

  const values = new ByteWriter()
  new RowSerializer(types, true).write(x.p, values)
  if (!numbers.has(query)) numbers.set(query, ++lastNumber)
  const image: QueryImage = {
    statement: numbers.get(query)!,
    text: statement.text,
    query,
    parameterTypes: types.map(({ oid }) => oid),
    values: new Uint8Array(values.copy()),
    at,
    micros: [session.types.transactionMicros, session.types.statementMicros],
    databaseOid: session.databaseOid,
    processId: session.processId,
    user: session.options.user,
    roles: [session.authenticated, session.sessionRole, session.role],
    settings: session.settings.save(),
  }
  probe('movedQueries')
  return new MovedQuery(workers.run(image, held), statement, plan)
}

export class MovedQuery {
  /** The worker has failed before its first row, and the local execution has taken over. */
  hasReturned = false
  readonly #remote: RemoteQuery
  readonly #statement: PreparedStatement
  readonly #plan: Plan
  readonly #serializer: RowSerializer
  readonly #slots: readonly number[]
  #pulling!: Promise<unknown>
  #arrived: MovedRows | DbError | undefined
  #batch: MovedRows | undefined
  #view: DataView = new DataView(new ArrayBuffer(0))
  #at = 0

  constructor(remote: RemoteQuery, statement: PreparedStatement, plan: Plan) {
    this.#remote = remote
    this.#statement = statement
    this.#plan = plan
    this.#serializer = new RowSerializer(plan.fields!.map(({ type }) => type))
    this.#slots = plan.fields!.map(({ slot }) => slot)
    this.#pull()
  }

  #pull(): void {
    const arrive = (result: MovedRows | DbError): unknown => (this.#arrived = result)
    this.#arrived = undefined
    this.#pulling = this.#remote.pull().then(arrive, arrive)
  }

  /** Stands in for the `next` of the plan's root. */
  next(x: Execution): Step {
    if (this.hasReturned) return this.#plan.operator.next(x)
    while (this.#at === this.#view.byteLength) {
      if (this.#batch?.usedMicros !== undefined) return END
      if (x.session.cancelled !== undefined) throw x.session.cancelled
      const arrived = this.#arrived
      if (arrived instanceof DbError) return this.#failed(arrived)
      if (arrived === undefined) {
        const ready = x.session.owner.interruptible(this.#pulling, false).then(
          () => {},
          () => {},
        )
        x.blocker = { ready: () => ready }
        return WAIT
      }
      const { rows, notices, usedMicros } = (this.#batch = arrived)
      for (const notice of notices) x.types.notice!(...notice)
      this.#view = new DataView(rows.buffer, rows.byteOffset, rows.length)
      this.#at = 0
      if (usedMicros === undefined) this.#pull()
      else this.#statement.placement = usedMicros < knobs.minMovedMicros ? undefined : 'moves'
    }
    this.#at = this.#serializer.readInto(this.#batch!.rows, this.#view, this.#at, x.r, this.#slots)
    return ROW
  }

  /** Any error may be the worker's own. The local execution also returns the rows that precede a true one. */
  #failed(error: DbError): Step {
    if (this.#batch !== undefined) throw error
    probe('movedQueryReturned')
    if (error.code === 'feature_not_supported') this.#statement.placement = 'stays'
    this.hasReturned = true
    this.close()
    return YIELD
  }

  close(): void {
    this.#remote.close()
  }
}
