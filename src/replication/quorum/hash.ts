/** Hashes for tokens and repair digests: FNV-1a with the finalizer of MurmurHash3. Both are part of the format. */

function avalanche(hash: number): number {
  hash = Math.imul(hash ^ (hash >>> 16), 0x85eb_ca6b)
  hash = Math.imul(hash ^ (hash >>> 13), 0xc2b2_ae35)
  return (hash ^ (hash >>> 16)) >>> 0
}

/** Returns the token of an encoded partition key, from 0 to 2^32 − 1. */
export function tokenOf(bytes: Uint8Array, start: number, end: number): number {
  let hash = 0x811c_9dc5
  for (let i = start; i < end; i++) hash = Math.imul(hash ^ bytes[i], 0x0100_0193)
  return avalanche(hash)
}

/** Returns a 52-bit hash of a key and its record, from two independent lanes. */
export function entryHash(key: Uint8Array, record: Uint8Array): number {
  let a = 0x811c_9dc5
  let b = key.length
  for (let part = 0; part < 2; part++) {
    const bytes = part === 0 ? key : record
    for (let i = 0; i < bytes.length; i++) {
      a = Math.imul(a ^ bytes[i], 0x0100_0193)
      b = Math.imul(((b << 13) | (b >>> 19)) + bytes[i] + 1, 0x9e37_79b1)
    }
  }
  return (avalanche(a) >>> 12) * 2 ** 32 + avalanche(b)
}

/** Returns an order-independent digest of entry hashes. */
export function digestOf(hashes: readonly number[]): number {
  let sum = 0
  for (const hash of hashes) sum = (sum + hash) % 2 ** 52
  return sum
}
