/** Opens the key-value store of a data directory with one of the backends. */
import type { Io } from '../../io/index.ts'
import type { Ballast } from '../ballast.ts'
import { storeDirectory } from '../data-directory.ts'
import type { EngineName } from '../engine-names.ts'
import { loadLmdb } from './backends/lmdb.ts'
import { loadRocksdb } from './backends/rocksdb.ts'
import { openSqlite } from './backends/sqlite.ts'
import { backendError, type KeyValueStore, type OpenBackend } from './key-value-store.ts'
import { VersionStore } from './version-store.ts'

export type BackendName = Exclude<EngineName, 'lsm'>

/** Each loader throws undefined_file if its package is not installed. */
export const backends: Record<BackendName, () => OpenBackend> = {
  sqlite: () => openSqlite,
  rocksdb: loadRocksdb,
  lmdb: loadLmdb,
}

export interface StoreOptions {
  readonly io: Io
  readonly directory: string
  /** Default 256 MiB. */
  readonly cacheBytes?: number
  readonly ballast?: Ballast
  readonly readOnly?: boolean
}

export async function openVersionStore(name: BackendName, options: StoreOptions): Promise<VersionStore> {
  const { io, cacheBytes = 256 << 20, ballast, readOnly = false } = options
  const directory = storeDirectory(options.directory)
  for (;;) {
    let backend: KeyValueStore | undefined
    try {
      backend = backends[name]()({ io, directory, cacheBytes, readOnly })
      await io.disk.syncDirectory(directory)
      return new VersionStore(backend, directory, ballast)
    } catch (cause) {
      await backend?.close()
      const error = backendError(directory, cause)
      if (error.code !== 'disk_full' || !(await ballast?.release())) throw error
    }
  }
}
