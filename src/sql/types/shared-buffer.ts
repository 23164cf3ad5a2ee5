/** Space for decoded values. Small ones share a buffer, because allocating one costs more than decoding a value. */
import { copyBytes, copyOf } from '../../encoding/index.ts'

/** Limit: a value keeps alive a buffer of this size, or of `valuesPerBuffer` times its own. */
const sharedBytes = 8 * 1024
const valuesPerBuffer = 8

/** The buffer of the last allocation. */
export let shared = Buffer.allocUnsafeSlow(sharedBytes)
let used = 0

/** Returns the position in `shared` of so many bytes, which is a multiple of 4. */
export function allocateShared(length: number): number {
  if (used + length > shared.length || shared.length > Math.max(sharedBytes, 2 * valuesPerBuffer * length)) {
    shared = Buffer.allocUnsafeSlow(length > sharedBytes ? length : Math.max(sharedBytes, valuesPerBuffer * length))
    used = 0
  }
  const at = used
  used += (length + 3) & ~3
  return at
}

/** Copies bytes that the storage engine reuses, and returns their position in `shared`. */
export function copyToShared(bytes: Uint8Array, start: number, end: number): number {
  const at = allocateShared(end - start)
  copyBytes(bytes, start, end, shared, at)
  return at
}

/** Limit: V8 keeps typed arrays of up to this many bytes on its heap. */
export const maxOnHeapBytes = 64

/** Returns a copy as a value. One that V8 would allocate outside its heap is a view of `shared`, unless it is large. */
export function byteValue(bytes: Uint8Array, start: number, end: number): Uint8Array {
  const length = end - start
  if (length <= maxOnHeapBytes || valuesPerBuffer * length > sharedBytes) return copyOf(bytes, start, end)
  const at = copyToShared(bytes, start, end)
  return new Uint8Array(shared.buffer, at, length)
}
