import assert from 'node:assert/strict'
import { test } from 'node:test'
import { LeaseBalance } from './lease-balance.ts'

/** Balances 60 equally busy partitions until nothing moves, and returns the number of leases on each node. */
function leases(ratings, hosts = 'abc') {
  const nodes = ratings.map((cpuRating, i) => ({
    nodeId: i + 1,
    state: 'alive',
    host: hosts[i],
    locality: {},
    cpuRating,
  }))
  const busy = {
    replicas: [1, 2, 3],
    wanted: 3,
    load: 100,
    leaseLoad: 100,
    origins: [],
    partners: [],
    age: 60,
    spanAge: 60,
  }
  const partitions = Array.from({ length: 60 }, (_, id) => ({ ...busy, id, leader: 1 + (id % 3) }))
  const rules = { splitLoad: 0, relieves: true, movesReplicas: false, allows: () => true }
  for (let round = 0; round < 10; round++) {
    const actions = new LeaseBalance({ node: (id) => nodes[id - 1] }, nodes, partitions).balance(rules)
    if (actions.length === 0)
      return nodes.map(({ nodeId }) => partitions.filter(({ leader }) => leader === nodeId).length)
    for (const { partition, to } of actions) partitions[partition].leader = to
  }
  assert.fail('the leases keep moving')
}

test('hosts carry load by their CPU ratings, within the margin for overload', () => {
  assert.deepEqual(leases([400, 400, 800]), [16, 16, 28])
  assert.deepEqual(leases([100, 400, 400]), [7, 27, 26])
})

test('noise, missing ratings and the nodes of one host move nothing', () => {
  for (const counts of [leases([330, 400, 500]), leases([0, 400, 400]), leases([100, 400, 400], 'aab')])
    assert.deepEqual(counts, [20, 20, 20])
})
