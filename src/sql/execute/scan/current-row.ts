/** Access to the one row of a table that a cursor has come to, by its key. */
import { END, ROW, type Step, storageOfKey } from '../../../base/index.ts'
import type { Eval, Execution, NodeDescription } from '../execution.ts'
import { type ScanOptions, TableScan } from './scan.ts'

export interface CurrentRowOptions extends ScanOptions {
  readonly key: Eval
  readonly text: string
}

export class CurrentRowScan extends TableScan {
  declare readonly options: CurrentRowOptions
  #done = false

  constructor(options: CurrentRowOptions) {
    super(options)
  }

  open(x: Execution): void {
    x.session.requireFilled(this.options.access.descriptor)
    this.prepare()
    this.#done = false
    this.held = false
  }

  next(x: Execution): Step {
    if (this.#done) return END
    const { key, filter, filterSuspends } = this.options
    if (!this.held) {
      const bytes: Uint8Array = key(x)
      // The cursor may have come to a row of another table that is read with this one.
      if (storageOfKey(bytes) !== this.options.access.descriptor.storage) return END
      const step = this.fetchRow(x, bytes)
      if (step !== ROW) return step
    }
    this.held = filterSuspends
    const pass = filter === undefined || filter(x) === true
    this.held = false
    this.#done = true
    return pass ? ROW : END
  }

  close(): void {}

  describe(): NodeDescription {
    return { name: 'Tid Scan', ...this.label, details: [['TID Cond', this.options.text], ...this.details()] }
  }
}
