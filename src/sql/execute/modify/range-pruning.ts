/**
 * Partition pruning for range partitioning, by PostgreSQL's rules. The distinct bounds divide the key space into intervals, each
 * of which is a table partition or a gap. Gaps, and keys with a NULL, belong to the default partition.
 *
 *   bounds        (1, 0)     (1, 10)     (2, 0)     (3, 0)
 *   intervals   0    │    1     │     2     │    3     │    4
 *
 * A condition on a later column counts only if all earlier columns are bounded inclusively on the same side:
 * `a >= 1 AND b > 5` implies `(a, b) > (1, 5)`. More conditions never select more intervals, which the statement's locks rely on.
 */
import { compareEnds, type End } from '../../catalog/partitions.ts'
import type { Type, Value } from '../../types/type.ts'

/** Compares a column by a B-tree strategy: 1 <, 2 ≤, 3 =, 4 ≥, 5 >. One of the values has to match. */
export interface ColumnTest {
  readonly strategy: number
  readonly values: readonly Value[]
}

interface Range {
  readonly from: readonly End[]
  readonly to: readonly End[]
}

/** The first and the last of a series of intervals. */
type Intervals = readonly [first: number, last: number]

const [less, atMost, equal, atLeast, greater] = [1, 2, 3, 4, 5]

/** The strategies that bound a key prefix together: those of its last column, and those of the earlier ones. */
const sides: readonly { last: readonly number[]; earlier: readonly number[]; sign: number }[] = [
  { last: [equal], earlier: [equal], sign: 1 },
  { last: [atLeast, greater], earlier: [equal, atLeast], sign: 1 },
  { last: [atMost, less], earlier: [equal, atMost], sign: -1 },
]

export class RangePruning<Part extends Range> {
  readonly #types: readonly Type[]
  readonly #bounds: (readonly End[])[] = []
  /** By interval; undefined for a gap. Interval i ends before bound i. */
  readonly #parts: (Part | undefined)[] = []

  /** @param parts in key order */
  constructor(types: readonly Type[], parts: readonly Part[]) {
    this.#types = types
    for (const part of parts) {
      const previous = this.#bounds.at(-1)
      if (previous === undefined || compareEnds(types, previous, part.from) !== 0) {
        this.#bounds.push(part.from)
        this.#parts.push(undefined)
      }
      this.#bounds.push(part.to)
      this.#parts.push(part)
    }
    this.#parts.push(undefined)
  }

  /**
   * Returns the table partitions that may hold matching rows, in key order.
   * @param tests by key column, without NULL values
   */
  matching(tests: readonly (readonly ColumnTest[])[], defaultPart: Part | undefined): Part[] {
    const bounds = this.#bounds
    let first = bounds[0]?.[0].infinite < 0 ? 1 : 0
    let last = bounds.length - (bounds.at(-1)?.[0].infinite === 1 ? 1 : 0)
    let mayHaveNull = tests.length > 1 || tests[0].length === 0
    for (const side of sides) {
      const prefix: Value[] = []
      for (const [column, ofColumn] of tests.entries()) {
        let tightest: Value | undefined
        for (const { strategy, values } of ofColumn) {
          if (values.length !== 1) continue
          const [value] = values
          if (side.last.includes(strategy)) {
            const [from, to] = this.#intervals([...prefix, value], strategy)
            first = Math.max(first, from)
            last = Math.min(last, to)
            if (column === tests.length - 1) mayHaveNull = false
          }
          if (!side.earlier.includes(strategy)) continue
          if (tightest === undefined || side.sign * this.#types[column].compare(value, tightest) > 0) tightest = value
        }
        if (tightest === undefined) break
        prefix.push(tightest)
      }
    }
    const lists = tests[0]
      .filter(({ values }) => values.length !== 1)
      .map(({ strategy, values }) => values.map((value) => this.#intervals([value], strategy)))
    const found: Part[] = []
    let meetsGap = false
    for (let i = first; i <= last; i++) {
      if (!lists.every((list) => list.some(([from, to]) => from <= i && i <= to))) continue
      const part = this.#parts[i]
      if (part === undefined) meetsGap = true
      else found.push(part)
    }
    if (defaultPart !== undefined && (meetsGap || mayHaveNull)) found.push(defaultPart)
    return found
  }

  /** Returns the intervals with keys whose first columns compare so with the prefix. */
  #intervals(prefix: readonly Value[], strategy: number): Intervals {
    const isWhole = prefix.length === this.#types.length
    const ends = prefix.map((value): End => ({ infinite: 0, value }))
    const lowest: End[] = isWhole ? ends : [...ends, { infinite: -1, value: null }]
    const highest: End[] = isWhole ? ends : [...ends, { infinite: 1, value: null }]
    const first = strategy < equal ? 0 : this.#boundsBelow(strategy === greater ? highest : lowest, true)
    if (strategy > equal) return [first, this.#bounds.length]
    return [first, strategy === less ? this.#boundsBelow(lowest, false) : this.#boundsBelow(highest, isWhole)]
  }

  #boundsBelow(key: readonly End[], orEqual: boolean): number {
    let [low, high] = [0, this.#bounds.length]
    while (low < high) {
      const middle = (low + high) >> 1
      const order = compareEnds(this.#types, this.#bounds[middle], key)
      if (order < 0 || (order === 0 && orEqual)) low = middle + 1
      else high = middle
    }
    return low
  }
}
