/** Builds a device's request: a prefix of its queue, and a sketch of each query's rows. */
import { randomFraction } from '../../io/browser/page.ts'
import type { Edit } from '../live/edits.ts'
import { type DeviceReport, maxBatchMutations } from '../web/device-protocol.ts'
import { decode, encode, type QueryRequest } from '../web/protocol.ts'
import { cellBytes, cellsFor, edgesOf, rowHash, sketchOf } from '../web/row-sketch.ts'
import { type DeviceState, nowMs, type QueuedMutation, type StoredQuery, undecided } from './device-state.ts'

/** Limit: the mutations of one request, and so each mutation. */
export const maxBatchBytes = 512 * 1024
/** Limit: the sketches of one request. A query without one gets its whole result. */
const maxSketchBytes = 288 * 1024

/** Random, so that rows whose hashes collide in one page do not in the next. */
const seed = Math.floor(randomFraction() * 2 ** 32)
const hashes = new WeakMap<object, number>()

/** Format: the server detects a restored storage by a batch that ends before an earlier one, so these limits never shrink. */
export function batchOf(state: DeviceState): QueuedMutation[] {
  let bytes = 0
  return undecided(state).filter((queued, i) => (bytes += queued.bytes) <= maxBatchBytes && i < maxBatchMutations)
}

export function reportOf(state: DeviceState, user: string, batch: readonly QueuedMutation[]): DeviceReport {
  const queued = undecided(state)
  return {
    id: state.device,
    user,
    acknowledged: state.decided,
    mutations: batch.map(({ id, name, args }) => ({ id, name, args })),
    queued: queued.length,
    waitedMs: queued.length === 0 ? 0 : Math.max(0, nowMs() - queued[0].queuedAt),
    seed,
  }
}

function hashOf(row: unknown): number {
  if (typeof row !== 'object' || row === null) return rowHash(encode(row), seed)
  if (!hashes.has(row)) hashes.set(row, rowHash(encode(row), seed))
  return hashes.get(row)!
}

/** A query of one request. */
export class RequestedQuery {
  readonly key: string
  readonly id: string
  readonly request: QueryRequest
  /** The rows that the stream's next edits apply to. */
  rows: readonly unknown[]
  #edges: readonly number[]

  /** @param budget the bytes of sketches that the request has used */
  constructor(
    key: string,
    stored: StoredQuery,
    rows: readonly unknown[],
    cells = cellsFor(rows.length),
    budget = { used: 0 },
  ) {
    this.key = key
    this.id = stored.id
    this.rows = rows
    this.#edges = edgesOf(rows.map(hashOf))
    const fits = cells > 0 && rows.length > 1 && (budget.used += cells * cellBytes) <= maxSketchBytes
    const sketch = fits ? sketchOf(this.#edges, cells) : undefined
    this.request = { ...decode<QueryRequest>(stored.query), digest: stored.digest, sketch }
  }

  /** Turns runs of edges into runs of rows. Returns undefined if one is not the device's, after a collision of hashes. */
  resolve(resumed: readonly Edit<object>[]): Edit<object>[] | undefined {
    const starts = new Map(this.#edges.map((edge, index) => [edge, index]))
    this.#edges = []
    const edits = resumed.map((edit) => (Array.isArray(edit) ? [starts.get(edit[0]) ?? Number.NaN, edit[1]] : edit))
    return edits.every((edit) => !Array.isArray(edit) || edit[0] + edit[1] <= this.rows.length) ? edits : undefined
  }
}
