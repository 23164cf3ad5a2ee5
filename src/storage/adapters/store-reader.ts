/** Point reads, change checks and size estimates on a key-value store. */
import { END, knobs, ROW, type Step, storageOfKey, type Timestamp, WAIT } from '../../base/index.ts'
import type { Found, Span } from '../engine.ts'
import { compareKeys } from '../key-order.ts'
import { type Counts, decodeSample } from './statistics.ts'
import { isVisible, type StoreState } from './store-state.ts'
import {
  afterVersionsOf,
  boundOf,
  generationOf,
  keyOf,
  maxGeneration,
  spaces,
  spanOfStorage,
  timestampOf,
  versionKey,
} from './version-keys.ts'
import { batchLimits, type VersionStore } from './version-store.ts'

export interface StoredVersion {
  readonly key: Uint8Array
  readonly timestamp: Timestamp
  /** The kind byte, then the value. */
  readonly record: Uint8Array
}

/** Returns the newest version of a key at or below `at`, which may be a deletion. */
export function findVersion(
  store: VersionStore,
  state: StoreState,
  key: Uint8Array,
  at: Timestamp,
): StoredVersion | undefined {
  let version: StoredVersion | undefined
  store.scan(versionKey(key, at, maxGeneration), afterVersionsOf(key), false, (stored, record) => {
    if (!isVisible(state, key, generationOf(stored))) return true
    version = { key, timestamp: timestampOf(stored), record: new Uint8Array(record) }
    return false
  })
  return version
}

/** Returns the storages with committed versions that the span may overlap. */
export function storagesIn(store: VersionStore, span: Span): [number, Counts][] {
  const first = storageOfKey(span.start)
  const last = span.end === undefined ? Number.POSITIVE_INFINITY : storageOfKey(span.end)
  const candidates = last - first > 1 ? [...store.counts.keys()] : first === last ? [first] : [first, last]
  const found: [number, Counts][] = []
  for (const storage of candidates) {
    const counts = store.counts.get(storage)
    if (counts !== undefined && storage >= first && storage <= last) found.push([storage, counts])
  }
  return found
}

/** `Engine.changed` for the store. A long check returns WAIT, and the same call later resumes it. */
export class ChangeChecker {
  readonly #store: VersionStore
  readonly #resumable = new Map<string, { from: Uint8Array; revealed: number; budget: number }>()

  constructor(store: VersionStore) {
    this.#store = store
  }

  check(span: Span, after: Timestamp, upTo: Timestamp, found: Found): Step {
    const { state, revealed } = this.#store
    if (state.newest <= after || storagesIn(this.#store, span).every(([, { newest }]) => newest <= after)) return END
    const name = `${span.start}/${span.end}/${after}/${upTo}`
    const earlier = this.#resumable.get(name)
    this.#resumable.delete(name)
    // A commit may have added versions to the part already checked. A doubled budget makes restarts end.
    const restart = earlier !== undefined && earlier.revealed !== revealed
    const budget = (earlier?.budget ?? batchLimits.entries) * (restart ? 2 : 1)
    let from = earlier === undefined || restart ? boundOf(span.start) : earlier.from
    let steps = 0
    const ended = this.#store.scan(from, boundOf(span.end), false, (stored) => {
      const timestamp = timestampOf(stored)
      if (timestamp > after && timestamp <= upTo && isVisible(state, keyOf(stored), generationOf(stored))) {
        found.timestamp = timestamp
        return false
      }
      if (++steps < budget) return true
      from = new Uint8Array(stored)
      return false
    })
    if (ended) return END
    if (steps < budget) return ROW
    if (this.#resumable.size >= knobs.adapterResumableChecks) this.#resumable.clear()
    this.#resumable.set(name, { from, revealed, budget })
    return WAIT
  }
}

/** A part of a storage with fewer versions is counted exactly. */
const exactEntries = 128

export function estimateSpan(store: VersionStore, span: Span): { bytes: number; entries: number } {
  let bytes = 0
  let entries = 0
  for (const [storage, counts] of storagesIn(store, span)) {
    const whole = spanOfStorage(storage)
    const start = compareKeys(span.start, whole.start) > 0 ? span.start : whole.start
    const end = span.end && (!whole.end || compareKeys(span.end, whole.end) < 0) ? span.end : whole.end
    const part = start === whole.start && end === whole.end ? counts : estimatePart(store, { start, end }, counts)
    bytes += part.bytes
    entries += part.entries
  }
  return { bytes: Math.round(bytes), entries: Math.round(entries) }
}

function estimatePart(store: VersionStore, { start, end }: Span, counts: Counts): { bytes: number; entries: number } {
  const visible = (stored: Uint8Array) => isVisible(store.state, keyOf(stored), generationOf(stored))
  const exact = { bytes: 0, entries: 0 }
  let steps = 0
  const ended = store.scan(boundOf(start), boundOf(end), false, (stored, record) => {
    if (visible(stored)) {
      exact.bytes += stored.length + record.length
      exact.entries++
    }
    return ++steps < exactEntries && exact.bytes < batchLimits.bytes
  })
  if (ended) return exact
  const isEmpty = (from?: Uint8Array, to?: Uint8Array) => store.scan(boundOf(from), boundOf(to), false, () => false)
  const whole = spanOfStorage(storageOfKey(start))
  // The rows of a table begin after its schema fence, which is the bare storage id.
  if (start.length <= 5 && isEmpty(end, whole.end) && (start[4] ?? 0) === 0) return counts
  const sampled = { bytes: 0, entries: 0 }
  store.scan(boundOf(start, spaces.samples), boundOf(end, spaces.samples), false, (stored, value) => {
    if (!visible(stored)) return true
    const { bytes, entries } = decodeSample(value)
    sampled.bytes += bytes
    sampled.entries += entries
    return true
  })
  return {
    bytes: Math.min(counts.bytes, Math.max(exact.bytes, sampled.bytes)),
    entries: Math.min(counts.entries, Math.max(exact.entries, sampled.entries)),
  }
}
