/** Skips a join if one of the small tables that it needs has no matching row. Each probe reads until its first row. */
import { END, ROW, type Step } from '../../../base/index.ts'
import type { Execution, NodeDescription, Operator } from '../execution.ts'
import { OneInput } from './one-input.ts'

export class EmptyCheck extends OneInput {
  readonly #probes: readonly Operator[]
  /** The position of the open operator among the probes and then the input, or -1 if none is open. */
  #at = -1
  /** The probe that has ended the last run. */
  #empty: Operator | undefined = undefined

  constructor(input: Operator, probes: readonly Operator[]) {
    super(input)
    this.#probes = probes
  }
  get #current(): Operator {
    return this.#probes[this.#at] ?? this.input
  }
  override inputs(): readonly Operator[] {
    return this.#empty === undefined ? [this.input] : [this.input, this.#empty]
  }
  override possibleInputs(): readonly Operator[] {
    return [this.input, ...this.#probes]
  }
  protected override pipelinedInputs(): readonly Operator[] {
    return [this.input]
  }
  override require(needed: ReadonlySet<number>): void {
    super.require(needed)
    for (const probe of this.#probes) {
      probe.require(new Set())
      probe.expect(1)
    }
  }
  override open(x: Execution): void {
    this.close(x)
    this.#empty = undefined
    this.#at = 0
    this.#current.open(x)
  }
  /** Returns ROW once the input is open. */
  #check(x: Execution): Step {
    while (this.#at < this.#probes.length) {
      if (this.#at < 0) return END
      const probe = this.#current
      const step = probe.next(x)
      if (step !== ROW && step !== END) return step
      probe.close(x)
      this.#at = step === ROW ? this.#at + 1 : -1
      if (step === ROW) this.#current.open(x)
      else this.#empty = probe
    }
    return ROW
  }
  next(x: Execution): Step {
    const step = this.#check(x)
    return step === ROW ? this.input.next(x) : step
  }
  override get hasBatches(): boolean {
    return this.input.hasBatches
  }
  override nextBatch(x: Execution): Step {
    let step = this.#check(x)
    if (step === ROW) step = this.input.nextBatch(x)
    this.batch = this.input.batch
    return step
  }
  override close(x: Execution): void {
    if (this.#at >= 0) this.#current.close(x)
    this.#at = -1
    this.batch = undefined
  }
  describe(): NodeDescription {
    return { name: 'Empty Check' }
  }
}
