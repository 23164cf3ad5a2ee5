/** A survivor may be an old copy of a directory, whose node went on to issue identifiers that the copy counts as unused. */
import type { IdentifierRange } from '../../cluster/index.ts'

/** Covers the identifiers that number rows and transactions, which are issued among those of objects. */
const margin = 4096

/** Reduces each range that holds a used identifier to its widest gap. */
export function withoutUsed(ranges: readonly IdentifierRange[], used: ReadonlySet<number>): IdentifierRange[] {
  const sorted = [...used].sort((a, b) => a - b)
  return ranges.flatMap((range) => {
    const inside = sorted.filter((id) => id >= range.first && id < range.end)
    if (inside.length === 0) return range
    const gaps = [range.first, ...inside].map((id, i) => ({
      first: id + margin,
      end: (inside[i] ?? range.end) - margin,
    }))
    const widest = gaps.reduce((a, b) => (b.end - b.first > a.end - a.first ? b : a))
    return widest.end > widest.first ? widest : []
  })
}
