/** Authenticated encryption and key derivation for encryption at rest (docs/formats/encryption.md). */
import { createCipheriv, createDecipheriv, createSecretKey, getCiphers, hkdfSync, type KeyObject } from 'node:crypto'
import { DbError } from '../../base/index.ts'

export const keyBytes = 32
export const nonceBytes = 12
export const tagBytes = 16
const tagLength = { authTagLength: tagBytes }

/** Both have the sizes above. The first is the default. */
export const cipherNames = ['aes-256-gcm', 'chacha20-poly1305'] as const
export type CipherName = (typeof cipherNames)[number]

export interface CipherKey {
  readonly cipher: CipherName
  readonly secret: KeyObject
}

export function deriveKey(
  key: Uint8Array,
  salt: Uint8Array,
  purpose: string,
  cipher: CipherName = cipherNames[0],
): CipherKey {
  return {
    cipher,
    secret: createSecretKey(Buffer.from(hkdfSync('sha256', key, salt, `latticedb ${purpose}`, keyBytes))),
  }
}

/** Throws feature_not_supported. */
export function requireCipher(cipher: CipherName): void {
  if (cipher === cipherNames[0] || getCiphers().includes(cipher)) return
  throw new DbError('feature_not_supported', `this runtime has no cipher ${cipher}`, {
    hint: 'Use Node.js without FIPS mode.',
  })
}

/** Writes the ciphertext and then the tag to `into` at `at`. A nonce must never repeat under one key. */
export function encrypt(
  key: CipherKey,
  nonce: Uint8Array,
  associated: Uint8Array,
  plain: Uint8Array,
  into: Uint8Array,
  at: number,
): void {
  const cipher = createCipheriv(key.cipher as 'aes-256-gcm', key.secret, nonce, tagLength).setAAD(associated)
  into.set(cipher.update(plain), at)
  cipher.final()
  into.set(cipher.getAuthTag(), at + plain.length)
}

/** Takes the ciphertext followed by its tag. Returns undefined if authentication fails. */
export function decrypt(
  key: CipherKey,
  nonce: Uint8Array,
  associated: Uint8Array,
  sealed: Uint8Array,
): Buffer | undefined {
  if (sealed.length < tagBytes || nonce.length !== nonceBytes) return undefined
  const decipher = createDecipheriv(key.cipher as 'aes-256-gcm', key.secret, nonce, tagLength).setAAD(associated)
  const plain = decipher.setAuthTag(sealed.subarray(-tagBytes)).update(sealed.subarray(0, -tagBytes))
  try {
    decipher.final()
    return plain
  } catch {
    return undefined
  }
}

export function notAuthentic(path: string, offset: number, what = 'encrypted data failed authentication'): DbError {
  return new DbError('data_corrupted', what, {
    detail: `File ${path}, offset ${offset}.`,
    hint: 'The file was damaged or modified. Restore it from a backup, or replace the node.',
  })
}

export function keyRequired(subject: string): DbError {
  return new DbError('invalid_password', `${subject} is encrypted, and no key was given`, {
    hint: 'Pass --key-file or --key-command, or the option keyFile or keyCommand.',
  })
}
