/** A generated Prisma client on a fork of an embedded database. */
import assert from 'node:assert/strict'
import { createRequire } from 'node:module'
import { join } from 'node:path'
import { test } from 'node:test'
import { inspect } from 'node:util'
import { PrismaPg } from '@prisma/adapter-pg'
import { open } from 'latticedb'
import { createPool } from 'latticedb/pg'
import { dependenciesOf, ensureInstalled } from '../../tools/side-packages.ts'
import { checkTransactions } from '../clients/orm-failover.ts'
import { run } from './languages.ts'

const directory = join(import.meta.dirname, 'prisma')

test('Prisma writes relations, reports constraints and rolls back', async (t) => {
  ensureInstalled(directory, dependenciesOf(directory), ['--ignore-scripts'])
  // Generating needs no schema engine. These settings keep the CLI from downloading one and from checking for updates.
  const env = { ...process.env, PRISMA_SCHEMA_ENGINE_BINARY: '/bin/true', CHECKPOINT_DISABLE: '1' }
  await run([process.execPath, 'node_modules/prisma/build/index.js', 'generate'], directory, env)
  const { PrismaClient } = createRequire(join(directory, 'package.json'))('@prisma/client')

  await using template = await open(':memory:')
  await template.script(`create table "Author" (id serial primary key, name text not null unique);
    create table "Book" (title text primary key, "authorId" int not null references "Author")`)
  await using db = await template.fork()
  const prisma = new PrismaClient({ adapter: new PrismaPg(createPool(db)) })
  await prisma.author.create({ data: { name: 'Ada', books: { create: [{ title: 'Notes' }] } } })
  await assert.rejects(prisma.author.create({ data: { name: 'Ada' } }), { code: 'P2002' })
  const failing = prisma.$transaction(async (tx: any) => {
    await tx.author.create({ data: { name: 'Grace' } })
    throw new Error('undo')
  })
  await assert.rejects(failing, /undo/)
  assert.deepEqual(await prisma.author.findMany({ include: { books: true } }), [
    { id: 1, name: 'Ada', books: [{ title: 'Notes', authorId: 1 }] },
  ])
  assert.deepEqual(await template.sql`select * from "Author"`, [])
  await prisma.$disconnect()

  await t.test("its adapters for Neon's driver use the HTTP port", async () => {
    const fromAdapter = createRequire(join(directory, 'node_modules/@prisma/adapter-neon/package.json'))
    const { PrismaNeon, PrismaNeonHttp } = fromAdapter('@prisma/adapter-neon')
    await db.script(`create role edge login password 'secret'; grant all on "Author", "Book", "Author_id_seq" to edge`)
    const { host } = new URL((await db.listen()).consoleUrl)
    const endpoints = { fetchEndpoint: `http://${host}/sql`, wsProxy: `${host}/v2`, useSecureWebSocket: false }
    Object.assign(fromAdapter('@neondatabase/serverless').neonConfig, endpoints)
    const connectionString = `postgres://edge:secret@${host}/lattice`
    const overSocket = new PrismaClient({ adapter: new PrismaNeon({ connectionString }) })
    const overHttp = new PrismaClient({ adapter: new PrismaNeonHttp(connectionString, {}) })
    await overSocket.author.create({ data: { name: 'Mary', books: { create: [{ title: 'Tables' }] } } })
    // The HTTP adapter passes the driver's errors on unconverted.
    for (const [client, code] of [
      [overSocket, 'P2002'],
      [overHttp, '23505'],
    ]) {
      await assert.rejects(client.author.create({ data: { name: 'Ada' } }), { code })
      const [{ title, author }] = await client.book.findMany({ where: { title: 'Tables' }, include: { author: true } })
      assert.deepEqual([title, author.name], ['Tables', 'Mary'])
      await client.$disconnect()
    }
  })

  await t.test('its transactions survive a lost connection, or report why not', (t) =>
    checkTransactions(
      t,
      (pool) => {
        const client = new PrismaClient({ adapter: new PrismaPg(pool) })
        const limits = { maxWait: 60_000, timeout: 60_000 }
        return (body) => client.$transaction((tx: typeof client) => body((text) => tx.$queryRawUnsafe(text)), limits)
      },
      (error) => /originalCode: '(\w+)'/.exec(inspect(error, { depth: 5 }))?.[1] ?? inspect(error),
    ),
  )
})
