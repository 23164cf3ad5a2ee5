/** `db.live()` on the queries of Drizzle and Kysely. The expected rows are those that the ORM itself returns. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { isDeepStrictEqual } from 'node:util'
import { count, eq, gt, inArray, relations, sql } from 'drizzle-orm'
import { drizzle } from 'drizzle-orm/node-postgres'
import * as core from 'drizzle-orm/pg-core'
import * as next from 'drizzle-orm-1'
import { drizzle as nextDrizzle } from 'drizzle-orm-1/node-postgres'
import * as nextCore from 'drizzle-orm-1/pg-core'
import { CamelCasePlugin, Kysely, PostgresDialect } from 'kysely'
import { jsonArrayFrom } from 'kysely/helpers/postgres'
import * as nextKysely from 'kysely-next'
import pg from 'pg'
import { type Client, type OrmQuery, open } from '../../src/client/index.ts'
import { createPool } from '../../src/client/pg.ts'
import { simCluster } from '../../src/testing/index.ts'

const schema = `create table person (id int primary key, full_name text);
  create table task (id int8 primary key, owner_id int, due_at timestamp, cost numeric, tags text[], extra jsonb, raw bytea);
  insert into person values (1, 'Ada'), (2, 'Grace');
  insert into task values (100, 1, '2030-01-02 03:04:05', 1.50, '{a,b}', '{"snake_key": [1]}', '\\x01')`
const writes = [
  "insert into task (id, due_at) values (9007199254740993, '2031-01-01')",
  "update task set owner_id = 2, cost = 2, raw = '\\x01'",
  "update person set full_name = full_name || '!'",
  'delete from task',
]

async function follow(db: Client, queries: readonly OrmQuery[]): Promise<void> {
  await db.script(schema)
  const lives = queries.map((query) => db.live(query))
  const shown: unknown[][] = []
  for (const write of ['select', ...writes]) {
    await db.query(write)
    for (const [i, query] of queries.entries()) {
      const wanted = [(await query.execute()) ?? []].flat()
      if (isDeepStrictEqual(wanted, shown[i])) continue
      const { rows, changes } = (await lives[i].next()).value
      assert.deepEqual(rows, wanted, `query ${i} after ${write}`)
      for (const row of rows) assert.ok(shown[i]?.includes(row) || changes.some((change) => change.new === row))
      shown[i] = rows
    }
  }
}

test("Drizzle's builders and relational queries", async () => {
  const loud = core.customType({ dataType: () => 'text', fromDriver: (text) => String(text).toUpperCase() })
  const person = core.pgTable('person', { id: core.integer(), fullName: loud() })
  const task = core.pgTable('task', {
    id: core.bigint({ mode: 'bigint' }),
    ownerId: core.integer(),
    dueAt: core.timestamp(),
    cost: core.numeric(),
    tags: core.text().array(),
    extra: core.jsonb(),
  })
  const owns = relations(person, ({ many }) => ({ tasks: many(task) }))
  const owned = relations(task, ({ one }) => ({
    owner: one(person, { fields: [task.ownerId], references: [person.id] }),
  }))
  await using db = await open(':memory:')
  const orm = drizzle(createPool(db), { schema: { person, task, owns, owned }, casing: 'snake_case' })
  const on = eq(person.id, task.ownerId)
  await follow(db, [
    orm.select({ id: task.id, by: task.ownerId, person: person.id }).from(task).innerJoin(person, on).orderBy(task.id),
    orm
      .select()
      .from(task)
      .leftJoin(person, on)
      .where(gt(task.dueAt, new Date(0)))
      .orderBy(task.id),
    orm
      .select({ n: count(), text: sql`count(*)` })
      .from(task)
      .where(inArray(task.ownerId, [1, 2])),
    orm
      .select({ id: person.id })
      .from(person)
      .except(orm.select({ id: task.ownerId }).from(task))
      .orderBy(person.id),
    orm.query.person.findMany({ with: { tasks: { orderBy: task.id } }, orderBy: person.id }),
    orm.query.task.findFirst({ with: { owner: true }, orderBy: task.id }),
  ])
  const all = orm.select().from(person)
  await assert.rejects(db.live(orm.delete(person).returning()).next(), /must be a single SELECT/)
  assert.throws(() => db.live(all.prepare('all') as never), /or a query of Drizzle or Kysely/)
  assert.throws(() => db.live(all as never, [], { role: 'x' }), /has its own parameters/)
  assert.throws(() => db.live(all.where(eq(person.id, sql.placeholder('id')))), /placeholders/)
})

for (const kind of ['embedded', 'simulated'])
  test(`Kysely's builders, with its plugins and the pool's type parsers: ${kind}`, async () => {
    await using cluster = kind === 'simulated' ? await simCluster({ nodes: 1 }) : undefined
    await using db = cluster?.connect(1) ?? (await open(':memory:'))
    const types = { getTypeParser: (oid: number) => (oid === 20 ? BigInt : pg.types.getTypeParser(oid)) }
    const dialect = new PostgresDialect({ pool: createPool(db, { types, max: 1 }) })
    const orm = new Kysely<any>({ dialect, plugins: [new CamelCasePlugin()] })
    const tasks = orm.selectFrom('task').selectAll('task').orderBy('task.id')
    await follow(db, [
      tasks.where('dueAt', '>', new Date(0)).where('raw', '=', Buffer.of(1)),
      tasks.leftJoin('person', 'person.id', 'ownerId').select('fullName'),
      orm
        .selectFrom('person')
        .select(['fullName', jsonArrayFrom(tasks.whereRef('ownerId', '=', 'person.id')).as('ownTasks')])
        .orderBy('id'),
    ])
  })

test("Drizzle 1.0's builders and relational queries, without a connection or a log entry", async (t) => {
  const person = nextCore.pgTable('person', { id: nextCore.integer(), fullName: nextCore.text('full_name') })
  const task = nextCore.pgTable('task', {
    id: nextCore.bigint({ mode: 'bigint' }),
    ownerId: nextCore.integer('owner_id'),
    dueAt: nextCore.timestamp('due_at'),
    tags: nextCore.text().array(),
    extra: nextCore.jsonb(),
  })
  const relations = next.defineRelations({ person, task }, (r) => ({
    person: { tasks: r.many.task({ from: r.person.id, to: r.task.ownerId }) },
  }))
  await using db = await open(':memory:')
  const [client, logQuery] = [createPool(db), t.mock.fn()]
  const orm = nextDrizzle({ client, relations, logger: { logQuery } })
  await follow(db, [
    orm
      .select()
      .from(task)
      .leftJoin(person, next.eq(person.id, task.ownerId))
      .where(next.gt(task.dueAt, new Date(0)))
      .orderBy(task.id),
    orm.query.person.findMany({ with: { tasks: { orderBy: { id: 'asc' } } }, orderBy: { id: 'asc' } }),
    orm.query.task.findFirst({ orderBy: { id: 'asc' } }),
  ])
  await client.end()
  logQuery.mock.resetCalls()
  assert.deepEqual(
    [(await db.live(orm.select().from(person)).next()).value.rows.length, logQuery.mock.callCount()],
    [2, 0],
  )
})

test("Kysely 0.29 on a pipelining pool, and the ORMs on node-postgres's own pool and client", async () => {
  await using db = await open(':memory:')
  const connectionString = (await db.listen()).url
  const [plain, client] = [new pg.Pool({ connectionString }), new pg.Client({ connectionString })]
  const onCreateConnection = async (connection: nextKysely.DatabaseConnection) =>
    void (await connection.executeQuery(nextKysely.CompiledQuery.raw('set search_path = public')))
  const queries = [createPool(db, { pipeline: true }), plain].map((pool) => {
    const dialect = new nextKysely.PostgresDialect({ pool, onCreateConnection })
    return new nextKysely.Kysely<any>({ dialect, plugins: [new nextKysely.CamelCasePlugin()] })
      .selectFrom('task')
      .selectAll()
      .orderBy('id')
  })
  await client.connect()
  const names = drizzle(client)
    .select()
    .from(core.pgTable('person', { name: core.text('full_name') }))
  await follow(db, [...queries, names]).finally(() => Promise.all([plain.end(), client.end()]))
})
