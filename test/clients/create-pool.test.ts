/** `createPool`: ORMs on embedded, remote and simulated databases. The generated Prisma client is in test/sdk. */
import assert from 'node:assert/strict'
import { after, before, describe, test } from 'node:test'
import { PrismaPg } from '@prisma/adapter-pg'
import { drizzle } from 'drizzle-orm/node-postgres'
import { integer, pgTable, text } from 'drizzle-orm/pg-core'
import knex from 'knex'
import { Kysely, PostgresDialect } from 'kysely'
import { type Client, open } from 'latticedb'
import { createPool } from 'latticedb/pg'
import { simCluster } from 'latticedb/testing'
import pg from 'pg'
import { startTestServer } from './server.ts'

const person = pgTable('person', { id: integer('id').primaryKey(), name: text('name') })
const ada = { id: 1, name: 'Ada' }
const grace = { id: 2, name: 'Grace' }
const undo = new Error('undo')

/** Each commits Ada, rolls Grace back, and returns what it then reads. */
const orms: Record<string, (pool: pg.Pool) => Promise<unknown>> = {
  async Drizzle(pool) {
    const orm = drizzle(pool)
    await orm.transaction((tx) => tx.insert(person).values(ada))
    const failing = orm.transaction(async (tx) => {
      await tx.insert(person).values(grace)
      assert.deepEqual(await orm.select().from(person), [ada])
      throw undo
    })
    await assert.rejects(failing, undo)
    return orm.select().from(person)
  },
  async Kysely(pool) {
    const orm = new Kysely<{ person: typeof ada }>({ dialect: new PostgresDialect({ pool }) })
    await orm.transaction().execute((tx) => tx.insertInto('person').values(ada).execute())
    const failing = orm.transaction().execute(async (tx) => {
      await tx.insertInto('person').values(grace).execute()
      throw undo
    })
    await assert.rejects(failing, undo)
    return orm.selectFrom('person').selectAll().execute()
  },
  async Knex(pool) {
    const orm = knex({ client: 'pg', connectionPool: pool })
    await orm.transaction((tx) => tx('person').insert(ada))
    const failing = orm.transaction(async (tx) => {
      await tx('person').insert(grace)
      throw undo
    })
    await assert.rejects(failing, undo)
    return orm('person').select()
  },
  async "Prisma's adapter"(pool) {
    const adapter = await new PrismaPg(pool).connect()
    const raw = (sql: string) => ({ sql, args: [], argTypes: [] })
    for (const [{ id, name }, end] of [
      [ada, 'commit'],
      [grace, 'rollback'],
    ] as const) {
      const tx = await adapter.startTransaction('SERIALIZABLE')
      await tx.executeRaw(raw(`insert into person values (${id}, '${name}')`))
      await tx.executeRaw(raw(end))
      await tx[end]()
    }
    const { rows } = await adapter.queryRaw(raw('select id, name from person'))
    return rows.map(([id, name]) => ({ id, name }))
  },
}

const targets: Record<string, () => Promise<[Client, AsyncDisposable]>> = {
  async embedded() {
    const db = await open(':memory:')
    return [db, db]
  },
  async remote() {
    const server = await startTestServer('orms')
    const db = await open(server.url)
    return [db, { [Symbol.asyncDispose]: () => db.close().then(server.close) }]
  },
  async simulated() {
    const cluster = await simCluster({ nodes: 3, seed: 1 })
    const leader = await cluster.leaderOf()
    return [cluster.connect(cluster.nodes.find((node) => node !== leader)!), cluster]
  },
}

for (const [target, start] of Object.entries(targets)) {
  describe(target, () => {
    let db: Client
    let owner: AsyncDisposable
    before(async () => {
      ;[db, owner] = await start()
      await db.query('create table person (id int primary key, name text)')
    })
    after(() => owner[Symbol.asyncDispose]())
    for (const [name, run] of Object.entries(orms)) {
      test(`${name} commits and rolls back`, async () => {
        await db.query('delete from person')
        const pool = createPool(db)
        assert.deepEqual(await run(pool), [ada])
        assert.deepEqual(await db.sql`select * from person`, [ada])
        await pool.end()
      })
    }
  })
}

test('large results and parameters, roles and notifications', async () => {
  await using db = await open(':memory:')
  await db.script('create table secret (); create role guest login')
  const pool = createPool(db)
  assert.ok(pool instanceof pg.Pool)
  assert.equal((await pool.query("select repeat('x', 100) from generate_series(1, 50000)")).rows.length, 50_000)
  assert.deepEqual((await pool.query('select length($1) n', ['x'.repeat(3_000_000)])).rows, [{ n: 3_000_000 }])
  await assert.rejects(createPool(db, { user: 'guest' }).query('select from secret'), { code: '42501' })
  await assert.rejects(createPool(db, { user: 'nobody' }).query('select'), { code: '28000' })
  const listener = await pool.connect()
  await listener.query('listen news')
  const heard = new Promise((resolve) => listener.once('notification', ({ payload }) => resolve(payload)))
  await db.query("notify news, 'hello'")
  assert.equal(await heard, 'hello')
  listener.release()
})

test('closing the database fails the calls of a pool that was not ended', async () => {
  const db = await open(':memory:')
  const pool = createPool(db)
  await Promise.all([pool.query('select'), pool.query('select')])
  const running = assert.rejects(pool.query('select pg_sleep(600)'))
  await db.close()
  await running
  await assert.rejects(pool.query('select'), /the database is closed/)
})

test('Drizzle on the client itself fails and names createPool', async () => {
  await using db = await open(':memory:')
  const query = drizzle({ client: db as never })
    .select()
    .from(person)
  await assert.rejects(query, (error: any) => /createPool/.test(error.cause.hint))
})

test('a remote pool skips a dead host, passes its options on, and ends with its client', async () => {
  const [server, dead] = [await startTestServer('pool'), await startTestServer('dead')]
  await dead.close()
  const db = await open(server.url.replace('@', `@${new URL(dead.url).host},`))
  const pool = createPool(db, { application_name: 'shop', statement_timeout: 50_000 })
  const settings = "select current_setting('application_name') a, current_setting('statement_timeout') b"
  assert.deepEqual((await pool.query(settings)).rows, [{ a: 'shop', b: '50s' }])
  assert.equal((await pool.query("select repeat('x', 100) from generate_series(1, 50000)")).rows.length, 50_000)
  assert.deepEqual((await pool.query('select length($1) n', ['x'.repeat(9_000_000)])).rows, [{ n: 9_000_000 }])
  await assert.rejects(createPool(db, { user: 'nobody' }).query('select'), { code: '28000' })
  await assert.rejects(db.fork(), { code: 'feature_not_supported' })
  assert.throws(() => createPool(Promise.resolve(db) as never), /needs a client/)
  const running = assert.rejects(pool.query('select pg_sleep(600)'))
  await db.close()
  await running
  await assert.rejects(pool.query('select'), /the client is closed/)
  await server.close()
})

test('a crash under a checked-out connection fails its transaction, and the pool goes on elsewhere', async () => {
  await using cluster = await simCluster({ nodes: 3 })
  const db = cluster.connect()
  await db.query('create table person (id int primary key, name text)')
  const orm = drizzle(createPool(db))
  const lost = orm.transaction(async (tx) => {
    await tx.insert(person).values(grace)
    const { rows } = await tx.execute('select pg_backend_pid() >> 20 as node')
    await cluster.crash(rows[0].node as number)
    await cluster.advance('3s')
  })
  await assert.rejects(lost)
  await orm.insert(person).values(ada)
  assert.deepEqual(await orm.select().from(person), [ada])
})
