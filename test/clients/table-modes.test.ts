/** Drizzle, Knex and Sequelize on a table of each replication mode: the ordinary operations, and migrations in a transaction. */
import assert from 'node:assert/strict'
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { after, before, test } from 'node:test'
import { eq, gt } from 'drizzle-orm'
import { drizzle } from 'drizzle-orm/node-postgres'
import { migrate } from 'drizzle-orm/node-postgres/migrator'
import { integer, pgTable, varchar } from 'drizzle-orm/pg-core'
import knexModule from 'knex'
import pg from 'pg'
import { DataTypes, Sequelize } from 'sequelize'
import { startTestServer, type TestServer } from './server.ts'

let server: TestServer
let client: pg.Client
before(async () => {
  server = await startTestServer('modes')
  client = new pg.Client(server.url)
  await client.connect()
})
after(() => client.end().then(() => server.close()))

const first = ['a', 'b', 'c'].map((id, n) => ({ id, name: id, n, old: 0 }))
const rows = async (text: string) => (await client.query({ text, rowMode: 'array' })).rows

/** Each ORM has made the same changes. */
async function check(table: string, mode: string): Promise<void> {
  await client.query(`insert into ${table} (id, title) values ('e', repeat('e', 20))`)
  assert.deepEqual(await rows(`select * from ${table} where title > '' order by id`), [
    ['a', 'updated', 0, 'open'],
    ['b', 'upserted', 1, 'open'],
    ['d', 'upserted', null, 'open'],
    ['e', 'e'.repeat(20), null, 'open'],
  ])
  const [[options]] = await rows(`select reloptions from pg_class where relname = '${table}'`)
  assert.equal(/replication=(\w+)/.exec(options)?.[1] ?? 'consensus', mode)
}

for (const mode of ['consensus', 'quorum', 'stream', 'local']) {
  const setMode = (table: string) => client.query(`alter table ${table} set (replication = ${mode})`)

  test(`Drizzle on a ${mode} table`, async (t) => {
    const [name, db, migrationsFolder] = [
      `drizzle_${mode}`,
      drizzle(client),
      mkdtempSync(join(tmpdir(), 'lattice-drizzle-')),
    ]
    t.after(() => rmSync(migrationsFolder, { recursive: true }))
    mkdirSync(join(migrationsFolder, 'meta'))
    const apply = (when: number, ...statements: string[]) => {
      writeFileSync(
        join(migrationsFolder, 'meta/_journal.json'),
        JSON.stringify({ entries: [{ when, tag: 'm', breakpoints: true }] }),
      )
      writeFileSync(join(migrationsFolder, 'm.sql'), statements.join(';--> statement-breakpoint\n'))
      return migrate(db, { migrationsFolder, migrationsTable: name })
    }
    await apply(
      1,
      `CREATE TABLE "${name}" ("id" varchar PRIMARY KEY NOT NULL, "name" varchar(10) NOT NULL, "n" integer, "old" integer)`,
    )
    await setMode(name)
    const items = pgTable(name, { id: varchar().primaryKey(), name: varchar().notNull(), n: integer(), old: integer() })
    assert.deepEqual(await db.insert(items).values(first).returning(), first)
    assert.deepEqual(await db.select().from(items).where(gt(items.n, 0)).orderBy(items.id), first.slice(1))
    await db.update(items).set({ name: 'updated' }).where(eq(items.id, 'a'))
    await db.insert(items).values(first[0]).onConflictDoNothing()
    for (const id of 'bd')
      await db
        .insert(items)
        .values({ id, name: 'upserted' })
        .onConflictDoUpdate({ target: items.id, set: { name: 'upserted' } })
    await db.transaction((tx) => tx.delete(items).where(eq(items.id, 'c')))
    const actions = [
      `ADD COLUMN "status" text DEFAULT 'open' NOT NULL`,
      'DROP COLUMN "old"',
      'RENAME COLUMN "name" TO "title"',
      'ALTER COLUMN "title" SET DATA TYPE varchar(50)',
      `RENAME TO "${name}2"`,
    ]
    await apply(
      2,
      ...actions.map((action) => `ALTER TABLE "${name}" ${action}`),
      `CREATE INDEX "${name}_title" ON "${name}2" USING btree ("title")`,
    )
    await check(`${name}2`, mode)
  })

  test(`Knex on a ${mode} table`, async (t) => {
    const [name, knex] = [`knex_${mode}`, knexModule({ client: 'pg', connection: server.url })]
    t.after(() => knex.destroy())
    await knex.schema.createTable(name, (table) => {
      table.string('id').primary()
      table.string('name', 10).notNullable()
      for (const column of ['n', 'old']) table.integer(column)
    })
    await setMode(name)
    assert.deepEqual(await knex(name).insert(first).returning('*'), first)
    assert.deepEqual(await knex(name).where('n', '>', 0).orderBy('id'), first.slice(1))
    assert.equal(await knex(name).where({ id: 'a' }).update({ name: 'updated' }), 1)
    await knex(name).insert(first[0]).onConflict('id').ignore()
    await knex(name)
      .insert([...'bd'].map((id) => ({ id, name: 'upserted' })))
      .onConflict('id')
      .merge()
    assert.equal(await knex.transaction((tx) => tx(name).where({ id: 'c' }).delete()), 1)
    const up = ({ schema }) =>
      schema
        .alterTable(name, (table) => {
          table.text('status').notNullable().defaultTo('open')
          table.dropColumn('old')
          table.renameColumn('name', 'title')
        })
        .alterTable(name, (table) => {
          table.string('title', 50).notNullable().alter()
          table.index('title')
        })
        .renameTable(name, `${name}2`)
    const down = ({ schema }) =>
      schema.alterTable(`${name}2`, (table) => table.dropIndex('title', `${name}_title_index`)).dropTable(`${name}2`)
    const migrationSource = {
      getMigrations: async () => ['m'],
      getMigrationName: String,
      getMigration: async () => ({ up, down }),
    }
    await knex.migrate.latest({ migrationSource })
    await check(`${name}2`, mode)
    await knex.migrate.rollback({ migrationSource })
  })

  test(`Sequelize on a ${mode} table`, async (t) => {
    const [name, sequelize] = [`sequelize_${mode}`, new Sequelize(server.url, { logging: false })]
    t.after(() => sequelize.close())
    const { STRING, INTEGER, TEXT } = DataTypes
    const columns = {
      id: { type: STRING, primaryKey: true },
      name: { type: STRING(10), allowNull: false },
      n: INTEGER,
      old: INTEGER,
    }
    const Item = sequelize.define(name, columns, { freezeTableName: true, timestamps: false })
    await Item.sync()
    await setMode(name)
    const created = await Item.create(first[0])
    await Item.bulkCreate(first, { ignoreDuplicates: true })
    assert.deepEqual(await Item.findAndCountAll({ order: ['id'], offset: 1, raw: true }), {
      count: 3,
      rows: first.slice(1),
    })
    await created.update({ name: 'updated' })
    for (const id of 'bd') await Item.upsert({ id, name: 'upserted' })
    assert.equal(await sequelize.transaction((transaction) => Item.destroy({ where: { id: 'c' }, transaction })), 1)
    const schema = sequelize.getQueryInterface()
    await sequelize.transaction(async (transaction) => {
      await schema.addColumn(name, 'status', { type: TEXT, allowNull: false, defaultValue: 'open' }, { transaction })
      await schema.removeColumn(name, 'old', { transaction })
      await schema.renameColumn(name, 'name', 'title', { transaction })
      await schema.changeColumn(name, 'title', { type: STRING(50), allowNull: false }, { transaction })
      await schema.addIndex(name, ['title'], { transaction })
      await schema.renameTable(name, `${name}2`, { transaction })
    })
    await check(`${name}2`, mode)
  })
}
