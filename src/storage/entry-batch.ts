/**
 * The batch that every cursor fills: parallel arrays of ranges into slabs.
 *
 *   slabs   [ S0 ][ S1 ]
 *   slab      0    0    1    1   …      entry i: key   = slabs[slab[i]].bytes[keyStart[i] .. keyEnd[i])
 *   keyStart  …    …    …    …          value = the same with valueStart, valueEnd; valueStart -1 = deletion
 *
 * Batches are pooled: a short scan must not pay for 28 KiB of arrays.
 *
 * Not here: who fills it.
 */
import { knobs } from '../base/index.ts'
import type { EntryBatch, Slab } from './engine.ts'

export const batchCapacity = 1024

export class SlabBatch implements EntryBatch {
  count = 0
  readonly slabs: Slab[] = []
  readonly slab = new Uint16Array(batchCapacity)
  readonly keyStart = new Int32Array(batchCapacity)
  readonly keyEnd = new Int32Array(batchCapacity)
  readonly valueStart = new Int32Array(batchCapacity)
  readonly valueEnd = new Int32Array(batchCapacity)
  readonly timestamps = new Float64Array(batchCapacity)
  acceptsColumns = false
  readonly isSequential = true
  /** A column block whose entries have been written ahead of `count`: entry i is at i + `aheadShift`, up to entry `aheadEnd`. */
  ahead: Slab | undefined = undefined
  aheadShift = 0
  aheadEnd = 0

  clear(): void {
    this.acceptsColumns = false
    this.count = 0
    this.ahead = undefined
    // Setting the length would call into V8's runtime, and free the array's memory.
    while (this.slabs.length > 0) this.slabs.pop()
  }

  /** Returns the slab number for the next entries. A slab that comes back after another gets a new one. */
  slabNumber(slab: Slab): number {
    const { slabs } = this
    const last = slabs.length - 1
    if (last >= 0 && slabs[last] === slab) return last
    slabs.push(slab)
    return slabs.length - 1
  }
}

const pool: SlabBatch[] = []

export function takeBatch(): SlabBatch {
  return pool.pop() ?? new SlabBatch()
}

export function returnBatch(batch: SlabBatch): void {
  batch.clear()
  if (pool.length < knobs.maxPooledBatches) pool.push(batch)
}
