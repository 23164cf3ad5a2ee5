import assert from 'node:assert/strict'
import { test } from 'node:test'
import { queryObjects } from 'node:v8'
import type { Client } from '../client.ts'
import { EmbeddedChannel } from '../connection/embedded-channel.ts'
import { open } from '../open/open.ts'

async function lose(db: Client): Promise<void> {
  const subscription = await db.listen('lost')
  const [{ pid }] = await db.sql<{ pid: number }>`select max(pid) as pid from pg_stat_activity`
  await db.query('select pg_terminate_backend($1)', [pid])
  await assert.rejects(subscription[Symbol.asyncIterator]().next(), { code: 'admin_shutdown' })
}

test('a client lets go of subscriptions that are over, and their sessions', async () => {
  await using db = await open(':memory:')
  await db.query('select 1')
  const sessions = () => queryObjects(EmbeddedChannel, { format: 'count' })
  const before = sessions()
  for (let i = 0; i < 5; i++) await (await db.listen('closed')).close()
  for (let i = 0; i < 5; i++) await lose(db)
  // The last one may be in a register yet.
  await new Promise((resolve) => setImmediate(resolve))
  assert.ok(sessions() <= before + 1)
})
