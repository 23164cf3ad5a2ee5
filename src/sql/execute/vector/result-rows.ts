/** Reads a long result from its plan's batches. Stored bytes that are only passed on reach the registers as a `ValueSlice`. */
import { ROW, type Step } from '../../../base/index.ts'
import { ValueSlice } from '../../../encoding/index.ts'
import { jsonOid } from '../../types/oids.ts'
import type { Type } from '../../types/type.ts'
import type { Execution, Operator } from '../execution.ts'
import { isPlainText } from './stored-text.ts'
import type { Vector } from './vector.ts'

const isText = (type: Type): boolean => isPlainText(type) || type.oid === jsonOid

export interface ResultColumn {
  readonly slot: number
  /** Whether the consumer takes the stored bytes of this type. */
  readonly takes: (stored: Type) => boolean
}

/** Returns a column whose text goes to a client. */
export function textColumn({ slot, type }: { readonly slot: number; readonly type: Type }): ResultColumn {
  return { slot, takes: isText(type) ? isText : () => false }
}

export class ResultRows {
  readonly #operator: Operator
  readonly #columns: readonly ResultColumn[]
  readonly #slices: readonly ValueSlice[]
  #vectors: readonly Vector[] = []
  /** By column: whether the batch's values come as slices. */
  #isSliced: readonly boolean[] = []
  #at = 0
  #count = 0

  constructor(operator: Operator, columns: readonly ResultColumn[]) {
    this.#operator = operator
    this.#columns = columns
    this.#slices = columns.map(() => new ValueSlice())
  }

  next(x: Execution): Step {
    const columns = this.#columns
    if (this.#at === this.#count) {
      const step = this.#operator.nextBatch(x)
      if (step !== ROW) return step
      const batch = this.#operator.batch!
      this.#vectors = columns.map(({ slot }) => batch.column(slot))
      const decoded = new Set<number>()
      for (const [k, vector] of this.#vectors.entries()) {
        const { bytes } = vector.entries ?? vector
        if (bytes === undefined || !columns[k].takes(bytes.type)) decoded.add(columns[k].slot)
      }
      this.#isSliced = columns.map(({ slot }) => !decoded.has(slot))
      this.#count = batch.count
      this.#at = 0
    }
    const row = this.#at++
    for (let k = 0; k < columns.length; k++) {
      const vector = this.#vectors[k]
      const { bytes, nulls } = vector.entries ?? vector
      const i = vector.entries === undefined ? row : vector.codes[row]
      x.r[columns[k].slot] =
        !this.#isSliced[k] || nulls?.[i]
          ? vector.valueAt(row)
          : this.#slices[k].set(bytes!.slabs[i].bytes, bytes!.starts[i], bytes!.ends[i], bytes!.slabs[i])
    }
    return ROW
  }
}
