/** Checks a master key against a data directory, and sets up encryption in a new or plaintext one. */

import { DbError } from '../../base/index.ts'
import type { Io } from '../../io/index.ts'
import { directoryEngine, findVersions, openDataDirectory, recordFeature } from '../data-directory.ts'
import type { EngineName } from '../engine-names.ts'
import { isUnfinalized } from '../unfinalized.ts'
import { type CipherName, cipherNames, keyRequired, requireCipher } from './cipher.ts'
import { Keyring, newDataKey } from './keyring.ts'
import { keysFile, readKeys, writeKeys } from './keys-file.ts'

/** Returns the 32 bytes of a master key. Each rotation of the master key calls it again. */
export type KeySource = () => Promise<Uint8Array>

export interface EncryptionOptions {
  readonly key: KeySource
  /** The previous master key. A directory that still uses it changes to `key` when it opens. */
  readonly oldKey?: KeySource
  /** Allows encrypting a directory that holds plaintext data. */
  readonly encryptExisting?: boolean
  /** A directory with another cipher changes to this one by a rotation. Without it, a directory keeps its cipher. */
  readonly cipher?: CipherName
}

/** Returns undefined for a plaintext directory. Writes nothing. Throws invalid_password for a wrong or missing key. */
export async function readKeyring(
  io: Io,
  directory: string,
  masters: readonly Uint8Array[],
): Promise<Keyring | undefined> {
  const recorded = (await findVersions(io, directory))?.recorded.encryption !== undefined
  if (!(await io.disk.list(directory)).includes(keysFile)) {
    if (!recorded) return undefined
    throw new DbError(
      'data_corrupted',
      `the directory ${directory} is encrypted, but its ${keysFile} file is missing`,
      {
        hint: 'The data cannot be read without that file. Put it back, or restore a backup.',
      },
    )
  }
  if (masters.length === 0) throw keyRequired(`the directory ${directory}`)
  const { state, master } = await readKeys(io, directory, masters)
  return new Keyring(io, directory, master, state)
}

/**
 * Returns the keyring of a directory, or undefined if it stays unencrypted. Call it under the directory lock, before
 * anything else writes. A wrong key or an unsupported combination throws and changes nothing.
 */
export async function openKeyring(
  io: Io,
  directory: string,
  options: EncryptionOptions | undefined,
  requestedEngine?: EngineName,
): Promise<Keyring | undefined> {
  if (options === undefined) return readKeyring(io, directory, [])
  const engine = await directoryEngine(io, directory, requestedEngine)
  if (engine !== 'lsm')
    throw new DbError('feature_not_supported', `the ${engine} storage engine does not support encryption at rest`, {
      hint: 'Use the lsm engine, or an encrypted file system.',
    })
  const { cipher = cipherNames[0] } = options
  requireCipher(cipher)
  if (
    cipher !== cipherNames[0] &&
    (await isUnfinalized(io, directory)) &&
    (await findVersions(io, directory))?.recorded.chacha20 === undefined
  )
    throw new DbError('object_not_in_prerequisite_state', `the cipher ${cipher} needs a finalized cluster version`, {
      detail: 'The previous release could not read the directory.',
      hint: 'Start without the cipher setting. Add it once the node has joined and any upgrade is finalized.',
    })
  const master = await options.key()
  const masters = options.oldKey === undefined ? [master] : [master, await options.oldKey()]
  const keys = (await readKeyring(io, directory, masters)) ?? (await createKeyring(io, directory, master, options))
  await openDataDirectory(io, directory)
  await recordFeature(io, directory, 'encryption')
  if (cipher !== cipherNames[0]) await recordFeature(io, directory, 'chacha20')
  if (masters.length > 1) await keys.rewrap(master)
  if (options.cipher !== undefined && options.cipher !== keys.cipher) await keys.addDataKey(options.cipher)
  return keys
}

async function createKeyring(
  io: Io,
  directory: string,
  master: Uint8Array,
  { encryptExisting }: EncryptionOptions,
): Promise<Keyring> {
  const plaintext = (await findVersions(io, directory)) !== undefined
  if (plaintext && !encryptExisting)
    throw new DbError('object_not_in_prerequisite_state', `the directory ${directory} is not encrypted`, {
      hint: 'To encrypt it, add --encrypt-existing or the option encryptExisting. This cannot be undone.',
    })
  const state = { active: 1, keys: { 1: newDataKey(io) }, plaintext }
  await writeKeys(io, directory, master, state)
  return new Keyring(io, directory, master, state)
}
