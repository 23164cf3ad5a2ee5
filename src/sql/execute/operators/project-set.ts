/** Set-returning targets: each input row is repeated for the rows of its calls. */
import { END, ROW, type Step } from '../../../base/index.ts'
import type { Value } from '../../types/type.ts'
import type { Execution, NodeDescription, Operator } from '../execution.ts'
import { FunctionScan } from '../scan/sources.ts'
import { Expansion } from './expansion.ts'
import { OneInput } from './one-input.ts'

/** A set-returning target: its rows appear side by side with other sets', NULL-padded to the longest. */
export interface SetComputation {
  readonly iterate: (x: Execution) => Iterable<Value>
  readonly register: number
  readonly uses: ReadonlySet<number>
}

export class ProjectSet extends OneInput {
  readonly sets: readonly SetComputation[]
  readonly #calls: FunctionScan
  readonly #uses: readonly number[]
  readonly #isOrderVisible: () => boolean
  #needed: ReadonlySet<number> | undefined = undefined
  /** Null if the operator takes rows. */
  #expansion: Expansion | null | undefined = undefined
  /** An input row is in the registers, and its calls are open. */
  #held = false

  constructor(input: Operator, sets: readonly SetComputation[], isOrderVisible: () => boolean) {
    super(input)
    this.sets = sets
    const functions = sets.map((set) => ({ ...set, composite: false, shape: undefined, registers: [set.register] }))
    this.#calls = new FunctionScan(functions, -1, '', '')
    this.#uses = [...new Set(sets.flatMap(({ uses }) => [...uses]))]
    this.#isOrderVisible = isOrderVisible
  }
  override produces(): readonly number[] {
    return [...this.input.produces(), ...this.#calls.produces()]
  }
  override require(needed: ReadonlySet<number>): void {
    this.input.require(new Set([...needed, ...this.#uses]))
    this.#needed = new Set([...needed, ...(this.#needed ?? [])])
    this.#expansion = undefined
  }
  override get hasBatches(): boolean {
    if (this.#needed === undefined) return false
    if (this.#expansion === undefined) this.#expansion = this.#expand(this.#needed)
    return this.#expansion !== null
  }
  #expand(needed: ReadonlySet<number>): Expansion | null {
    const { input } = this
    if (!input.hasBatches || this.#isOrderVisible()) return null
    return new Expansion({
      owner: this,
      needed,
      input,
      sets: this.#calls,
      uses: this.#uses.filter((register) => input.produced().has(register)),
      outputs: this.#calls.produces(),
      isOuter: false,
      isOrderVisible: this.#isOrderVisible,
    })
  }
  override open(x: Execution): void {
    if (this.hasBatches) this.#expansion!.reset(x)
    this.#held = false
    super.open(x)
  }
  next(x: Execution): Step {
    if (this.#expansion) return this.#expansion.next(x)
    for (;;) {
      if (!this.#held) {
        const step = this.input.next(x)
        if (step !== ROW) return step
        this.#calls.open(x)
        this.#held = true
      }
      const step = this.#calls.next(x)
      if (step !== END) return step
      this.#held = false
    }
  }
  override nextBatch(x: Execution): Step {
    const step = this.#expansion!.nextBatch(x)
    this.batch = this.#expansion!.batch
    return step
  }
  override close(x: Execution): void {
    this.#expansion?.reset(x)
    this.#calls.close()
    this.batch = undefined
    super.close(x)
  }
  describe(): NodeDescription {
    return { name: 'ProjectSet' }
  }
}
