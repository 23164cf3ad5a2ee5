/** The simulated broker passes the conformance checks, and each planted fault fails the check that targets it. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { Broker, BrokerMessage, Subscription, Topic } from '../../src/io/index.ts'
import { SimulatedBroker, simIo } from '../../src/testing/index.ts'
import { checks, type Subject } from '../brokers/conformance.ts'

type CheckName = keyof typeof checks
type Plant = (subject: Subject, broker: SimulatedBroker) => void

function run(name: CheckName, plant?: Plant): Promise<void> {
  const solo = simIo(1)
  const broker = new SimulatedBroker(solo.world)
  const subject: Subject = {
    connect: broker.connector(solo.io).connect,
    purge: async () => broker.purge(),
    deleteTopics: async () => broker.loseTail(Number.POSITIVE_INFINITY),
    kill: async () => broker.stop(),
    restart: async () => broker.start(),
  }
  plant?.(subject, broker)
  return solo.run(() => checks[name](subject))
}

for (const name of Object.keys(checks) as CheckName[]) test(name, () => run(name))

function inBroker(change: (broker: Broker) => Partial<Broker>): Plant {
  return (subject) => {
    const { connect } = subject
    subject.connect = async () => {
      const broker = await connect()
      return { topic: broker.topic.bind(broker), close: () => broker.close(), ...change(broker) }
    }
  }
}

const inTopic = (change: (topic: Topic) => Partial<Topic>) =>
  inBroker((broker) => ({
    topic: (name, retentionMs) => broker.topic(name, retentionMs).then((topic) => ({ ...topic, ...change(topic) })),
  }))

const inSubscription = (change: (subscription: Subscription) => Partial<Subscription>) =>
  inTopic((topic) => ({ subscribe: (after) => topic.subscribe(after).then((one) => ({ ...one, ...change(one) })) }))

const startingAt = (map: (after: number | 'first' | 'next') => typeof after) =>
  inTopic((topic) => ({ subscribe: (after) => topic.subscribe(map(after)) }))

const hangOnFailure = inSubscription(({ next }) => ({ next: () => next().catch(() => new Promise<never>(() => {})) }))

const unboundedBuffer = inSubscription(({ next }) => ({
  async next() {
    const all: BrokerMessage[] = []
    while (all.length < 96) all.push(...(await next()))
    return all
  },
}))

const ordered = 'messages arrive once, in order and unchanged'
const killed = 'a kill fails calls and keeps acknowledged messages'
const plants: [fault: string, check: CheckName, plant: Plant][] = [
  ['duplicates', ordered, (_, broker) => Object.assign(broker, { duplicate: 0.01 })],
  ['loss', ordered, (_, broker) => Object.assign(broker, { loss: 0.01 })],
  [
    'reordering',
    'subscribers see concurrent publishers in one order',
    (_, broker) => Object.assign(broker, { reorder: 0.2 }),
  ],
  [
    'one log for all topics',
    'topics are separate',
    inBroker((broker) => ({ topic: (_, ms) => broker.topic('all', ms) })),
  ],
  [
    'an inclusive offset',
    'a subscription resumes after an offset',
    startingAt((at) => (typeof at === 'number' ? at - 1 : at)),
  ],
  ['next as first', 'next skips earlier messages only', startingAt((at) => (at === 'next' ? 'first' : at))],
  ['clamping to the end', 'an offset beyond the end means first', startingAt((at) => (Number(at) > 1 ? 'next' : at))],
  [
    'an overstated limit',
    'the message limit is exact',
    inTopic((topic) => ({ maxMessageBytes: topic.maxMessageBytes + 1 })),
  ],
  ['an unbounded buffer', 'a backlog arrives in bounded batches', unboundedBuffer],
  ['a close that does nothing', 'close rejects pending and later calls', inSubscription(() => ({ close() {} }))],
  ['a hang after a deletion', 'a deletion fails or continues live clients', hangOnFailure],
  ['a hang after a kill', killed, hangOnFailure],
  [
    'an acknowledgement before the write',
    killed,
    (subject, broker) => {
      subject.restart = async () => {
        broker.loseTail(1)
        broker.start()
      }
    },
  ],
]

const blocked = { message: /the run is blocked/ }
/** The other faults fail an assertion of their check. */
const symptoms: Record<string, object> = {
  loss: blocked,
  'clamping to the end': blocked,
  'an overstated limit': { message: /exceeds 1048576 bytes/ },
  'a close that does nothing': blocked,
  'a hang after a deletion': blocked,
  'a hang after a kill': blocked,
  'an acknowledgement before the write': blocked,
}

for (const [fault, check, plant] of plants)
  test(`planted: ${fault}`, () => assert.rejects(run(check, plant), symptoms[fault] ?? { code: 'ERR_ASSERTION' }))
