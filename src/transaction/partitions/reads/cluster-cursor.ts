/**
 * A scan across partitions: the engine's cursor where this node holds the lease or a read lease, fetched pages elsewhere.
 *
 *   span  ├── partition (ours) ──┤├── partition (node 3) ──┤├── …
 *            engine cursor           page, page, …
 *
 * A scan that is likely to reach later partitions fetches their first pages in the same round trip. A long scan of the newest
 * versions, as for an index build, passes a read barrier after a partition's first page, and goes on in this node's replica.
 *
 * Not here: the transaction's own writes (../../cursor.ts).
 */
import { END, knobs, maxTimestamp, ROW, type Step, type Timestamp, WAIT } from '../../../base/index.ts'
import { ByteReader } from '../../../encoding/index.ts'
import { covers, type PartitionReplica } from '../../../replication/index.ts'
import type { ColumnsRead, EngineCursor, EntryBatch, Slab, Span } from '../../../storage/index.ts'
import { slabOf } from '../../../storage/index.ts'
import { deferred } from '../../batched-access.ts'
import { compareRanges } from '../../buffer/key-table.ts'
import { keyText } from '../../buffer/key-text.ts'
import { batchCapacity, MergedBatch } from '../../cursor.ts'
import type { ScanProgram } from '../../transaction.ts'
import { ByteCache } from '../byte-cache.ts'
import type { ClusterTransaction } from '../cluster-transaction.ts'
import type { ScanAnswer, ScanItem } from '../requests.ts'
import { type LatestBarrier, passLatestBarrier } from './barrier-gateway.ts'
import { intersect, rest } from './scan-part.ts'

/** A fetched part of a scan. */
export interface Page {
  readonly answer: ScanAnswer
  /** A dry run has used the page, so it will be read again. */
  reused: boolean
}

export function pageName({ span: { start, end }, reverse, program }: Omit<ScanItem, 'limit' | 'latest'>): string {
  const text = (bytes: Uint8Array | undefined): string =>
    bytes ? `${bytes.length}:${keyText(bytes, 0, bytes.length)}` : '-'
  return `${reverse ? '<' : '>'}${text(start)}${text(end)}${text(program)}`
}

export class ClusterCursor implements EngineCursor {
  /** The lowest timestamp that any part was read at. */
  readonly read: { at: Timestamp } = { at: maxTimestamp }
  fillCache: boolean
  readonly #transaction: ClusterTransaction
  readonly #span: Span
  readonly #reverse: boolean
  /** Reads the newest committed versions instead of the snapshot's. */
  readonly #latest: boolean
  #makeProgram: ScanProgram | undefined
  #program: Uint8Array | undefined
  /** The span after the current part. */
  #rest: Span | undefined
  #local: EngineCursor | undefined
  #remote: MergedBatch | undefined
  #page: { readonly entries: ByteReader; readonly slab: Slab; readonly start: Uint8Array } | undefined
  /** Entries of the page below this key are skipped. */
  #skipTo: Uint8Array | undefined
  #latestPages: ByteCache<Page> | undefined
  /** The Raft partition of the last page, and the last one whose barrier was tried. */
  #paged: PartitionReplica | undefined
  #tried: PartitionReplica | undefined
  #passing: Promise<void> | undefined
  #barrier: LatestBarrier | undefined
  /** Counts parts and seeks. A scan that goes on asks for more at a time. */
  #parts = 0

  constructor(transaction: ClusterTransaction, span: Span, reverse: boolean, latest: boolean, program?: ScanProgram) {
    this.#transaction = transaction
    this.fillCache = transaction.fillCache
    this.#span = span
    this.#rest = span
    this.#reverse = reverse
    this.#latest = latest
    this.#makeProgram = program
  }

  get batch(): EntryBatch {
    return this.#local?.batch ?? (this.#remote ??= new MergedBatch())
  }

  next(limit = batchCapacity, acceptsColumns = false, columns?: ColumnsRead): Step {
    for (;;) {
      if (this.#local !== undefined) {
        const step = this.#local.next(limit, acceptsColumns, columns)
        if (step !== END) return step === WAIT ? this.#transaction.waitFor(this.#local) : step
        this.#closePart()
      }
      if (this.#page !== undefined && this.#fill(Math.min(limit, batchCapacity))) return ROW
      if (this.#rest === undefined) return END
      const { current, store } = this.#transaction
      if (
        !this.#latest &&
        current.isUnproven &&
        current.prepare(current.isLocal(store.edge(this.#rest, this.#reverse))) === WAIT
      )
        return WAIT
      if ((this.#openLocal(this.#rest) ?? this.#openPage(this.#rest, limit)) === WAIT) return WAIT
    }
  }

  /** Returns undefined if this node cannot serve the first part of the span. */
  #openLocal(span: Span): Step | undefined {
    const transaction = this.#transaction
    const { store, current: snapshot } = transaction
    const { leaseholder, engine } = store
    const reverse = this.#reverse
    const latest = this.#latest
    const final = latest ? undefined : snapshot.finalPart(span, reverse)
    if (final !== undefined) {
      this.#startPart(snapshot.at, rest(span, reverse, final, undefined))
      this.#local = engine.cursor(final, snapshot.at, { reverse, fillCache: this.fillCache })
      return ROW
    }
    let part = leaseholder.reads.localPart(span, reverse, latest ? 0 : snapshot.at)
    if (snapshot.stale && !latest) part ??= leaseholder.followers.localPart(span, reverse, snapshot.at)
    if (part === undefined) return latest ? this.#openFinal(span) : this.#openFollower(span)
    if (!latest) snapshot.chooseAsLeader()
    const at = latest ? store.clock.next() : snapshot.at
    const blocking = leaseholder.pending.blockingSpan(part.span, at, 0, latest ? at : snapshot.localLimit())
    if (blocking !== undefined) return transaction.waitFor(blocking)
    return this.#openEngine(part.span, part.rest, at, latest ? at : snapshot.localLimit())
  }

  #openFinal(span: Span): Step | undefined {
    if (this.#passing !== undefined) return this.#transaction.waitUntil(this.#passing)
    if (this.#barrier === undefined) return undefined
    const { at, final } = this.#barrier
    const { store } = this.#transaction
    const edge = store.edge(span, this.#reverse)
    const part = final.part(store.host.replicaFor(edge), edge, span)
    if (part === undefined || at < store.engine.collectedBefore) return undefined
    return this.#openEngine(part, rest(span, this.#reverse, part, undefined), at, at)
  }

  #passBarrier(span: Span, replica: PartitionReplica): Step {
    this.#tried = replica
    this.#passing = passLatestBarrier(this.#transaction, intersect(span, replica.partition)).then((barrier) => {
      this.#barrier = barrier
      this.#passing = undefined
    })
    return this.#transaction.waitUntil(this.#passing)
  }

  #openFollower(span: Span): Step | undefined {
    const transaction = this.#transaction
    const { store, current: snapshot } = transaction
    const { leases } = snapshot
    const replica = leases?.replicaFor(store.edge(span, this.#reverse))
    if (leases === undefined || replica === undefined) return undefined
    const part = intersect(span, replica.partition)
    store.leaseholder.leases.requireKept(snapshot.at)
    store.host.readLeases.noteRead(replica)
    const wait = leases.blockingSpan(replica, part)
    if (wait !== undefined) return transaction.waitUntil(wait)
    return this.#openEngine(part, rest(span, this.#reverse, part, undefined), snapshot.at, leases.limit)
  }

  /** @param limit the end of the uncertainty interval */
  #openEngine(part: Span, after: Span | undefined, at: Timestamp, limit: Timestamp): Step {
    const { store, current: snapshot } = this.#transaction
    if (!this.#latest) {
      const uncertain = snapshot.uncertainIn(part, limit)
      if (uncertain !== 0) return uncertain < 0 ? WAIT : snapshot.moveUp(uncertain)
      snapshot.trackSpan(part)
      snapshot.noteCheckedRead(part.start)
    }
    this.#startPart(at, after)
    this.#local = store.engine.cursor(part, at, { reverse: this.#reverse, fillCache: this.fillCache })
    return ROW
  }

  #openPage(span: Span, limit: number): Step {
    const { store, batch, run, locks, current: snapshot } = this.#transaction
    const dry = run.mode === 'dry'
    this.#program ??= this.#makeProgram?.()
    this.#makeProgram = undefined
    // A scan of the newest versions is valid only after the lock that guards its span is granted.
    if (this.#latest && dry && run.assumed) throw deferred
    const guarded = this.#latest ? locks.guardedPages : undefined
    const cache = this.#latest ? (dry && guarded) || (this.#latestPages ??= new ByteCache()) : snapshot.pages
    const name = pageName({ span, reverse: this.#reverse, program: this.#program })
    const page = cache.get(name) ?? guarded?.get(name)
    const isLong = this.#latest && !dry && limit >= batchCapacity && knobs.heavyReads
    const edge = isLong ? store.edge(span, this.#reverse) : undefined
    const replica = edge && store.host.replicaFor(edge)
    if (page === undefined) {
      if (
        replica !== undefined &&
        replica === this.#paged &&
        replica !== this.#tried &&
        covers(replica.partition, edge!)
      )
        return this.#passBarrier(span, replica)
      this.#want(span, limit, cache)
      return batch.flush()
    }
    const { at, uncertain, entries, resume } = page.answer
    if (uncertain > 0) return snapshot.moveUp(uncertain)
    if (!this.#latest && !page.reused) snapshot.trackSpan(covered(span, resume, this.#reverse))
    page.reused ||= dry
    if (!page.reused && entries.length > knobs.keptPageBytes) cache.delete(name)
    this.#startPart(at, resume)
    this.#paged = replica
    this.#page = { entries: new ByteReader(entries), slab: slabOf(entries), start: span.start }
    return ROW
  }

  #want(span: Span, asked: number, cache: ByteCache<Page>): void {
    const { batch, store } = this.#transaction
    const reverse = this.#reverse
    const limit =
      asked >= batchCapacity ? knobs.remotePageEntries : Math.min(knobs.remotePageEntries, asked * 16 ** this.#parts)
    const item = { span, reverse, limit, latest: this.#latest, program: this.#program }
    batch.wantPage(item, cache)
    if (limit < knobs.remotePageEntries && this.#parts === 0 && !this.#latest) return
    const parts = store.splitSpan(span)
    for (const part of (reverse ? parts.reverse() : parts).slice(0, knobs.partitionsAhead)) {
      const later = rest(span, reverse, part, undefined)
      if (later !== undefined && !this.#isLocal(store.edge(later, reverse)))
        batch.wantPage({ ...item, span: later }, cache)
    }
  }

  #isLocal(key: Uint8Array): boolean {
    const { store, current } = this.#transaction
    return this.#latest ? store.leaseholder.leases.serves(key, 0) !== undefined : current.isLocal(key)
  }

  #startPart(at: Timestamp, after: Span | undefined): void {
    this.#closePart()
    this.read.at = Math.min(this.read.at, at)
    this.#rest = after
    this.#parts++
  }

  #fill(limit: number): boolean {
    const { entries, slab } = this.#page!
    const out = (this.#remote ??= new MergedBatch())
    const skipTo = this.#skipTo
    out.reset()
    while (out.count < limit && !entries.done) {
      const timestamp = entries.i64()
      const keyLength = entries.varint()
      const valueLength = entries.varint()
      const start = entries.at
      const keyEnd = start + keyLength
      entries.at = keyEnd + valueLength
      if (skipTo === undefined || compareRanges(slab.bytes, start, keyEnd, skipTo, 0, skipTo.length) >= 0)
        out.add(slab, start, keyEnd, keyEnd, entries.at, timestamp)
    }
    return out.count > 0
  }

  seek(key: Uint8Array): void {
    const page = this.#page
    const own = new Uint8Array(key)
    const beforeRest = this.#rest === undefined || Buffer.compare(key, this.#rest.start) <= 0
    if (page !== undefined && !this.#reverse && beforeRest && Buffer.compare(page.start, key) <= 0) {
      page.entries.at = 0
      this.#skipTo = own
      return
    }
    this.#closePart()
    this.#parts++
    let { start, end } = this.#span
    if (this.#reverse && (end === undefined || Buffer.compare(key, end) < 0)) end = own
    if (!this.#reverse && Buffer.compare(key, start) > 0) start = own
    this.#rest = end === undefined || Buffer.compare(start, end) < 0 ? { start, end } : undefined
  }

  ready(): Promise<void> {
    return this.#transaction.blocker!.ready()
  }

  close(): void {
    this.#closePart()
    this.#rest = undefined
  }

  #closePart(): void {
    this.#local?.close()
    this.#local = undefined
    this.#page = undefined
    this.#skipTo = undefined
  }
}

/** The part of a span that comes before `resume`. */
function covered(span: Span, resume: Span | undefined, reverse: boolean): Span {
  if (resume === undefined) return span
  return reverse ? { start: resume.end!, end: span.end } : { start: span.start, end: resume.start }
}
