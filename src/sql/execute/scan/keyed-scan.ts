/** Fetches the rows of a key scan, a window of keys at a time (row-fetch.ts), and filters them. */

import { END, knobs, ROW, type Step, WAIT, YIELD } from '../../../base/index.ts'
import { copyOf, hasOutOfLine } from '../../../encoding/index.ts'
import { batchCapacity, type EntryBatch } from '../../../storage/index.ts'
import type { Execution, NodeDescription, Operator } from '../execution.ts'
import type { RowDecoder } from './decoder.ts'
import type { KeyScan } from './key-scan.ts'
import { RowFetch } from './row-fetch.ts'
import { type ScanOptions, TableScan } from './scan.ts'

/** A scan that reads rows by their keys. */
export abstract class FetchingScan extends TableScan {
  /** Tests the current row. If the filter suspends, `held` stays set and the caller must test the same row again. */
  protected passes(x: Execution): boolean {
    const { filter, filterSuspends } = this.options
    if (filter === undefined) return true
    this.held = filterSuspends
    const result = filter(x)
    this.held = false
    return result === true
  }
}

/** A search that may need no recheck. The columns that only the recheck reads are then not decoded. */
export interface ExactSearch {
  isExact(): boolean
  /** The registers that the other conditions read. */
  readonly uses: ReadonlySet<number>
}

export class KeyedScan extends FetchingScan {
  readonly #source: KeyScan
  /** The window of keys, and the next row of its current batch. */
  #fetch: RowFetch | undefined
  #at = 0
  #size = 0
  #fetched = 0
  #filling = true
  #ended = false
  readonly #exact: ExactSearch | undefined
  #exactDecoder: RowDecoder | undefined

  constructor(options: ScanOptions, source: KeyScan, exact?: ExactSearch) {
    super(options)
    this.#exact = exact
    this.#source = source
  }

  /** EXPLAIN shows the source merged into this node. */
  override inputs(): readonly Operator[] {
    return this.#source.inputs()
  }

  protected override pipelinedInputs(): readonly Operator[] {
    return [this.#source]
  }

  open(x: Execution): void {
    this.prepare()
    if (this.#exact !== undefined && this.needed !== undefined)
      this.#exactDecoder ??= this.decoderOf(new Set([...this.needed, ...this.#exact.uses]))
    this.#source.open(x)
    this.#fetch?.release()
    this.#fetch = RowFetch.take(this.options.access.descriptor.storage)
    this.#size = this.#at = this.#fetched = 0
    this.#filling = true
    this.#ended = this.held = false
  }

  next(x: Execution): Step {
    for (;;) {
      const step = this.held ? ROW : this.#nextRow(x)
      if (step !== ROW || this.passes(x)) return step
    }
  }

  #nextRow(x: Execution): Step {
    for (const fetch = this.#fetch!; ;) {
      if (this.#at < fetch.batch.count) return x.tick() ? YIELD : this.#load(x, fetch.batch)
      const filled = this.#filling ? this.#fill(x) : ROW
      if (filled !== ROW) return filled
      fetch.startBatch()
      this.#at = 0
      if (fetch.at === fetch.count) {
        if (this.#ended) return END
        this.#size = Math.min(knobs.prefetchWindowRows, 4 * this.#size)
        fetch.clear()
        this.#filling = true
        continue
      }
      if (x.tick()) return YIELD
      const most = Math.min(batchCapacity, x.pace, Math.max(1, this.rowGoal, this.#fetched))
      const step = fetch.addRows(x, most, !this.readsTuples)
      this.#fetched += fetch.batch.count
      if (step === WAIT) return WAIT
    }
  }

  #load(x: Execution, { slabs, slab, keyStart, keyEnd, valueStart, valueEnd, timestamps }: EntryBatch): Step {
    const i = this.#at
    const from = slabs[slab[i]]
    const decoder = (this.#exact?.isExact() && this.#exactDecoder) || this.decoder!
    const key = (): Uint8Array => copyOf(from.bytes, keyStart[i], keyEnd[i])
    if (this.needsLargeValues && from.columns === undefined && hasOutOfLine(from.bytes, valueStart[i])) {
      if (this.fetchRow(x, key(), -1, decoder) === WAIT) return WAIT
    } else {
      decoder.read(x.r, from, valueStart[i])
      if (this.wantsPseudo) this.pseudo(x, key, timestamps[i], from, valueStart[i], valueEnd[i])
    }
    this.#at++
    return ROW
  }

  #fill(x: Execution): Step {
    this.#size ||= Math.min(
      knobs.prefetchWindowRows,
      Math.max(knobs.minKeyedScanWindow, x.tx.isRemote('read') ? this.rowGoal : 0),
    )
    const source = this.#source
    const fetch = this.#fetch!
    while (!this.#ended && fetch.count < this.#size) {
      const step = source.next(x)
      if (step === ROW) fetch.add(source.bytes, source.start, source.end, 0)
      else if (step === END) this.#ended = true
      else return step
    }
    this.#filling = false
    return ROW
  }

  close(x: Execution): void {
    this.#source.close(x)
    this.#fetch?.release()
    this.#fetch = undefined
  }

  describe(): NodeDescription {
    const { name, index, details = [] } = this.#source.describe()
    const node = { name, ...this.label, details: [...details, ...this.details()] }
    return index === undefined
      ? node
      : { ...node, name: 'Index Scan', index, properties: { 'Scan Direction': 'Forward' } }
  }
}
