/** Restarts the process with settings that trade a little speed for memory. V8 and glibc read them only at its start. */

/** Below this budget, the defaults' garbage and free lists take too large a part. */
export const smallBudgetBytes = 2 * 1024 ** 3

/** A fixed threshold gives each large buffer a mapping of its own, which returns to the system when it is freed. */
const allocator = { MALLOC_MMAP_THRESHOLD_: '131072', MALLOC_TRIM_THRESHOLD_: '1048576', MALLOC_ARENA_MAX: '2' }

/** The launchers' threshold. Another one is the user's. */
const launchedThreshold = '1048576'

/**
 * Returns only if the process has its flags already, or cannot restart.
 * @param smallBytes the budget, if it was chosen and is small
 */
export function restartWithFlags(missing: readonly string[], smallBytes: number | undefined): void {
  const { execPath, execArgv, argv, env } = process
  const young = smallBytes && `--max-semi-space-size=${smallBytes < smallBudgetBytes / 2 ? 8 : 32}`
  const added = young && !execArgv.includes(young) ? [...missing, young] : missing
  // execve would close an IPC channel to the parent.
  if (added.length === 0 || process.channel || process.platform === 'win32' || !execArgv.includes('--expose-gc')) return
  process.execve?.(
    execPath,
    [execPath, ...execArgv, ...added, ...argv.slice(1)],
    young && (env.MALLOC_MMAP_THRESHOLD_ ?? launchedThreshold) === launchedThreshold ? { ...env, ...allocator } : env,
  )
}
