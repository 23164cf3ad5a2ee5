/** HISTORIES sets the number of generated histories, SEED draws others, and SHRINK=0 reports a failure as it was drawn. */
import assert from 'node:assert/strict'
import { after, test } from 'node:test'
import * as fc from 'fast-check'
import { type Client, type LiveOptions, open } from '../../../src/client/index.ts'
import { scaled } from '../../scale.ts'
import { histories, reached, runHistory, template } from './histories.ts'

const seed = Number(process.env.SEED ?? 1)
const numRuns = Number(process.env.HISTORIES ?? scaled(25, 500))
const origin = await open(':memory:')
await origin.script(template)
after(() => origin.close())

test('devices end equal to their queries, and each mutation is applied once or refused', async (t) => {
  t.diagnostic(`replay: SEED=${seed} HISTORIES=${numRuns} node --test test/clients/devices/histories.test.ts`)
  const property = fc.asyncProperty(histories, (steps) => runHistory(origin, steps))
  await fc.assert(property, { seed, numRuns, includeErrorInReport: true, endOnFailure: process.env.SHRINK === '0' })
  t.diagnostic(JSON.stringify(reached))
  for (const outcome of ['applied', 'constraint_violation', 'lost responses', 'lost commits'])
    assert.ok(reached[outcome] > 0, outcome)
})

/** Draws histories until one fails with that message. A planted bug has other symptoms too. */
async function requireCaught(wrap: (db: Client) => Client, message: RegExp): Promise<void> {
  for (const steps of await fc.sample(histories, { seed, numRuns: 100 }))
    if (
      await runHistory(origin, steps, wrap).then(
        () => false,
        (error: Error) => message.test(error.message),
      )
    )
      return
  assert.fail(`no history failed with ${message}`)
}

test('a planted doubled mutation is caught', async () => {
  // The server forgets what it has applied beyond the device's acknowledgement.
  const forgetful = (db: Client): Client => {
    const transaction: Client['transaction'] = (body, options) =>
      db.transaction((tx) => {
        const query = tx.query.bind(tx)
        tx.query = (text, values) => query(text.replace('greatest(d.decided, $3)', '$3'), values)
        return body(tx)
      }, options)
    return { transaction, live: db.live.bind(db) } as Client
  }
  await requireCaught(forgetful, /^doubled/)
})

test('a planted leak is caught', async () => {
  const roleless = (db: Client): Client => {
    const live = (text: string, values: unknown[], options: LiveOptions) =>
      db.live(text, values, { ...options, role: undefined })
    return { transaction: db.transaction.bind(db), live } as Client
  }
  await requireCaught(roleless, /^leak/)
})
