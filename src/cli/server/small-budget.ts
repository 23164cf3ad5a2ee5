/** Restarts the process with settings that trade a little speed for memory. V8 and glibc read them only at its start. */

/** Below this budget, the defaults' garbage and free lists take too large a part. */
export const smallBudgetBytes = 2 * 1024 ** 3

/** A fixed threshold gives each large buffer a mapping of its own, which returns to the system when it is freed. */
const allocator = { MALLOC_MMAP_THRESHOLD_: '131072', MALLOC_TRIM_THRESHOLD_: '1048576', MALLOC_ARENA_MAX: '2' }

/** The launchers' threshold. Another one is the user's. */
const launchedThreshold = '1048576'

/** Returns only if the process has its flags already, or cannot restart. */
export function restartWithFlags(missing: readonly string[], hasSmallBudget: boolean): void {
  const { execPath, execArgv, argv, env } = process
  // execve would close an IPC channel to the parent.
  if (missing.length === 0 || process.channel || process.platform === 'win32' || !execArgv.includes('--expose-gc'))
    return
  const tightens = hasSmallBudget && (env.MALLOC_MMAP_THRESHOLD_ ?? launchedThreshold) === launchedThreshold
  process.execve?.(
    execPath,
    [execPath, ...execArgv, ...missing, ...argv.slice(1)],
    tightens ? { ...env, ...allocator } : env,
  )
}
