/** One memory budget for a node, and its division. docs/operating/running.md describes the parts. All sizes are in bytes. */
import { DbError } from './error.ts'

const mib = 1024 * 1024
export const minMemoryBytes = 256 * mib
/** Memtables that are written, wait for a flush or are being flushed, and the buffers of flushes, compactions and loads. */
export const arenasPerBudget = 8

export interface MemoryBudget {
  readonly total: number
  /** Whether the user or a container's limit set the total. Only then is it a limit on resident memory. */
  readonly isExplicit: boolean
  /** Decoded blocks, and the indexes and filters of SSTables. */
  readonly cache: number
  /** The most that a server's cache takes while the other parts leave its process smaller than the total. */
  readonly maxCache: number
  /** The size of one memtable. */
  readonly memtable: number
  /** Write sets and external sorts. */
  readonly transactions: number
  /** Sorts and hash tables of queries. */
  readonly queries: number
  /** The most that sessions hold: `queries`, and what they borrow from `cache` and `runtime`. */
  readonly sessions: number
  /** The plan cache, within `runtime`. */
  readonly plans: number
  /** Code, worker threads, sessions, fixed tables and garbage. */
  readonly runtime: number
}

/**
 * Throws invalid_parameter_value for a total below the minimum.
 * @param cache replaces the cache's share
 */
export function divideMemory(total: number, isExplicit: boolean, cache?: number): MemoryBudget {
  if (isExplicit && total < minMemoryBytes)
    throw new DbError('invalid_parameter_value', `a memory budget of ${Math.floor(total / mib)} MiB is too small`, {
      hint: `The minimum is ${minMemoryBytes / mib} MiB for each store.`,
    })
  const bytes = Math.max(minMemoryBytes, Math.floor(total))
  const runtime = Math.floor(Math.min(256 * mib + bytes / 8, 96 * mib + (7 * bytes) / 16))
  const forData = bytes - runtime
  const memtable = Math.max(2, Math.floor(Math.min(32 * mib, bytes / 64, forData / 40) / mib)) * mib
  const transactions = Math.floor(Math.min(1024 * mib, bytes / 8, forData / 3))
  const queries = Math.floor(Math.min(bytes / 16, forData / 6))
  const rest = forData - arenasPerBudget * memtable - transactions - queries
  const sessions = Math.floor(queries + (cache ?? rest) / 2 + Math.min(80 * mib, forData / 2))
  return {
    total: bytes,
    sessions,
    plans: queries,
    isExplicit,
    cache: cache ?? rest,
    maxCache: cache ?? Math.max(rest, Math.floor(bytes / 2)),
    memtable,
    transactions,
    queries,
    runtime,
  }
}
