/** Restarts the process with settings that trade a little speed for memory. V8 and glibc read them only at its start. */

/** Below this budget, the defaults' garbage and free lists take too large a part. */
export const smallBudgetBytes = 2 * 1024 ** 3

/**
 * Replaces the launchers' defaults, and keeps the user's values. The low threshold gives each large buffer a mapping of its own,
 * which returns to the system when it is freed.
 */
export function withSmallAllocator(env: NodeJS.ProcessEnv): NodeJS.ProcessEnv {
  const small = { ...env }
  for (const [name, launched, value] of [
    ['MALLOC_MMAP_THRESHOLD_', '1048576', '131072'],
    ['MALLOC_TRIM_THRESHOLD_', '4194304', '1048576'],
    ['MALLOC_ARENA_MAX', env.LATTICE_DEFAULT_ARENAS, '2'],
  ] as const)
    if ((env[name] ?? launched) === launched) small[name] = value
  return small
}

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
  process.execve?.(execPath, [execPath, ...execArgv, ...added, ...argv.slice(1)], young ? withSmallAllocator(env) : env)
}
