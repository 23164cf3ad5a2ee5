/** Settings that trade a little speed for memory. V8 and glibc read theirs only at a start, so the process restarts. */
import { type Knobs, knobs, type MemoryBudget } from '../../base/index.ts'

/** Below this budget, the defaults' garbage and free lists take too large a part. */
export const smallBudgetBytes = 2 * 1024 ** 3
const tinyBudgetBytes = smallBudgetBytes / 4

export const isSmall = ({ isExplicit, total }: MemoryBudget): boolean => isExplicit && total < smallBudgetBytes

/** Returns the limits of the CPU workers, each of which has a heap of its own. */
export function workerLimits(budget: MemoryBudget): { workers?: number; workerGarbageBytes?: number } {
  if (!isSmall(budget)) return {}
  return { workers: budget.total < tinyBudgetBytes ? 1 : 2, workerGarbageBytes: budget.total / 64 }
}

/** Sizes of buffers that no account sees. Each statement, connection or replica may have one. */
const buffers = [
  'copyPieceBytes',
  'eventPageBytes',
  'feedBatchBytes',
  'fetchBytes',
  'leaderlessSpillBytes',
  'localPageBytes',
  'maxAssembledBatchBytes',
  'maxBatchValueBytes',
  'maxPrefetchBytes',
  'maxQueuedParentBytes',
  'maxQuorumPrefetchBytes',
  'maxUnreadFragmentBytes',
  'prefetchWindowBytes',
  'raftInflightBytes',
  'raftMessageBytes',
  'recoveredPartBytes',
  'scanResponseBytes',
] as const

/** Returns the knobs that a budget lowers. */
export function smallBuffers({ isExplicit, total }: MemoryBudget): Partial<Knobs> {
  if (!isExplicit) return {}
  const lowered = total < tinyBudgetBytes ? buffers.map((name) => [name, knobs[name] / 4]) : []
  return { ...Object.fromEntries(lowered), viewStateBytes: Math.min(knobs.viewStateBytes, Math.floor(total / 256)) }
}

/**
 * Replaces the launchers' defaults, and keeps the user's values. The low threshold gives each large buffer a mapping of its own,
 * which returns to the system when it is freed.
 */
export function withSmallAllocator(env: NodeJS.ProcessEnv, total: number): NodeJS.ProcessEnv {
  const small = { ...env }
  for (const [name, launched, value] of [
    ['MALLOC_MMAP_THRESHOLD_', '1048576', total < tinyBudgetBytes ? '32768' : '131072'],
    ['MALLOC_TRIM_THRESHOLD_', '4194304', '1048576'],
    ['MALLOC_ARENA_MAX', env.LATTICE_DEFAULT_ARENAS, '2'],
  ] as const)
    if ((env[name] ?? launched) === launched) small[name] = value
  return small
}

/** Returns only if the process has its flags already, or cannot restart. */
export function restartWithFlags(missing: readonly string[], budget: MemoryBudget): void {
  const { execPath, execArgv, argv, env } = process
  // execve would close an IPC channel to the parent.
  if (missing.length === 0 || process.channel || process.platform === 'win32' || !execArgv.includes('--expose-gc'))
    return
  const command = [execPath, ...execArgv, ...missing, ...argv.slice(1)]
  process.execve?.(execPath, command, isSmall(budget) ? withSmallAllocator(env, budget.total) : env)
}
