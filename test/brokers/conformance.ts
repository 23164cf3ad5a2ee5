/** The contract of src/io/broker.ts as checks that every implementation passes. A check that hangs fails by timeout. */
import assert from 'node:assert/strict'
import { DbError } from '../../src/base/index.ts'
import type { Broker, BrokerMessage, Subscription, Topic } from '../../src/io/index.ts'

export interface Subject {
  /** Connections of one check share their topics, which are empty at its start. The runner closes them. */
  connect(): Promise<Broker>
  purge(): Promise<void>
  deleteTopics(): Promise<void>
  kill(): Promise<void>
  restart(): Promise<void>
}

const retentionMs = 3_600_000
const failure = { name: 'DbError', code: 'connection_failure' }

export const encode = (...texts: string[]) => texts.map((text) => new TextEncoder().encode(text))
export const decode = (messages: readonly BrokerMessage[]) => messages.map(({ bytes }) => Buffer.from(bytes).toString())
const numbered = (prefix: string, count: number) => Array.from({ length: count }, (_, i) => `${prefix}${i}`)
const open = async (subject: Subject, name = 'changes') => (await subject.connect()).topic(name, retentionMs)

export async function take(subscription: Subscription, count: number): Promise<BrokerMessage[]> {
  const messages: BrokerMessage[] = []
  while (messages.length < count) {
    const batch = await subscription.next()
    assert.ok(batch.length > 0, 'next returns at least one message')
    messages.push(...batch)
  }
  for (let i = 1; i < messages.length; i++) assert.ok(messages[i].offset > messages[i - 1].offset, 'offsets increase')
  return messages
}

async function expectMessages(topic: Topic, after: number | 'first', texts: string[]): Promise<BrokerMessage[]> {
  const subscription = await topic.subscribe(after)
  const messages = await take(subscription, texts.length)
  subscription.close()
  assert.deepEqual(decode(messages), texts)
  return messages
}

/** Returns the offset of the last message. */
async function fill(topic: Topic, texts: string[]): Promise<number> {
  await topic.publish(encode(...texts))
  return (await expectMessages(topic, 'first', texts))[texts.length - 1].offset
}

/** Resolves to undefined for a `DbError`. */
function orFailure<T>(call: Promise<T>): Promise<T | undefined> {
  return call.catch((error) => void assert.ok(error instanceof DbError, error))
}

/** A broker may still be applying a deletion or recovering its log: callers reconnect. */
async function reopen(subject: Subject, texts: string[]): Promise<Topic> {
  for (let attempt = 1; ; attempt++) {
    try {
      const topic = await open(subject)
      await topic.publish(encode(...texts))
      return topic
    } catch (error) {
      if (attempt === 500) throw error
    }
  }
}

async function survivesRemoval(subject: Subject, remove: () => Promise<void>): Promise<void> {
  const publisher = await open(subject)
  const last = await fill(publisher, numbered('old', 20))
  const waiting = orFailure((await (await open(subject)).subscribe('next')).next())
  await remove()
  const topic = await reopen(subject, ['new'])
  const delivered = await waiting
  if (delivered !== undefined) assert.deepEqual(decode(delivered), ['new'])
  await expectMessages(topic, last, ['new'])
  await expectMessages(topic, 'first', ['new'])
  const acknowledged = await orFailure(publisher.publish(encode('late')).then(() => true))
  if (acknowledged) await expectMessages(topic, 'first', ['new', 'late'])
}

export const checks = {
  async 'messages arrive once, in order and unchanged'(subject) {
    const topic = await open(subject)
    const sent = [new Uint8Array(0), Uint8Array.of(9, 0, 255, 9).subarray(1, 3), ...encode(...numbered('m', 2500))]
    await topic.publish([])
    await Promise.all([topic.publish(sent.slice(0, 1500)), topic.publish(sent.slice(1500))])
    const received = await take(await (await open(subject)).subscribe('first'), sent.length)
    assert.deepEqual(
      received.map(({ bytes }) => new Uint8Array(bytes)),
      sent,
    )
  },

  async 'subscribers see concurrent publishers in one order'(subject) {
    const topics = await Promise.all([open(subject), open(subject), open(subject)])
    const subscriptions = await Promise.all(topics.map((topic) => topic.subscribe('first')))
    await Promise.all(
      topics.map(async (topic, at) => {
        for (const text of numbered(`${at}:`, 20)) await topic.publish(encode(text))
      }),
    )
    const [log, ...others] = await Promise.all(subscriptions.map(async (one) => decode(await take(one, 60))))
    assert.deepEqual(others, [log, log])
    for (const at of topics.keys())
      assert.deepEqual(
        log.filter((text) => text[0] === `${at}`),
        numbered(`${at}:`, 20),
      )
  },

  async 'topics are separate'(subject) {
    const broker = await subject.connect()
    await fill(await broker.topic('changes', retentionMs), ['a'])
    await fill(await broker.topic('peers', retentionMs), ['b'])
    await expectMessages(await broker.topic('changes', 2 * retentionMs), 'first', ['a'])
  },

  async 'a subscription resumes after an offset'(subject) {
    const topic = await open(subject)
    await topic.publish(encode('a', 'b', 'c'))
    const [a, , c] = await expectMessages(topic, 'first', ['a', 'b', 'c'])
    const atEnd = await topic.subscribe(c.offset)
    await expectMessages(topic, a.offset, ['b', 'c'])
    await topic.publish(encode('d'))
    assert.deepEqual(decode(await atEnd.next()), ['d'])
  },

  async 'next skips earlier messages only'(subject) {
    const topic = await open(subject)
    await fill(topic, ['old'])
    const subscription = await topic.subscribe('next')
    await topic.publish(encode('new'))
    assert.deepEqual(decode(await subscription.next()), ['new'])
  },

  async 'an offset beyond the end means first'(subject) {
    const topic = await open(subject)
    const early = await topic.subscribe(1000)
    const last = await fill(topic, ['a', 'b'])
    await expectMessages(topic, last + 1, ['a', 'b'])
    await expectMessages(topic, 2 ** 40, ['a', 'b'])
    assert.deepEqual(decode(await take(early, 2)), ['a', 'b'])
  },

  async 'the message limit is exact'(subject) {
    const topic = await open(subject)
    const largest = 'x'.repeat(topic.maxMessageBytes)
    await assert.rejects(topic.publish(encode('lost', `${largest}x`)), { code: 'program_limit_exceeded' })
    await fill(topic, [largest, 'small', largest])
  },

  async 'a backlog arrives in bounded batches'(subject) {
    const topic = await open(subject)
    const subscription = await topic.subscribe('first')
    const count = 96
    await topic.publish(Array.from({ length: count }, (_, i) => new Uint8Array(256 << 10).fill(i)))
    for (let seen = 0; seen < count;) {
      const batch = await subscription.next()
      assert.ok(batch.length <= 32, `${batch.length} messages of 256 KiB were buffered`)
      for (const { bytes } of batch) assert.deepEqual([bytes.length, bytes.at(-1)], [256 << 10, seen++])
    }
  },

  async 'close rejects pending and later calls'(subject) {
    const broker = await subject.connect()
    const topic = await broker.topic('changes', retentionMs)
    const [one, other] = [await topic.subscribe('next'), await topic.subscribe('next')]
    const first = assert.rejects(one.next(), failure)
    one.close()
    await first
    await topic.publish(encode('a'))
    assert.deepEqual(decode(await other.next()), ['a'])
    await Promise.all([assert.rejects(other.next(), failure), broker.close()])
    await assert.rejects(topic.publish(encode('b')), failure)
    await broker.close()
  },

  'a purge fails or continues live clients': (subject) => survivesRemoval(subject, subject.purge),

  'a deletion fails or continues live clients': (subject) => survivesRemoval(subject, subject.deleteTopics),

  async 'a kill fails calls and keeps acknowledged messages'(subject) {
    const topic = await open(subject)
    const last = await fill(topic, ['a', 'b'])
    const waiting = assert.rejects((await topic.subscribe('next')).next(), failure)
    await subject.kill()
    try {
      await waiting
      await assert.rejects(topic.publish(encode('lost')), failure)
      await assert.rejects(subject.connect(), failure)
    } finally {
      await subject.restart()
    }
    const reopened = await reopen(subject, ['c'])
    await expectMessages(reopened, 'first', ['a', 'b', 'c'])
    await expectMessages(reopened, last, ['c'])
  },
} satisfies Record<string, (subject: Subject) => Promise<void>>
