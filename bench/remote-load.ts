/** A node in another process with 64 clients, for comparing an operation's throughput with a peer's. */
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { type Client, open } from '../src/client/index.ts'
import { startNode } from '../test/cluster/node-process.ts'
import type { Options, Report } from './report.ts'

export const clients = 64
type Operation = (i: number, client: number) => Promise<unknown>
type Compare = (row: string, ours: Operation, peer: Operation) => Promise<void>

export async function withNode(
  options: Options,
  report: Report,
  peerName: string,
  body: (db: Client, compare: Compare) => Promise<void>,
): Promise<void> {
  const count = options.number('operations', 50_000)
  const rate = async (operation: Operation): Promise<number> => {
    const began = performance.now()
    let next = 0
    await Promise.all(
      Array.from({ length: clients }, async (_, client) => {
        while (next < count) await operation(next++, client)
      }),
    )
    return (1000 * count) / (performance.now() - began)
  }
  const data = mkdtempSync(join(tmpdir(), 'lattice-models-'))
  const node = await startNode(data)
  try {
    await using db = await open(node.url, { maxSessions: clients })
    await body(db, async (row, ours, peer) =>
      report.row({
        bench: 'models',
        row,
        ours: await rate(ours),
        peer: await rate(peer),
        peerName,
        unit: 'op/s',
        higherIsBetter: true,
      }),
    )
  } finally {
    await node.end()
    rmSync(data, { recursive: true })
  }
}
