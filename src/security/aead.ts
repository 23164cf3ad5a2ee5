/**
 * Authenticated encryption with AES-256-GCM, and the key files that hold its keys.
 *
 *   sealed   nonce 12 │ ciphertext │ tag 16
 */
import { createCipheriv, createDecipheriv, hkdfSync } from 'node:crypto'
import { DbError } from '../base/index.ts'
import type { Io } from '../io/index.ts'

export const keyBytes = 32
export const nonceBytes = 12
const tagBytes = 16

/** Reads a file of 32 bytes, which a line ending may follow. */
export async function readKeyFile({ disk }: Pick<Io, 'disk'>, path: string): Promise<Uint8Array> {
  const file = await disk.open(path, { readOnly: true })
  try {
    const size = await file.size()
    const bytes = new Uint8Array(Math.min(size, keyBytes + 3))
    await file.read(bytes, 0, bytes.length, 0)
    if (size < keyBytes || !/^(\r?\n)?$/.test(String.fromCharCode(...bytes.subarray(keyBytes))))
      throw new DbError('invalid_parameter_value', `the key file ${path} has ${size} bytes, not ${keyBytes}`, {
        hint: `Keep this file if data was encrypted with it. Decode a hex or base64 key into another file, or create a key for new data with: openssl rand -out NEW_FILE ${keyBytes}`,
      })
    return bytes.slice(0, keyBytes)
  } finally {
    await file.close()
  }
}

/** Derives an independent key for each purpose (HKDF-SHA256). */
export function deriveKey(key: Uint8Array, purpose: string): Uint8Array {
  return new Uint8Array(hkdfSync('sha256', key, '', purpose, keyBytes))
}

/** The nonce must not repeat under a key; random ones are safe for 2^32 messages. `context` is authenticated, not stored. */
export function encrypt(key: Uint8Array, nonce: Uint8Array, plain: Uint8Array, context: Uint8Array): Uint8Array {
  const cipher = createCipheriv('aes-256-gcm', key, nonce).setAAD(context)
  return Buffer.concat([nonce, cipher.update(plain), cipher.final(), cipher.getAuthTag()])
}

/** Returns undefined if the key, the context or any byte is wrong. */
export function decrypt(key: Uint8Array, sealed: Uint8Array, context: Uint8Array): Uint8Array | undefined {
  if (sealed.length < nonceBytes + tagBytes) return undefined
  const cipher = createDecipheriv('aes-256-gcm', key, sealed.subarray(0, nonceBytes), { authTagLength: tagBytes })
  cipher.setAAD(context).setAuthTag(sealed.subarray(-tagBytes))
  const plain = cipher.update(sealed.subarray(nonceBytes, -tagBytes))
  try {
    cipher.final()
    return plain
  } catch {
    return undefined
  }
}
