/** A nested loop whose right side may be functions in FROM. It then joins them with the left side's batches. */
import { END, type Step } from '../../../base/index.ts'
import type { Execution, Operator } from '../execution.ts'
import { Filter, union } from '../operators/basic.ts'
import { Expansion } from '../operators/expansion.ts'
import { LateRegisters } from '../operators/rename.ts'
import { FunctionScan } from '../scan/sources.ts'
import { type LoopType, NestedLoop } from './join.ts'

function isFunctionScan(operator: Operator): boolean {
  if (operator instanceof Filter) return isFunctionScan(operator.input)
  return (operator instanceof LateRegisters ? operator.source : operator) instanceof FunctionScan
}

export class LateralLoop extends NestedLoop {
  readonly #isOrderVisible: () => boolean
  #needed: ReadonlySet<number> | undefined = undefined
  /** Null if the loop takes rows. */
  #expansion: Expansion | null | undefined = undefined

  constructor(
    type: LoopType,
    left: Operator,
    right: Operator,
    uses: ReadonlySet<number>,
    isOrderVisible: () => boolean,
  ) {
    super(type, left, right, undefined, uses)
    this.#isOrderVisible = isOrderVisible
  }
  override require(needed: ReadonlySet<number>): void {
    this.#needed = union(needed, this.#needed ?? needed)
    super.require(this.#needed)
    this.#expansion = undefined
  }
  override get hasBatches(): boolean {
    if (this.#needed === undefined) return false
    if (this.#expansion === undefined) this.#expansion = this.#expand(this.#needed)
    return this.#expansion !== null
  }
  #expand(needed: ReadonlySet<number>): Expansion | null {
    const { type, left, right } = this
    if (type === 'semi' || type === 'anti' || !isFunctionScan(right) || !left.hasBatches || this.#isOrderVisible())
      return null
    return new Expansion({
      owner: this,
      needed,
      input: left,
      sets: right,
      uses: [...this.rightUses].filter((register) => left.produced().has(register)),
      outputs: this.rightRegisters,
      isOuter: type === 'left',
      isOrderVisible: this.#isOrderVisible,
    })
  }
  override open(x: Execution): void {
    if (this.hasBatches) this.#expansion!.reset(x)
    super.open(x)
  }
  override next(x: Execution): Step {
    return this.#expansion ? this.#expansion.next(x) : super.next(x)
  }
  override nextBatch(x: Execution): Step {
    const expansion = this.#expansion!
    const step = expansion.nextBatch(x)
    this.batch = expansion.batch
    if (step === END) this.endLeft(x, this.left, expansion.inputRows)
    return step
  }
  override close(x: Execution): void {
    this.#expansion?.reset(x)
    this.batch = undefined
    super.close(x)
  }
}
