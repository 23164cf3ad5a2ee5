/**
 * Progressive re-optimization (Markl et al., 2004): the root of a query without effects. Each time that the counted work
 * (../work.ts) has doubled, it asks for a better plan, and starts again with that one at the same snapshot. Abandoned plans
 * therefore cost less than the last one is allowed.
 *
 * A returned row cannot be taken back, so the first rows are held if the consumer will read them all.
 *
 * Not here: when a plan is better (plan/cost/replanner.ts).
 */
import { END, knobs, probe, ROW, type Step, YIELD } from '../../../base/index.ts'
import type { Value } from '../../types/type.ts'
import { valueBytes } from '../../types/value-bytes.ts'
import type { Execution, NodeDescription, Operator } from '../execution.ts'
import { Arena } from '../vector/arena.ts'
import { BatchReader } from '../vector/rows.ts'
import { OneInput } from './one-input.ts'

export interface Replanner {
  /** Returns the work at which a new run is first checked. */
  begin(): number
  /**
   * Returns a complete plan that fills the same output registers, and then its subplans, or undefined to keep the running one.
   * @param work of the run so far
   */
  replace(x: Execution, work: number): readonly Operator[] | undefined
  end(): void
}

export class Replanning extends OneInput {
  /** Set by EXPLAIN ANALYZE, which then shows the replacements. */
  onReplace: ((operator: Operator) => void) | undefined = undefined
  readonly #outputs: readonly number[]
  readonly #replanner: Replanner
  #replacement: BatchReader | undefined = undefined
  readonly #shown: Operator[] = []
  #restarts = 0
  #workBefore = 0
  /** No row has been returned. */
  #mayRestart = false
  /** The values of the held rows, row by row. `#returned` of the `#heldRows` have been returned. */
  #held: Value[] = []
  #heldRows = 0
  #heldBytes = 0
  #returned = 0
  #hasEnded = false
  /** Keeps an error that follows the held rows. */
  readonly #arena = new Arena()

  constructor(input: Operator, outputs: readonly number[], replanner: Replanner) {
    super(input)
    this.#outputs = outputs
    this.#replanner = replanner
  }
  override inputs(): readonly Operator[] {
    return [this.input, ...this.#shown]
  }
  override open(x: Execution): void {
    this.#dropHeld()
    this.#mayRestart = true
    this.#workBefore = x.session.work
    x.workLimit = this.#workBefore + this.#replanner.begin()
    this.input.open(x)
  }

  next(x: Execution): Step {
    if (this.#mayRestart) {
      const step = this.#hold(x)
      if (step !== ROW) return step
      this.#commit(x)
    }
    if (this.#heldRows === 0) return this.#hasEnded ? END : (this.#replacement ?? this.input).next(x)
    if (this.#returned === this.#heldRows) {
      this.#arena.advance()
      if (this.#hasEnded) return END
      // The plan expects its last row in the registers, and that was the last one to be returned.
      this.#dropHeld()
      return this.next(x)
    }
    const outputs = this.#outputs
    const from = this.#returned++ * outputs.length
    for (let k = 0; k < outputs.length; k++) x.r[outputs[k]] = this.#held[from + k]
    return ROW
  }

  /** Returns ROW once the held rows are to be returned. */
  #hold(x: Execution): Step {
    const most = x.readsAllRows ? knobs.maxReplanHeldRows : 1
    try {
      while (this.#heldRows < most && this.#heldBytes < knobs.maxBatchValueBytes) {
        if (x.session.work > x.workLimit) this.#check(x)
        const step = (this.#replacement ?? this.input).next(x)
        if (step === YIELD && x.session.work > x.workLimit) continue
        if (step !== ROW && step !== END) return step
        this.#hasEnded = step === END
        if (this.#hasEnded) break
        for (const register of this.#outputs) {
          this.#held.push(x.r[register])
          this.#heldBytes += valueBytes(x.r[register] ?? null)
        }
        this.#heldRows++
      }
    } catch (error) {
      if (this.#heldRows === 0) throw error
      this.#arena.defer(error)
    }
    return ROW
  }

  override get hasBatches(): boolean {
    return this.input.hasBatches
  }
  override nextBatch(x: Execution): Step {
    for (;;) {
      if (x.session.work > x.workLimit) this.#check(x)
      const source = this.#replacement ?? this.input
      const step = source.nextBatch(x)
      if (step === YIELD && x.session.work > x.workLimit) continue
      if (step === ROW) this.#commit(x)
      this.batch = source.batch
      return step
    }
  }

  #check(x: Execution): void {
    const work = x.session.work - this.#workBefore
    x.workLimit = x.session.work + work
    const plans = this.#replanner.replace(x, work)
    if (plans === undefined) return
    probe('replanning')
    const running = this.#replacement ?? this.input
    running.close(x)
    this.#dropHeld()
    if (this.onReplace !== undefined) {
      this.#restarts++
      this.#shown.push(...plans)
      for (const plan of plans) this.onReplace(plan)
    }
    plans[0].expect(this.rowGoal)
    this.#replacement = new BatchReader(plans[0], new Set(this.#outputs), () => false)
    this.#replacement.open(x)
  }

  #commit(x: Execution): void {
    this.#mayRestart = false
    x.workLimit = Number.POSITIVE_INFINITY
  }
  #dropHeld(): void {
    if (this.#held.length > 0) this.#held = []
    this.#heldRows = this.#heldBytes = this.#returned = 0
    this.#hasEnded = false
    this.#arena.release()
  }
  override close(x: Execution): void {
    const running = this.#replacement ?? this.input
    this.#replacement = this.batch = undefined
    this.#commit(x)
    this.#dropHeld()
    this.#replanner.end()
    running.close(x)
  }
  describe(): NodeDescription {
    if (this.#restarts === 0) return { name: 'Replanning' }
    return { name: 'Replanned', details: [['Restarts', `${this.#restarts}`]] }
  }
}
