/**
 * Groups the rows of an inverted index's build by term. The rows come in key order, so sorting the terms sorts the entries.
 */
import { knobs } from '../../../base/index.ts'
import { ByteWriter } from '../../../encoding/index.ts'
import type { Slab } from '../../../storage/index.ts'
import type { EntrySink, TermSink, TermWriter } from '../../execute/modify/index-writer.ts'
import { compareText } from '../../types/string/code-points.ts'

const termBytes = 96
const postingBytes = 8
const recentBits = 13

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

/** Postings are appended in the order of their rows, and grouped by a counting sort. */
export class PostingLists {
  /** Includes the rows that were drained. */
  rowCount = 0
  /** The key suffixes of the rows, each after its u16 length. */
  readonly #rows = new ByteWriter(1 << 12)
  readonly #ids = new Map<string, number>()
  /** A direct-mapped cache of term ids. A map hashes each new string by a call into the runtime. */
  readonly #recent = new Int32Array(1 << recentBits)
  /** By term id: the term, and the number of its postings. */
  #terms: string[] = []
  #counts: number[] = []
  /** For each row: the complement of its position in `#rows`, and then the ids of its terms. */
  readonly #chunks: Int32Array[] = []
  #chunk: Int32Array = new Int32Array(0)
  #at = 0
  #length = 0

  get bytes(): number {
    return this.#rows.length + termBytes * this.#ids.size + postingBytes * this.#length
  }

  /** The following terms are this row's. */
  beginRow(slab: Slab, suffixStart: number, suffixEnd: number): void {
    this.rowCount++
    this.#push(~this.#rows.length)
    this.#rows.u16(suffixEnd - suffixStart)
    this.#rows.words(slab, suffixStart, suffixEnd)
  }

  add(term: string): void {
    let hash = term.length
    for (let i = Math.max(0, term.length - 16); i < term.length; i++)
      hash = Math.imul(hash ^ term.charCodeAt(i), 0x9e3779b1)
    const slot = hash >>> (32 - recentBits)
    let id = this.#recent[slot]
    if (id >= this.#terms.length || this.#terms[id] !== term) {
      id = this.#recent[slot] = this.#ids.get(term) ?? this.#terms.push(term) - 1
      if (id === this.#counts.length) this.#ids.set(term, this.#counts.push(0) - 1)
    }
    this.#counts[id]++
    this.#push(id)
  }

  #push(item: number): void {
    if (this.#at === this.#chunk.length) {
      this.#chunks.push((this.#chunk = new Int32Array(knobs.postingSliceItems)))
      this.#at = 0
    }
    this.#chunk[this.#at++] = item
    this.#length++
  }

  /** Passes all postings on in order, and yields after every few thousand. The lists are empty afterwards. */
  *drain(terms: TermWriter, sink: TermSink): Generator<void, void, void> {
    const { slab } = this.#rows
    const counts = this.#counts
    const next = new Int32Array(counts.length)
    for (let id = 1; id < counts.length; id++) next[id] = next[id - 1] + counts[id - 1]
    const grouped = new Int32Array(this.#length)
    let row = 0
    for (const chunk of this.#chunks.splice(0)) {
      row = distribute(chunk === this.#chunk ? chunk.subarray(0, this.#at) : chunk, row, next, grouped)
      yield
    }
    let passed = 0
    for (const term of [...this.#ids.keys()].sort(compareText)) {
      const id = this.#ids.get(term)!
      sink.begin(terms.prefixOf(term), slab)
      for (let at = next[id] - counts[id]; at < next[id]; at += 1024) {
        passOn(grouped, at, Math.min(next[id], at + 1024), slab.view, sink)
        if (at + 1024 < next[id]) yield
      }
      sink.end()
      if (++passed % 16 === 0) yield
    }
    this.#ids.clear()
    this.#terms = []
    this.#counts = []
    this.#rows.reset()
    this.#chunk = new Int32Array(0)
    this.#at = this.#length = 0
  }

  /** Whether the terms are still few enough to sort within one time slice or so. */
  get hasFewTerms(): boolean {
    return this.#ids.size < 32_768
  }
}

/** Appends each posting's row to its term's part of `grouped`. Returns the row that the chunk ends in. */
function distribute(chunk: Int32Array, firstRow: number, next: Int32Array, grouped: Int32Array): number {
  let row = firstRow
  for (let i = 0; i < chunk.length; i++) {
    const item = chunk[i]
    if (item < 0) row = ~item
    else grouped[next[item]++] = row
  }
  return row
}

function passOn(grouped: Int32Array, from: number, to: number, rows: DataView, sink: TermSink): void {
  for (let i = from; i < to; i++) sink.add(grouped[i] + 2, grouped[i] + 2 + rows.getUint16(grouped[i]))
}
