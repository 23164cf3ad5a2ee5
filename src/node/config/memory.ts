/** The memory budgets of servers and embedded databases, and sizes such as "64MiB". */
import { DbError, divideMemory, type MemoryBudget, minMemoryBytes } from '../../base/index.ts'
import type { Io } from '../../io/index.ts'

const units: Record<string, number> = { b: 1, kib: 1024, mib: 1024 ** 2, gib: 1024 ** 3, kb: 1000, mb: 1e6, gb: 1e9 }
export const sizePattern = /^\s*(\d+(?:\.\d+)?)\s*([kmg]i?b|b)\s*$/i
const embeddedBytes = 1024 ** 3
const serverShare = 1 / 3

/** The text must match `sizePattern`. */
export function sizeOf(text: string): number {
  const [, count, unit] = sizePattern.exec(text)!
  return Math.round(Number(count) * units[unit.toLowerCase()])
}

function defaultBytes({ machine }: Io): number {
  return machine === undefined ? embeddedBytes : machine.memory().memoryLimitBytes * serverShare
}

/** Returns a server's part of its container. A large one leaves a quarter to the kernel's page cache. */
function containerBytes({ machine }: Io): number | undefined {
  const memory = machine?.memory()
  if (!memory?.isContained) return undefined
  return Math.max(Math.min(memory.memoryLimitBytes, 1024 ** 3), 0.75 * memory.memoryLimitBytes)
}

/** @param stores the processes that share the total */
export function serverBudget(io: Io, { total, cache }: { total?: number; cache?: number }, stores = 1): MemoryBudget {
  const limit = total ?? containerBytes(io)
  // The default never stops a start. Below the minimum, no budget could be kept.
  const isLimited = total !== undefined || (limit ?? 0) / stores >= minMemoryBytes
  return divideMemory((limit ?? defaultBytes(io)) / stores, isLimited, cache)
}

/** Throws invalid_parameter_value. */
export function embeddedBudget(io: Io, memory: unknown): MemoryBudget {
  if (memory === undefined) return divideMemory(Math.min(embeddedBytes, defaultBytes(io)), false)
  if (typeof memory === 'string' && sizePattern.test(memory)) return divideMemory(sizeOf(memory), true)
  if (Number.isSafeInteger(memory)) return divideMemory(memory as number, true)
  throw new DbError('invalid_parameter_value', `invalid memory size ${JSON.stringify(memory)}`, {
    hint: 'Pass a number of bytes, or a size such as "2GiB".',
  })
}
