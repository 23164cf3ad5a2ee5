/** Jobs for the tests of workers. Not here: anything that production runs. */
import { getHeapStatistics } from 'node:v8'
import { DbError } from '../../base/index.ts'

export function sumJob(input: { shared: SharedArrayBuffer; moved: ArrayBuffer }) {
  const shared = new Uint8Array(input.shared)
  let sum = 0
  for (const byte of shared) sum += byte
  for (const byte of new Uint8Array(input.moved)) sum += byte
  shared[0] = 99
  return { sum, bytes: new Uint8Array(100_000) }
}

export function failingJob(): never {
  throw new DbError('data_corrupted', 'planted', { detail: 'File and offset.' })
}

/** Returns the bytes of the worker's buffers, its input included. */
export function heldJob(): number {
  return getHeapStatistics().external_memory
}
