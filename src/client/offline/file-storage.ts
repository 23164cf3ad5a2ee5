/** The entry `latticedb/offline/node`: a device's storage in SQLite files, for Node.js and Electron. */
import { hash } from 'node:crypto'
import { join } from 'node:path'
import { TextFile } from '../../io/node/text-file.ts'
import { decode, encode } from '../web/protocol.ts'
import type { OpenStorage } from './storage.ts'

/**
 * Keeps a file for each handler and user in the directory, which it creates. One client at a time can use a file.
 *
 *   createOfflineClient<typeof live>(url, { user: 7, storage: fileStorage('./offline') })
 */
export function fileStorage(directory: string, { maxBytes }: { readonly maxBytes?: number } = {}): OpenStorage {
  return (name) => {
    let file: TextFile | undefined
    const opened = (): TextFile =>
      (file ??= new TextFile(join(directory, `${hash('sha256', name).slice(0, 32)}.sqlite`), maxBytes))
    const read = (key: string): unknown => {
      const text = opened().get(key)
      return text === undefined ? undefined : decode(text)
    }
    return {
      read: async (keys) => keys.map(read),
      update: async (key, change) =>
        opened().write(
          Array.from(change(read(key)), ([name, value]) => [name, value === undefined ? undefined : encode(value)]),
        ),
      close: () => file?.close(),
    }
  }
}
