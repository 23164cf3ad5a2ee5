/**
 * What the extension pgcrypto adds, by OpenSSL as in PostgreSQL: digests, keyed ones, random bytes, salts, AES.
 *
 * Not here: crypt(), which takes long (password-job.ts, session/database/passwords.ts); the PGP functions and the ciphers of former days.
 */

import { createCipheriv, createDecipheriv, createHmac } from 'node:crypto'
import { DbError, joinBytes } from '../../../base/index.ts'
import { cachedParser } from '../../regexp/parse-cache.ts'
import { forNative, scratch, takeText } from '../../types/scratch.ts'
import type { TypeContext } from '../../types/type.ts'
import type { FunctionCode } from '../function.ts'
import { digestOf } from '../string/encoding.ts'

function digesting<T>(name: string, make: (algorithm: string) => T): T {
  try {
    return make(name.toLowerCase())
  } catch {
    throw new DbError('invalid_parameter_value', `Cannot use "${name}": No such hash algorithm`)
  }
}

// ---- salts

const alphabet = './0123456789ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz'
const bcryptAlphabet = './ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789'

function randomText(types: TypeContext, length: number, letters: string): string {
  const out = scratch()
  for (const byte of types.randomBytes(length)) out.u8(letters.charCodeAt(byte % 64))
  return takeText(out)
}

function wrongRounds(): DbError {
  return new DbError('invalid_parameter_value', 'gen_salt: Incorrect number of rounds')
}

/** @param rounds 0: as many as is usual */
function salt(algorithm: string, rounds: number, types: TypeContext): string {
  switch (algorithm.toLowerCase()) {
    case 'bf': {
      const cost = rounds === 0 ? 6 : rounds
      if (cost < 4 || cost > 31) throw wrongRounds()
      // 128 bits: the last letter says two of them.
      const last = bcryptAlphabet[(types.randomBytes(1)[0] % 4) * 16]
      return `$2a$${String(cost).padStart(2, '0')}$${randomText(types, 21, bcryptAlphabet)}${last}`
    }
    case 'md5':
      if (rounds !== 0 && rounds !== 1000) throw wrongRounds()
      return `$1$${randomText(types, 8, alphabet)}`
    case 'des':
    case 'xdes':
      throw new DbError('feature_not_supported', `gen_salt: ${algorithm} is not supported`, {
        hint: "This algorithm is insecure. Use gen_salt('bf', 10).",
      })
    default:
      throw new DbError('invalid_parameter_value', 'gen_salt: Unknown salt algorithm')
  }
}

// ---- AES

const ciphers: Readonly<Record<string, 'cbc' | 'ecb'>> = {
  aes: 'cbc',
  'aes-cbc': 'cbc',
  'aes-ecb': 'ecb',
  rijndael: 'cbc',
  'rijndael-cbc': 'cbc',
  'rijndael-ecb': 'ecb',
}
const otherCiphers = /^(bf|blowfish|3des|des3|des|cast5)(-(cbc|ecb))?$/
const blockSize = 16

interface Cipher {
  readonly mode: 'cbc' | 'ecb'
  readonly padded: boolean
}

/** "aes", "aes-ecb/pad:none". */
const cipherOf = cachedParser((text): Cipher => {
  const [name, ...options] = text.toLowerCase().split('/')
  const mode = ciphers[name]
  if (options.some((o) => !o.startsWith('pad:')))
    throw new DbError('invalid_parameter_value', `Cannot use "${text}": Unknown option`)
  const padding = options.map((o) => /^pad:(pkcs|none)$/.exec(o)?.[1])
  if (mode !== undefined && !padding.includes(undefined)) return { mode, padded: !padding.includes('none') }
  if (otherCiphers.test(name))
    throw new DbError('feature_not_supported', `cipher "${name}" is not supported`, { hint: 'Use "aes".' })
  throw new DbError('invalid_parameter_value', `Cannot use "${text}": No such cipher algorithm`)
})

/** What is missing is zero. */
function filled(bytes: Uint8Array, out: Buffer): Uint8Array {
  for (let i = 0; i < out.length; i++) out[i] = i < bytes.length ? bytes[i] : 0
  return out
}

/** They lie outside the heap, where native calls need them. */
const keys = Object.fromEntries([16, 24, 32].map((size) => [size, Buffer.allocUnsafeSlow(size)]))
const vector = Buffer.allocUnsafeSlow(blockSize)

function crypting(direction: 'encrypt' | 'decrypt'): FunctionCode {
  const failure = direction === 'encrypt' ? 'Encryption failed' : 'Decryption failed'
  const make = direction === 'encrypt' ? createCipheriv : createDecipheriv
  const fail = (why: string) => new DbError('external_routine_invocation_exception', `${direction} error: ${why}`)
  return (data: Uint8Array, key: Uint8Array, iv: Uint8Array, type: string) => {
    const { mode, padded } = cipherOf(type)
    const size = key.length <= 16 ? 16 : key.length <= 24 ? 24 : 32
    const cipher = make(`aes-${size * 8}-${mode}`, filled(key, keys[size]), mode === 'ecb' ? null : filled(iv, vector))
    keys[size].fill(0)
    if (!padded) cipher.setAutoPadding(false)
    try {
      return joinBytes(cipher.update(forNative(data)), cipher.final())
    } catch {
      throw fail(failure)
    }
  }
}

const encrypt = crypting('encrypt')
const decrypt = crypting('decrypt')
const zeros = new Uint8Array(blockSize)

/** By the names of the functions in the extension's library. */
export const pgcryptoCode: Readonly<Record<string, FunctionCode>> = {
  pg_digest: (data: string | Uint8Array, algorithm: string) => digesting(algorithm, (name) => digestOf(name, data)),
  pg_hmac: (data: string | Uint8Array, key: string | Uint8Array, algorithm: string) =>
    new Uint8Array(
      digesting(algorithm, (name) => createHmac(name, key))
        .update(data)
        .digest(),
    ),
  pg_gen_salt: (algorithm: string, types: TypeContext) => salt(algorithm, 0, types),
  pg_gen_salt_rounds: salt,
  pg_random_bytes(length: number, types: TypeContext) {
    if (length < 1 || length > 1024) throw new DbError('external_routine_invocation_exception', 'Length not in range')
    return new Uint8Array(types.randomBytes(length))
  },
  pg_encrypt: (data: Uint8Array, key: Uint8Array, type: string) => encrypt(data, key, zeros, type),
  pg_decrypt: (data: Uint8Array, key: Uint8Array, type: string) => decrypt(data, key, zeros, type),
  pg_encrypt_iv: encrypt,
  pg_decrypt_iv: decrypt,
}
