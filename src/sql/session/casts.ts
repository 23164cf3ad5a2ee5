/**
 * Casts of single values that are no part of a plan: domains within rows and arrays that are read from text or JSON, binary
 * COPY, keys on their way between the tables of a foreign key. Each is compiled when its first value comes, and again when the
 * catalog has changed.
 *
 * Not here: casts in statements (plan/expressions/compile.ts).
 */
import { DbError, type Step, YIELD } from '../../base/index.ts'
import { tryCoerce } from '../bind/coerce.ts'
import { type BindContext, ParameterTypes } from '../bind/context.ts'
import { emptyQuery } from '../bind/select.ts'
import type { Catalog } from '../catalog/catalog.ts'
import { type Eval, Execution, patiently } from '../execute/execution.ts'
import { atOneGo } from '../execute/user-calls.ts'
import { compile } from '../plan/expressions/compile.ts'
import { PlanScope } from '../plan/scope.ts'
import type { Expr } from '../query.ts'
import type { Value } from '../types/type.ts'
import type { StatementContext } from './contexts.ts'

interface Cast {
  readonly registers: number
  readonly value: number
  readonly eval: Eval
  readonly suspends: boolean
}

interface DueCheck {
  readonly cast: Cast
  readonly value: Value
}

/** Converts by an assignment cast, or else by way of text. */
export function assignable(context: BindContext, arg: Expr, type: number, typmod: number): Expr {
  return tryCoerce(context, arg, type, typmod, 'assignment') ?? { kind: 'viatext', arg, type, typmod, form: 'implicit' }
}

export class Casts {
  readonly #session: StatementContext
  #catalog: Catalog | undefined
  readonly #known = new Map<string, Cast>()
  /** While `checking` reads: checks that may be suspended. */
  #due: DueCheck[] | undefined
  /** While `catching` reads again: the outcomes of its next checks, last first. */
  #outcomes: (DbError | undefined)[] = []

  constructor(session: StatementContext) {
    this.#session = session
  }

  /** The type below all domains. */
  baseOf(oid: number): number {
    const type = this.#session.types.types.type(oid)
    return type.kind === 'd' ? this.baseOf(type.base) : oid
  }

  /** Raises check_violation and not_null_violation for a value that a domain does not take. */
  checkDomain(domain: number, value: Value): void {
    const base = this.#session.catalog.type(domain)?.base
    if (base === undefined) return
    const cast = this.#castOf(base, domain, -1)
    if (!cast.suspends || this.#due === undefined) atOneGo(this.#executionOf(cast, value), cast.eval)
    else if (this.#outcomes.length === 0) this.#due.push({ cast, value })
    else {
      const failure = this.#outcomes.pop()
      if (failure !== undefined) throw failure
    }
  }

  /** What `read` gives, which cannot be suspended: domains that call users' functions are checked after it. */
  *checking<T>(read: () => T): Generator<Step, T, void> {
    const due: DueCheck[] = []
    const result = this.#deferring(due, [], read)
    for (const check of due) yield* this.#run(check)
    return result
  }

  /** As `checking`, for a `read` without effects that catches errors. After a check has failed, it runs again and gets that error. */
  *catching<T>(read: () => T): Generator<Step, T, void> {
    const outcomes: (DbError | undefined)[] = []
    for (;;) {
      const due: DueCheck[] = []
      const result = this.#deferring(due, outcomes.toReversed(), read)
      try {
        for (const check of due) {
          yield* this.#run(check)
          outcomes.push(undefined)
        }
        return result
      } catch (error) {
        if (!(error instanceof DbError)) throw error
        outcomes.push(error)
      }
    }
  }

  #deferring<T>(due: DueCheck[], outcomes: (DbError | undefined)[], read: () => T): T {
    const outer = [this.#due, this.#outcomes] as const
    this.#due = due
    this.#outcomes = outcomes
    try {
      return read()
    } finally {
      ;[this.#due, this.#outcomes] = outer
    }
  }

  *#run({ cast, value }: DueCheck): Generator<Step, void, void> {
    yield* patiently(this.#executionOf(cast, value), cast.eval)
    if (this.#session.sliceSpent) yield YIELD
  }

  /** The value as a column of the type would hold it. Raises what the assignment would. */
  assigned(value: Value, from: number, to: number, typmod: number): Value {
    if (from === to && typmod < 0) return value
    const cast = this.#castOf(from, to, typmod)
    const domain = cast.suspends ? this.#session.catalog.type(to) : undefined
    if (domain?.form !== 'domain') return atOneGo(this.#executionOf(cast, value), cast.eval)
    const fitted = this.assigned(value, from, domain.base!, domain.typmod ?? -1)
    this.checkDomain(to, fitted)
    return fitted
  }

  #executionOf(cast: Cast, value: Value): Execution {
    const x = new Execution(cast.registers, [], this.#session.transaction(), this.#session)
    x.r[cast.value] = value
    return x
  }

  /** The value of another type that equals this one; undefined when it has none, as smallint for 65537 or 1.5. */
  equal(value: Value, fromType: number, toType: number): Value | undefined {
    if (fromType === toType || value === null) return value
    const [from, to] = [this.baseOf(fromType), this.baseOf(toType)]
    const type = this.#session.types.types.type(from)
    try {
      const other = this.assigned(value, from, to, -1)
      // Texts lose nothing but padding.
      return type.category === 'S' || type.key(this.assigned(other, to, from, -1)) === type.key(value)
        ? other
        : undefined
    } catch (error) {
      if (error instanceof DbError && error.sqlstate.startsWith('22')) return undefined
      throw error
    }
  }

  #castOf(from: number, to: number, typmod: number): Cast {
    const session = this.#session
    if (this.#catalog !== session.catalog) this.#known.clear()
    this.#catalog = session.catalog
    const name = `${from} ${to} ${typmod}`
    let cast = this.#known.get(name)
    if (cast === undefined) {
      const builder = session.planBuilder(session.bindContext('', new ParameterTypes([], false)))
      const scope = new PlanScope(builder, emptyQuery(), undefined)
      const value = builder.allocate()
      scope.caseRegisters.push(value)
      const arg: Expr = { kind: 'casevalue', type: from, typmod: -1 }
      // Types that can be compared need not have casts both ways.
      const compiled = compile(scope, assignable(builder.context, arg, to, typmod))
      cast = { registers: builder.registers, value, eval: compiled.eval, suspends: compiled.suspends }
      this.#known.set(name, cast)
    }
    return cast
  }
}
