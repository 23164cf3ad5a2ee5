/** The RocksDB backend, over `@harperfast/rocksdb-js`. Its threads commit, sync and compact. */
import { DbError } from '../../../base/index.ts'
import { diskFull } from '../../ballast.ts'
import { backendError, type OpenBackend } from '../key-value-store.ts'
import { loadBinding } from './optional-package.ts'

interface Transaction {
  putSync(key: Uint8Array, value: Uint8Array): void
  removeSync(key: Uint8Array): void
}

interface Database {
  readonly readOnly: boolean
  getRange(options: object): Iterable<{ key: Uint8Array; value: Uint8Array }>
  transaction(write: (transaction: Transaction) => void): Promise<void>
  syncWal(): Promise<void>
  compact(options: object): Promise<void>
  getLastError(): Error | null
  setLastError(error: null): void
  resume(): void
  getDBIntProperty(name: string): number | undefined
  close(): void
}

interface Binding {
  RocksDatabase: { open(path: string, options: object): Database; config(options: object): void }
}

/** The default binary key encoding converts a Uint8Array that is not a Buffer to text. */
const keyEncoder = {
  readKey: (source: Uint8Array, start: number, end: number) => Buffer.from(source.subarray(start, end)),
  writeKey(key: Uint8Array, target: Uint8Array, start: number): number {
    target.set(key, start)
    return start + key.length
  },
}

export function loadRocksdb(): OpenBackend {
  const { RocksDatabase } = loadBinding<Binding>('rocksdb', '@harperfast/rocksdb-js', '2')
  return ({ directory, cacheBytes, readOnly }) => {
    RocksDatabase.config({ blockCacheSize: cacheBytes })
    const isFull = (error: unknown) => backendError(directory, error).code === 'disk_full'
    const open = (readOnly: boolean) => RocksDatabase.open(directory, { encoding: 'binary', keyEncoder, readOnly })
    /** Opening for writes needs free space. On a full disk the store is read-only until a write finds some. */
    const openWritable = () => {
      try {
        return open(false)
      } catch (error) {
        if (!isFull(error)) throw error
        return open(true)
      }
    }
    let db = readOnly ? open(true) : openWritable()
    const resume = () => {
      if (db.readOnly) {
        db.close()
        db = openWritable()
        if (db.readOnly) throw diskFull()
      }
      // RocksDB rejects all writes after a failed one until it is resumed.
      const failure = db.getLastError()
      if (failure === null) return
      try {
        db.resume()
      } catch {
        throw failure
      }
      db.setLastError(null)
    }
    const property = (name: string) => db.getDBIntProperty(`rocksdb.${name}`) ?? 0
    return {
      scan(start, end, reverse, visit) {
        const range = reverse
          ? { start: end, end: start, reverse, exclusiveStart: false, inclusiveEnd: false }
          : { start, end }
        for (const { key, value } of db.getRange(range)) if (!visit(key, value)) return false
        return true
      },
      async write(mutations) {
        resume()
        await db.transaction((transaction) => {
          for (const [key, value] of mutations)
            value === undefined ? transaction.removeSync(key) : transaction.putSync(key, value)
        })
        // The transaction is visible by now, so a failure here must not be retried as a full disk.
        await db.syncWal().catch((cause: Error) => {
          throw new DbError('io_error', `could not sync the store in ${directory}: ${cause.message}`, { cause })
        })
      },
      async shrink(start, end) {
        resume()
        await db.compact({ start, end })
      },
      diskBytes: () => property('total-sst-files-size'),
      async close() {
        try {
          db.close()
        } catch (error) {
          // Closing flushes RocksDB's memtable, which its own log also holds.
          if (!isFull(error)) throw error
        }
      },
    }
  }
}
