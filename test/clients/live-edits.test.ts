/** A result passes from the node to a browser as edits. Every stage may merge some, and none keeps the rows. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { setImmediate as turn } from 'node:timers/promises'
import * as fc from 'fast-check'
import { applyEdits } from '../../src/client/live/edits.ts'
import { ForwardedQuery } from '../../src/client/live/forwarded-query.ts'
import { SharedSubscription } from '../../src/client/live/shared-subscription.ts'
import { BrowserRows, digestOf } from '../../src/client/web/browser-rows.ts'
import { decode } from '../../src/client/web/protocol.ts'
import { ResultStream } from '../../src/client/web/result-stream.ts'
import { SentResult } from '../../src/operations/live/sent-result.ts'

const header = '"strategy":"rerun","columns":[["v",25]]'
const result = fc.array(fc.constantFrom('a', 'b', 'two\nlines', '$d1', '', null, 'x'.repeat(9000)), { maxLength: 7 })
const step = fc.tuple(result, fc.constantFrom('nothing', 'map', 'read', 'failover', 'stale', 'join'))

function join(subscription: SharedSubscription) {
  const [rows, held] = [new BrowserRows(), { rows: [] as object[] }]
  const source = { start: (one) => void subscription.consumers.set(one, 'syncing'), stop: async () => {} }
  new ForwardedQuery(source, undefined, { show: (next) => rows.update(next), fail: assert.ifError, end() {} })
  subscription.endSync()
  return () => {
    const edits = rows.takeEdits()
    if (edits !== undefined) held.rows = applyEdits(held.rows, decode(edits), (row: object) => row)
    assert.equal(rows.digest, digestOf(held.rows))
    return held.rows
  }
}

test('browsers end with the newest result, whenever they join and read', () =>
  fc.assert(
    fc.asyncProperty(fc.array(step, { minLength: 1, maxLength: 20 }), async (steps) => {
      const subscription = new SharedSubscription('', [], [])
      const readers: (() => object[])[] = []
      let sent = new SentResult()
      for (const [i, [values, then]] of steps.entries()) {
        const json = sent.update(
          header,
          values.map((value) => JSON.stringify([value])),
        )
        if (json !== undefined) subscription.receive('0/1', JSON.parse(json))
        if (then === 'join' || i === 0) readers.push(join(subscription))
        if (then === 'stale') subscription.receive('0/1', JSON.parse(sent.repetition(true)))
        if (then === 'failover') {
          subscription.interrupt()
          sent = new SentResult()
        }
        if (then === 'map') await turn()
        if (then !== 'read' && i < steps.length - 1) continue
        await turn()
        for (const read of readers)
          assert.deepEqual(
            read(),
            values.map((v) => ({ v })),
          )
      }
    }),
    { seed: Number(process.env.SEED ?? 1), numRuns: 300 },
  ))

test('a plain iterator around a live query still reports staleness', async () => {
  const onStale = Promise.withResolvers<(isStale: boolean) => void>()
  const closed = Promise.withResolvers<void>()
  async function* results(listener) {
    onStale.resolve(listener)
    yield { rows: [{ v: 1 }] }
    await closed.promise
  }
  const open = (listener) => Object.assign(results(listener), { close: closed.resolve }) as never
  const stream = new ResultStream([{ name: 'q' }], (error) => assert.fail(String(error)))
  stream.follow([{ status: 'fulfilled', value: { digest: 'q', open } }])
  const reader = stream.body().getReader()
  await reader.read()
  const next = async () =>
    JSON.parse(
      Buffer.from((await reader.read()).value!)
        .toString()
        .slice('data: '.length),
    )
  const { rows, digest } = await next()
  assert.deepEqual(rows, [{ v: 1 }])
  ;(await onStale.promise)(true)
  assert.deepEqual(await next(), { query: 0, digest, stale: true })
  await stream.end()
})
