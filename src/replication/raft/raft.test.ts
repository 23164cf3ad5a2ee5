import { strict as assert } from 'node:assert'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { scaled } from '../../../test/scale.ts'
import { type Configuration, entryData, type Message } from './index.ts'
import { Leadership } from './leadership.ts'
import { Network, Replica } from './network.harness.ts'
import { quorum } from './quorum.ts'
import { play } from './script.harness.ts'
import { Simulation, simulate } from './simulation.harness.ts'

const configuration: Configuration = { voters: [1, 2, 3], outgoing: [], learners: [] }
const data = (text: string) => ({ kind: entryData as 1, transactionId: 7, payload: Buffer.from(text) })

function settle(network: Network): void {
  for (let m = network.messages.shift(); m !== undefined; m = network.messages.shift()) network.deliver(m)
}

function group(): Network {
  const network = new Network()
  for (const id of configuration.voters) network.add(id, configuration)
  for (let i = 0; i < 10; i++) network.at(1).raft.tick()
  network.at(1).drive()
  settle(network)
  return network
}

test('three replicas elect, replicate and commit', () => {
  const network = group()
  const leader = network.at(1)
  assert.equal(leader.raft.role, 'leader')
  assert.equal(leader.raft.leaseHolds(), true)
  assert.equal(leader.raft.propose([data('x')]), 2)
  leader.drive()
  settle(network)
  for (const r of network.replicas.values()) {
    assert.deepEqual(r.applied.texts, ['x'])
    assert.equal(r.raft.quiet, true, String(r.raft))
  }
  assert.deepEqual(
    leader.raft.progress().map((p) => [p.replica, p.match, p.state]),
    [
      [2, 2, 'replicate'],
      [3, 2, 'replicate'],
    ],
  )
})

test('two followers that time out together do not split the vote', () => {
  const network = group()
  network.at(1).crash()
  for (const id of [2, 3]) {
    network.at(id).raft.campaign()
    network.at(id).drive()
  }
  settle(network)
  assert.deepEqual([network.at(2).raft.role, network.at(2).raft.term], ['leader', 2])
})

test('the election timeout is drawn when the leader is lost', () => {
  const network = group()
  const follower = network.at(2)
  follower.timeout = 3
  network.at(1).crash()
  for (let tick = 0; tick < 3; tick++) follower.raft.tick()
  assert.equal(follower.raft.role, 'precandidate')
})

test('only leaders take proposals, reads, changes and transfers', () => {
  const { raft } = group().at(2)
  assert.equal(raft.propose([data('x')]), undefined)
  assert.equal(raft.proposeConfiguration({ voters: [1], learners: [] }), undefined)
  assert.equal(raft.readIndex(1), false)
  assert.equal(raft.transferLeadership(3), false)
  assert.equal(raft.leaseHolds(), false)
  assert.deepEqual(raft.progress(), [])
})

test('reports about older terms and cancelled entries count for nothing', () => {
  const network = group()
  const leader = network.at(1)
  leader.fast = false
  network.at(3).crash()
  leader.raft.propose([data('x')])
  leader.drive()
  settle(network)
  assert.equal(leader.raft.commit, 1)
  leader.raft.durable(2, 0)
  leader.raft.durable(9, 1)
  assert.equal(leader.raft.commit, 1)
  leader.raft.durable(2, 1)
  assert.equal(leader.raft.commit, 2)
})

test('entries that must be loaded are sent once they are', () => {
  const network = group()
  const leader = network.at(1)
  network.at(3).crash()
  leader.raft.propose([data('a'), data('b')])
  leader.drive()
  settle(network)
  const entries = leader.log.entries
  leader.log.entries = () => undefined
  network.at(3).start()
  leader.drive()
  settle(network)
  assert.equal(network.at(3).raft.lastIndex, 1)
  assert.equal(leader.raft.quiet, false)
  leader.log.entries = entries
  leader.raft.loaded()
  leader.drive()
  settle(network)
  assert.equal(network.at(3).raft.commit, 3)
  assert.equal(leader.raft.quiet, true)
})

test('a leader whose replica is gone for good is waited for no more', () => {
  const network = group()
  const { raft } = network.at(2)
  assert.equal(raft.quiet, true)
  raft.reportGone(1)
  assert.equal(raft.leader, 0)
  assert.equal(raft.quiet, false)
})

test('an exclusive lease ends when support lapsed and began anew, until an append is acknowledged after that', () => {
  const network = group()
  const leader = network.at(1)
  assert.equal(leader.raft.leaseHolds(), true)
  leader.raft.peerRestarted(2)
  leader.raft.peerRestarted(3)
  assert.equal(leader.raft.leaseHolds(), false)
  // An acknowledgement that was under way already is of an earlier round.
  leader.raft.step({
    type: 2,
    from: 2,
    to: 1,
    term: 1,
    index: 1,
    reject: false,
    hintIndex: 0,
    hintTerm: 0,
    commit: 1,
    round: 1,
  })
  assert.equal(leader.raft.leaseHolds(), false)
  leader.drive()
  settle(network)
  assert.equal(leader.raft.leaseHolds(), true)
})

// ---- random runs ----

const runs = scaled(60, 300)
const first = Number(process.env.RAFT_SEED ?? 1)

test(`random runs keep the properties of figure 3 and end whole and quiet (seeds from ${first})`, () => {
  const last = process.env.RAFT_SEED === undefined ? first + runs - 1 : first
  for (let seed = first; seed <= last; seed++) {
    try {
      simulate(seed)
    } catch (error) {
      const replay = `RAFT_SEED=${seed} node --test src/replication/raft/raft.test.ts`
      throw new Error(`seed ${seed}: ${(error as Error).message}\nreplay: ${replay}`, { cause: error })
    }
  }
})

test('a seed gives one run', () => {
  const trace = (seed: number) => {
    const simulation = new Simulation(seed)
    const messages: Message[] = []
    const { sending } = simulation.network
    simulation.network.sending = (m) => {
      sending(m)
      messages.push(m)
    }
    simulation.run(600)
    return JSON.stringify(messages)
  }
  for (const seed of [1, 2, 3]) assert.equal(trace(seed), trace(seed))
  assert.notEqual(trace(1), trace(2))
})

// ---- planted bugs: the checks above can fail ----

/** The first error that runs from seed 1 on come upon. */
function caught(seeds: number): string {
  for (let seed = 1; seed <= seeds; seed++)
    try {
      simulate(seed)
    } catch (error) {
      return (error as Error).message
    }
  return `nothing in ${seeds} runs`
}

test('a majority that is too small is caught', () => {
  const { majority } = quorum
  quorum.majority = (count) => Math.max(1, count >> 1)
  try {
    assert.match(caught(50), /election safety|leader completeness|one leader a term|lease|state machine safety/)
  } finally {
    quorum.majority = majority
  }
})

test('a vote that a restart forgets is caught', () => {
  const { start } = Replica.prototype
  Replica.prototype.start = function (this: Replica): void {
    this.disk.hardState = { ...this.disk.hardState, vote: 0 }
    start.call(this)
  }
  try {
    assert.match(caught(4000), /election safety|one leader a term/)
  } finally {
    Replica.prototype.start = start
  }
})

test('acknowledging before the sync is caught', () => {
  const { drive } = Replica.prototype
  Replica.prototype.drive = function (this: Replica): void {
    drive.call(this)
    for (const item of this.queue) {
      for (const m of item.ready.afterDurable) this.network.send(m)
      item.ready = { ...item.ready, afterDurable: [] }
    }
  }
  try {
    assert.notEqual(caught(200), 'nothing in 200 runs')
  } finally {
    Replica.prototype.drive = drive
  }
})

test('committing an entry of an older term by counting replicas loses it, as in figure 8, and is caught', () => {
  const script = readFileSync(join(import.meta.dirname, 'golden/figure-8.golden'), 'utf8')
  assert.match(play(script), /3\/3 no-op 4\/5 no-op|3\/3 no-op, 4\/5 no-op/)
  const { countable } = Leadership.prototype
  Leadership.prototype.countable = () => true
  try {
    assert.throws(() => play(script), /a leader has every committed entry|a committed entry is never overwritten/)
  } finally {
    Leadership.prototype.countable = countable
  }
})

test('promises of before a lapse that still count are caught', () => {
  const network = group()
  const { restarted } = Leadership.prototype
  Leadership.prototype.restarted = () => {}
  try {
    // The old leader is cut off, another is elected, and support is given to the old one's node again before it hears.
    network.cuts.add('1-2').add('1-3')
    for (let i = 0; i < 10; i++) network.at(2).raft.tick()
    network.at(2).drive()
    settle(network)
    assert.equal(network.at(2).raft.role, 'leader')
    network.cuts.clear()
    for (const other of [2, 3]) network.at(1).raft.peerRestarted(other)
    assert.equal(network.at(1).raft.leaseHolds(), true, 'the bug: two leases')
    Leadership.prototype.restarted = restarted
    for (const other of [2, 3]) network.at(1).raft.peerRestarted(other)
    assert.equal(network.at(1).raft.leaseHolds(), false)
  } finally {
    Leadership.prototype.restarted = restarted
  }
})
