/** Key-value put and get, against Valkey with `appendfsync always`. */
import assert from 'node:assert/strict'
import { driver, findProgram, startPeer } from '../../test/models/peers.ts'
import { clients, withNode } from '../remote-load.ts'
import type { Options, Report } from '../report.ts'

export async function run(options: Options, report: Report): Promise<void> {
  if (!findProgram('valkey-server')) return report.skip('key-value', 'valkey-server is not installed')
  await using peer = await startPeer('valkey-server')
  const Valkey = driver('iovalkey')
  const theirs = Array.from({ length: clients }, () => new Valkey(peer.port, '127.0.0.1'))
  const value = (i: number): string => String(i).padEnd(100, 'v')
  try {
    await withNode(options, report, 'Valkey', async (db, compare) => {
      const kv = db.kv('pairs')
      await kv.ready()
      await compare(
        'key-value put',
        (i) => kv.put(`k${i}`, value(i)),
        (i, c) => theirs[c].set(`k${i}`, value(i)),
      )
      await compare(
        'key-value get',
        async (i) => assert.equal(await kv.get(`k${i}`), value(i)),
        async (i, c) => assert.equal(await theirs[c].get(`k${i}`), value(i)),
      )
    })
  } finally {
    for (const connection of theirs) connection.disconnect()
  }
}
