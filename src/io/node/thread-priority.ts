/** Lets the threads that serve requests take the core from the calling one. */
import { getPriority, setPriority } from 'node:os'

/** Only Linux has a priority for each thread. Elsewhere this would slow the whole process, so it does nothing. */
export function lowerThreadPriority(steps: number): void {
  try {
    if (process.platform === 'linux') setPriority(Math.min(19, getPriority() + steps))
  } catch {
    // A sandbox may forbid it.
  }
}
