/**
 * Reads the index of an exclusion constraint (constraints/exclusion.ts has the layout). Entries are read backwards from
 * the end of the window. Ranges that cannot overlap are in the order of both bounds, so the first that is too early ends it.
 */
import { END, ROW, type Step, WAIT, YIELD } from '../../../base/index.ts'
import type { EngineCursor } from '../../../storage/index.ts'
import { readI32 } from '../../types/base-type.ts'
import type { Execution, NodeDescription } from '../execution.ts'
import type { IndexAccess } from '../tables.ts'
import { KeyScan } from './key-scan.ts'
import type { KeyRange } from './skip-scan.ts'

export interface ExclusionRange extends KeyRange {
  /** Returns whether an entry's range, by its binary form, ends before the window. */
  readonly isTooEarly?: ((bytes: Uint8Array, start: number, end: number) => boolean) | undefined
}

export class ExclusionScan extends KeyScan {
  readonly #index: IndexAccess
  /** The range's position among the index's columns. */
  readonly #column: number
  readonly #bind: (x: Execution) => ExclusionRange[]
  readonly #description: NodeDescription
  #ranges: ExclusionRange[] | undefined
  #cursor: EngineCursor | undefined
  #at = 0
  #count = 0
  #limit = 0

  constructor(
    index: IndexAccess,
    column: number,
    bind: (x: Execution) => ExclusionRange[],
    description: NodeDescription,
  ) {
    super()
    this.#index = index
    this.#column = column
    this.#bind = bind
    this.#description = description
  }

  open(x: Execution): void {
    x.session.requireFilled(this.#index.descriptor)
    this.close()
    this.#ranges = undefined
  }

  next(x: Execution): Step {
    const ranges = (this.#ranges ??= this.#bind(x))
    for (; ranges.length > 0; ranges.shift(), this.close()) {
      const step = this.#at < this.#count ? ROW : this.#read(x, ranges[0])
      if (step === END) continue
      if (step !== ROW) return step
      const { slabs, slab, valueStart } = this.#cursor!.batch
      const i = this.#at++
      const { bytes } = slabs[slab[i]]
      this.bytes = bytes
      this.start = valueStart[i] + 4
      this.end = this.start + readI32(bytes, valueStart[i])
      let at = this.end
      for (let column = 0; column < this.#column; column++) at += 4 + readI32(bytes, at)
      if (!ranges[0].isTooEarly?.(bytes, at + 4, at + 4 + readI32(bytes, at))) return ROW
    }
    return END
  }

  #read(x: Execution, { start, end }: KeyRange): Step {
    if (x.spent) return YIELD
    if (this.#cursor === undefined) this.#limit = x.tx.isRemote('lock') ? 64 : 4
    this.#cursor ??= x.tx.cursor({ start, end }, { reverse: true })
    const step = this.#cursor.next(this.#limit)
    if (step === WAIT) x.blocker = this.#cursor
    if (step !== ROW) return step
    this.#limit = Math.min(1024, 4 * this.#limit)
    this.#at = 0
    this.#count = this.#cursor.batch.count
    return ROW
  }

  close(): void {
    this.#cursor?.close()
    this.#cursor = undefined
    this.#at = this.#count = 0
  }

  describe(): NodeDescription {
    return this.#description
  }
}
