/** Writes a half-copied change of mode, a local table's index and a deleted event database: `node test/formats/mode-change-fixture.ts NAME`. */
import { setKnobs } from '../../src/base/index.ts'
import { scenario } from '../sql/stream/peers.ts'
import { readSimDisk, saveFixture } from './archive.ts'

setKnobs({ modeChangeRows: 2 })
await scenario(async (world) => {
  const peer = await world.start('a')
  await peer.rows('create table gone (v int) with (replication = local); insert into gone values (1)')
  await peer.rows('drop table gone')
  await peer.rows("select lattice_drop_event_database('gone')")
  await peer.rows(
    'create table l (old int) with (replication = local); create index on l (old); insert into l values (1), (2)',
  )
  await peer.rows(
    'alter table l rename old to v; create table t (id int primary key, n int); insert into t select generate_series(1, 100), 1',
  )
  await world.sleep(1000)
  peer.rows('alter table t set (replication = local, "merge.n" = counter)').catch(() => {})
  await world.until(
    async () => (await peer.rows('select 1 from lattice_jobs where rows_done > 5')).length > 0,
    10_000,
    1,
  )
  peer.crash()
  saveFixture(process.argv[2], 'mode-change', readSimDisk(peer.disk))
})()
