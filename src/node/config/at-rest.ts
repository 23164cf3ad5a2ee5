/** Turns the settings of encryption and the cold tier into storage options, and opens a directory's keys. */
import { resolve } from 'node:path'
import { DbError } from '../../base/index.ts'
import { type Io, isDirectoryLocation, openObjectStore } from '../../io/index.ts'
import { keyBytes, readKeyFile } from '../../security/aead.ts'
import {
  type CipherName,
  type ColdOptions,
  cipherNames,
  directoryEngine,
  type EncryptionOptions,
  type EngineName,
  type Keyring,
  type KeySource,
  openKeyring,
} from '../../storage/index.ts'

/** As users give them, in a configuration or to `open()`. */
export interface AtRestSettings {
  readonly keyFile?: string
  readonly keyCommand?: string
  readonly oldKeyFile?: string
  readonly encryptExisting?: boolean
  readonly cipher?: CipherName
  readonly cold?: ColdOptions
}

export interface AtRestOptions {
  readonly encryption?: EncryptionOptions
  readonly cold?: ColdOptions
}

const invalid = (message: string, hint?: string): DbError => new DbError('invalid_parameter_value', message, { hint })

export function atRestOptions(io: Io, settings: AtRestSettings): AtRestOptions {
  const { oldKeyFile, encryptExisting, cipher, cold } = settings
  const key = keySource(io, settings)
  const dependent = (['encryptExisting', 'oldKeyFile', 'cipher'] as const).find(
    (name) => (settings[name] ?? false) !== false,
  )
  if (key === undefined && dependent !== undefined)
    throw invalid(`${dependent} needs a key`, 'Set keyFile or keyCommand.')
  if (cipher !== undefined && !cipherNames.includes(cipher))
    throw invalid(`unknown cipher "${cipher}"`, `The ciphers are ${cipherNames.join(' and ')}.`)
  return {
    encryption: key && { key, oldKey: keySource(io, { keyFile: oldKeyFile }), encryptExisting, cipher },
    cold: cold === undefined ? undefined : checkCold(io, cold),
  }
}

/** Returns undefined if the settings name no key. */
export function keySource(io: Io, { keyFile, keyCommand }: Omit<AtRestSettings, 'cold'>): KeySource | undefined {
  if (keyFile !== undefined && keyCommand !== undefined) throw invalid('keyFile and keyCommand exclude each other')
  if (keyCommand !== undefined)
    return async () => parseKey(await (await import('../../io/node/key-command.ts')).runKeyCommand(keyCommand))
  if (keyFile === undefined) return undefined
  const path = resolve(keyFile)
  return () => readKeyFile(io, path)
}

function parseKey(output: Buffer): Uint8Array {
  if (output.length === keyBytes) return output
  const text = output.toString('latin1').trim()
  if (/^[0-9a-f]{64}$/i.test(text)) return Buffer.from(text, 'hex')
  if (/^[A-Za-z0-9+/]{43}=$/.test(text)) return Buffer.from(text, 'base64')
  throw invalid(
    'the key command did not print a key',
    `It must print ${keyBytes} bytes: raw, in hexadecimal or in base64.`,
  )
}

function checkCold(io: Io, cold: ColdOptions): ColdOptions {
  if (typeof cold?.location !== 'string' || cold.location === '')
    throw invalid('the cold tier needs a location', "For example: cold: { location: 's3://bucket/prefix' }")
  for (const name of ['afterSeconds', 'cacheBytes'] as const)
    if (cold[name] !== undefined && !(Number.isFinite(cold[name]) && cold[name] >= 0))
      throw invalid(`cold.${name} must be a number of at least 0`)
  const location = coldLocation(cold.location)
  openObjectStore(io, location)
  return { ...cold, location }
}

/** Makes a directory path absolute. */
export function coldLocation(location: string, base = '.'): string {
  return isDirectoryLocation(location) ? resolve(base, location) : location
}

/** Returns the directory's keys, if it is encrypted. Call it under the directory lock, before anything is written. */
export async function openAtRest(
  io: Io,
  directory: string,
  { encryption, cold, engine }: AtRestOptions & { readonly engine?: EngineName },
): Promise<Keyring | undefined> {
  const name = cold && (await directoryEngine(io, directory, engine))
  if (name !== undefined && name !== 'lsm')
    throw new DbError('feature_not_supported', `the ${name} storage engine has no cold tier`, {
      hint: 'Remove the cold setting. It applies only to the lsm engine.',
    })
  const keys = await openKeyring(io, directory, encryption, engine)
  // Spill files that a crash left behind are plaintext, and an event store would never remove them.
  if (keys?.allowsPlaintext)
    for (const file of await io.disk.list(`${directory}/temporary`))
      await io.disk.remove(`${directory}/temporary/${file}`)
  return keys
}
