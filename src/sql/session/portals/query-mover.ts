/**
 * Moves a long query or DO block to a worker thread, which runs it again from the start. The local execution stays suspended
 * until the first rows arrive, and continues if the worker fails. So only work that has had no effect can move.
 */
import { DbError, END, knobs, probe, ROW, type Step, WAIT, YIELD } from '../../../base/index.ts'
import { type Execution, suspended } from '../../execute/execution.ts'
import type { MovableQuery, MovableRun, Mover, QueryStart } from '../../execute/operators/movable.ts'
import { RowSerializer } from '../../execute/spill.ts'
import type { MovedRows, RemoteQuery } from '../../ports/long-work-threads.ts'
import type { Query } from '../../query.ts'
import type { CommandContext } from '../contexts.ts'
import type { EffectMark } from '../transaction/effect-log.ts'
import { MovedReads } from './moved-reads.ts'
import { imageOf, type MovedWork, maySessionMove, queryWork } from './moved-work.ts'

/** What a query's last long execution showed: it moves at its first yield, has to move at its start, or cannot move. */
export const placements = new WeakMap<Query, 'moves' | 'streams' | 'stays'>()

/** Call when a query has run for long after its first row. */
export function noteLongRun(
  session: Pick<CommandContext, 'database' | 'task'>,
  query: Query,
  micros: number,
  rows: number,
): void {
  const { database, task } = session
  if (database.threads === undefined || !knobs.movedQueries) return
  if (micros < rows * knobs.movedRowMicros || placements.get(query) === 'stays') return
  placements.set(query, 'streams')
  if (task.scheduler.isContended(task)) database.threads.request(micros)
}

/** See `ExecutionSession.moverFor`. */
export function moverFor(
  session: CommandContext,
  movable: MovableQuery,
  run: MovableRun,
  isStatement: boolean,
): Mover | undefined {
  const { query, calls, role } = movable
  if (!knobs.movedQueries || session.database.threads === undefined || placements.get(query) === 'stays')
    return undefined
  // Its fragments run elsewhere, unless the transaction has written.
  if (movable.isDistributed && session.block.tx!.overlay.empty) return undefined
  if (calls.effects > 0 || role !== session.role) return undefined
  return new QueryMover(session, run.source, () => queryWork(session, movable), run, isStatement, query)
}

export class QueryMover implements Mover {
  /** 'local' may still move, 'granting' waits for a lock or a read barrier, and 'stays' is final. */
  #state: 'local' | 'granting' | 'moved' | 'stays' = 'local'
  readonly #session: CommandContext
  readonly #local: Pick<Mover, 'next'>
  readonly #describe: () => MovedWork | undefined
  readonly #start: QueryStart
  readonly #isStatement: boolean
  readonly #query: Query | undefined
  /** The task's running time at the first yield. */
  readonly #sinceMicros: number
  #hasYielded = true
  #work!: MovedWork
  #reads!: MovedReads
  #serializer!: RowSerializer
  #remote: RemoteQuery | undefined
  /** The effect log before the worker's first notice. */
  #notices: EffectMark | undefined
  #pulling!: Promise<unknown>
  #arrived: MovedRows | DbError | undefined
  /** Set once the worker's rows replace the local execution. */
  #batch: MovedRows | undefined
  #view: DataView = new DataView(new ArrayBuffer(0))
  #at = 0

  /**
   * @param local is new or has just yielded, and has returned no row
   * @param describe returns undefined if the work can never move
   * @param isStatement see `ExecutionSession.moverFor`
   */
  constructor(
    session: CommandContext,
    local: Pick<Mover, 'next'>,
    describe: () => MovedWork | undefined,
    start: QueryStart,
    isStatement: boolean,
    query?: Query,
  ) {
    this.#session = session
    this.#local = local
    this.#describe = describe
    this.#start = start
    this.#isStatement = isStatement
    this.#query = query
    this.#sinceMicros = session.task.usedMicros
  }

  next(x: Execution): Step {
    if (this.#state === 'local' && this.#hasYielded && this.#isDue(x)) this.#prepare(x)
    for (;;) {
      if (this.#state === 'stays') return this.#local.next(x)
      if (this.#state === 'local') return this.#stepLocal(x)
      if (x.session.cancelled !== undefined) throw x.session.cancelled
      const step = this.#state === 'granting' ? this.#grant(x) : this.#receive(x)
      if (step !== undefined) return step
    }
  }

  #stepLocal(x: Execution): Step {
    try {
      const step = this.#local.next(x)
      if (step === ROW) this.#state = 'stays'
      this.#hasYielded = step === YIELD
      return step
    } catch (error) {
      this.#hasYielded = error === suspended && x.suspendedStep === YIELD
      throw error
    }
  }

  #isDue(x: Execution): boolean {
    const session = this.#session
    const { task } = session
    const micros = task.usedMicros - this.#sinceMicros
    const isKnown = this.#query !== undefined && placements.has(this.#query)
    if (micros < knobs.minMovedMicros && !isKnown) return false
    const { effects, catalog, statement } = this.#start
    if (micros > knobs.maxMovedMicros || effects !== session.effectCount || catalog !== session.catalog) {
      this.#state = 'stays'
      return false
    }
    // A volatile function has taken a newer snapshot, at which only a whole statement may start again.
    if (x.tx.statement !== statement && x.tx.isolation === 'read committed' && !this.#isStatement) return false
    return (
      task.scheduler.isContended(task) && session.database.threads!.request(knobs.contendedSliceMicros) !== undefined
    )
  }

  #prepare(x: Execution): void {
    const session = this.#session
    const work = this.#describe()
    this.#state = 'stays'
    if (work === undefined || !maySessionMove(session, work)) return
    this.#work = work
    this.#serializer = new RowSerializer(work.types)
    this.#reads = new MovedReads(session, x, work.tables)
    this.#state = 'granting'
  }

  /** These two return undefined when the state has changed. */
  #grant(x: Execution): Step | undefined {
    const session = this.#session
    const granted = this.#reads.advance()
    if (granted === WAIT) return this.#await(x, x.tx.blocker!.ready())
    if (granted === undefined) return this.#fallBack()
    if (this.#remote === undefined) {
      const workers = session.catalog === this.#start.catalog ? session.database.threads!.request(0) : undefined
      if (workers === undefined) return this.#fallBack()
      probe('movedQueries')
      this.#remote = workers.run(imageOf(session, x, this.#work))
    }
    this.#state = 'moved'
    this.#pull(this.#remote.pull(granted.grant, granted.spans))
    return undefined
  }

  #receive(x: Execution): Step | undefined {
    if (this.#at < this.#view.byteLength) {
      this.#at = this.#serializer.readInto(this.#batch!.rows, this.#view, this.#at, x.r, this.#work.outputs)
      return ROW
    }
    if (this.#batch?.usedMicros !== undefined) return END
    const arrived = this.#arrived
    if (arrived === undefined) return this.#await(x, this.#pulling)
    if (arrived instanceof DbError) {
      // Any error may be the worker's own. The local execution also returns the rows that precede a true one.
      if (this.#batch !== undefined) throw arrived
      if (arrived.code === 'feature_not_supported' && this.#query) placements.set(this.#query, 'stays')
      return this.#fallBack()
    }
    const { rows, wants, usedMicros } = arrived
    this.#relayNotices(arrived)
    if (rows.length > 0 || usedMicros !== undefined) this.#accept(arrived)
    if (wants !== undefined) {
      this.#reads.want(wants)
      this.#state = 'granting'
    } else if (usedMicros === undefined) this.#pull(this.#remote!.pull())
    else if (this.#query !== undefined && usedMicros < knobs.minMovedMicros) placements.delete(this.#query)
    else if (this.#query !== undefined && !placements.has(this.#query)) placements.set(this.#query, 'moves')
    // A yield waits for a client that reads slowly.
    return arrived.notices.length > 0 ? YIELD : undefined
  }

  #relayNotices({ notices }: MovedRows): void {
    const session = this.#session
    if (notices.length > 0) this.#notices ??= session.effects.mark
    for (const notice of notices)
      if ('once' in notice) session.types.notice!(...notice.once)
      else session.notice(...notice.raised)
  }

  #accept(batch: MovedRows): void {
    const { rows } = batch
    if (this.#batch === undefined) this.#session.procedures.dropSuspended()
    this.#batch = batch
    this.#view = new DataView(rows.buffer, rows.byteOffset, rows.length)
    this.#at = 0
  }

  #pull(pulled: Promise<MovedRows>): void {
    const arrive = (result: MovedRows | DbError): unknown => (this.#arrived = result)
    this.#arrived = undefined
    this.#pulling = pulled.then(arrive, arrive)
  }

  /** The next step finds the wait's error, or the cancellation. */
  #await(x: Execution, event: Promise<unknown>): Step {
    const ready = x.session.owner.interruptible(event, false).then(
      () => {},
      () => {},
    )
    x.blocker = { ready: () => ready }
    return WAIT
  }

  #fallBack(): Step {
    // Only the check of a domain within an input function can want a table this late.
    if (this.#batch !== undefined)
      throw new DbError('serialization_failure', 'the query cannot continue on a worker thread', {
        hint: 'Run it again, or set max_parallel_workers_per_gather to 0.',
      })
    if (this.#remote !== undefined) probe('movedQueryReturned')
    this.#remote?.close()
    this.#remote = undefined
    // The local execution raises the worker's notices again.
    if (this.#notices !== undefined) this.#session.effects.rewind(this.#notices)
    this.#state = 'stays'
    return YIELD
  }

  close(): void {
    this.#remote?.close()
    if (this.#notices !== undefined) this.#session.effects.end(this.#notices)
    this.#remote = this.#notices = undefined
  }
}
