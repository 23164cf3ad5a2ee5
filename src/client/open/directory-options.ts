/** The options of a data directory that `open()` and `EventStore.open()` share. */

export interface DirectoryOptions {
  /**
   * A file of 32 random bytes: the master key for encryption at rest.
   *
   *   await open('./data', { keyFile: '/etc/lattice/master.key' })
   */
  readonly keyFile?: string
  /** A shell command that prints the master key, instead of `keyFile`. */
  readonly keyCommand?: string
  /** The previous master key. A directory that still uses it changes to the new key. */
  readonly oldKeyFile?: string
  /** Allows encrypting a directory that holds plaintext data. */
  readonly encryptExisting?: boolean
  /** The cipher of encryption at rest. By default a directory keeps its own, and a new one gets AES. */
  readonly cipher?: 'aes-256-gcm' | 'chacha20-poly1305'
  /**
   * Moves SSTables older than `afterSeconds` (default 7 days) to a directory or to S3, behind a local cache of
   * `cacheBytes` (default 1 GiB).
   *
   *   await open('./data', { cold: { location: 's3://bucket/cold', afterSeconds: 86_400 } })
   */
  readonly cold?: { readonly location: string; readonly afterSeconds?: number; readonly cacheBytes?: number }
  /**
   * The memory budget, in bytes or with a unit. Default 1 GiB, minimum 256 MiB. The first `open` of a directory sets it.
   *
   *   await open('./data', { memory: '4GiB' })
   */
  readonly memory?: number | string
}

export const streamSettings = [
  'broker',
  'peerName',
  'publishBytesPerSecond',
  'publishLogBytes',
  'checksumSeconds',
] as const
export const directoryOptions = [
  'keyFile',
  'keyCommand',
  'oldKeyFile',
  'encryptExisting',
  'cipher',
  'cold',
  'memory',
] as const
