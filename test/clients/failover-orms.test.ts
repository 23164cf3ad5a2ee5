/** What the callers of ORMs on `createPool` receive when a connection is lost, and the options of node-postgres. */
import assert from 'node:assert/strict'
import { Socket } from 'node:net'
import { test } from 'node:test'
import { drizzle } from 'drizzle-orm/node-postgres'
import knex from 'knex'
import { Kysely, PostgresDialect, sql } from 'kysely'
import { createPool } from '../../src/client/pg.ts'
import { until } from '../wait.ts'
import { checkTransactions } from './orm-failover.ts'
import { startGateways } from './two-gateways.ts'

test('Drizzle', (t) =>
  checkTransactions(
    t,
    (pool) => (body) => drizzle(pool).transaction((tx) => body(async (text) => (await tx.execute(text)).rows)),
    (error) => error.cause.code,
  ))

test('Drizzle, in a nested transaction', (t) =>
  checkTransactions(
    t,
    (pool) => (body) =>
      drizzle(pool).transaction((outer) =>
        outer.transaction((tx) => body(async (text) => (await tx.execute(text)).rows)),
      ),
    (error) => error.cause.code,
  ))

test('Kysely', (t) =>
  checkTransactions(
    t,
    (pool) => {
      const db = new Kysely({ dialect: new PostgresDialect({ pool }) })
      return (body) => db.transaction().execute((tx) => body(async (text) => (await sql.raw(text).execute(tx)).rows))
    },
    (error) => error.code,
  ))

test('Knex', (t) =>
  checkTransactions(
    t,
    (pool) => {
      const db = knex({ client: 'pg', connectionPool: pool })
      return (body) => db.transaction((tx) => body(async (text) => (await tx.raw(text)).rows))
    },
    (error) => error.code,
  ))

test("Knex's timeout cancels its own statement after a move", async (t) => {
  const { admin, client, crash, value } = await startGateways(t, 'create table t (n int)')
  const pool = createPool(await client(), { max: 1 })
  const db = knex({ client: 'pg', connectionPool: pool })
  db.client.connectionSettings = pool.options
  await db.raw('select')
  await crash()
  const connection = await db.client.acquireConnection()
  const slow = assert.rejects(connection.query('insert into t select 1 from pg_sleep(600)'), { code: '57014' })
  await until(
    'the statement',
    30_000,
    async () =>
      (await value("select count(*) from pg_stat_activity where query like 'insert%' and state = 'active'")) === 1,
  )
  await db.client.cancelQuery(connection)
  await slow
  assert.deepEqual(await admin.sql`table t`, [])
})

test('each connection asks the password function, and has the keepalive options', async (t) => {
  const { client, crash } = await startGateways(t)
  const logins: Record<string, unknown>[] = []
  const password = (login: Record<string, unknown>) => String(logins.push(login))
  const pool = createPool(await client(), {
    password: password as () => string,
    keepAlive: true,
    keepAliveInitialDelayMillis: 20_000,
  })
  const connects = t.mock.method(Socket.prototype, 'connect')
  await pool.query('select')
  await crash()
  await pool.query('select')
  assert.deepEqual(
    logins.map(({ user, database, host }) => `${user}@${host}/${database}`),
    Array(2).fill('lattice@127.0.0.1/lattice'),
  )
  const delays = connects.mock.calls.map(
    (call) => (call.arguments.flat()[0] as { keepAliveInitialDelay?: number }).keepAliveInitialDelay,
  )
  assert.deepEqual(delays.filter(Boolean), [20_000, 20_000])
})
