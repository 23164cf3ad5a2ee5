/**
 * The block cache that all threads share: a ring of decompressed blocks, which overwrites the oldest, and a direct-mapped
 * index. Nothing is locked or pinned. A reader copies a block out, and its checksum tells whether it was overwritten.
 *
 *   next unit │ index × n │ ring of records      record: file │ block │ length │ checksum │ bytes, padded to a unit
 */
import { crc32 } from 'node:zlib'

const unitBytes = 64
const headerBytes = 16
/** Four slots for each block of the usual size. */
const bytesPerSlot = 4096
const maxBytes = 2 ** 36

export class SharedBlocks {
  readonly #next: Uint32Array
  /** A record's unit plus 1, or 0. */
  readonly #index: Uint32Array
  readonly #ring: Uint8Array
  readonly #view: DataView

  static allocate(bytes: number): SharedArrayBuffer {
    return new SharedArrayBuffer(Math.ceil(Math.min(bytes, maxBytes) / bytesPerSlot) * bytesPerSlot)
  }

  constructor(buffer: SharedArrayBuffer) {
    this.#next = new Uint32Array(buffer, 0, 1)
    this.#index = new Uint32Array(buffer, unitBytes, buffer.byteLength / bytesPerSlot)
    const ringAt = unitBytes * (1 + Math.ceil(this.#index.byteLength / unitBytes))
    this.#ring = new Uint8Array(buffer, ringAt)
    this.#view = new DataView(buffer, ringAt)
  }

  put(file: number, block: number, raw: Uint8Array): void {
    const units = Math.ceil((headerBytes + raw.length) / unitBytes)
    if (4 * raw.length > this.#ring.length) return
    const unit = Atomics.add(this.#next, 0, units) % (this.#ring.length / unitBytes)
    const at = unit * unitBytes
    if (at + units * unitBytes > this.#ring.length) return
    const view = this.#view
    view.setUint32(at, file, true)
    view.setUint32(at + 4, block, true)
    view.setUint32(at + 8, raw.length, true)
    view.setUint32(at + 12, crc32(raw, hashOf(file, block)), true)
    this.#ring.set(raw, at + headerBytes)
    Atomics.store(this.#index, hashOf(file, block) % this.#index.length, unit + 1)
  }

  /** Returns a copy of the block, if it is there. */
  get(file: number, block: number): Uint8Array | undefined {
    const hash = hashOf(file, block)
    const at = (Atomics.load(this.#index, hash % this.#index.length) - 1) * unitBytes
    const view = this.#view
    if (at < 0 || view.getUint32(at, true) !== file || view.getUint32(at + 4, true) !== block) return undefined
    const [length, checksum] = [view.getUint32(at + 8, true), view.getUint32(at + 12, true)]
    if (length === 0 || at + headerBytes + length > this.#ring.length) return undefined
    const raw = Buffer.allocUnsafeSlow(length)
    raw.set(this.#ring.subarray(at + headerBytes, at + headerBytes + length))
    return crc32(raw, hash) === checksum ? raw : undefined
  }
}

function hashOf(file: number, block: number): number {
  return (Math.imul(file, 0x9e37_79b1) + block) >>> 1
}
