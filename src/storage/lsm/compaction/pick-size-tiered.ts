/**
 * Size-tiered compaction: chooses sorted runs to merge. A pure function of the levels' tables, like pick.ts.
 *
 * Each level from 1 on holds one sorted run, and deeper runs are older. Only adjacent runs are merged, so the levels keep
 * the order that reads rely on and either strategy can continue from the other's layout. The first rule that applies wins:
 *
 *   gap       a run moves down over empty levels without a rewrite, which frees the upper levels for new runs
 *   space     the newer runs together are as large as the oldest: they are merged into it
 *   tier      three or more adjacent runs are within a factor of two in size: they are merged
 *   level 0   `level0Tables` flushes become a new run; if no level is free, two adjacent runs are merged first
 *   garbage   a table with many collectable versions is rewritten, downwards if it has tombstones that hide older data
 *
 * Not here: running a compaction (compactor.ts).
 */
import type { Timestamp } from '../../../base/index.ts'
import { compareKeys } from '../../key-order.ts'
import type { TableMeta } from '../sstable/table-meta.ts'
import { hasGarbage, type LevelInput, type Levels, overlapping, type Pick, type PickRules } from './pick.ts'

/** Runs that make a tier. */
const tierRuns = 3
/** The largest run of a tier is at most this many times the smallest. */
const tierSpread = 2

interface SortedRun extends LevelInput {
  readonly bytes: number
}

export function pickSizeTiered(levels: Levels, collected: Timestamp, rules: PickRules): Pick | undefined {
  const runs = runsOf(levels).filter(({ level }) => level > 0)
  const pick = pickGap(levels) ?? pickSpace(runs) ?? pickTier(runs)
  if (pick !== undefined) return pick
  return levels[0].length >= rules.level0Tables ? pickNewRun(levels) : pickGarbage(levels, collected, rules)
}

/**
 * The next step towards an empty level 0, which must have tables. Given only the upper levels, it leaves the others alone,
 * so it can run during a long merge of those.
 */
export function pickNewRun(levels: Levels): Pick {
  const gap = pickGap(levels)
  if (gap !== undefined) return gap
  const runs = runsOf(levels)
  const free = levels.findLastIndex((tables) => tables.length === 0)
  if (free > 0) return merge([runs[0], { level: free, tables: [] }])
  // Merging the pair with the least growth keeps the sizes close to a geometric series.
  const growth = (i: number): number => runs[i + 1].bytes / runs[i].bytes
  let best = 0
  for (let i = 1; i + 1 < runs.length; i++) if (growth(i) < growth(best)) best = i
  return merge(runs.slice(best, best + 2))
}

/** Newest first. Level 0 counts as the run that it will become. */
function runsOf(levels: Levels): SortedRun[] {
  return levels
    .map((tables, level) => ({ level, tables, bytes: totalBytes(tables) }))
    .filter(({ tables }) => tables.length > 0)
}

function pickGap(levels: Levels): Pick | undefined {
  const free = levels.findLastIndex((tables) => tables.length === 0)
  const level = levels.findLastIndex((tables, at) => at < free && tables.length > 0)
  return level > 0 ? { level, outputLevel: free, upper: levels[level], lower: [], move: true } : undefined
}

function pickSpace(runs: readonly SortedRun[]): Pick | undefined {
  if (runs.length < 2 || totalBytes(runs.slice(0, -1)) < runs[runs.length - 1].bytes) return undefined
  // Level 1 stays out of this longest merge, to take the flushes that arrive during it.
  return merge(runs.filter(({ level }) => level > 1))
}

function pickTier(runs: readonly SortedRun[]): Pick | undefined {
  for (let first = 0; first + tierRuns <= runs.length; first++) {
    for (let end = runs.length; end >= first + tierRuns; end--) {
      const tier = runs.slice(first, end)
      const sizes = tier.map(({ bytes }) => bytes)
      if (Math.max(...sizes) <= tierSpread * Math.min(...sizes)) return merge(tier)
    }
  }
  return undefined
}

function pickGarbage(levels: Levels, collected: Timestamp, rules: PickRules): Pick | undefined {
  for (const [level, tables] of levels.entries()) {
    const table = tables.find((candidate) => hasGarbage(candidate, collected, rules))
    if (table === undefined) continue
    if (level === 0) return pickNewRun(levels)
    const below = levels.findIndex((others, at) => at > level && overlapping(others, [table]).length > 0)
    // A rewrite in place keeps tombstones that hide older data. These conditions keep it from being chosen again.
    const mostlyOverwrites =
      table.deletions === 0 ||
      (table.newest <= collected && table.superseded > table.deletions && table.superseded < table.entries)
    if (below < 0 || mostlyOverwrites) return { level, outputLevel: level, upper: [table], lower: [], move: false }
    return { level, outputLevel: below, upper: [table], lower: overlapping(levels[below], [table]), move: false }
  }
  return undefined
}

/** Merges adjacent runs into the level of the last. Runs of disjoint keys, as a load in key order leaves, only move. */
function merge(runs: readonly LevelInput[]): Pick {
  const [first, ...middle] = runs.slice(0, -1)
  const last = runs[runs.length - 1]
  const newer = [first, ...middle].flatMap(({ tables }) => tables)
  const lower = overlapping(last.tables, newer)
  const move = lower.length === 0 && areDisjoint(newer)
  return { level: first.level, outputLevel: last.level, upper: first.tables, middle, lower, move }
}

function areDisjoint(tables: readonly TableMeta[]): boolean {
  const sorted = tables.toSorted((a, b) => compareKeys(a.start, b.start))
  return sorted.every((table, i) => i === 0 || compareKeys(sorted[i - 1].end, table.start) <= 0)
}

function totalBytes(parts: readonly { readonly bytes: number }[]): number {
  return parts.reduce((sum, { bytes }) => sum + bytes, 0)
}
