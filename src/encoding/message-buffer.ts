/**
 * Encodes short-lived messages without a buffer for each: allocating one costs more than filling it. They are written
 * into one scratch writer, and copied to Node's shared pool.
 */
import { ByteWriter } from './byte-writer.ts'

const scratchBytes = 64 * 1024
let scratch = new ByteWriter(scratchBytes)

/** Returns an empty writer. Call `endMessage` before anything else can begin one. */
export function beginMessage(): ByteWriter {
  scratch.reset()
  return scratch
}

/** Returns the message. Do not keep it for long: it may pin a slab of the pool. */
export function endMessage(out: ByteWriter): Uint8Array {
  if (out.buffer.length === scratchBytes) return Buffer.from(out.bytes)
  scratch = new ByteWriter(scratchBytes)
  return out.take()
}
