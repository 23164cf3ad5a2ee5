/**
 * Reclaims the space of excised spans. A DROP, a TRUNCATE or a replica move only narrows the SSTables at its edges, and a file
 * keeps its size until every part of it is rewritten. The strategies do that only if new writes reach those keys.
 *
 * Not here: narrowing (excise.ts), running a compaction (compactor.ts).
 */
import { knobs, probe } from '../../../base/index.ts'
import type { LevelTable } from '../level-table.ts'
import type { TableFile } from '../sstable/table-file.ts'
import { overlapping, type Pick } from './pick.ts'

/** Returns a rewrite that frees enough of the files that it reads, if there is one. */
export function pickExcised(levels: readonly (readonly LevelTable[])[]): Pick | undefined {
  const visible = new Map<TableFile, number>()
  for (const tables of levels)
    for (const { file, visibleBytes } of tables) visible.set(file, (visible.get(file) ?? 0) + visibleBytes)

  const isWorthwhile = (inputs: readonly LevelTable[]): boolean => {
    let total = 0
    let freed = 0
    for (const file of new Set(inputs.map((table) => table.file))) {
      // A rewrite would fail on the damage, or download a file that takes no disk space.
      if (file.damagedBlocks.size > 0 || file.coldObject !== undefined) return false
      const bytes = file.bytesOfBlocks(0, file.index.count - 1)
      total += bytes
      freed += bytes - visible.get(file)!
    }
    if (freed < knobs.minExcisedBytes || freed < knobs.minExcisedShare * total) return false
    probe('excisedRewrite')
    return true
  }

  for (let level = 1; level < levels.length; level++) {
    // One part at a time: other SSTables may lie between the parts of a file.
    const table = levels[level].find((candidate) => isWorthwhile([candidate]))
    if (table !== undefined) return { level, outputLevel: level, upper: [table.meta], lower: [], move: false }
  }
  if (levels[0].length === 0) return undefined
  // The SSTables of level 0 overlap, so they all move down.
  const [upper, below] = levels.slice(0, 2).map((tables) => tables.map(({ meta }) => meta))
  const lower = overlapping(below, upper)
  const inputs = [...levels[0], ...levels[1].filter(({ meta }) => lower.includes(meta))]
  return isWorthwhile(inputs) ? { level: 0, outputLevel: 1, upper, lower, move: false } : undefined
}
