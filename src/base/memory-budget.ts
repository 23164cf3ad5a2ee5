/** One memory budget for a node, and its division. docs/operating/running.md describes the parts. All sizes are in bytes. */
import { DbError } from './error.ts'

const mib = 1024 * 1024
export const minMemoryBytes = 512 * mib
/** Memtables that are written, wait for a flush or are being flushed, and the buffers of flushes, compactions and loads. */
export const arenasPerBudget = 8

export interface MemoryBudget {
  readonly total: number
  /** Whether the user chose the total. Only then does a transaction fail for exceeding it. */
  readonly isExplicit: boolean
  /** Decoded blocks, and the indexes and filters of SSTables. */
  readonly cache: number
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
  /** Code, worker threads, sessions and garbage. */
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
  const memtable = Math.min(32, Math.floor(bytes / 64 / mib)) * mib
  const transactions = Math.floor(Math.min(bytes / 8, 1024 * mib))
  const queries = Math.floor(bytes / 16)
  const runtime = Math.floor(256 * mib + bytes / 8)
  const rest = bytes - arenasPerBudget * memtable - transactions - queries - runtime
  const sessions = Math.floor(queries + (cache ?? rest) / 2 + 80 * mib)
  return {
    total: bytes,
    sessions,
    plans: queries,
    isExplicit,
    cache: cache ?? rest,
    memtable,
    transactions,
    queries,
    runtime,
  }
}
