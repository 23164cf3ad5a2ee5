/** One tab's copy of the device's storage: the state, and the rows that the tab needs, always from one moment. */
import { Mutex } from '../../base/mutex.ts'
import { withKnownRows } from '../web/page-messages.ts'
import { type DeviceState, emptyState, type RowWrites, randomId, stateFormat } from './device-state.ts'
import { type DeviceStorage, OfflineError, storageError } from './storage.ts'

const stateKey = 'state'

export interface ReplicaOwner {
  /** The keys of the rows to keep in memory. */
  wanted(state: DeviceState | undefined): readonly string[]
  changed(): void
}

interface LoadedRows {
  readonly stamp: string | undefined
  readonly rows: readonly unknown[]
}

export const closedError = (): OfflineError => new OfflineError('closed', 'the client is closed or signed out')

export class Replica {
  /** Undefined until it has been read. */
  state: DeviceState | undefined
  loaded: ReadonlyMap<string, LoadedRows> = new Map()
  /** The failure of the last write, or of a read since then. */
  error: OfflineError | undefined
  /** Set once this tab or another has signed out. */
  isErased = false
  readonly #storage: DeviceStorage
  readonly #owner: ReplicaOwner
  readonly #mutex = new Mutex()
  #refreshing: Promise<void> | undefined
  #closing: Promise<void> | undefined

  constructor(storage: DeviceStorage, owner: ReplicaOwner) {
    this.#storage = storage
    this.#owner = owner
    storage.tabs?.listen(() => void this.refresh().catch(() => {}))
  }

  /** Reads the changes of other tabs, and the rows that are newly wanted. */
  refresh(): Promise<void> {
    return (this.#refreshing ??= this.#run(() => {
      this.#refreshing = undefined
      return this.#load(undefined, new Map())
    }))
  }

  /**
   * Changes the state in one transaction. If `change` throws, nothing is written.
   * @param committed called before the owner hears of the new state
   */
  update(change: (state: DeviceState, writes: RowWrites) => void, committed?: () => void): Promise<void> {
    return this.#run(async () => {
      const { state, written } = await this.#write(change)
      try {
        await this.#load(state, written)
      } catch (error) {
        // The change is durable, so its caller must not be told that it failed.
        this.error = storageError(error)
      }
      committed?.()
    })
  }

  /** Closes the storage after the calls made so far. */
  close(): Promise<void> {
    return (this.#closing ??= this.#mutex.run(() => this.#storage.close()))
  }

  #run(work: () => Promise<void>): Promise<void> {
    if (this.#closing !== undefined) return Promise.reject(closedError())
    return this.#mutex.run(async () => {
      try {
        if (this.isErased) throw closedError()
        await work()
      } catch (cause) {
        const error = storageError(cause)
        if (error.code.startsWith('storage')) this.error = error
        throw error
      } finally {
        this.#owner.changed()
      }
    })
  }

  async #write(
    change: (state: DeviceState, writes: RowWrites) => void,
  ): Promise<{ state: DeviceState; written: Map<string, LoadedRows> }> {
    const writes: RowWrites = new Map()
    let state!: DeviceState
    await this.#storage.update(stateKey, (value) => {
      const stored = value as DeviceState | undefined
      if (this.#hasEnded(stored)) throw closedError()
      state = stored?.login ? stored : this.#recreate(stored === undefined)
      change(state, writes)
      return new Map<string, unknown>([...writes, [stateKey, state]])
    })
    this.error = undefined
    this.#storage.tabs?.announce()
    const written = new Map<string, LoadedRows>()
    for (const [key, rows] of writes) if (rows) written.set(key, { stamp: state.queries[key].stamp, rows })
    return { state, written }
  }

  /** After an eviction, an open tab puts back the queue that it has in memory. The rows are downloaded again. */
  #recreate(isMissing: boolean): DeviceState {
    if (this.state === undefined) return emptyState(randomId(), isMissing && this.#storage.wasUsed?.() === true)
    return { ...structuredClone(this.state), queries: {}, leader: '', term: '', wasEvicted: true }
  }

  #hasEnded(stored: DeviceState | undefined): boolean {
    if (stored !== undefined && stored.format !== stateFormat)
      throw new OfflineError('storage_failed', "a newer release has written the device's storage. Reload the page")
    if (stored === undefined || stored.login === (this.state ?? stored).login) return false
    this.isErased = true
    this.state = undefined
    this.loaded = new Map()
    return true
  }

  /** @param known the state, if it has just been written */
  async #load(known: DeviceState | undefined, written: ReadonlyMap<string, LoadedRows>): Promise<void> {
    const loaded = new Map([...this.loaded, ...written])
    for (let state = known; ;) {
      if (state !== undefined && this.#hasEnded(state)) return
      const newest = state ?? this.state
      const wanted = this.#owner.wanted(newest)
      const stale = wanted.filter((key) => {
        const stamp = newest?.queries[key]?.stamp
        return newest === undefined || (stamp !== undefined && stamp !== loaded.get(key)?.stamp)
      })
      if (state !== undefined && stale.length === 0) {
        const { queries } = (this.state = state)
        this.loaded = new Map([...loaded].filter(([key]) => queries[key]?.stamp && wanted.includes(key)))
        return
      }
      const [stored, ...values] = (await this.#storage.read([stateKey, ...stale])) as [DeviceState?, ...unknown[][]]
      state = stored
      if (this.#hasEnded(state)) return
      if (!state?.login) state = (await this.#write(() => {})).state
      else
        for (const [i, key] of stale.entries()) {
          const [rows = [], before] = [values[i], loaded.get(key)?.rows]
          loaded.set(key, { stamp: state.queries[key]?.stamp, rows: before ? withKnownRows(rows, before) : rows })
        }
    }
  }
}
