/** A device's storage in memory, shared by tabs that can crash. */
import type { DeviceStorage } from '../../../src/client/offline/offline-client.ts'

export class MemoryDevice {
  /** By storage name. */
  readonly stores = new Map<string, Map<string, unknown>>()
  /** Throws to fail a write. */
  onWrite = (_name: string, _entries: ReadonlyMap<string, unknown>): void => {}
  readonly #used = new Set<string>()
  readonly #listeners = new Map<DeviceStorage, { name: string; listener(): void }>()
  readonly #locks = new Map<string, Promise<unknown>>()

  /** @param life aborts when the tab crashes */
  open(name: string, life: AbortSignal = new AbortController().signal): DeviceStorage {
    const alive = async (): Promise<Map<string, unknown>> => {
      await new Promise(setImmediate)
      life.throwIfAborted()
      if (!this.stores.has(name)) this.stores.set(name, new Map())
      return this.stores.get(name)!
    }
    const storage: DeviceStorage = {
      read: async (keys) => {
        const values = await alive()
        return keys.map((key) => structuredClone(values.get(key)))
      },
      update: async (key, change) => {
        const values = await alive()
        const entries = change(structuredClone(values.get(key)))
        this.onWrite(name, entries)
        for (const [written, value] of entries)
          if (value === undefined) values.delete(written)
          else values.set(written, structuredClone(value))
        this.#used.add(name)
        await alive()
      },
      wasUsed: () => this.#used.has(name),
      close: () => void this.#listeners.delete(storage),
      tabs: {
        listen: (listener) => void this.#listeners.set(storage, { name, listener }),
        announce: () => {
          for (const [other, tab] of this.#listeners)
            if (other !== storage && tab.name === name) setImmediate(tab.listener)
        },
        lock: async (lock, signal) => {
          const [before, end] = [this.#locks.get(lock), AbortSignal.any([signal, life])]
          const released = new Promise((resolve) => (end.aborted ? resolve(0) : end.addEventListener('abort', resolve)))
          this.#locks.set(lock, Promise.all([before, released]))
          await Promise.race([before, released])
          end.throwIfAborted()
        },
      },
    }
    return storage
  }

  evict(): void {
    for (const values of this.stores.values()) values.clear()
    for (const { listener } of this.#listeners.values()) setImmediate(listener)
  }
}

export const quotaExceeded = (): never => {
  throw new DOMException('the quota is exceeded', 'QuotaExceededError')
}
