/** Writes the fixture of stream tables alone: `node test/formats/streams-fixture.ts NAME`. */
import assert from 'node:assert/strict'
import { scenario, stock } from '../sql/stream/peers.ts'
import { readSimDisk, saveFixture } from './archive.ts'

const [name] = process.argv.slice(2)
assert.ok(name, 'usage: node test/formats/streams-fixture.ts NAME')
await scenario(async (world) => {
  const peers = await world.peers('ab', stock.replace('stream', 'stream, conflict = keep_both'))
  const [a, b] = peers
  await world.apart(async () => {
    await a.rows(
      "alter table stock add price int; insert into stock values ('tea', 1, 10), ('jam', 1, 20), ('oil', 1, 30)",
    )
    await b.rows("insert into stock values ('tea', 2)")
  })
  await world.expect(peers, 'select count(*) from lattice_conflicts', ['2'])
  world.broker.stop()
  await a.rows("delete from stock where sku = 'oil'")
  await world.sleep(1_000)
  await b.rows("insert into stock values ('rye', 3)")
  for (const peer of peers) {
    peer.crash()
    saveFixture(name, `streams-${peer.name}`, readSimDisk(peer.disk))
  }
})()
