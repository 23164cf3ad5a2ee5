/** The memory budgets of servers and embedded databases, and sizes such as "64MiB". */
import { DbError, divideMemory, type MemoryBudget } from '../../base/index.ts'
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

/** @param stores the processes that share the total */
export function serverBudget(io: Io, { total, cache }: { total?: number; cache?: number }, stores = 1): MemoryBudget {
  return divideMemory((total ?? defaultBytes(io)) / stores, total !== undefined, cache)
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
