/**
 * A live query for a consumer that passes its results on, as the HTTP handler does. It keeps no rows: those of thousands of
 * users would make each major collection stall the application.
 */
import { RowMaker } from '../values/rows.ts'
import { applyEdits } from './edits.ts'
import type { Columns, LiveMessage, LiveSource, RowMapper, SentRow } from './live-query.ts'

export interface ResultSink {
  /** @param rows the new result, in which a number is an index into the previous one */
  show(rows: readonly (object | number)[], isStale: boolean): void
  fail(error: unknown): void
  /** The query or its client was closed. */
  end(): void
}

export class ForwardedQuery {
  readonly #source: LiveSource
  readonly #map: RowMapper<unknown> | undefined
  #sink: ResultSink | undefined
  /** As JSON. Empty before the first result. */
  #columns = ''
  /** The length of the last result that left `#pending`. */
  #length = 0
  /** Results that arrive while the mapper runs are merged here. */
  #pending: (SentRow | number)[] | undefined
  #isStale = false
  #isMapping = false

  constructor(source: LiveSource, map: RowMapper<unknown> | undefined, sink: ResultSink) {
    this.#source = source
    this.#map = map
    this.#sink = sink
    source.start(this)
  }

  receive(_position: string, { columns, rows, stale = false }: LiveMessage): void {
    if (columns !== undefined) this.#columns = JSON.stringify(columns)
    this.#pending = applyEdits(this.#newest(), rows, (row) => row)
    this.#isStale = stale
    if (!this.#isMapping) void this.#forward()
  }

  setStale(stale: boolean): void {
    if (stale !== this.#isStale && this.#columns !== '') this.receive('', { stale, rows: [[0, this.#newest().length]] })
  }

  fail(error: unknown): void {
    this.#sink?.fail(error)
    void this.close()
  }

  async close(): Promise<void> {
    const sink = this.#sink
    if (sink === undefined) return
    this.#sink = this.#pending = undefined
    sink.end()
    await this.#source.stop()
  }

  #newest(): (SentRow | number)[] {
    return this.#pending ?? Array.from({ length: this.#length }, (_, index) => index)
  }

  async #forward(): Promise<void> {
    this.#isMapping = true
    try {
      while (this.#pending !== undefined) {
        const [rows, isStale] = [this.#pending, this.#isStale]
        this.#pending = undefined
        this.#length = rows.length
        const added = rows.filter((row) => typeof row !== 'number').map(({ values }) => values)
        const mapped = added.length === 0 ? [] : await (this.#map ?? parseRows)(JSON.parse(this.#columns), added)
        let next = 0
        const result = rows.map((row) => (typeof row === 'number' ? row : (mapped[next++] as object)))
        this.#sink?.show(result, isStale)
      }
    } catch (error) {
      this.fail(error)
    }
    this.#isMapping = false
  }
}

function parseRows(columns: Columns, rows: readonly SentRow['values'][]): unknown[] {
  const fields = columns.map(([name, dataTypeID]) => ({ name, dataTypeID }))
  const maker = new RowMaker(fields, 'objects')
  return rows.map((texts) => maker.parse(texts))
}
