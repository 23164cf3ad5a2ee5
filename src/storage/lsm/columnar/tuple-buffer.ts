/** Memory for tuples that are rebuilt from column blocks. */
import type { Slab } from '../../engine.ts'
import { copySlackBytes } from './tuple-writer.ts'

/** Estimate: allocating a slab then costs a few nanoseconds a row. */
const slabBytes = 64 * 1024

export class TupleBuffer {
  slab: Slab = newSlab(0)
  /** The first free byte. */
  at = 0

  /** Makes room at `at`, and for scratch space beyond it. A full slab is left to its readers and the garbage collector. */
  reserve(bytes: number): void {
    if (this.at + bytes + 2 * copySlackBytes <= this.slab.bytes.length) return
    this.slab = newSlab(Math.max(slabBytes, 2 * bytes))
    this.at = 0
  }

  /** Returns a part that nothing else is written to. @param bytes a multiple of 8, which keeps the parts aligned */
  take(bytes: number): Uint8Array {
    this.reserve(bytes)
    return this.slab.bytes.subarray(this.at, (this.at += bytes))
  }
}

function newSlab(size: number): Slab {
  const bytes = Buffer.allocUnsafeSlow(size)
  return { bytes, view: new DataView(bytes.buffer, bytes.byteOffset, size), columns: undefined }
}

/** For the results of reads. Nothing in it is overwritten. */
export const readTuples = new TupleBuffer()
