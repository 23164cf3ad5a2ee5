/**
 * Groups the rows of an inverted index's build by term. The rows come in key order, so sorting the terms sorts the entries.
 */
import { ByteWriter } from '../../../encoding/index.ts'
import type { Slab } from '../../../storage/index.ts'
import type { EntrySink, TermSink, TermWriter } from '../../execute/modify/index-writer.ts'
import { compareText } from '../../types/string/code-points.ts'

const termBytes = 96
const postingBytes = 8

/** The first and the last posting of a term. */
interface List {
  readonly first: number
  last: number
}

/** Makes an entry of each posting. */
export function looseEntries(out: EntrySink): TermSink {
  let key: ByteWriter
  let prefixLength = 0
  let slab: Slab
  return {
    begin(prefix, rows) {
      key = prefix
      prefixLength = prefix.length
      slab = rows
    },
    add(start, end) {
      key.length = prefixLength
      key.words(slab, start, end)
      out.add(key, slab, start, end)
    },
    end() {},
  }
}

export class PostingLists {
  /** Includes the rows that were drained. */
  rowCount = 0
  /** The key suffixes of the rows, each after its u16 length. */
  readonly #rows = new ByteWriter(1 << 12)
  readonly #lists = new Map<string, List>()
  /** Pairs of a position in `#rows` and the term's next posting, or -1. */
  #postings = new Int32Array(1 << 12)
  #length = 0
  #row = 0

  get bytes(): number {
    return this.#rows.length + termBytes * this.#lists.size + (postingBytes * this.#length) / 2
  }

  /** The following terms are this row's. */
  beginRow(slab: Slab, suffixStart: number, suffixEnd: number): void {
    this.rowCount++
    this.#row = this.#rows.length
    this.#rows.u16(suffixEnd - suffixStart)
    this.#rows.words(slab, suffixStart, suffixEnd)
  }

  add(term: string): void {
    const at = this.#length
    if (at === this.#postings.length) {
      const grown = new Int32Array(2 * at)
      grown.set(this.#postings)
      this.#postings = grown
    }
    this.#postings[at] = this.#row
    this.#postings[at + 1] = -1
    this.#length += 2
    const list = this.#lists.get(term)
    if (list === undefined) this.#lists.set(term, { first: at, last: at })
    else list.last = this.#postings[list.last + 1] = at
  }

  /** Passes all postings on in order, and yields after every thousand. The lists are empty afterwards. */
  *drain(terms: TermWriter, sink: TermSink): Generator<void, void, void> {
    const { slab } = this.#rows
    const { view } = slab
    const postings = this.#postings
    const visitFrom = (first: number, count: number): number => {
      let at = first
      for (; at >= 0 && count-- > 0; at = postings[at + 1])
        sink.add(postings[at] + 2, postings[at] + 2 + view.getUint16(postings[at]))
      return at
    }
    let count = 0
    for (const term of [...this.#lists.keys()].sort(compareText)) {
      sink.begin(terms.prefixOf(term), slab)
      for (let at = this.#lists.get(term)!.first; (at = visitFrom(at, 1024)) >= 0; ) yield
      sink.end()
      if (++count % 64 === 0) yield
    }
    this.#lists.clear()
    this.#rows.reset()
    this.#length = 0
  }

  /** Whether the terms are still few enough to sort within one time slice or so. */
  get hasFewTerms(): boolean {
    return this.#lists.size < 32_768
  }
}
