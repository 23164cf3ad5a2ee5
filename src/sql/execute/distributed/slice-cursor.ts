/** A scan of those parts of a table that are a fragment's share. */
import { assert, END, type Step } from '../../../base/index.ts'
import type { EngineCursor, EntryBatch, Span } from '../../../storage/index.ts'

const noRows = { count: 0 } as EntryBatch

export class SliceCursor implements EngineCursor {
  readonly #open: (span: Span) => EngineCursor
  readonly #spans: Span[]
  #current: EngineCursor | undefined

  constructor(table: Span, slices: readonly Span[], open: (span: Span) => EngineCursor) {
    this.#open = open
    this.#spans = slices.flatMap((slice) => overlap(slice, table) ?? []).reverse()
  }

  get batch(): EntryBatch {
    return this.#current?.batch ?? noRows
  }

  next(...given: Parameters<EngineCursor['next']>): Step {
    for (;;) {
      const step = this.#current?.next(...given) ?? END
      const span = step === END ? this.#spans.pop() : undefined
      if (span === undefined) return step
      this.#current?.close()
      this.#current = this.#open(span)
    }
  }

  seek(): void {
    assert(false, 'a slice is only scanned')
  }

  ready(): Promise<void> {
    return this.#current!.ready()
  }

  close(): void {
    this.#current?.close()
  }
}

/** The keys that two bounded spans share. */
export function overlap(a: Span, b: Span): Span | undefined {
  const start = Buffer.compare(a.start, b.start) < 0 ? b.start : a.start
  const end = Buffer.compare(a.end!, b.end!) < 0 ? a.end! : b.end!
  return Buffer.compare(start, end) < 0 ? { start, end } : undefined
}
