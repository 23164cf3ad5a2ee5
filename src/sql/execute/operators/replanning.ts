/**
 * Progressive re-optimization (Markl et al., 2004), above a part of a plan that has no effects. Each time that the counted work
 * (../work.ts) has doubled, it asks for a better plan, and starts again with that one at the same snapshot. Abandoned plans
 * therefore cost less than the last one is allowed.
 *
 * A returned row cannot be taken back. So the first rows are held, until they come so cheaply that no plan could be far better.
 *
 * Not here: when a plan is better (plan/cost/replanner.ts).
 */
import { END, floatZero, knobs, probe, ROW, type Step, YIELD } from '../../../base/index.ts'
import { batchCapacity } from '../../../transaction/index.ts'
import type { Value } from '../../types/type.ts'
import { valueBytes } from '../../types/value-bytes.ts'
import type { Execution, NodeDescription, Operator } from '../execution.ts'
import { isDry } from '../speculation.ts'
import { Arena } from '../vector/arena.ts'
import { BareBatch } from '../vector/batch.ts'
import { BatchReader } from '../vector/rows.ts'
import { valueVector } from '../vector/vector.ts'
import { OneInput } from './one-input.ts'

export interface Replanner {
  /** Returns the work at which a new run is first checked. */
  begin(): number
  /** Whether the joins of the running plan have read all their rows. */
  hasJoined(): boolean
  /**
   * Returns a complete plan that fills the same registers, and then its subplans, or undefined to keep the running one.
   * @param work of the run so far
   */
  replace(x: Execution, work: number, registers: readonly number[]): readonly Operator[] | undefined
  end(): void
}

/** A suspended call of a routine has changed the session, and must end first. */
function isCheckDue(x: Execution): boolean {
  return x.session.work > x.workLimit && x.suspendedCalls === 0
}

export class Replanning extends OneInput {
  /** Set by EXPLAIN ANALYZE, which then shows the replacements. */
  onReplace: ((operator: Operator) => void) | undefined = undefined
  readonly #replanner: Replanner
  /** The input's registers that are read above. */
  #outputs: readonly number[] = []
  #replacement: BatchReader | undefined = undefined
  readonly #shown: Operator[] = []
  #restarts = 0
  #hasRestarted = false
  #workBefore = floatZero
  /** The session's work when the running plan began. */
  #workBeforePlan = floatZero
  /** A stable routine may still raise a notice, or call a volatile one. */
  #effectsBefore = 0
  /** Only one operator of an execution is holding at a time: it owns `Execution.workLimit`. */
  #state: 'new' | 'holding' | 'committed' = 'committed'
  /** The values of the held rows, by column. `#returned` of the `#heldRows` have been returned. */
  #held: Value[][] = []
  #heldRows = 0
  #heldBytes = 0
  #returned = 0
  #hasEnded = false
  /** Keeps an error that follows the held rows. */
  readonly #arena = new Arena()

  constructor(input: Operator, replanner: Replanner) {
    super(input)
    this.#replanner = replanner
  }
  override inputs(): readonly Operator[] {
    return [this.input, ...this.#shown]
  }
  override require(needed: ReadonlySet<number>): void {
    const produced = this.input.produced()
    this.#outputs = [...needed].filter((register) => produced.has(register))
    this.input.require(needed)
  }
  override open(x: Execution): void {
    this.#end(x)
    // The abandoned plan may have stopped within an expression, so a rescan stays with its replacement.
    this.#replacement = this.#hasRestarted ? x.shared.get(this) : undefined
    this.#state = this.#replacement === undefined ? 'new' : 'committed'
    this.#running.open(x)
  }

  next(x: Execution): Step {
    if (this.#state !== 'committed') {
      const step = this.#hold(x, false)
      if (step !== ROW) return step
    }
    if (!this.#hasHeldRow(x)) return this.#hasEnded ? END : this.#running.next(x)
    // The plan expects its last row in the registers, and that is the last one to be returned.
    const outputs = this.#outputs
    for (let k = 0; k < outputs.length; k++) x.r[outputs[k]] = this.#held[k][this.#returned]
    this.#returned++
    return ROW
  }

  override get hasBatches(): boolean {
    return this.input.hasBatches
  }
  override nextBatch(x: Execution): Step {
    if (this.#state !== 'committed') {
      this.batch = undefined
      const step = this.#hold(x, true)
      if (step !== ROW || this.batch !== undefined) return step
    }
    if (!this.#hasHeldRow(x)) {
      const step = this.#hasEnded ? END : this.#running.nextBatch(x)
      this.batch = this.#running.batch
      return step
    }
    const from = this.#returned
    const count = Math.min(batchCapacity, this.#heldRows - from)
    const vectors = this.#held.map((values) => valueVector(values.slice(from, from + count), count))
    this.batch = new BareBatch(count, this.#arena, x.r, this.#outputs, vectors)
    this.#returned += count
    return ROW
  }

  get #running(): Operator | BatchReader {
    return this.#replacement ?? this.input
  }

  /** Throws the error that followed the held rows, once they have been returned. */
  #hasHeldRow(x: Execution): boolean {
    if (this.#returned < this.#heldRows) return true
    if (this.#heldRows > 0) {
      this.#arena.advance()
      this.#dropHeld(x)
    }
    return false
  }

  /** Returns ROW once the running plan is final. Sets `batch` if a first batch needs no holding. */
  #hold(x: Execution, byBatch: boolean): Step {
    if (this.#state === 'new') {
      const isFree = x.workLimit === Number.POSITIVE_INFINITY && !isDry(x)
      this.#state = isFree ? 'holding' : 'committed'
      if (!isFree) return ROW
      this.#effectsBefore = x.session.effectCount
      this.#workBefore = this.#workBeforePlan = x.session.work
      x.workLimit = this.#workBefore + this.#replanner.begin()
    }
    try {
      do {
        const step = this.#step(x, byBatch)
        if (step !== ROW && step !== END) return step
        this.#hasEnded = step === END
        if (this.#hasEnded) break
        const batch = byBatch ? this.#running.batch! : undefined
        if (batch !== undefined && this.#heldRows === 0 && this.#isFinal(x, batch.count)) this.batch = batch
        else this.#keep(x, batch)
      } while (this.batch === undefined && !this.#isFinal(x, this.#heldRows))
    } catch (error) {
      if (this.#heldRows === 0) throw error
      this.#arena.defer(error)
    }
    this.#commit(x)
    return ROW
  }

  #step(x: Execution, byBatch: boolean): Step {
    for (;;) {
      if (isCheckDue(x)) this.#check(x)
      const step = byBatch ? this.#running.nextBatch(x) : this.#running.next(x)
      if (step !== YIELD || !isCheckDue(x)) return step
    }
  }

  #keep(x: Execution, batch: Operator['batch']): void {
    const outputs = this.#outputs
    const count = batch?.count ?? 1
    let bytes = 0
    for (let k = 0; k < outputs.length; k++) {
      const values = (this.#held[k] ??= [])
      const added = batch?.column(outputs[k]).boxed()
      for (let i = 0; i < count; i++) {
        const value = (added === undefined ? x.r[outputs[k]] : added[i]) ?? null
        values.push(value)
        bytes += valueBytes(value)
      }
    }
    this.#heldRows += count
    this.#heldBytes += bytes
    x.grow(bytes)
  }

  /** Whether the running plan stays, now that it has found so many rows. */
  #isFinal(x: Execution, rows: number): boolean {
    const { work, cachedSettings, effectCount } = x.session
    if (rows >= (x.readsAllRows && x.readsAhead ? this.rowGoal : 1) || this.#replanner.hasJoined()) return true
    if (effectCount !== this.#effectsBefore) return true
    const isCheap = rows >= knobs.minReplanHeldRows && work - this.#workBeforePlan <= rows * knobs.maxFinalWorkPerRow
    return isCheap || this.#heldBytes >= cachedSettings.workMemory
  }

  #check(x: Execution): void {
    const work = x.session.work - this.#workBefore
    x.workLimit = x.session.work + work
    if (x.session.effectCount !== this.#effectsBefore) return
    const plans = this.#replanner.replace(x, work, this.#outputs)
    if (plans === undefined) return
    probe('replanning')
    x.abandonSubplans()
    this.#running.close(x)
    this.#dropHeld(x)
    this.#hasRestarted = true
    this.#workBeforePlan = x.session.work
    if (this.onReplace !== undefined) {
      this.#restarts++
      this.#shown.push(...plans)
      for (const plan of plans) this.onReplace(plan)
    }
    plans[0].expect(this.rowGoal)
    this.#replacement = new BatchReader(plans[0], new Set(this.#outputs), () => false)
    x.shared.set(this, this.#replacement)
    this.#replacement.open(x)
  }

  #commit(x: Execution): void {
    if (this.#state === 'holding') x.workLimit = Number.POSITIVE_INFINITY
    this.#state = 'committed'
  }
  #dropHeld(x: Execution): void {
    if (this.#heldRows === 0) return
    x.shrink(this.#heldBytes)
    this.#held = []
    this.#heldRows = this.#heldBytes = this.#returned = 0
    this.#arena.release()
  }
  #end(x: Execution): void {
    this.#replacement = this.batch = undefined
    this.#hasEnded = false
    this.#commit(x)
    this.#dropHeld(x)
    this.#replanner.end()
  }
  override close(x: Execution): void {
    const running = this.#running
    this.#end(x)
    running.close(x)
  }
  describe(): NodeDescription {
    if (this.#restarts === 0) return { name: 'Replanning' }
    return { name: 'Replanned', details: [['Restarts', `${this.#restarts}`]] }
  }
}
