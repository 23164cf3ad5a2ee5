/** The failures that every ORM's transactions must survive, or report with a SQLSTATE on a pool that still works. */
import assert from 'node:assert/strict'
import type { TestContext } from 'node:test'
import type pg from 'pg'
import { createPool } from '../../src/client/pg.ts'
import { startGateways } from './two-gateways.ts'

type Run = (text: string) => Promise<unknown[]>
type Transact = (body: (run: Run) => Promise<unknown>) => Promise<unknown>
type Thrown = { code: string; cause: { code: string } }

export async function checkTransactions(
  t: TestContext,
  ormOn: (pool: pg.Pool) => Transact,
  codeOf: (error: Thrown) => string,
): Promise<void> {
  const { admin, client, crash, cuts, value, database } = await startGateways(
    t,
    `
    create role app login; alter role app set lattice.admission_timeout = 1; grant all on schema public to app; set role app;
    create table purchase (id serial primary key, ref uuid default gen_random_uuid(), at timestamptz default now());
    create table stock as select 0 as n; reset role`,
  )
  const transact = ormOn(createPool(await client({ user: 'app' }), { max: 1 }))
  const buy = 'insert into purchase default values returning purchase::text as row'
  const told: unknown[] = []
  const checkout = async (): Promise<void> => {
    const rows = await transact(async (run) => [...(await run(buy)), ...(await run('update stock set n = n + 1'))])
    told.push(...(rows as unknown[]))
  }
  const fails = async (code: string, body: Parameters<Transact>[0]): Promise<void> => {
    assert.equal(await transact(body).then(() => 'no error', codeOf), code)
    await checkout()
  }
  for (const tag of ['BEGIN', 'INSERT 0', 'UPDATE 1', 'COMMIT']) {
    cuts.response.push(tag)
    await checkout()
  }
  for (const text of ['insert into', 'update stock']) {
    cuts.request.push(text)
    await checkout()
  }
  assert.deepEqual(cuts, { request: [], response: [] })
  await fails('40001', async (run) => {
    await run('select n from stock')
    await admin.query('update stock set n = n + 100')
    await crash()
    await run(buy)
  })
  for (const [code, lock] of [
    ['40001', 'xact_lock(1)'],
    ['08003', 'lock(2)'],
  ])
    await fails(code, async (run) => {
      await run(`select pg_try_advisory_${lock}`)
      await run(buy)
      await crash()
    })
  const { scheduler } = database.io
  const queues = t.mock.method(scheduler, 'mustQueue', () => true)
  const admits = t.mock.method(scheduler, 'admit', () => () => {
    for (const { mock } of [queues, admits]) mock.restore()
  })
  await fails('53000', (run) => run(buy))
  assert.deepEqual(await admin.sql`select purchase::text as row from purchase order by id`, told)
  assert.equal(await value('select n from stock'), 100 + told.length)
}
