import assert from 'node:assert/strict'
import { test } from 'node:test'
import { SimRandom } from '../../testing/index.ts'
import type { ReplicaSets, RingNode } from './ring.ts'
import { balance } from './ring-balance.ts'

const seed = process.env.RING_SEED ?? '1'

function nodesOf(count: number, zones = 1, weight = (_id: number) => 1): RingNode[] {
  return Array.from({ length: count }, (_, i) => ({
    id: i + 1,
    weight: weight(i + 1),
    locality: { zone: `z${i % zones}` },
  }))
}

const shareOf = (sets: ReplicaSets, id: number) => sets.filter((set) => set.includes(id)).length
const movesBetween = (from: ReplicaSets, to: ReplicaSets) =>
  to.flatMap((set, range) => set.filter((id) => !from[range].includes(id))).length

function checkShares(nodes: RingNode[], sets: ReplicaSets): void {
  const perWeight = sets.flat().length / nodes.reduce((sum, { weight }) => sum + weight, 0)
  for (const { id, weight } of nodes) {
    const [share, due] = [shareOf(sets, id), weight * perWeight]
    assert.ok(Math.abs(share - due) <= due / 10, `node ${id} of ${nodes.length} has ${share} ranges, not ${due}`)
  }
}

test(`shares are within 10 % of the capacities (RING_SEED=${seed})`, () => {
  const random = new SimRandom(seed)
  for (const count of [1, 2, 3, 4, 5, 7, 20, 100])
    for (const replicas of [1, 3, 5]) checkShares(nodesOf(count), balance(nodesOf(count), replicas, undefined))
  for (const count of [12, 30, 60]) {
    const nodes = nodesOf(count, 1, () => 1 + random.below(3))
    checkShares(nodes, balance(nodes, 3, undefined))
  }
})

test('a planted ring that ignores capacities is noticed', () => {
  const weighted = nodesOf(8, 1, (id) => 1 + (id % 2))
  assert.throws(() => checkShares(weighted, balance(nodesOf(8), 3, undefined)), assert.AssertionError)
})

test('the replicas of a range are in different zones, also after a second and third zone join', () => {
  const nodes = nodesOf(12, 3)
  let sets: ReplicaSets | undefined
  for (const zones of [1, 2, 3]) {
    sets = balance(
      nodes.filter((_, i) => i % 3 < zones),
      3,
      sets,
    )
    for (const set of sets) assert.equal(new Set(set.map((id) => (id - 1) % 3)).size, zones)
  }
  checkShares(nodes, sets!)
})

test('a join moves only the share of the new node, and a leave little more than that of the old one', () => {
  let sets = balance(nodesOf(3), 3, undefined)
  for (let count = 4; count <= 16; count++) {
    const next = balance(nodesOf(count), 3, sets)
    assert.equal(movesBetween(sets, next), shareOf(next, count))
    checkShares(nodesOf(count), (sets = next))
  }
  assert.deepEqual(balance(nodesOf(16), 3, sets), sets)
  for (let left = 1; left <= 13; left++) {
    const nodes = nodesOf(16).slice(left)
    const next = balance(nodes, 3, sets)
    assert.ok(movesBetween(sets, next) <= 1.1 * shareOf(sets, left))
    checkShares(nodes, (sets = next))
  }
})
