/** Ends its input when a rising value, such as a window's row number, exceeds a bound. */
import { END, ROW, type Step } from '../../../base/index.ts'
import type { Eval, Execution, NodeDescription, Operator } from '../execution.ts'
import { OneInput } from './one-input.ts'

export class RunCondition extends OneInput {
  readonly #register: number
  readonly #bound: { readonly eval: Eval; readonly text: string }
  #last: number | undefined = undefined

  constructor(input: Operator, register: number, bound: { readonly eval: Eval; readonly text: string }) {
    super(input)
    this.#register = register
    this.#bound = bound
  }
  protected override pipelinedInputs(): readonly Operator[] {
    return []
  }
  override require(needed: ReadonlySet<number>): void {
    super.require(new Set([...needed, this.#register]))
  }
  override open(x: Execution): void {
    this.#last = undefined
    super.open(x)
  }
  next(x: Execution): Step {
    if (this.#last === undefined) {
      this.#last = Number(this.#bound.eval(x) ?? 0)
      this.input.expect(Math.max(1, this.#last + 1))
    }
    const step = this.input.next(x)
    return step === ROW && x.r[this.#register] > this.#last ? END : step
  }
  describe(): NodeDescription {
    return { name: 'Result', details: [['Run Condition', this.#bound.text]] }
  }
}
