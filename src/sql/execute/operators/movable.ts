/** Queries that may move to a worker thread once they have run for long (session/portals/query-mover.ts). */
import { ROW, type Step, YIELD } from '../../../base/index.ts'
import type { Query } from '../../query.ts'
import { type Execution, type NodeDescription, Operator, suspended } from '../execution.ts'
import type { ExecutionSession } from '../session.ts'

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

/** The query of a statement that writes. The writes stay on the main thread. */
export class Movable extends Operator {
  readonly #input: Operator
  readonly #movable: MovableQuery
  /** Undefined once it has returned a row or has yielded. */
  #start: QueryStart | undefined
  #mover: Mover | undefined

  constructor(movable: MovableQuery) {
    super()
    this.#movable = movable
    this.#input = movable.operator
  }
  produces(): readonly number[] {
    return this.#input.produces()
  }
  override inputs(): readonly Operator[] {
    return [this.#input]
  }
  require(needed: ReadonlySet<number>): void {
    this.#input.require(needed)
  }
  open(x: Execution): void {
    this.#endMover()
    this.#start = new QueryStart(x.session, x.tx.statement)
    this.#input.open(x)
  }
  next(x: Execution): Step {
    if (this.#mover !== undefined) return this.#mover.next(x)
    if (this.#start === undefined) return this.#input.next(x)
    try {
      const step = this.#input.next(x)
      if (step === ROW) this.#start = undefined
      else if (step === YIELD) this.#yielded(x)
      return step
    } catch (error) {
      if (error === suspended && x.suspendedStep === YIELD) this.#yielded(x)
      throw error
    }
  }
  #yielded(x: Execution): void {
    this.#mover = x.session.moverFor(this.#movable, this.#start!, false)
    this.#start = undefined
  }
  #endMover(): void {
    this.#mover?.close()
    this.#mover = this.#start = undefined
  }
  close(x: Execution): void {
    this.#endMover()
    this.#input.close(x)
  }
  describe(): NodeDescription {
    return { name: 'Subquery Scan' }
  }
}
