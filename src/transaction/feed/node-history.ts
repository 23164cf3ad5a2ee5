/**
 * Reads the MVCC history that one node stores: from the buffer of recent writes if that reaches back far enough, otherwise
 * from the engine. The caller ensures that no commit in the requested interval is still to be applied.
 */
import { END, knobs, ROW, storageIds, storageOfKey, type Timestamp, WAIT } from '../../base/index.ts'
import { copyOf, WriteSetReader } from '../../encoding/index.ts'
import type { Io } from '../../io/index.ts'
import { compareKeys, type Engine, type Found, type Span, snapshotTooOld } from '../../storage/index.ts'
import { changeBytes } from './change-codec.ts'
import type { KeyChange } from './change-feed.ts'
import { RecentWrites, type SpanUpTo, spanOf, touches } from './recent-writes.ts'

/** A watch ends after this long, so that its subscriber notices lease moves and advances its resolved timestamp. */
const watchMs = 1_000
/** The buffer is dropped when no request has come for this long. */
const idleMicros = 10_000_000

export interface HistoryRequest {
  /** Disjoint and ascending. */
  readonly spans: readonly SpanUpTo[]
  readonly after: Timestamp
  readonly previous: boolean
}

export interface HistoryPage {
  /** In no particular order. */
  readonly changes: readonly KeyChange[]
  /** The part of the request that is still to be read. */
  readonly rest: readonly SpanUpTo[]
}

/** The changes of one response. */
class PageBuilder {
  readonly changes: KeyChange[] = []
  readonly found: Found
  bytes = 0
  examined = 0
  readonly #engine: Engine
  readonly #previous: boolean

  constructor(engine: Engine, previous: boolean) {
    this.#engine = engine
    this.#previous = previous
    this.found = engine.found()
  }

  /** Returns false to wait for `found`. A negative `start` is a deletion. */
  add(timestamp: Timestamp, key: Uint8Array, bytes: Uint8Array, start: number, end: number): boolean {
    const { found } = this
    const step = this.#previous ? this.#engine.get(key, timestamp - 1, found) : END
    if (step === WAIT) return false
    const previous = step === ROW ? copyOf(found.slab.bytes, found.valueStart, found.valueEnd) : undefined
    const change = { timestamp, key, value: start < 0 ? undefined : copyOf(bytes, start, end), previous }
    this.changes.push(change)
    this.bytes += changeBytes(change)
    return true
  }
}

export class NodeHistory {
  readonly recent = new RecentWrites()
  /** The size of one response. */
  pageBytes = 4 * 1024 * 1024
  /** The oldest timestamp passed to `hold` since the node last read the protections. */
  held: Timestamp = Number.POSITIVE_INFINITY
  readonly #io: Io
  readonly #engine: Engine
  readonly #newest: () => Timestamp
  /** Dropped storages whose history went before the GC threshold passed it. */
  #discarded: SpanUpTo[] = []
  #usedMicros = 0

  /** @param newest returns a timestamp at or above every applied commit */
  constructor(io: Io, engine: Engine, newest: () => Timestamp) {
    this.#io = io
    this.#engine = engine
    this.#newest = newest
  }

  /** Starts buffering writes, or keeps doing so. */
  use(): void {
    this.#usedMicros = this.#io.clock.monotonicMicros()
    this.recent.start(this.#newest())
  }

  /** Frees the memory that no subscriber needs. */
  trim(): void {
    if (this.#io.clock.monotonicMicros() - this.#usedMicros > idleMicros) this.recent.stop()
    this.#discarded = this.#discarded.filter(({ at }) => at > this.#engine.collectedBefore)
  }

  /** Keeps the history after `at` until this node has read a new protection. Throws snapshot_too_old. */
  hold(at: Timestamp): void {
    if (at < this.#engine.collectedBefore) throw snapshotTooOld(at, this.#engine.collectedBefore)
    this.held = Math.min(this.held, at)
  }

  /** Makes reads of the spans' history before their timestamps fail instead of finding nothing. */
  noteDiscarded(spans: readonly SpanUpTo[]): void {
    for (const span of spans) this.#discarded.push(span)
  }

  /** Resolves as soon as the spans may have a change after the timestamp, and within a second in any case. */
  watch(spans: readonly Span[], after: Timestamp): Promise<void> {
    const { recent } = this
    this.use()
    if (!recent.covers(after) || recent.between(after).some((set) => touches(set, spans))) return Promise.resolve()
    return new Promise((resolve) => {
      const wake = (): void => {
        timer.cancel()
        recent.watchers.delete(watcher)
        resolve()
      }
      const watcher = { spans, wake }
      const timer = this.#io.tasks.after(watchMs, wake)
      timer.unref?.()
      recent.watchers.add(watcher)
    })
  }

  /** Throws snapshot_too_old. */
  async read(request: HistoryRequest): Promise<HistoryPage> {
    const { spans, after } = request
    const pin = this.#engine.protect(after)
    try {
      // Each node reads the catalog's changes after DDL, which is no reason to copy the writes that follow.
      if (spans.length !== 1 || !isStorage(spans[0], storageIds.catalog)) this.use()
      const page = (this.recent.covers(after) && (await this.#readBuffer(request))) || (await this.#scan(request))
      const gone = this.#discarded.find((one) => one.at > after && spans.some((span) => overlap(span, one)))
      if (gone !== undefined) throw snapshotTooOld(after, gone.at)
      return page
    } finally {
      pin.release()
    }
  }

  /** Returns undefined if the changes exceed a page: only a scan can be resumed. */
  async #readBuffer({ spans, after, previous }: HistoryRequest): Promise<HistoryPage | undefined> {
    const page = new PageBuilder(this.#engine, previous)
    for (const set of this.recent.between(after)) {
      for (const entry = new WriteSetReader(set); entry.next();) {
        if (entry.timestamp > (spanOf(entry, spans)?.at ?? 0)) continue
        if (page.bytes >= this.pageBytes) return undefined
        const key = copyOf(set, entry.keyStart, entry.keyEnd)
        while (!page.add(entry.timestamp, key, set, entry.valueStart, entry.valueEnd)) await page.found.ready()
      }
    }
    return { changes: page.changes, rest: [] }
  }

  async #scan({ spans, after, previous }: HistoryRequest): Promise<HistoryPage> {
    const page = new PageBuilder(this.#engine, previous)
    for (const [i, span] of spans.entries()) {
      const rest = await this.#scanSpan(span, after, page)
      if (rest.length > 0) return { changes: page.changes, rest: [...rest, ...spans.slice(i + 1)] }
    }
    return { changes: page.changes, rest: [] }
  }

  /** Returns the part of the span that did not fit. */
  async #scanSpan(span: SpanUpTo, after: Timestamp, page: PageBuilder): Promise<SpanUpTo[]> {
    const cursor = this.#engine.versions(span, after)
    try {
      for (let step = cursor.next(); step !== END; step = cursor.next()) {
        if (step === WAIT) {
          await cursor.ready()
          continue
        }
        const { count, slabs, slab, keyStart, keyEnd, valueStart, valueEnd, timestamps } = cursor.batch
        for (let i = 0; i < count; i++) {
          const timestamp = timestamps[i]
          // Versions above the interval do not count, or a resumed scan of a hot key would never get past them.
          if (timestamp > span.at) continue
          const full = page.bytes >= this.pageBytes || page.examined++ >= knobs.feedExaminedVersions
          if (!full && timestamp <= after) continue
          const { bytes } = slabs[slab[i]]
          const key = copyOf(bytes, keyStart[i], keyEnd[i])
          if (full) return remainder(span, key, timestamp, after)
          while (!page.add(timestamp, key, bytes, valueStart[i], valueEnd[i])) await page.found.ready()
        }
      }
      return []
    } finally {
      cursor.close()
    }
  }
}

/** The versions of a span from one version on. */
function remainder({ end, at }: SpanUpTo, key: Uint8Array, timestamp: Timestamp, after: Timestamp): SpanUpTo[] {
  const next = Buffer.concat([key], key.length + 1)
  const ownVersions = { start: key, end: next, at: timestamp }
  if (end !== undefined && compareKeys(next, end) >= 0) return [ownVersions]
  const laterKeys = { start: next, end, at }
  return timestamp > after ? [ownVersions, laterKeys] : [laterKeys]
}

function isStorage({ start, end }: Span, storage: number): boolean {
  return end !== undefined && storageOfKey(start) === storage && end.length === 4 && storageOfKey(end) === storage + 1
}

function overlap(a: Span, b: Span): boolean {
  const startsBefore = ({ start }: Span, { end }: Span): boolean => end === undefined || compareKeys(start, end) < 0
  return startsBefore(a, b) && startsBefore(b, a)
}
