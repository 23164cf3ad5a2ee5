/** The RocksDB backend, over `@harperfast/rocksdb-js`. Its threads commit, sync and compact. */
import type { OpenBackend } from '../key-value-store.ts'
import { loadBinding } from './optional-package.ts'

interface Transaction {
  putSync(key: Uint8Array, value: Uint8Array): void
  removeSync(key: Uint8Array): void
}

interface Database {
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
    const db = RocksDatabase.open(directory, { encoding: 'binary', keyEncoder, readOnly })
    /** RocksDB rejects all writes after a failed one until it is resumed. */
    const resume = () => {
      if (db.getLastError() === null) return
      db.resume()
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
        await db.syncWal()
      },
      async shrink(start, end) {
        resume()
        await db.compact({ start, end })
      },
      diskBytes: () => property('total-sst-files-size'),
      close: async () => db.close(),
    }
  }
}
