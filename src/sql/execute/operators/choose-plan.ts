/** Runs one of two plans for the same rows, which it chooses when it starts. */
import type { Step } from '../../../base/index.ts'
import { type Execution, type NodeDescription, Operator } from '../execution.ts'
import { BatchReader } from '../vector/rows.ts'

export class ChoosePlan extends Operator {
  readonly #plans: readonly Operator[]
  readonly #choose: (x: Execution) => number
  readonly #text: string
  readonly #isOrderVisible: () => boolean
  #readers: readonly BatchReader[] = []
  #needed: ReadonlySet<number> = new Set()
  #chosen: BatchReader | undefined = undefined

  /** @param choose returns a position in `plans`. It may suspend. */
  constructor(
    plans: readonly Operator[],
    choose: (x: Execution) => number,
    text: string,
    isOrderVisible: () => boolean,
  ) {
    super()
    this.#plans = plans
    this.#choose = choose
    this.#text = text
    this.#isOrderVisible = isOrderVisible
  }
  produces(): readonly number[] {
    return [...new Set(this.#plans.flatMap((plan) => plan.produces()))]
  }
  override inputs(): readonly Operator[] {
    return this.#plans
  }
  require(needed: ReadonlySet<number>): void {
    this.#needed = new Set([...this.#needed, ...needed])
    for (const plan of this.#plans) plan.require(this.#needed)
    this.#readers = this.#plans.map((plan) => new BatchReader(plan, this.#needed, this.#isOrderVisible))
  }
  open(x: Execution): void {
    this.close(x)
  }
  #reader(x: Execution): BatchReader {
    if (this.#chosen === undefined) {
      this.#chosen = this.#readers[this.#choose(x)]
      this.#chosen.open(x)
    }
    return this.#chosen
  }
  next(x: Execution): Step {
    return this.#reader(x).next(x)
  }
  override get hasBatches(): boolean {
    return this.#plans.some((plan) => plan.hasBatches)
  }
  override nextBatch(x: Execution): Step {
    const reader = this.#reader(x)
    const step = reader.nextBatch(x)
    this.batch = reader.batch
    return step
  }
  close(x: Execution): void {
    this.#chosen?.close(x)
    this.#chosen = this.batch = undefined
  }
  describe(): NodeDescription {
    return { name: 'Choose Plan', details: [['Chosen By', this.#text]] }
  }
}
