/** Stored stream peers keep their identities, versions and logs, and go on replicating. */
import { test } from 'node:test'
import { Peer } from '../sim/stream/peer.ts'
import { scenario } from '../sql/stream/peers.ts'
import { fixtureNames, loadFixture, writeSimDisk } from './archive.ts'

for (const name of fixtureNames('streams-a'))
  test(
    `${name}: stream tables`,
    scenario(async (world) => {
      await world.sleep(60_000)
      const peers = ['a', 'b'].map((id) => new Peer(world, id, {}))
      for (const peer of peers) {
        writeSimDisk(peer.disk, loadFixture(name, `streams-${peer.name}`))
        await peer.start()
      }
      await peers[1].rows('alter table stock add price int')
      await world.expect(peers, 'select * from stock order by 1', ['jam 1 20', 'rye 3 null', 'tea 2 null'])
      await world.expect(peers, "select peer, data->'count' from lattice_conflicts", ['a 1', 'b 2'])
    }),
  )
