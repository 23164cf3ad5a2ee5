/** Reads what `ByteOutput` writes. A peer may send any bytes, so malformed input is a protocol_violation. */
import { DbError, getU32 } from '../../base/index.ts'
import { ByteReader } from '../../encoding/byte-reader.ts'

export function syncReader(bytes: Uint8Array): ByteReader {
  return new ByteReader(bytes, 0, malformed)
}

export function getSafe64(b: Uint8Array, at: number): number {
  return getU32(b, at) * 0x1_0000_0000 + getU32(b, at + 4)
}

export function malformed(what: string): DbError {
  return new DbError('protocol_violation', `malformed sync message: ${what}`, {
    hint: 'Check that both sides run compatible releases and that no proxy alters the body.',
  })
}
