/** Writes column blocks of every encoding, and a log with segments of them: `node test/formats/column-blocks-fixture.ts next`. */
import { simCluster } from '../../src/testing/index.ts'
import { readSimDisk, recordDisks, saveFixture } from './archive.ts'
import { changes, loadRows, tables } from './column-blocks-rows.ts'

const { disks, onWorld } = recordDisks()
await using cluster = await simCluster({ nodes: 1, seed: 1, onWorld })
for (const statement of [...tables, ...changes, 'checkpoint', loadRows]) await cluster.connect(1).query(statement)
await cluster.crash(1)
saveFixture(process.argv[2], 'column-heaps', Object.fromEntries(disks.map((disk) => [disk.name, readSimDisk(disk)])))
