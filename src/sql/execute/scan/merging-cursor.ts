/** A k-way merge of index ranges by the key columns after their prefixes. It serves `team = ANY (…) ORDER BY id LIMIT n`. */
import { END, ROW, type Step, WAIT } from '../../../base/index.ts'
import type { EngineCursor } from '../../../storage/index.ts'
import { compareRanges } from '../../../transaction/buffer/key-table.ts'
import { MergedBatch } from '../../../transaction/cursor.ts'

export interface MergedRange {
  readonly cursor: EngineCursor
  readonly prefixLength: number
}

interface Head extends MergedRange {
  /** The next entry of the cursor's batch. */
  at: number
}

export class MergingCursor implements Omit<EngineCursor, 'seek'> {
  readonly batch = new MergedBatch()
  /** The ranges that need another batch. */
  readonly #drained: Head[]
  /** The others, sorted so that the last has the next entry. */
  readonly #heads: Head[] = []
  readonly #direction: number

  constructor(ranges: readonly MergedRange[], reverse: boolean) {
    this.#drained = ranges.map((range) => ({ ...range, at: 0 }))
    this.#direction = reverse ? -1 : 1
  }

  next(limit: number): Step {
    for (let head = this.#drained.at(-1); head !== undefined; head = this.#drained.at(-1)) {
      const step = head.cursor.next(limit)
      if (step === WAIT) return WAIT
      this.#drained.pop()
      head.at = 0
      if (step === ROW) this.#insert(head)
      else head.cursor.close()
    }
    const out = this.batch
    out.reset()
    // A range's next batch overwrites its last, so the output ends where one is drained.
    while (out.count < limit && this.#heads.length > 0 && this.#drained.length === 0) {
      const head = this.#heads.pop()!
      const { slabs, slab, keyStart, keyEnd, valueStart, valueEnd, timestamps, count } = head.cursor.batch
      const i = head.at++
      out.add(slabs[slab[i]], keyStart[i], keyEnd[i], valueStart[i], valueEnd[i], timestamps[i])
      if (head.at < count) this.#insert(head)
      else this.#drained.push(head)
    }
    return out.count > 0 ? ROW : END
  }

  ready(): Promise<void> {
    return this.#drained.at(-1)!.cursor.ready()
  }

  close(): void {
    for (const { cursor } of [...this.#drained, ...this.#heads]) cursor.close()
  }

  #insert(head: Head): void {
    const heads = this.#heads
    let low = 0
    for (let high = heads.length; low < high;) {
      const middle = (low + high) >>> 1
      if (this.#direction * compare(heads[middle], head) > 0) low = middle + 1
      else high = middle
    }
    heads.push(head)
    heads.copyWithin(low + 1, low)
    heads[low] = head
  }
}

function compare(left: Head, right: Head): number {
  const a = left.cursor.batch
  const b = right.cursor.batch
  return compareRanges(
    a.slabs[a.slab[left.at]].bytes,
    a.keyStart[left.at] + left.prefixLength,
    a.keyEnd[left.at],
    b.slabs[b.slab[right.at]].bytes,
    b.keyStart[right.at] + right.prefixLength,
    b.keyEnd[right.at],
  )
}
