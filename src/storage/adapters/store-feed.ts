/** Reads a key-value store as sorted runs, which the LSM engine's cursors merge with memtables. */
import { END, knobs, ROW, type Step, type Timestamp, WAIT } from '../../base/index.ts'
import type { Tasks } from '../../io/index.ts'
import type { Span } from '../engine.ts'
import { compareKeys } from '../key-order.ts'
import type { Feed } from '../lsm/feed.ts'
import { deletionBit, Run } from '../lsm/run.ts'
import { findVersion, type StoredVersion } from './store-reader.ts'
import { isVisible, type StoreState } from './store-state.ts'
import { afterVersionsOf, boundOf, generationOf, keyOf, kinds, timestampOf } from './version-keys.ts'
import { batchLimits, type VersionStore } from './version-store.ts'

const growth = 4

const noRun = runOf([])

export class StoreFeed implements Feed {
  run = noRun
  readonly low = 0
  high = 0
  readonly inside = false
  readonly #store: VersionStore
  readonly #state: StoreState
  readonly #tasks: Tasks
  readonly #span: Span
  readonly #at: Timestamp | undefined
  /** The stored keys that are left to read. */
  #start: Uint8Array = noRun.bytes
  #end: Uint8Array = noRun.bytes
  #reverse = false
  #done = false
  #wanted = knobs.adapterFirstRunEntries
  /** Work since the event loop last had a turn. */
  #steps = 0
  #bytes = 0

  /** @param at yields the newest version of each key at this timestamp; undefined yields all versions. */
  constructor(store: VersionStore, state: StoreState, tasks: Tasks, span: Span, at: Timestamp | undefined) {
    this.#store = store
    this.#state = state
    this.#tasks = tasks
    this.#span = span
    this.#at = at
  }

  seek(key: DataView, keyStart: number, keyLength: number): Step {
    return this.#begin(new Uint8Array(key.buffer, key.byteOffset + keyStart, keyLength), this.#span.end, false)
  }

  seekBefore(key: DataView | undefined, keyStart: number, keyLength: number): Step {
    return this.#begin(this.#span.start, key && new Uint8Array(key.buffer, key.byteOffset + keyStart, keyLength), true)
  }

  next(): Step {
    return this.again()
  }

  previous(): Step {
    return this.again()
  }

  again(): Step {
    while (!this.#done) {
      if (this.#steps >= batchLimits.entries || this.#bytes >= batchLimits.bytes) return WAIT
      const versions = this.#at === undefined ? this.#readAll() : this.#readAt(this.#at)
      this.#wanted = Math.min(knobs.adapterMaxRunEntries, this.#wanted * growth)
      if (versions.length === 0) continue
      this.run = runOf(this.#reverse ? versions.reverse() : versions)
      this.high = versions.length
      return ROW
    }
    return END
  }

  async ready(): Promise<void> {
    await this.#tasks.yield()
    this.#steps = 0
    this.#bytes = 0
  }

  #begin(start: Uint8Array, end: Uint8Array | undefined, reverse: boolean): Step {
    this.#start = boundOf(start)
    this.#end = boundOf(end)
    this.#reverse = reverse
    this.#done = false
    this.#wanted = knobs.adapterFirstRunEntries
    return this.again()
  }

  #readAll(): StoredVersion[] {
    const versions: StoredVersion[] = []
    const stop = this.#steps + this.#wanted
    this.#done = this.#store.scan(this.#start, this.#end, false, (stored, record) => {
      const key = keyOf(stored)
      const timestamp = timestampOf(stored)
      const last = versions.at(-1)
      const repeated = last?.timestamp === timestamp && compareKeys(last.key, key) === 0
      if (!repeated && (this.#steps >= stop || this.#bytes >= batchLimits.bytes)) {
        this.#start = new Uint8Array(stored)
        return false
      }
      this.#count(record)
      if (!repeated && isVisible(this.#state, key, generationOf(stored)))
        versions.push({ key, timestamp, record: Buffer.from(record) })
      return true
    })
    return versions
  }

  /** Stops only between keys, so that garbage collection cannot separate a deletion from the versions that it hides. */
  #readAt(at: Timestamp): StoredVersion[] {
    const versions: StoredVersion[] = []
    const reverse = this.#reverse
    const stop = this.#steps + this.#wanted
    let key: Uint8Array | undefined
    let best: StoredVersion | undefined
    let steps = 0
    this.#done = this.#store.scan(this.#start, this.#end, reverse, (stored, record) => {
      const own = keyOf(stored)
      if (key === undefined || compareKeys(own, key) !== 0) {
        if (key !== undefined && (this.#steps >= stop || this.#bytes >= batchLimits.bytes)) return false
        if (best !== undefined) versions.push(best)
        key = own
        best = undefined
        steps = 0
      }
      this.#count(record)
      if (++steps > knobs.adapterStepsBeforeSeek) return false
      const timestamp = timestampOf(stored)
      if ((reverse || best === undefined) && timestamp <= at && isVisible(this.#state, key, generationOf(stored)))
        best = { key, timestamp, record: Buffer.from(record) }
      return true
    })
    if (key === undefined) return versions
    if (steps > knobs.adapterStepsBeforeSeek && (reverse || best === undefined))
      best = findVersion(this.#store, this.#state, key, at)
    if (best !== undefined) versions.push(best)
    if (reverse) this.#end = boundOf(key)
    else this.#start = afterVersionsOf(key)
    return versions
  }

  #count(record: Uint8Array): void {
    this.#steps++
    this.#bytes += record.length
  }
}

function runOf(versions: readonly StoredVersion[]): Run {
  const count = versions.length
  const bytes = new Uint8Array(versions.reduce((sum, { key, record }) => sum + key.length + record.length, 0))
  const columns = [new Int32Array(count), new Int32Array(count), new Uint16Array(count)] as const
  const run = new Run(bytes, new DataView(bytes.buffer), count, ...columns, new Float64Array(count))
  for (let i = 0, at = 0; i < count; i++) {
    const { key, timestamp, record } = versions[i]
    bytes.set(key, at)
    bytes.set(record.subarray(1), at + key.length)
    run.start[i] = at
    at += key.length + record.length - 1
    run.valueEnd[i] = at
    run.info[i] = key.length | (record[0] === kinds.deletion ? deletionBit : 0)
    run.timestamp[i] = timestamp
  }
  if (count > 0) run.setWords()
  return run
}
