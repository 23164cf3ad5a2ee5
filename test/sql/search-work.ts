/** Counts the work of searches, on a standalone node or through a node that leads nothing. */

import { ROW } from '../../src/base/index.ts'
import { type Client, open } from '../../src/client/index.ts'
import { TableScan } from '../../src/sql/execute/scan/scan.ts'
import { MergeCursor } from '../../src/storage/lsm/merge-cursor.ts'
import { MemoryCursor } from '../../src/storage/memory-cursor.ts'
import { simCluster } from '../../src/testing/index.ts'

export const places = ['on one node', 'through a node that does not lead'] as const

/** @param isSeeded even one node is simulated, so that its own random choices repeat */
export async function connect(
  place: (typeof places)[number],
  isSeeded = false,
): Promise<{ db: Client } & AsyncDisposable> {
  const nodes = place === 'on one node' ? 1 : 4
  if (nodes === 1 && !isSeeded) {
    const db = await open(':memory:')
    return { db, [Symbol.asyncDispose]: () => db.close() }
  }
  const cluster = await simCluster({ nodes, seed: 1, callTimeout: '10m' })
  return { db: cluster.connect(nodes), [Symbol.asyncDispose]: () => cluster[Symbol.asyncDispose]() }
}

/** Returns the entries that cursors read on all nodes, plus the rows fetched by key. The least of two runs leaves out background work. */
export async function examined(run: () => Promise<unknown>): Promise<number> {
  let count = 0
  const wrap = (prototype: any, name: string, weight: (self: any) => number): (() => void) => {
    const original = prototype[name]
    prototype[name] = function (...args: unknown[]) {
      const step = original.apply(this, args)
      if (step === ROW) count += weight(this)
      return step
    }
    return () => (prototype[name] = original)
  }
  const restores = [
    ...[MergeCursor, MemoryCursor].map(({ prototype }) => wrap(prototype, 'next', ({ batch }) => batch.count)),
    wrap(TableScan.prototype, 'fetchRow', () => 1),
  ]
  try {
    await run()
    const first = count
    await run()
    return Math.min(first, count - first)
  } finally {
    for (const restore of restores) restore()
  }
}
