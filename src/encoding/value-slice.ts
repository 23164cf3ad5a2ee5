import type { ByteWriter, Words } from './byte-writer.ts'

const noBytes = Buffer.alloc(0)

/**
 * A value's encoded bytes where they lie, for loads, rewrites, updates, index builds and results that only pass them on. It stands for a
 * variable-width value of any type in `RowLayout.write`, and for text and uuid also in `encode` and `encodeKey`.
 */
export class ValueSlice {
  bytes: Uint8Array = noBytes
  start = 0
  end = 0
  /** The same memory as `bytes`, if the caller has a view of it. It is copied faster. */
  words: Words | undefined

  set(bytes: Uint8Array, start: number, end: number, words?: Words): this {
    this.bytes = bytes
    this.start = start
    this.end = end
    this.words = words
    return this
  }

  copyTo(out: ByteWriter): void {
    if (this.words === undefined) out.range(this.bytes, this.start, this.end)
    else out.words(this.words, this.start, this.end)
  }
}
