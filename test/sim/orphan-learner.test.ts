/** A leader adds a learner and is deposed before the change commits, so no later leader knows the learner. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { RoutePublisher } from '../../src/replication/index.ts'
import { type SimNode, SimNodes } from './swarm/sim-nodes.ts'

const replicaOf = (node: SimNode) => [...node.opened!.opened.host.replicas.values()].at(0)

function orphanIsRemoved(): Promise<boolean | undefined> {
  const cluster = new SimNodes('1', { count: 4 })
  return cluster.world.run(async () => {
    await cluster.start()
    await cluster.sleep(1_000)
    const leader = cluster.nodes.find((node) => replicaOf(node)?.serving)!
    const spare = cluster.nodes.find((node) => replicaOf(node) === undefined)!
    const followers = cluster.nodes.filter((node) => node !== leader && node !== spare)
    // A move to the spare node would replace the orphan.
    await leader.client!.query('alter system set lattice.auto_rebalance = off')
    await leader.client!.query('create table t (n int)')
    for (const { host } of followers) cluster.world.internet.cut(leader.host, host)
    // Uncommitted entries put the learner's index above the first index of the next term.
    const lost = [1, 2, 3].map(() => leader.client!.query('insert into t values (0)'))
    await cluster.sleep(20)
    const partition = replicaOf(leader)!.partition.id
    void Promise.allSettled([
      ...lost,
      leader.opened!.opened.controller.changes.run({ kind: 'replicas', partition, add: spare.id }),
    ])
    await cluster.sleep(3_000)
    assert.ok(replicaOf(spare))
    cluster.world.internet.heal()
    for (let i = 0; i < 5; i++) await followers[0].client!.query('insert into t values (1)')
    return cluster.until(() => replicaOf(spare) === undefined, 11_000)
  })
}

test('a learner whose addition never committed removes itself', async () => {
  assert.equal(await orphanIsRemoved(), true)
})

test('planted bug: leaders do not republish their routes', async (t) => {
  t.mock.method(RoutePublisher.prototype, 'publishProgress', () => {})
  assert.equal(await orphanIsRemoved(), false)
})
