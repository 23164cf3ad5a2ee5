/**
 * Compares a table's rows on two servers in bounded memory, whatever their order and whether or not they have a key.
 *
 * The first pass sums the hashes of the rows into buckets. If buckets differ, a second pass collects the rows of a few.
 */
import { hash } from 'node:crypto'

/** Calls `visit` with each row in COPY's text format, without its line ending. */
export type RowReader = (visit: (row: Buffer) => void) => Promise<void>

export interface Comparison {
  readonly sourceRows: number
  readonly targetRows: number
  readonly isEqual: boolean
  /** Some of the rows that only one side has. */
  readonly onlyInSource: readonly string[]
  readonly onlyInTarget: readonly string[]
}

const bucketCount = 1 << 16
const examples = 5

export async function compareRows(source: RowReader, target: RowReader): Promise<Comparison> {
  const sums = new BigUint64Array(bucketCount)
  const counts = [0, 0]
  const both = (visit: (row: Buffer, digest: Buffer, side: number) => void): Promise<unknown> =>
    Promise.all([source, target].map((read, side) => read((row) => visit(row, hash('sha1', row, 'buffer'), side))))
  await both((_row, digest, side) => {
    counts[side]++
    sums[digest.readUInt16BE(0)] += side === 0 ? digest.readBigUInt64BE(2) : -digest.readBigUInt64BE(2)
  })
  const suspects = new Set([...sums.keys()].filter((bucket) => sums[bucket] !== 0n).slice(0, 2 * examples))
  const surplus = new Map<string, number>()
  if (suspects.size > 0)
    await both((row, digest, side) => {
      if (suspects.has(digest.readUInt16BE(0)))
        surplus.set(`${row}`, (surplus.get(`${row}`) ?? 0) + (side === 0 ? 1 : -1))
    })
  const rowsWith = (sign: number): string[] =>
    [...surplus].flatMap(([row, n]) => (Math.sign(n) === sign ? row : [])).slice(0, examples)
  return {
    sourceRows: counts[0],
    targetRows: counts[1],
    isEqual: suspects.size === 0,
    onlyInSource: rowsWith(1),
    onlyInTarget: rowsWith(-1),
  }
}

/** Adapts a stream whose pieces may end anywhere. */
export function linesOf(open: () => AsyncIterable<Uint8Array>): RowReader {
  return async (visit) => {
    let rest: Buffer = Buffer.alloc(0)
    for await (const piece of open()) {
      const bytes = Buffer.concat([rest, piece])
      let start = 0
      for (let end = bytes.indexOf(10); end >= 0; end = bytes.indexOf(10, start)) {
        visit(bytes.subarray(start, end))
        start = end + 1
      }
      rest = bytes.subarray(start)
    }
  }
}
