/** The base of unary operators. Unless overridden, every call but `next` goes to the input. */
import { type Execution, Operator } from '../execution.ts'

export abstract class OneInput extends Operator {
  input: Operator

  constructor(input: Operator) {
    super()
    this.input = input
  }
  produces(): readonly number[] {
    return this.input.produces()
  }
  override inputs(): readonly Operator[] {
    return [this.input]
  }
  require(needed: ReadonlySet<number>): void {
    this.input.require(needed)
  }
  open(x: Execution): void {
    this.input.open(x)
  }
  close(x: Execution): void {
    this.input.close(x)
  }
}
