/**
 * Row keys in the order of an index with ICU columns (catalog/collation/collation-keys.ts). Entries whose first such column has one
 * path form a group, which is read whole and sorted.
 */
import { END, ROW, type Step, YIELD } from '../../../base/index.ts'
import { keyText } from '../../../transaction/index.ts'
import { skipPath } from '../../catalog/collation/collation-keys.ts'
import { isCollated } from '../../catalog/index-layout.ts'
import type { Execution, NodeDescription, Operator } from '../../execute/execution.ts'
import { suffixStart } from '../../execute/included-columns.ts'
import { GradualSort } from '../../execute/operators/incremental-sort.ts'
import type { IndexScan } from '../../execute/scan/index-scan.ts'
import { KeyScan, keyScanDescription } from '../../execute/scan/key-scan.ts'
import { type IndexAccess, present } from '../../execute/tables.ts'

interface Entry {
  /** The key up to the path of the first collated column that is not fixed. */
  readonly group: string
  /** For each collated column from that one on, its text and then the key's bytes up to the next text. */
  readonly parts: readonly (string | null)[]
  readonly suffix: Uint8Array
}

const entryBytes = 200

export class CollatedScan extends KeyScan {
  readonly #scan: IndexScan
  readonly #index: IndexAccess
  /** The collated columns that the search does not fix. */
  readonly #columns: readonly number[]
  #group: Entry[] = []
  #sort: GradualSort<Entry> | undefined
  #isSorted = false
  /** The first entry of the next group. */
  #ahead: Entry | undefined
  #next = 0
  #at = 0
  #count = 0
  #ended = false

  constructor(scan: IndexScan) {
    super()
    this.#scan = scan
    this.#index = scan.options.index!
    const { columns } = this.#index.info
    this.#columns = [...columns.keys()].filter((i) => i >= scan.options.range.equals.length && isCollated(columns[i]))
  }

  protected override pipelinedInputs(): readonly Operator[] {
    return [this.#scan]
  }

  open(x: Execution): void {
    this.close(x)
    this.#scan.open(x)
  }

  next(x: Execution): Step {
    if (this.#isSorted && this.#next === this.#group.length) this.#dropGroup(x)
    if (this.#sort === undefined) {
      const step = this.#readGroup(x)
      if (step !== END || this.#group.length === 0) return step
      const sign = this.#scan.options.reverse ? -1 : 1
      this.#sort = new GradualSort(this.#group, (a, b) => sign * this.#compare(a, b))
    }
    if (!this.#isSorted && this.#sort.step(x) === YIELD) return YIELD
    this.#isSorted = true
    this.bytes = this.#sort.rows[this.#next++].suffix
    this.start = 0
    this.end = this.bytes.length
    return ROW
  }

  /** Returns END when the group is whole. */
  #readGroup(x: Execution): Step {
    for (;;) {
      if (this.#ahead !== undefined) {
        if (this.#group.length > 0 && this.#ahead.group !== this.#group[0].group) return END
        this.#group.push(this.#ahead)
        this.#ahead = undefined
        x.grow(entryBytes)
      }
      if (this.#at >= this.#count) {
        const step = this.#ended ? END : this.#scan.fillEntries(x)
        this.#ended = step === END
        if (step !== ROW) return step
        this.#at = 0
        this.#count = this.#scan.entries.count
      }
      this.#ahead = this.#entry(this.#at++)
    }
  }

  #entry(i: number): Entry {
    const { slabs, slab, keyStart, keyEnd, valueStart, valueEnd } = this.#scan.entries
    const { bytes } = slabs[slab[i]]
    const segments: (string | null)[] = []
    let from = keyStart[i]
    let at = from + 4
    for (let column = 0; column <= this.#columns.at(-1)!; column++) {
      const { type } = this.#index.codec.columns[column]
      const isPresent = bytes[at++] === present
      const end = isPresent ? type.skipKey(bytes, at) : at
      if (this.#columns.includes(column)) {
        const text = isPresent ? skipPath(bytes, at) : at
        segments.push(keyText(bytes, from, text), isPresent ? type.decode(bytes, text, end - 1) : null)
        from = end
      }
      at = end
    }
    const suffix = Uint8Array.from(bytes.subarray(suffixStart(bytes, valueStart[i]), valueEnd[i]))
    return { group: segments[0]!, parts: [...segments.slice(1), keyText(bytes, from, keyEnd[i])], suffix }
  }

  #compare({ parts: a }: Entry, { parts: b }: Entry): number {
    for (let i = 0; i < a.length; i++) {
      if (a[i] === b[i]) continue
      if (i % 2 === 1) return a[i]! < b[i]! ? -1 : 1
      return this.#index.codec.columns[this.#columns[i / 2]].type.compare(a[i], b[i])
    }
    return 0
  }

  #dropGroup(x: Execution): void {
    x.shrink(entryBytes * this.#group.length)
    this.#group = []
    this.#sort = undefined
    this.#isSorted = false
    this.#next = 0
  }

  close(x: Execution): void {
    this.#scan.close()
    this.#dropGroup(x)
    this.#ahead = undefined
    this.#at = this.#count = 0
    this.#ended = false
  }

  describe(): NodeDescription {
    const { text } = this.#scan.options.range
    const description = keyScanDescription(this.#index.descriptor.name, text ?? '')
    return text === undefined ? { ...description, details: [] } : description
  }
}
