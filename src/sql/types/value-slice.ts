import type { ByteWriter, Words } from '../../encoding/index.ts'

/**
 * A value's encoded bytes where they lie, for loads, index builds and results that only pass them on. It stands for a value only in
 * `encode`, `store` and `encodeKey`, of text and uuid.
 */
export class ValueSlice {
  bytes: Uint8Array = Buffer.alloc(0)
  start = 0
  end = 0
  /** The same memory as `bytes`, if the caller has a view of it. It is copied faster. */
  words: Words | undefined

  copyTo(out: ByteWriter): void {
    if (this.words === undefined) out.range(this.bytes, this.start, this.end)
    else out.words(this.words, this.start, this.end)
  }
}
