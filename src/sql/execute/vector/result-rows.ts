/** Reads a long result from its plan's batches. Stored text reaches the registers as a `ValueSlice`, and never becomes a string. */
import { ROW, type Step } from '../../../base/index.ts'
import { jsonOid } from '../../types/oids.ts'
import type { Type } from '../../types/type.ts'
import { ValueSlice } from '../../types/value-slice.ts'
import type { Execution, Operator } from '../execution.ts'
import { isPlainText } from './stored-text.ts'
import type { Vector } from './vector.ts'

const isText = (type: Type): boolean => isPlainText(type) || type.oid === jsonOid

export class ResultRows {
  readonly #operator: Operator
  readonly #registers: readonly number[]
  /** Undefined for a column of another type. */
  readonly #slices: readonly (ValueSlice | undefined)[]
  #vectors: readonly Vector[] = []
  #at = 0
  #count = 0

  constructor(operator: Operator, fields: readonly { readonly slot: number; readonly type: Type }[]) {
    const others = new Set(fields.flatMap(({ slot, type }) => (isText(type) ? [] : slot)))
    this.#operator = operator
    this.#registers = fields.map(({ slot }) => slot)
    this.#slices = fields.map(({ slot }) => (others.has(slot) ? undefined : new ValueSlice()))
  }

  next(x: Execution): Step {
    const registers = this.#registers
    if (this.#at === this.#count) {
      const step = this.#operator.nextBatch(x)
      if (step !== ROW) return step
      const batch = this.#operator.batch!
      this.#vectors = registers.map((register) => batch.column(register))
      this.#count = batch.count
      this.#at = 0
    }
    const row = this.#at++
    for (let k = 0; k < registers.length; k++) {
      const vector = this.#vectors[k]
      const slice = this.#slices[k]
      const { bytes, nulls } = vector.entries ?? vector
      const i = vector.entries === undefined ? row : vector.codes[row]
      if (slice === undefined || bytes === undefined || nulls?.[i] || !isText(bytes.type))
        x.r[registers[k]] = vector.valueAt(row)
      else {
        slice.words = bytes.slabs[i]
        slice.start = bytes.starts[i]
        slice.end = bytes.ends[i]
        x.r[registers[k]] = slice
      }
    }
    return ROW
  }
}
