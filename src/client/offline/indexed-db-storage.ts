/** A device's storage in IndexedDB: one object store, which the tabs of an origin share. */
import { pageLocks } from '../../io/browser/page.ts'
import type { DeviceStorage, SharedTabs } from './storage.ts'

interface Request<T> {
  readonly result: T
  readonly error: unknown
  onsuccess(): void
  onerror(): void
  onupgradeneeded(): void
}

interface ObjectStore {
  get(key: string): Request<unknown>
  put(value: unknown, key: string): unknown
  delete(key: string): unknown
}

interface Transaction {
  readonly error: unknown
  objectStore(name: string): ObjectStore
  abort(): void
  oncomplete(): void
  onabort(): void
}

interface Database {
  transaction(store: string, mode: 'readonly' | 'readwrite', options: { durability: 'strict' }): Transaction
  createObjectStore(name: string): unknown
  close(): void
  onversionchange(): void
  onclose(): void
}

const page = globalThis as unknown as {
  readonly indexedDB: { open(name: string, version: number): Request<Database> }
  readonly localStorage: { getItem(key: string): string | null; setItem(key: string, value: string): void }
  readonly navigator: { readonly storage?: { persist?(): Promise<boolean> } }
}

const storeName = 'values'

export class IndexedDbStorage implements DeviceStorage {
  readonly tabs: SharedTabs
  readonly #name: string
  readonly #channel: BroadcastChannel
  #database: Promise<Database> | undefined
  #listener = (): void => {}
  #hasWritten = false
  /** Each fails a running transaction. Chromium may send those no event when it closes their connection. */
  readonly #running = new Set<(error: unknown) => void>()

  constructor(name: string) {
    this.#name = name
    // The browser opens it while the page sets up. The first read reports a failure.
    this.#database = this.#open()
    this.#database.catch(() => {})
    const locks = pageLocks()
    this.#channel = new BroadcastChannel(name)
    this.#channel.onmessage = () => this.#listener()
    this.tabs = {
      announce: () => this.#channel.postMessage(0),
      listen: (listener) => {
        this.#listener = listener
      },
      lock:
        locks &&
        ((lock, signal) =>
          new Promise((resolve, reject) => {
            const held = (): unknown => {
              resolve()
              return signal.aborted || new Promise((release) => signal.addEventListener('abort', release))
            }
            locks.request(lock, { signal }, held).catch(reject)
          })),
    }
  }

  /** Requests complete in order, so it need not wait for the end of the transaction. */
  read(keys: readonly string[]): Promise<unknown[]> {
    return new Promise((resolve, reject) => {
      const ended = this.#transact('readonly', (store) => {
        const requests = keys.map((key) => store.get(key))
        if (keys.length > 0) requests.at(-1)!.onsuccess = () => resolve(requests.map(({ result }) => result))
      })
      ended.then(() => resolve([]), reject)
    })
  }

  async update(key: string, change: (value: unknown) => ReadonlyMap<string, unknown>): Promise<void> {
    await this.#transact('readwrite', (store, fail) => {
      const request = store.get(key)
      request.onsuccess = () => {
        try {
          for (const [name, value] of change(request.result))
            if (value === undefined) store.delete(name)
            else store.put(value, name)
        } catch (error) {
          fail(error)
        }
      }
    })
    if (!this.#hasWritten) this.#protect().catch(() => {})
  }

  wasUsed(): boolean {
    return page.localStorage?.getItem(this.#name) === 'used'
  }

  close(): void {
    this.#channel.close()
    this.#listener = () => {}
    this.#database?.then((database) => database.close()).catch(() => {})
  }

  /** Leaves a mark that outlives the loss of the database, and asks the browser not to evict it. Either may be denied. */
  async #protect(): Promise<void> {
    this.#hasWritten = true
    await Promise.all([page.navigator.storage?.persist?.(), page.localStorage.setItem(this.#name, 'used')])
  }

  async #transact(
    mode: 'readonly' | 'readwrite',
    body: (store: ObjectStore, fail: (error: unknown) => void) => void,
  ): Promise<void> {
    let transaction: Transaction
    try {
      transaction = (await (this.#database ??= this.#open())).transaction(storeName, mode, { durability: 'strict' })
    } catch (error) {
      this.#database = undefined
      throw error
    }
    const { promise, resolve, reject } = Promise.withResolvers<void>()
    body(transaction.objectStore(storeName), (error) => {
      reject(error)
      transaction.abort()
    })
    transaction.oncomplete = () => resolve()
    transaction.onabort = () => reject(transaction.error)
    this.#running.add(reject)
    await promise.finally(() => this.#running.delete(reject))
  }

  #open(): Promise<Database> {
    return new Promise((resolve, reject) => {
      const request = page.indexedDB.open(this.#name, 1)
      request.onupgradeneeded = () => request.result.createObjectStore(storeName)
      request.onerror = () => reject(request.error)
      request.onsuccess = () => {
        const database = request.result
        // The browser or a script is deleting it. The next read finds it empty.
        database.onversionchange = () => {
          database.close()
          this.#database = undefined
          this.#listener()
        }
        database.onclose = () => {
          for (const fail of this.#running) fail(new Error('the browser closed it'))
          database.onversionchange()
        }
        resolve(database)
      }
    })
  }
}
