import assert from 'node:assert/strict'
import { test } from 'node:test'
import { leaseMicros, NodeLiveness } from './liveness.ts'

function livenessOf(self, time, fresh) {
  const now = () => time.micros
  const clock = { last: 0, aheadMicros: 0, next: now }
  const guard = { trusted: true, groupClock: 0, resetMicros: 0, wallMicros: now, record() {} }
  const disk = { durable: () => 0, full: () => false }
  return new NodeLiveness({ self, incarnation: 1, life: 1, clock, guard, wall: now, now, fresh, ...disk })
}

test('a promise lasts for as long as the leader counts on it', () => {
  const time = { micros: 1 }
  const [leader, follower] = [1, 2].map((node) => livenessOf(node, time, true))
  const ignore = () => {}
  for (let heartbeat = leader.heartbeat(2); heartbeat !== undefined;)
    heartbeat = leader.receive(2, follower.receive(1, heartbeat, ignore), ignore)
  assert.ok(leader.supportedBy(2))
  for (; leader.supportedBy(2); time.micros += 1000) assert.ok(follower.supporting(1))
})

test('a restarted node votes only after its forgotten promises have expired', () => {
  const time = { micros: 0 }
  const restarted = livenessOf(1, time, false)
  time.micros = leaseMicros - 1
  assert.equal(restarted.mayVote(), false)
  time.micros++
  assert.equal(restarted.mayVote(), true)
})
