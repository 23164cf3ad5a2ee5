/** INSERT, UPDATE and DELETE on a view whose triggers are called instead: nothing is written but what they write. */
import type { Value } from '../../types/type.ts'
import { type Eval, type Execution, evaluate, type NodeDescription } from '../execution.ts'
import { changeOf, Modify, type ModifyOptions, show } from './modify.ts'
import type { Writing } from './row-writer.ts'

export interface InsteadOfOptions extends ModifyOptions {
  /** The view's. */
  readonly name: string
  readonly event: 'insert' | 'update' | 'delete'
  /** The columns of the row that was found; undefined for INSERT. */
  readonly old: readonly Eval[] | undefined
  readonly columns: readonly number[]
  readonly values: readonly Eval[]
}

export class InsteadOf extends Modify<InsteadOfOptions> {
  *write(x: Execution): Writing<boolean> {
    const { triggers, event, old, columns, rowRegisters, returning } = this.options
    const before = old === undefined ? undefined : yield* evaluate(x, old)
    let values: Value[] | undefined
    if (event !== 'delete') {
      values = before === undefined ? rowRegisters.map(() => null) : [...before]
      const given = yield* evaluate(x, this.options.values)
      for (let i = 0; i < columns.length; i++) values[columns[i] - 1] = given[i]
    }
    const row = yield* triggers!.row(x, 'instead', event, before, values, columns)
    if (row === undefined) return false
    if (returning === undefined) return true
    if (before !== undefined) show(x, rowRegisters, before)
    this.noteVersion(x, 'old', before !== undefined)
    show(x, rowRegisters, row)
    this.noteVersion(x, 'new', event !== 'delete')
    return true
  }
  protected events() {
    return [{ event: this.options.event, columns: this.options.columns }]
  }
  describe(): NodeDescription {
    const { name, event } = this.options
    return changeOf(event[0].toUpperCase() + event.slice(1), { kind: 'Relation', name })
  }
}
