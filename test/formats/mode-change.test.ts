/** A stored change of mode resumes, and stored indexes and deletions of event databases hold. */
import { test } from 'node:test'
import { Peer } from '../sim/stream/peer.ts'
import { scenario } from '../sql/stream/peers.ts'
import { fixtureNames, loadFixture, writeSimDisk } from './archive.ts'

for (const name of fixtureNames('mode-change'))
  test(
    `${name}: a change of mode, a local index and a deleted event database`,
    scenario(async (world) => {
      await world.sleep(60_000)
      const peer = new Peer(world, 'a', {})
      writeSimDisk(peer.disk, loadFixture(name, 'mode-change'))
      await peer.start()
      await world.expect(peer, "select state, attempts from lattice_jobs where kind = 'change mode'", ['succeeded 2'])
      await world.expect(peer, 'select count(*), sum(n) from t', ['100 100'])
      await world.expect(peer, 'select v from l where v = 2', ['2'])
      await world.expect(peer, "select lattice_drop_event_database('gone')", ['false'])
    }),
  )
