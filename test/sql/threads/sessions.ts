/** Clients for the tests of worker threads. */
import type { TestContext } from 'node:test'
import pg from 'pg'
import { open } from '../../../src/client/index.ts'
import type { ThreadPool } from '../../../src/node/threads/thread-pool.ts'
import { until } from '../../wait.ts'

export async function connectTo(t: TestContext, url: string, pool: ThreadPool) {
  const client = new pg.Client(url)
  client.on('error', () => {})
  await client.connect()
  t.after(() => client.end())
  const rows = async (text: string, ...values: unknown[]) =>
    (await client.query({ text, values, rowMode: 'array' })).rows
  const value = async (text: string, ...values: unknown[]) => (await rows(text, ...values))[0]?.[0]
  const { processID: pid } = client as unknown as { processID: number }
  return {
    client,
    rows,
    value,
    pid,
    /** Repeats a query until it returns true. */
    async until(text: string): Promise<void> {
      await until(text, 120_000, async () => (await value(text)) === true)
    },
    /** Returns how many requests workers have run since the last call. */
    async onWorkers(): Promise<number> {
      await value('select count(*) from pg_class')
      const { requests } = pool
      pool.requests = 0
      return requests
    },
  }
}

/** New statistics change the catalog on a timer, which sends any statement in flight back to the ordering thread. */
export async function stopAutomaticAnalyze(url: string): Promise<void> {
  await using db = await open(url)
  await db.query('alter system set autovacuum = off')
}

let tables = 0
export async function accounts(session: { value(text: string): Promise<unknown> }, count = 10): Promise<string> {
  const name = `account${++tables}`
  await session.value(`create table ${name} (id int primary key, balance int check (balance >= 0))`)
  await session.value(`insert into ${name} select generate_series(1, ${count}), 100`)
  return name
}
