/**
 * Reusable writers for short-lived encodings, since allocating a buffer costs more than encoding most values. `scratch`
 * lends one, and `release` or a `take` function returns it. An error only loses the writer.
 */
import { ByteWriter } from '../../encoding/index.ts'
import { byteValue, maxOnHeapBytes } from './shared-buffer.ts'
import { decodeLatin1, decodeUtf8 } from './string/code-points.ts'
import type { Type, Value } from './type.ts'

/** Limit: a writer that has grown beyond this is not kept. */
const maxKeptBytes = 16 * 1024

/** At most one for each level of nested use. */
const spare: ByteWriter[] = []

/** Returns an empty writer. */
export function scratch(): ByteWriter {
  return spare.pop() ?? new ByteWriter(1024)
}

export function release(out: ByteWriter): void {
  out.length = 0
  if (out.buffer.length <= maxKeptBytes) spare.push(out)
}

export function takeText(out: ByteWriter): string {
  const text = decodeUtf8(out.buffer, 0, out.length)
  release(out)
  return text
}

export function takeBytes(out: ByteWriter): Uint8Array {
  const bytes = byteValue(out.buffer, 0, out.length)
  release(out)
  return bytes
}

export function utf8Bytes(text: string): Uint8Array {
  const out = scratch()
  out.utf8(text)
  return takeBytes(out)
}

const offHeap = new ArrayBuffer(maxOnHeapBytes)
const copies = Array.from({ length: maxOnHeapBytes + 1 }, (_, length) => Buffer.from(offHeap, 0, length))

/** Returns the bytes for one native call, which would otherwise first move a small array off the heap. */
export function forNative(bytes: Uint8Array): Uint8Array {
  if (bytes.length > maxOnHeapBytes) return bytes
  const copy = copies[bytes.length]
  for (let i = 0; i < bytes.length; i++) copy[i] = bytes[i]
  return copy
}

type Keyed = Pick<Type, 'encodeKey'>

/** Returns a value's key encoding as a string, one character a byte. */
export function keyString(type: Keyed, value: Value): string {
  const out = scratch()
  type.encodeKey(value, out)
  const key = decodeLatin1(out.buffer, 0, out.length)
  release(out)
  return key
}

/** Compares two values by their key encodings. Returns -1, 0 or 1. */
export function compareByKey(type: Keyed, a: Value, b: Value): number {
  const out = scratch()
  type.encodeKey(a, out)
  const middle = out.length
  type.encodeKey(b, out)
  // Keys are self-delimiting, so neither is a proper prefix of the other.
  let order = 0
  for (let i = 0; order === 0 && i < middle; i++) order = out.buffer[i] - out.buffer[middle + i]
  release(out)
  return Math.sign(order)
}
