/** The ordered key-value store that a backend provides to the MVCC layer (docs/formats/key-value-store.md). */
import { DbError } from '../../base/index.ts'
import type { Io } from '../../io/index.ts'
import { diskFull } from '../ballast.ts'

/** Longest key that a backend must accept. LMDB allows 1,978 bytes. */
export const maxBackendKeyBytes = 1900

/** An undefined value deletes the key. Keys and values are never empty. */
export type Mutation = readonly [key: Uint8Array, value: Uint8Array | undefined]

/** Returns false to end the scan. It may start other scans, which invalidate `key` and `value`, as returning does. */
export type Visitor = (key: Uint8Array, value: Uint8Array) => boolean

export interface KeyValueStore {
  /** Visits start ≤ key < end in unsigned byte order. Returns false if the visitor ended the scan. */
  scan(start: Uint8Array, end: Uint8Array, reverse: boolean, visit: Visitor): boolean
  /** Applies the mutations atomically and durably. Only one `write` or `shrink` is in flight at a time. */
  write(mutations: readonly Mutation[]): Promise<void>
  /** Returns the space of deleted keys in the range to the file system, if the backend can. */
  shrink(start: Uint8Array, end: Uint8Array): Promise<void>
  /** Bytes of the backend's files. */
  diskBytes(): number
  close(): Promise<void>
}

export interface BackendOptions {
  readonly io: Io
  /** An existing directory that belongs to the backend. */
  readonly directory: string
  readonly cacheBytes: number
  readonly readOnly: boolean
}

export type OpenBackend = (options: BackendOptions) => KeyValueStore

/** Maps a library's error to disk_full, data_corrupted or io_error. The libraries share no error codes. */
export function backendError(directory: string, cause: unknown): DbError {
  if (cause instanceof DbError) return cause
  const message = cause instanceof Error ? cause.message : String(cause)
  if (/no space left|disk is full|quota exceeded/i.test(message)) return diskFull()
  if (/corrupt|malformed|not a database|MDB_(INVALID|PAGE_NOTFOUND)/i.test(message))
    return new DbError('data_corrupted', `the store in ${directory} is damaged: ${message}`, {
      cause,
      hint: 'Restore the data directory from a backup.',
    })
  return new DbError('io_error', `could not access the store in ${directory}: ${message}`, { cause })
}
