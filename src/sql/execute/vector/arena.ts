/** The arrays of one batch and of the vectors computed from it. They return to the thread's pool when the next batch begins. */

import { knobs } from '../../../base/index.ts'
import { batchCapacity } from '../../../transaction/index.ts'
import { DeferredError } from './deferred-error.ts'

const freeNumbers: Float64Array[] = []
const freeIntegers: Int32Array[] = []
const freeFlags: Uint8Array[] = []

/** Never written. */
export const zeros = new Int32Array(batchCapacity)
export const ascending = zeros.map((_, i) => i)
/** A new loop first runs over these. Otherwise V8 takes its doubles for small integers, and converts and checks each one. */
export const fractions = new Float64Array(256).map((_, i) => i + 1.25)
export const noNulls = new Uint8Array(batchCapacity)

/** Only the operator that advances an arena may defer an error in it. */
export class Arena extends DeferredError {
  readonly #numbers: Float64Array[] = []
  readonly #integers: Int32Array[] = []
  readonly #flags: Uint8Array[] = []

  /** The contents of these three are arbitrary. */
  numbers(): Float64Array {
    const array = freeNumbers.pop() ?? new Float64Array(batchCapacity)
    this.#numbers.push(array)
    return array
  }

  integers(): Int32Array {
    const array = freeIntegers.pop() ?? new Int32Array(batchCapacity)
    this.#integers.push(array)
    return array
  }

  flags(): Uint8Array {
    const array = freeFlags.pop() ?? new Uint8Array(batchCapacity)
    this.#flags.push(array)
    return array
  }

  /** Starts the next batch. Throws the error that ended the last one. */
  advance(): void {
    this.#recycle()
    this.raise()
  }

  release(): void {
    this.#recycle()
    this.clear()
  }

  #recycle(): void {
    recycle(this.#numbers, freeNumbers)
    recycle(this.#integers, freeIntegers)
    recycle(this.#flags, freeFlags)
  }
}

function recycle<T>(used: T[], free: T[]): void {
  while (used.length > 0) {
    const array = used.pop()!
    if (free.length < knobs.maxPooledVectors) free.push(array)
  }
}
