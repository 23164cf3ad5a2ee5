/** The KEYS file: a directory's data keys, wrapped by the master key. */
import { createHmac } from 'node:crypto'
import { DbError } from '../../base/index.ts'
import type { Io } from '../../io/index.ts'
import { readFile, replaceFile } from '../replace-file.ts'
import { type CipherName, decrypt, deriveKey, encrypt, nonceBytes, notAuthentic, tagBytes } from './cipher.ts'

export const keysFile = 'KEYS'

export interface KeysState {
  /** The id of the key that encrypts new data. Ids start at 1 and only grow. */
  readonly active: number
  /** By id, in hexadecimal. There are several while a rotation is in progress. */
  readonly keys: Readonly<Record<number, string>>
  /** By id. A key that is not listed uses the default cipher. */
  readonly ciphers?: Readonly<Record<number, CipherName>>
  /** Whether unencrypted files may remain. Once false, they are rejected as tampering. */
  readonly plaintext: boolean
}

const magic = Buffer.from('LATTKEY1', 'latin1')
const fingerprintEnd = 16
const headerBytes = 48
/** Each write derives its key from a new salt. */
const zeroNonce = Buffer.alloc(nonceBytes)

/** Identifies a master key without revealing it. */
export function fingerprintOf(master: Uint8Array): string {
  return createHmac('sha256', master).update('latticedb fingerprint').digest('hex').slice(0, 16)
}

export async function writeKeys(io: Io, directory: string, master: Uint8Array, state: KeysState): Promise<void> {
  const plain = Buffer.from(JSON.stringify(state))
  const salt = io.random.bytes(headerBytes - fingerprintEnd)
  const header = Buffer.concat([magic, Buffer.from(fingerprintOf(master), 'hex'), salt])
  const out = Buffer.concat([header], headerBytes + plain.length + tagBytes)
  encrypt(deriveKey(master, salt, 'keys'), zeroNonce, header, plain, out, headerBytes)
  await replaceFile(io, io.disk, `${directory}/${keysFile}`, out)
}

/** Unwraps the data keys with the first of `masters` that fits. Throws invalid_password or data_corrupted. */
export async function readKeys(
  io: Io,
  directory: string,
  masters: readonly Uint8Array[],
): Promise<{ state: KeysState; master: Uint8Array }> {
  const path = `${directory}/${keysFile}`
  const bytes = await readFile(io.disk, path)
  const header = bytes.subarray(0, headerBytes)
  if (header.length < headerBytes || magic.compare(header, 0, magic.length) !== 0) throw notAuthentic(path, 0)
  const wanted = header.toString('hex', magic.length, fingerprintEnd)
  const master = masters.find((key) => fingerprintOf(key) === wanted)
  if (master === undefined)
    throw new DbError('invalid_password', `wrong encryption key for the directory ${directory}`, {
      detail: `It needs the key with fingerprint ${wanted}, not ${fingerprintOf(masters[0])}.`,
      hint: 'If the key was replaced, also pass the previous one with --old-key-file.',
    })
  const key = deriveKey(master, header.subarray(fingerprintEnd), 'keys')
  const plain = decrypt(key, zeroNonce, header, bytes.subarray(headerBytes))
  if (plain === undefined) throw notAuthentic(path, headerBytes)
  return { state: JSON.parse(plain.toString()), master }
}
