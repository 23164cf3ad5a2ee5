/**
 * Writes a database in the middle of migrations: `node test/formats/mode-migrations-fixture.ts NAME [CHECKOUT]`.
 * It has a stream table with a backfill, and local tables of one name in two databases.
 */
import { join, resolve } from 'node:path'
import { readSimDisk, saveFixture } from './archive.ts'

const [name, checkout = join(import.meta.dirname, '../..')] = process.argv.slice(2)
const { scenario, stock }: typeof import('../sql/stream/peers.ts') = await import(
  resolve(checkout, 'test/sql/stream/peers.ts')
)
const { EmbeddedChannel } = await import(resolve(checkout, 'src/client/connection/embedded-channel.ts'))

await scenario(async (world) => {
  const [a, b] = await world.peers('ab', stock)
  await a.rows("insert into stock values ('tea', 1), ('jam', 2)")
  await a.rows("alter table stock add status text; update stock set status = 'open'")
  await a.rows("update stock set status = 'paid', count = 3 where sku = 'tea'")
  await world.expect(b, 'select sum(count) from stock', ['5'])
  const todo = `create extension hstore; create table todo (id int8 primary key, n int8, price numeric, tags hstore, doc jsonb, note text)
    with (replication = local, "merge.n" = lww)`
  await b.rows(`${todo}; insert into todo values (1, 9223372036854775807, 1.10, 'a=>1', 'null', 'old')`)
  await b.rows("alter table todo drop note; alter table todo add note text; update todo set note = 'new'")
  await b.rows('create database staging')
  const { database } = b.opened!
  await new EmbeddedChannel(Reflect.get(database, 'io'), database, 'lattice', 'staging', '').script(
    `${todo}; insert into todo values (2)`,
  )
  b.crash()
  saveFixture(name, 'mode-migrations', readSimDisk(b.disk))
})()
