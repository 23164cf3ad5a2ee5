/**
 * Groups the rows of an inverted index's build by term. The rows come in key order, so sorting the terms sorts the entries.
 */
import { ByteWriter } from '../../../encoding/index.ts'
import type { Slab } from '../../../storage/index.ts'
import { compareText } from '../../types/string/code-points.ts'

const termBytes = 96
const postingBytes = 8

/** The first and the last posting of a term. */
interface List {
  readonly first: number
  last: number
}

export class PostingLists {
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

  /** Visits all entries in order, and yields after every thousand. The lists are empty afterwards. */
  *drain(
    beginTerm: (term: string) => void,
    visit: (slab: Slab, suffixStart: number, suffixEnd: number) => void,
  ): Generator<void, void, void> {
    const { slab } = this.#rows
    const postings = this.#postings
    const visitFrom = (first: number, count: number): number => {
      let at = first
      for (; at >= 0 && count-- > 0; at = postings[at + 1])
        visit(slab, postings[at] + 2, postings[at] + 2 + slab.view.getUint16(postings[at]))
      return at
    }
    let terms = 0
    for (const term of [...this.#lists.keys()].sort(compareText)) {
      beginTerm(term)
      for (let at = this.#lists.get(term)!.first; (at = visitFrom(at, 1024)) >= 0; ) yield
      if (++terms % 64 === 0) yield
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
