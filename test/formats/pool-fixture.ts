/** Writes the fixture of the pool: `node test/formats/pool-fixture.ts NAME`. */
import assert from 'node:assert/strict'
import { replacedBy, writeFence, writeReplaced } from '../../src/node/identity/fencing.ts'
import { simCluster } from '../../src/testing/index.ts'
import type { SimDisk } from '../../src/testing/sim-disk.ts'
import { readSimDisk, saveFixture } from './archive.ts'

const [name] = process.argv.slice(2)
assert.ok(name, 'usage: node test/formats/pool-fixture.ts NAME')
const disks: SimDisk[] = []
await using cluster = await simCluster({
  seed: 1,
  onWorld: (world) => {
    const create = world.disk.bind(world)
    world.disk = (host) => disks[disks.push(create(host)) - 1]
  },
})
const db = cluster.connect(1)
await db.query("alter system set statement_timeout = '45s'")
await db.script(`create table t (id int primary key, made int8 default lattice_id()) with (replicas = 3);
  insert into t select generate_series(1, 30)`)
await cluster.settle()
for (const id of [10, 20]) await cluster.splitAt('t', id)
await cluster.advance('3s')
const { controller, identifiers, supply, host } = cluster.opened(1).opened
const [a, b, c] = await cluster.partitionsOf('t')
const run = (work: Promise<unknown>) => Promise.all([work, cluster.advance('1s')])

// One merge is committed but not flushed, and another stops with its right side sealed.
for (const node of cluster.nodes) cluster.opened(node).opened.engine.flush = () => new Promise(() => {})
await run(controller.changes.run({ kind: 'merge', partition: a.id, right: b.id }))
const { ask } = controller.changes
controller.changes.ask = (node, change) =>
  change.kind === 'confirm' ? new Promise(() => {}) : ask.call(controller.changes, node, change)
void controller.changes.run({ kind: 'merge', partition: a.id, right: c.id })
await cluster.until(() => host.replicas.get(c.id)!.merge.sealed)
supply.maintain = async () => {}
await run(identifiers.beginDeposit(50_000))
await run(writeReplaced(host.io, '/data', [{ cluster: 'a'.repeat(32), lost: [{ host: 'lost', port: 7400 }] }]))
await run(writeFence(cluster.opened(3).opened.host.io, '/data', replacedBy('b'.repeat(32), 'c'.repeat(32))))
for (const node of cluster.nodes) await cluster.crash(node)
saveFixture(name, 'pool', Object.fromEntries(disks.map((disk) => [disk.name, readSimDisk(disk)])))
