/** Set-returning targets: a lateral join of each input row with the rows of its calls. */
import type { Value } from '../../types/type.ts'
import type { Execution, NodeDescription, Operator } from '../execution.ts'
import { BatchLoop } from '../join/batch-loop.ts'
import { FunctionScan } from '../scan/sources.ts'

/** A set-returning target: its rows appear side by side with other sets', NULL-padded to the longest. */
export interface SetComputation {
  readonly iterate: (x: Execution) => Iterable<Value>
  readonly register: number
  readonly uses: ReadonlySet<number>
}

export class ProjectSet extends BatchLoop {
  constructor(input: Operator, sets: readonly SetComputation[], isOrderVisible: () => boolean) {
    const functions = sets.map((set) => ({ ...set, composite: false, shape: undefined, registers: [set.register] }))
    const uses = new Set(sets.flatMap((set) => [...set.uses]))
    super('inner', input, new FunctionScan(functions, -1, '', ''), uses, { isOrderVisible, isLong: false })
  }
  override inputs(): readonly Operator[] {
    return [this.left]
  }
  override describe(): NodeDescription {
    return { name: 'ProjectSet' }
  }
}
