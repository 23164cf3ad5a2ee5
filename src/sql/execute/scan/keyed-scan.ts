/** Fetches the rows of a key scan and filters them. Rows on other nodes are requested a window at a time. */

import { END, knobs, ROW, type Step, WAIT, YIELD } from '../../../base/index.ts'
import type { Execution, NodeDescription, Operator } from '../execution.ts'
import type { RowDecoder } from './decoder.ts'
import { type KeyScan, rowKeyOf } from './key-scan.ts'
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
  readonly #window: Uint8Array[] = []
  #at = 0
  #size = 0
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
    this.#size = 0
    this.#startWindow()
    this.#ended = false
    this.held = false
  }

  #startWindow(): void {
    this.#window.length = 0
    this.#at = 0
    this.#filling = true
  }

  next(x: Execution): Step {
    for (;;) {
      const step = this.held ? ROW : this.#nextRow(x)
      if (step !== ROW || this.passes(x)) return step
    }
  }

  #nextRow(x: Execution): Step {
    const window = this.#window
    for (;;) {
      const filled = this.#filling ? this.#fill(x) : ROW
      if (filled !== ROW) return filled
      if (this.#at === window.length) {
        if (this.#ended) return END
        this.#size = Math.min(knobs.prefetchWindowRows, 4 * this.#size)
        this.#startWindow()
        continue
      }
      if (x.tick()) return YIELD
      if (x.tx.want(window[this.#at])) for (let i = this.#at + 1; i < window.length; i++) x.tx.want(window[i])
      const step = this.fetchRow(x, window[this.#at], -1, this.#exact?.isExact() ? this.#exactDecoder : undefined)
      if (step !== WAIT) this.#at++
      if (step !== END) return step
    }
  }

  #fill(x: Execution): Step {
    this.#size ||= Math.min(
      knobs.prefetchWindowRows,
      Math.max(knobs.minKeyedScanWindow, x.tx.isRemote('read') ? this.rowGoal : 0),
    )
    const source = this.#source
    const { storage } = this.options.access.descriptor
    while (!this.#ended && this.#window.length < this.#size) {
      const step = source.next(x)
      if (step === ROW) this.#window.push(rowKeyOf(storage, source.bytes, source.start, source.end))
      else if (step === END) this.#ended = true
      else return step
    }
    this.#filling = false
    return ROW
  }

  close(x: Execution): void {
    this.#source.close(x)
  }

  describe(): NodeDescription {
    const { name, index, details = [] } = this.#source.describe()
    const node = { name, ...this.label, details: [...details, ...this.details()] }
    return index === undefined
      ? node
      : { ...node, name: 'Index Scan', index, properties: { 'Scan Direction': 'Forward' } }
  }
}
