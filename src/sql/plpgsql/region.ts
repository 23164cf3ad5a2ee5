/** The generated code of a function or a loop (compiler.ts): when it is made, how long it holds, and when it is given up. */
import { knobs, probe } from '../../base/index.ts'
import type { Catalog } from '../catalog/catalog.ts'
import type { Execution } from '../execute/execution.ts'
import type { RoutineContext } from '../session/contexts.ts'
import type { Value } from '../types/type.ts'

/** The counter of a FOR loop: its next value, its last one and its signed step. WHILE only counts its iterations in `next`. */
export interface Counter {
  next: number
  readonly last: number
  readonly step: number
  /** Of a loop over a query or an array: the values of its variable, which `next` indexes. */
  readonly items?: readonly Value[]
}

/**
 * Runs on the variables in `x.p`. A function returns its result. A loop returns true when it has ended, and false when it
 * has run for long. Both return undefined to hand a call or an iteration back to the interpreter.
 */
export type Generated = (x: Execution, counter?: Counter) => Value | undefined

export class Region {
  #generated: Generated | undefined
  /** Calls or iterations that were interpreted since the plans became invalid. */
  #heat = 0
  #isCompiled = false
  #successes = 0
  #failures = 0
  #catalog: Catalog | undefined
  #role = 0
  #settings = 0

  /** Counts calls or iterations. Returns true if it is time to `install` code. */
  warm(session: RoutineContext, count = 1): boolean {
    const { catalog, role } = session
    const settings = session.statementCache.scopes.settingsVersion
    if (catalog !== this.#catalog || role !== this.#role || settings !== this.#settings) {
      this.#catalog = catalog
      this.#role = role
      this.#settings = settings
      this.#generated = undefined
      this.#isCompiled = false
      this.#heat = 0
    }
    if (!knobs.compiledRoutines || this.#isCompiled) return false
    this.#heat += count
    return this.#heat > session.settings.planning.compileThreshold
  }

  install(generated: Generated | undefined): void {
    if (generated !== undefined) probe('compiledRoutines')
    this.#generated = generated
    this.#isCompiled = true
    this.#successes = this.#failures = 0
  }

  get isReady(): boolean {
    return this.#generated !== undefined
  }

  /** Call after `warm`, if `isReady`. */
  run(session: RoutineContext, variables: Value[], counter?: Counter): Value | undefined {
    const first = counter?.next ?? 0
    const result = session.procedures.evaluate(this.#generated!, variables, counter)
    if (counter !== undefined) this.#successes += (counter.next - first) / counter.step
    if (result !== undefined) this.#successes++
    else if (++this.#failures >= knobs.minRoutineBailouts && 3 * this.#failures > this.#successes)
      this.#generated = undefined
    return result
  }
}
