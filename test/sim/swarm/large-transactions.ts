/** The swarm with thresholds so low that a backfill of 150 rows has a bulk lock set and commits in chunks. Drawn ones never are. */
import type { Wishes } from './draw.ts'
import { type RunOptions, type RunResult, runSeed } from './run.ts'

const wishes: Wishes = {
  nodes: 3,
  workloads: ['backfills', 'large', 'bank'],
  faults: ['pause', 'isolate', 'exile', 'kill', 'slowDisk', 'stallDisk', 'transfer', 'split', 'move', 'merge'],
  largeBytes: 2_000,
  bulkBytes: 120,
  knobs: { explicitRowLocks: 16, maxHandedOverLocks: 50, validatedLocksPerRequest: 40, spanLockMs: 1_000 },
}

export function runLargeTransactionSeed(options: RunOptions): Promise<RunResult> {
  return runSeed({ ...options, wishes })
}
