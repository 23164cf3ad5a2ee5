/** The example of examples/delivery: five models in one transaction and one join. */
import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { test } from 'node:test'
import { placeOrder, recordTemperature, setUp, statusOfOrders } from '../../examples/delivery/delivery.ts'
import { type Client, open } from '../../src/client/index.ts'
import { startNode } from '../cluster/node-process.ts'

const request = { item: 'salmon', longitude: 5.4, latitude: 60.3, celsius: 2 }

async function exercise(db: Client): Promise<void> {
  await setUp(db)
  assert.equal((await placeOrder(db, { ...request, _id: 'a', count: 4 })).km, 465)
  await recordTemperature(db, 'a', 6.5)
  await assert.rejects(placeOrder(db, { ...request, _id: 'b', count: 7 }), /sold out/)
  await assert.rejects(placeOrder(db, { ...request, _id: 'c', count: 0 }), /\/count/)
  assert.deepEqual(await db.sql`select distinct parcel from readings`, [{ parcel: 'a' }])
  assert.deepEqual(await statusOfOrders(db), [
    { order: 'a', depot: 'Bergen', inStock: 6, warmest: 6.5, roads: 2, directKm: 306 },
  ])
}

test('embedded', async () => {
  await using db = await open(':memory:')
  await exercise(db)
})

test('over the wire', async () => {
  const data = mkdtempSync(join(tmpdir(), 'lattice-delivery-'))
  const node = await startNode(data)
  try {
    await using db = await open(node.url)
    await exercise(db)
  } finally {
    await node.end()
    rmSync(data, { recursive: true })
  }
})

test('its program prints both orders', () => {
  const output = execFileSync(process.execPath, [join(import.meta.dirname, '../../examples/delivery/main.ts')])
  assert.match(output.toString(), /A1.*Bergen.*\n.*A2.*Stavanger/)
})
