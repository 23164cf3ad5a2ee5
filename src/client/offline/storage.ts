/** The storage of an offline device, and the errors that its application gets. */

/** Coordinates the tabs that share a storage. */
export interface SharedTabs {
  /** Resolves once the lock is held. It is released by the signal, or when the tab ends. Absent where there are no locks. */
  lock?(name: string, signal: AbortSignal): Promise<void>
  /** Calls the listeners of the other tabs. */
  announce(): void
  listen(listener: () => void): void
}

/** A durable map of structured values. When it is full, it rejects with an error named QuotaExceededError. */
export interface DeviceStorage {
  /** Returns copies of the values at one moment. */
  read(keys: readonly string[]): Promise<unknown[]>
  /** In one durable transaction, reads a copy of the key's value and writes the entries that `change` returns. Undefined deletes. */
  update(key: string, change: (value: unknown) => ReadonlyMap<string, unknown>): Promise<void>
  close(): void
  /** Whether it has ever been written. If it is empty now, it was evicted. */
  wasUsed?(): boolean
  readonly tabs?: SharedTabs
}

/** @param name differs for each handler and user */
export type OpenStorage = (name: string) => DeviceStorage

export type OfflineErrorCode =
  | 'storage_full'
  | 'storage_evicted'
  | 'storage_failed'
  | 'queue_full'
  | 'mutation_too_large'
  | 'unsent_mutations'
  | 'request_refused'
  | 'invalid_option'
  | 'closed'

export class OfflineError extends Error {
  readonly code: OfflineErrorCode

  constructor(code: OfflineErrorCode, message: string, cause?: unknown) {
    super(message, { cause })
    this.name = 'OfflineError'
    this.code = code
  }
}

export function storageError(cause: unknown): OfflineError {
  if (cause instanceof OfflineError) return cause
  const { name, message } = (cause ?? {}) as Partial<Error>
  return name === 'QuotaExceededError'
    ? new OfflineError('storage_full', "the device's storage is full. Free some space, or keep fewer rows", cause)
    : new OfflineError('storage_failed', `the device's storage cannot be used: ${message}`, cause)
}
