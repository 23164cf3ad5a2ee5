/** A rolling upgrade from this release to a simulated next one, which supports one more cluster version. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { formats } from '../../src/base/index.ts'
import { type OpenedCluster, openCluster } from '../../src/node/cluster/cluster.ts'
import { NodeSqlCluster } from '../../src/node/cluster/sql-cluster.ts'
import { bookedNodes } from '../../src/node/pool/node-ids.ts'
import { sizes } from '../../src/testing/sim-node.ts'
import { SimWorld } from '../../src/testing/sim-world.ts'

const old = formats.cluster.current
const next = old + 1

test('the cluster version advances when an operator finalizes, persists, and excludes older nodes', async () => {
  const world = new SimWorld(1)
  const disks = [1, 2, 3, 4].map((node) => world.disk(`h${node}`))
  const nodes: OpenedCluster[] = []
  const finalizers: NodeSqlCluster[] = []
  const start = async (node: number, current: number): Promise<void> => {
    const disk = disks[node - 1]
    disk.mounted?.crash()
    const host = disk.name
    nodes[node - 1] = await openCluster({
      ...sizes,
      io: world.node(disk, host),
      directory: '/data',
      peer: { host, port: 7400 },
      pg: { host, port: 7432 },
      httpPort: 7480,
      seeds: node === 1 ? [] : [{ host: 'h1', port: 7400 }],
      locality: {},
      insecure: true,
      clusterVersions: { oldest: old, current },
    })
    finalizers[node - 1] = new NodeSqlCluster(nodes[node - 1])
  }
  const expectVersion = async (version: number): Promise<void> => {
    await new Promise<void>((done) => world.schedule(15_000_000, done))
    for (const node of nodes) assert.equal(node.version.active, version)
    assert.deepEqual(await bookedNodes(nodes[0].store), [1, 2, 3])
  }
  await world.run(async () => {
    for (const node of [1, 2, 3]) await start(node, old)
    await expectVersion(old)
    for (const node of [1, 2]) {
      await start(node, next)
      await expectVersion(old)
    }
    await assert.rejects(finalizers[0].finalizeUpgrade(), /node 3 runs an earlier release/)
    disks[2].mounted?.crash()
    await expectVersion(old)
    await assert.rejects(finalizers[0].finalizeUpgrade(), /node 3 did not respond/)
    await start(3, next)
    await expectVersion(old)
    assert.equal(await finalizers[0].finalizeUpgrade(), next)
    await expectVersion(next)
    await assert.rejects(
      start(4, old),
      new RegExp(`cluster versions ${next} to ${next}, the connecting node ${old} to`),
    )
    for (const disk of disks) disk.mounted?.crash()
    await assert.rejects(start(2, old), new RegExp(`has format ${next}, not format ${old}`))
    await start(2, next)
    assert.equal(nodes[1].version.active, next)
  })
})
