/** Queries that may move to a worker thread once they have run for long (session/portals/query-mover.ts). */
import { ROW, type Step, YIELD } from '../../../base/index.ts'
import type { Query } from '../../query.ts'
import { type Execution, type NodeDescription, type Operator, suspended } from '../execution.ts'
import type { ExecutionSession } from '../session.ts'
import { OneInput } from './one-input.ts'

/** A whole plan, or a subquery that depends on no outer row. */
export interface MovableQuery {
  readonly query: Query
  readonly operator: Operator
  readonly outputs: readonly number[]
  /** The role whose privileges it was planned with. */
  readonly role: number
  readonly calls: Readonly<PlannedCalls>
  readonly isDistributed?: boolean
}

/** Counts the calls that were compiled into a plan. */
export interface PlannedCalls {
  /** Of users' functions that are not inlined. Their tables are locked only when they run. */
  routines: number
  inlined: number
  /** Of functions that are likely to need the main thread. */
  effects: number
}

/** The state in which a query began. */
export class QueryStart {
  readonly catalog: object
  readonly effects: number
  readonly statement: number

  constructor(session: ExecutionSession, statement: number) {
    this.catalog = session.catalog
    this.effects = session.effectCount
    this.statement = statement
  }
}

/** Stands in for a query's operator from its first yield on. */
export interface Mover {
  next(x: Execution): Step
  close(): void
}

/** Steps one execution of a query, and gives it a mover if it yields before its first row. */
export class MovableRun extends QueryStart {
  /** Gives the rows until the query moves. */
  source: Pick<Operator, 'next'>
  readonly #movable: MovableQuery
  readonly #isStatement: boolean
  /** False once it has returned a row or has yielded. */
  #isNew = true
  #mover: Mover | undefined

  /** @param isStatement see `ExecutionSession.moverFor` */
  constructor(x: Execution, movable: MovableQuery, isStatement: boolean) {
    super(x.session, x.tx.statement)
    this.#movable = movable
    this.source = movable.operator
    this.#isStatement = isStatement
  }

  next(x: Execution): Step {
    if (this.#mover !== undefined) return this.#mover.next(x)
    try {
      const step = this.source.next(x)
      if (step === ROW) this.#isNew = false
      else if (step === YIELD) this.startMover(x)
      return step
    } catch (error) {
      if (error === suspended && x.suspendedStep === YIELD) this.startMover(x)
      throw error
    }
  }

  startMover(x: Execution): void {
    if (this.#isNew) this.#mover = x.session.moverFor(this.#movable, this, this.#isStatement)
    this.#isNew = false
  }

  close(): void {
    this.#mover?.close()
  }
}

/** The query of a statement that writes. The writes stay on the main thread. */
export class Movable extends OneInput {
  readonly #movable: MovableQuery
  #run: MovableRun | undefined

  constructor(movable: MovableQuery) {
    super(movable.operator)
    this.#movable = movable
  }
  override open(x: Execution): void {
    this.#run?.close()
    this.#run = new MovableRun(x, this.#movable, false)
    this.input.open(x)
  }
  next(x: Execution): Step {
    return (this.#run ?? this.input).next(x)
  }
  override close(x: Execution): void {
    this.#run?.close()
    this.#run = undefined
    this.input.close(x)
  }
  describe(): NodeDescription {
    return { name: 'Subquery Scan' }
  }
}
