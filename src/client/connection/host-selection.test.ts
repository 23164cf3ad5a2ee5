import assert from 'node:assert/strict'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { after, test } from 'node:test'
import { nodeIo } from '../../io/node/index.ts'
import { checkConfig, startNode } from '../../node/index.ts'
import { parseConnectionString } from '../../wire/pg-client/connection-string.ts'
import { open } from '../open/open.ts'
import { RemoteChannel } from './remote-channel.ts'

const io = nodeIo({ logLevel: 'silent' })
const directory = mkdtempSync(join(tmpdir(), 'lattice-hosts-'))
const start = (name: string) =>
  startNode(checkConfig({ data: join(directory, name), pg: '127.0.0.1:0', http: '127.0.0.1:0' }, name), { io })
const [reader, writer] = [await start('reader'), await start('writer')]
after(async () => {
  await Promise.all([reader.stop(), writer.stop()])
  await io.stop()
  rmSync(directory, { recursive: true })
})
for (const [name, node] of Object.entries({ reader, writer })) {
  await using db = await open(`postgres://127.0.0.1:${node.pgPort}`)
  await db.query(`create table whoami as select '${name}' as name`)
  if (node === reader) await db.query('alter database lattice set default_transaction_read_only = on')
}

async function chosen(query: string, nodes = [reader, writer], random = io.random): Promise<string> {
  const address = parseConnectionString(`postgres://${nodes.map((node) => `127.0.0.1:${node.pgPort}`)}?${query}`)
  const channel = await RemoteChannel.connect({ ...io, random }, address)
  const { rows } = await channel.query('select name from whoami', [], true)
  await channel.close()
  return rows[0][0]
}

test('target_session_attrs skips hosts of another kind', async () => {
  assert.equal(await chosen('target_session_attrs=any'), 'reader')
  assert.equal(await chosen('target_session_attrs=read-write'), 'writer')
  assert.equal(await chosen('target_session_attrs=read-only', [writer, reader]), 'reader')
  assert.equal(await chosen('target_session_attrs=primary'), 'reader')
  assert.equal(await chosen('target_session_attrs=prefer-standby'), 'reader')
  await assert.rejects(chosen('target_session_attrs=standby'), { code: 'connection_failure', message: /not standby/ })
})

test('load_balance_hosts=random draws the order of the hosts', async () => {
  const last = { ...io.random, below: (count: number) => count - 1 }
  assert.equal(await chosen('load_balance_hosts=random', [reader, writer], last), 'writer')
  assert.equal(await chosen('load_balance_hosts=disable', [reader, writer], last), 'reader')
})
