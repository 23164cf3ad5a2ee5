/** The compaction strategies that a node can select. They share one layout, so a directory can switch between starts. */
import type { Timestamp } from '../../../base/index.ts'
import { type Levels, type Pick, type PickRules, pickCompaction } from './pick.ts'
import { pickNewRun, pickSizeTiered } from './pick-size-tiered.ts'

export const compactionStrategies = ['leveled', 'size-tiered'] as const
export type CompactionStrategy = (typeof compactionStrategies)[number]

export interface Picker {
  next(levels: Levels, collected: Timestamp, rules: PickRules): Pick | undefined
  /** Drains level 0 into the levels above a running compaction. Absent if all compactions are short. */
  drainLevel0?(upperLevels: Levels): Pick
}

export const pickers: Record<CompactionStrategy, Picker> = {
  leveled: { next: pickCompaction },
  'size-tiered': { next: pickSizeTiered, drainLevel0: pickNewRun },
}
