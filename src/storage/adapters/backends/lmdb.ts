/** The LMDB backend, over the `lmdb` package. Its write thread commits and syncs. */
import { diskFull } from '../../ballast.ts'
import type { OpenBackend } from '../key-value-store.ts'
import { loadBinding } from './optional-package.ts'

interface Database {
  getRange(options: object): Iterable<{ key: Uint8Array; value: Uint8Array }>
  put(key: Uint8Array, value: Uint8Array): unknown
  remove(key: Uint8Array): unknown
  batch(write: () => void): Promise<unknown>
  resetReadTxn(): void
  getStats(): { pageSize: number; lastPageNumber: number }
  close(): Promise<void>
}

const pageSize = 4096

export function loadLmdb(): OpenBackend {
  const { open } = loadBinding<{ open(options: object): Database }>('lmdb', 'lmdb', '3')
  return ({ io, directory, readOnly }) => {
    const db = open({
      path: `${directory}/data.mdb`,
      encoding: 'binary',
      keyEncoding: 'binary',
      overlappingSync: false,
      eventTurnBatching: false,
      pageSize,
      readOnly,
    })
    return {
      scan(start, end, reverse, visit) {
        const range = reverse
          ? { start: end, end: start, reverse, exclusiveStart: true, inclusiveEnd: true }
          : { start, end }
        for (const { key, value } of db.getRange(range)) if (!visit(key, value)) return false
        return true
      },
      async write(mutations) {
        // LMDB reports a short write as EIO, so a full disk must be detected beforehand. Each key may copy a page.
        let needed = 64 * pageSize
        for (const [key, value] of mutations) needed += pageSize + 2 * (key.length + (value?.length ?? 0))
        if ((await io.disk.freeBytes(directory)) < needed) throw diskFull()
        try {
          await db.batch(() => {
            for (const [key, value] of mutations) value === undefined ? db.remove(key) : db.put(key, value)
          })
        } catch (error) {
          // This promise rejects with the cause.
          await (error as { commitError?: Promise<never> }).commitError
          throw error
        }
        db.resetReadTxn()
      },
      /** LMDB reuses free pages but never truncates its file. */
      shrink: async () => {},
      diskBytes: () => (db.getStats().lastPageNumber + 1) * pageSize,
      close: () => db.close(),
    }
  }
}
