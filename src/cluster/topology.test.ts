import { strict as assert } from 'node:assert'
import { test } from 'node:test'
import { angleAt, inferRegions, orderRelays, SettledRegions } from './topology.ts'

const at = (x: number, y: number) => ({ x, y, z: 0, height: 0, error: 0 })

test('the angle between two hosts follows from three distances', () => {
  const angles = [at(5, 0), at(30, 30), at(0, 40), at(-10, 0)].map((b) => angleAt(at(0, 0), at(30, 0), b))
  assert.deepEqual(angles.map(Math.round), [0, 45, 90, 180])
})

test('a chain of short round trips is one region, named by its lowest node', () => {
  const places = new Map([
    [5, at(0, 0)],
    [2, at(15, 0)],
    [9, at(30, 0)],
    [7, at(100, 0)],
    [3, at(100, 1)],
  ])
  assert.deepEqual(Object.fromEntries(inferRegions(places)), { 2: 2, 5: 2, 9: 2, 3: 3, 7: 3 })
})

test('relays toward the target come first, then those behind, then those without coordinates', () => {
  const places = new Map([
    [1, at(0, 0)],
    [2, at(100, 0)],
    [4, at(-25, 0)],
    [5, at(50, 90)],
    [6, at(50, 5)],
  ])
  assert.deepEqual(
    orderRelays(1, 2, [3, 4, 5, 6], (node) => places.get(node)),
    [6, 5, 4, 3],
  )
})

test('a node changes its region only after three seconds elsewhere', () => {
  const settled = new SettledRegions()
  const seen = [5, 6, 5, 6, 6, 6, 6].map((region, second) =>
    settled.update(new Map([[6, region]]), second * 1e6).get(6),
  )
  assert.deepEqual(seen, [5, 5, 5, 5, 5, 6, 6])
})

test('a node just beyond the limit leaves its region later than a distant one', () => {
  const leavesAfter = (ms: number) => {
    const settled = new SettledRegions()
    for (let second = 0; second < 60; second++) {
      const points = new Map([0, second && ms].map((x, i) => [i + 1, { x, y: 0, z: 0, height: 0.01, error: 1 }]))
      if (settled.update(inferRegions(points), second * 1e6, points).get(2) === 2) return second
    }
    return undefined
  }
  assert.deepEqual([19, 21, 70].map(leavesAfter), [undefined, 12, 3])
})
