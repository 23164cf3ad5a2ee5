/** Opens the storage of a locked data directory, in order: keys, engine choice, commit log, engine. */
import { knobs, type MemoryBudget } from '../../base/index.ts'
import type { Io } from '../../io/index.ts'
import {
  type CommitLog,
  type Engine,
  type EngineChoice,
  type Keyring,
  openCommitLog,
  openSelectedEngine,
  selectEngine,
} from '../../storage/index.ts'
import { type AtRestOptions, openAtRest } from '../config/at-rest.ts'

interface DirectoryOptions extends AtRestOptions, EngineChoice {
  readonly io: Io
  readonly directory: string
  readonly budget?: MemoryBudget
  /** Replaces the budget's. */
  readonly cacheBytes?: number
  readonly segmentBytes?: number
  readonly restoring?: boolean
}

interface Tuning {
  readonly logBudgetBytes?: number
  readonly memtableBytes?: number
  readonly holdFlush?: boolean
}

/** @param closers receives each part as it opens. The caller runs them in reverse, also after a failure. */
export async function openLogAndEngine(
  options: DirectoryOptions,
  closers: (() => Promise<void>)[],
  { logBudgetBytes, ...tuning }: Tuning = {},
): Promise<{ keys: Keyring | undefined; log: CommitLog; engine: Engine }> {
  const { io, directory, cold, budget, cacheBytes = budget?.cache, compaction, segmentBytes } = options
  const keys = await openAtRest(io, directory, options)
  const name = await selectEngine(io, directory, options, options.restoring)
  const log = await openCommitLog({ io, directory, keys, segmentBytes, budgetBytes: logBudgetBytes })
  closers.push(() => log.close())
  const { ballast } = log
  const engine = await openSelectedEngine(name, {
    ...tuning,
    memtableBytes: tuning.memtableBytes ?? budget?.memtable,
    // A compaction's buffers take four SSTables.
    tableBytes: budget && Math.min(knobs.sstableBytes, budget.memtable),
    // Level 1 is rewritten for every few memtables.
    baseBytes: budget && Math.min(knobs.level1Bytes, 4 * budget.memtable),
    io,
    directory,
    keys,
    cold,
    cacheBytes,
    compaction,
    ballast,
  })
  closers.push(() => engine.close())
  return { keys, log, engine }
}
