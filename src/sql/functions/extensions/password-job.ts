/**
 * crypt() of pgcrypto: a password's hash, in the way and with the salt that a former hash or gen_salt() names.
 *
 *   $2a$10$ salt of 22 letters    bcrypt, of 2^10 rounds
 *   $1$ salt of up to 8 letters   MD5 a thousand times (Poul-Henning Kamp, 1994)
 *
 * It is made to take long, so a worker does it (session/database/passwords.ts).
 */
import { createHash } from 'node:crypto'
import { createRequire } from 'node:module'
import type * as Bcrypt from 'bcryptjs'
import { DbError } from '../../../base/index.ts'
import type { CpuJob } from '../../../io/index.ts'

export interface PasswordInput {
  readonly password: string
  readonly salt: string
}

/** Beyond it a hash takes minutes, and nobody could stop it. */
const maxCost = 16

let bcrypt: typeof Bcrypt | undefined

const bcryptSalt = /^\$2a\$(\d\d)\$[./A-Za-z0-9]{22}/

/** Raises invalid_parameter_value, feature_not_supported, program_limit_exceeded. */
export function checkSalt(salt: string): void {
  if (salt.startsWith('$1$')) return
  const cost = Number(bcryptSalt.exec(salt)?.[1] ?? 0)
  if (cost > maxCost && cost <= 31)
    throw new DbError('program_limit_exceeded', `crypt: a cost above ${maxCost} is not supported`)
  if (cost >= 4 && cost <= maxCost) return
  if (salt.length < 2 || salt.startsWith('$2a$')) throw new DbError('invalid_parameter_value', 'invalid salt')
  throw new DbError('feature_not_supported', 'crypt: salts other than those of bf and md5 are not supported', {
    hint: "Salts begin with $2a$ or $1$, as gen_salt('bf') and gen_salt('md5') give them.",
  })
}

/** @param salt one that `checkSalt` has let through */
export function hashPassword({ password, salt }: PasswordInput): string {
  if (salt.startsWith('$1$')) return md5Hash(Buffer.from(password), salt.slice(3).split('$', 1)[0].slice(0, 8))
  bcrypt ??= createRequire(import.meta.url)('bcryptjs') as typeof Bcrypt
  return bcrypt.hashSync(password, bcryptSalt.exec(salt)![0])
}

const alphabet = './0123456789ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz'

function md5(...parts: readonly Uint8Array[]): Buffer {
  const hash = createHash('md5')
  for (const part of parts) hash.update(part)
  return hash.digest()
}

function md5Hash(password: Buffer, saltText: string): string {
  const salt = Buffer.from(saltText)
  const none = Buffer.alloc(0)
  const inner = md5(password, salt, password)
  const first = [password, Buffer.from('$1$'), salt]
  for (let left = password.length; left > 0; left -= 16) first.push(inner.subarray(0, Math.min(left, 16)))
  for (let bits = password.length; bits > 0; bits >>= 1)
    first.push((bits & 1) === 1 ? Buffer.alloc(1) : password.subarray(0, 1))
  let sum = md5(...first)
  for (let i = 0; i < 1000; i++) {
    const odd = i % 2 === 1
    sum = md5(odd ? password : sum, i % 3 === 0 ? none : salt, i % 7 === 0 ? none : password, odd ? sum : password)
  }
  let out = `$1$${saltText}$`
  for (const [a, b, c] of [
    [0, 6, 12],
    [1, 7, 13],
    [2, 8, 14],
    [3, 9, 15],
    [4, 10, 5],
  ])
    out += letters((sum[a] << 16) | (sum[b] << 8) | sum[c], 4)
  return out + letters(sum[11], 2)
}

function letters(value: number, count: number): string {
  let out = ''
  for (let i = 0; i < count; i++) out += alphabet[(value >> (6 * i)) & 63]
  return out
}

export const passwordJob: CpuJob<PasswordInput, string> = {
  module: import.meta.url,
  name: 'hashPassword',
  run: hashPassword,
}
