/**
 * Searches for the nearest vectors: ORDER BY embedding <-> $1 LIMIT k by a neighbour index (cells.ts).
 *
 *   visit cells, the most promising first, until so many entries were seen
 *     → fetch the nearest entries' rows until k of them pass the conditions; too few: visit more cells
 *       → the k rows in order
 *
 * An entry whose row is gone or has another vector by now is at another distance than its row, and is passed over.
 *
 * Under SERIALIZABLE the table is read instead: upkeep would change what the transaction relies on.
 */
import { END, knobs, ROW, requireOrderingThread, type Step, WAIT, YIELD } from '../../../base/index.ts'
import { ByteWriter } from '../../../encoding/index.ts'
import { type EngineCursor, prefixSpan } from '../../../storage/index.ts'
import { keyText } from '../../../transaction/index.ts'
import type { Eval, Execution, NodeDescription, Operator } from '../../execute/execution.ts'
import { limitOf } from '../../execute/operators/basic.ts'
import { FetchingScan } from '../../execute/scan/keyed-scan.ts'
import type { ScanOptions } from '../../execute/scan/scan.ts'
import type { IndexAccess } from '../../execute/tables.ts'
import {
  childrenMark,
  fullCell,
  KnownCells,
  type Metric,
  readVector,
  remoteness,
  rootCell,
  scaleOf,
  type Vector,
} from './cells.ts'

export interface NeighbourScanOptions extends ScanOptions {
  readonly index: IndexAccess
  readonly metric: Metric
  /** What is searched for. */
  readonly query: Eval
  /** How far the row in the registers is from it. */
  readonly distance: Eval
  readonly text: string
  readonly count: Eval
  readonly offset: Eval | undefined
  /** Gives the same rows without the index. */
  readonly exact: Operator
}

/** How many entries are seen, at least, for each of hnsw.ef_search and ivfflat.probes: as many with the usual settings. */
const efforts: Readonly<Record<string, { setting: string; entries: number }>> = {
  hnsw: { setting: 'hnsw.ef_search', entries: 64 },
  ivfflat: { setting: 'ivfflat.probes', entries: 2560 },
}
/** Entries that are added, at most, before rows are tested again. */
const mostEntries = 1 << 14
/** Who wants more rows has them sorted, on disk if need be. */
const mostWanted = 10_000

interface OpenCell {
  readonly key: Uint8Array
  readonly remoteness: number
}

interface FoundRow {
  readonly key: Uint8Array
  readonly distance: number
}

export class NeighbourScan extends FetchingScan {
  declare readonly options: NeighbourScanOptions
  #exact = false
  #query: Vector | undefined
  #scale = 1
  #wanted = 0
  #vector: Vector = new Float32Array(0)
  /** Cells to visit. */
  #open: OpenCell[] = []
  #cell: OpenCell | undefined
  #cursor: EngineCursor | undefined
  #hasChildren = false
  #entriesInCell = 0
  /** How many entries were seen, and how many are to be. */
  #seen = 0
  #effort = 0
  /** Entries to be tested: how far they are, in which cell, and where the tail of the row's key ends among the others. */
  #distances: number[] = []
  #cells: OpenCell[] = []
  #ends: number[] = []
  readonly #tails = new ByteWriter(4096)
  #order: Uint32Array | undefined
  #at = 0
  #rows: FoundRow[] = []
  readonly #known = new Set<string>()
  #given = -1

  constructor(options: NeighbourScanOptions) {
    super(options)
    requireOrderingThread()
  }

  override require(needed: ReadonlySet<number>): void {
    this.options.exact.require(needed)
  }

  open(x: Execution): void {
    x.session.requireFilled(this.options.index.descriptor)
    this.prepare()
    this.close(x)
    this.#query = undefined
    this.#exact = false
    this.held = false
  }

  next(x: Execution): Step {
    if (this.#query === undefined && !this.#exact) this.#begin(x)
    if (this.#exact) return this.options.exact.next(x)
    while (this.#given < 0) {
      const step = this.#order === undefined ? this.#visit(x) : this.#test(x)
      if (step !== ROW) return step
    }
    return this.#give(x)
  }

  #begin(x: Execution): void {
    const { query, metric, index, count, offset } = this.options
    const v: Vector | null = query(x)
    const scale = v === null ? Number.NaN : scaleOf(metric, v)
    this.#wanted = (limitOf(count, x, 'LIMIT') ?? Number.POSITIVE_INFINITY) + (limitOf(offset, x, 'OFFSET') ?? 0)
    // Nothing is near to what is nowhere.
    this.#exact = x.tx.isolation === 'serializable' || !Number.isFinite(scale) || this.#wanted > mostWanted
    if (this.#exact) {
      this.options.exact.open(x)
      return
    }
    this.#query = v!
    this.#scale = scale
    this.#vector = new Float32Array(index.info.columns[0].typmod)
    this.#open = [{ key: rootCell(index.codec.storage), remoteness: 0 }]
    this.#seen = 0
    this.#rows = []
    this.#known.clear()
    this.#given = -1
    this.#more(x)
  }

  /** Further cells are to be visited. */
  #more(x: Execution): void {
    const effort = efforts[this.options.index.info.method]
    const entries = x.session.numberSetting(effort.setting) * effort.entries
    this.#effort = Math.max(entries, Math.min(2 * this.#seen, this.#seen + mostEntries))
    this.#distances = []
    this.#cells = []
    this.#ends = []
    this.#tails.reset()
    this.#order = undefined
  }

  /** Reads on in the cell, or in the next one. ROW: call again. */
  #visit(x: Execution): Step {
    if (this.#cursor === undefined) {
      const next = this.#seen < this.#effort ? this.#takeNearest() : undefined
      if (next === undefined) {
        const distances = this.#distances
        this.#order = Uint32Array.from(distances, (_, i) => i).sort((a, b) => distances[a] - distances[b])
        this.#at = 0
        return ROW
      }
      this.#cell = next
      this.#wantCells(x, next)
      this.#cursor = x.tx.cursor(prefixSpan(next.key))
      this.#hasChildren = false
      this.#entriesInCell = 0
    }
    if (x.spent) return YIELD
    const step = this.#cursor.next(fullCell)
    if (step === WAIT) {
      x.blocker = this.#cursor
      return WAIT
    }
    if (step === ROW) this.#take(this.#cursor)
    else {
      this.#cursor.close()
      this.#cursor = undefined
      if (this.#entriesInCell > (this.#hasChildren ? 0 : fullCell)) this.#wear(x, this.#cell!)
    }
    return ROW
  }

  /** A remote cell is fetched together with the next nearest ones. */
  #wantCells({ tx }: Execution, cell: OpenCell): void {
    if (!tx.want({ span: prefixSpan(cell.key), limit: knobs.prefetchWindowRows })) return
    const count = Math.ceil((8 * (this.#effort - this.#seen)) / fullCell)
    for (const { key } of this.#open.toSorted((a, b) => a.remoteness - b.remoteness).slice(0, count))
      tx.want({ span: prefixSpan(key), limit: knobs.prefetchWindowRows })
  }

  /** A remote row is fetched together with the next candidates; more of them while the filter rejects rows. */
  #wantRows({ tx }: Execution, key: Uint8Array): void {
    if (!tx.want(key)) return
    const count = Math.min(knobs.prefetchWindowRows, this.#wanted + 8 * this.#at)
    for (const entry of this.#order!.subarray(this.#at, this.#at + count))
      tx.want(this.#keyOf(this.options.access.descriptor.storage, entry))
  }

  #takeNearest(): OpenCell | undefined {
    const open = this.#open
    let best = 0
    for (let i = 1; i < open.length; i++) if (open[i].remoteness < open[best].remoteness) best = i
    const next = open[best]
    const last = open.pop()
    if (best < open.length) open[best] = last!
    return next
  }

  #take({ batch }: EngineCursor): void {
    const { metric } = this.options
    const cell = this.#cell!
    const vector = this.#vector
    const query = this.#query!
    for (let i = 0; i < batch.count; i++) {
      const { bytes, view } = batch.slabs[batch.slab[i]]
      const start = batch.valueStart[i]
      if (bytes[batch.keyStart[i] + cell.key.length] === childrenMark) {
        this.#openChildren(view, start, batch.valueEnd[i])
        continue
      }
      readVector(view, start, vector)
      this.#distances.push(metric.distance(query, vector))
      this.#cells.push(cell)
      this.#tails.range(bytes, start + 4 * vector.length, batch.valueEnd[i])
      this.#ends.push(this.#tails.length)
      this.#entriesInCell++
      this.#seen++
    }
  }

  #openChildren(view: DataView, start: number, end: number): void {
    const { key } = this.#cell!
    const vector = this.#vector
    const lengths = this.options.metric.by === 'product' ? 0 : 1
    this.#hasChildren = true
    for (let at = start, child = 1; at < end; at += 4 * vector.length, child++) {
      readVector(view, at, vector)
      const path = new Uint8Array(key.length + 1)
      path.set(key)
      path[key.length - 1] = child
      this.#open.push({ key: path, remoteness: remoteness(vector, 0, this.#query!, this.#scale, lengths) })
    }
  }

  /** Fetches the next entry's row. ROW: call again. */
  #test(x: Execution): Step {
    const order = this.#order!
    const { access, distance, filter, filterSuspends } = this.options
    while (this.#rows.length < this.#wanted) {
      if (this.#at === order.length) {
        if (this.#open.length === 0) break
        this.#more(x)
        return ROW
      }
      if ((this.#at & 63) === 63 && !this.held && x.spent) return YIELD
      const entry = order[this.#at]
      const key = this.#keyOf(access.descriptor.storage, entry)
      if (!this.held) {
        this.#wantRows(x, key)
        const step = this.fetchRow(x, key)
        if (step === WAIT) return WAIT
        if (step === END || !Object.is(distance(x), this.#distances[entry])) {
          this.#wear(x, this.#cells[entry])
          this.#at++
          continue
        }
      }
      this.held = filterSuspends
      const pass = filter === undefined || filter(x) === true
      this.held = false
      this.#at++
      if (!pass) continue
      const text = keyText(key, 0, key.length)
      if (this.#known.has(text)) continue
      this.#known.add(text)
      this.#rows.push({ key, distance: this.#distances[entry] })
    }
    this.#rows.sort((a, b) => a.distance - b.distance)
    this.#given = 0
    return ROW
  }

  #give(x: Execution): Step {
    if (this.#given === this.#rows.length) return END
    const step = this.fetchRow(x, this.#rows[this.#given].key)
    if (step !== WAIT) this.#given++
    return step
  }

  #keyOf(storage: number, entry: number): Uint8Array {
    const start = entry === 0 ? 0 : this.#ends[entry - 1]
    const end = this.#ends[entry]
    const key = new Uint8Array(4 + end - start)
    new DataView(key.buffer).setUint32(0, storage)
    key.set(this.#tails.buffer.subarray(start, end), 4)
    return key
  }

  #wear(x: Execution, { key }: OpenCell): void {
    x.session.service(KnownCells).wear(this.options.index.codec.storage, key)
  }

  close(x: Execution): void {
    this.#cursor?.close()
    this.#cursor = undefined
    if (this.#exact) this.options.exact.close(x)
  }

  describe(): NodeDescription {
    const { index, text } = this.options
    return {
      name: 'Index Scan',
      index: index.descriptor.name,
      ...this.label,
      properties: { 'Scan Direction': 'Forward' },
      details: [['Order By', text], ...this.details()],
    }
  }
}
