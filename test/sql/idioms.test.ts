/** Idioms of PostgreSQL applications that need several sessions or the protocol. PGURL runs them on PostgreSQL. */
import assert from 'node:assert/strict'
import { after, describe, test } from 'node:test'
import pg from 'pg'
import { startGateway } from '../clients/cluster-server.ts'
import { startTestServer } from '../clients/server.ts'
import { column, send } from '../sim/transactions/sessions.ts'

const servers = { standalone: () => startTestServer('idioms'), follower: () => startGateway('follower', 1) }

for (const [name, start] of Object.entries(servers))
  describe(name, async () => {
    const server = await start()
    const [a, b] = [new pg.Client(server.url), new pg.Client(server.url)]
    await Promise.all([a.connect(), b.connect()])
    await b.query("set lock_timeout = '20s'")
    after(() => Promise.all([a.end(), b.end()]).then(() => server.close()))

    test('ROLLBACK TO returns a row lock to its earlier mode', async () => {
      await a.query(`create table shop (id int primary key, n int); create table sale (shop int references shop);
        insert into shop select generate_series(1, 3000), 0`)
      for (const change of [
        'savepoint s; update shop set n = 1 where id = 1; rollback to s',
        'savepoint s; select from shop for share; select from shop for update; rollback to s',
        "do $$ begin update shop set n = 1 where id = 1; raise 'undo'; exception when others then null; end $$",
      ]) {
        await a.query(`begin; insert into sale values (1); ${change}`)
        await b.query('update shop set n = n + 10 where id = 1')
        assert.equal(await send(b, 'select from shop where id = 1 for update nowait').ended, '55P03')
        await a.query(
          'update shop set n = n + 1 where id = 1; savepoint t; select from shop where id = 1 for update; rollback to t',
        )
        await b.query('insert into sale values (1)')
        assert.equal(await send(b, 'select from shop where id = 1 for share nowait').ended, '55P03')
        await a.query('commit')
      }
      assert.deepEqual(await column(b, 'select n from shop where id = 1'), [33])
      await a.query('begin; insert into sale values (2); savepoint s; update shop set n = 1 where id = 2')
      const waiting = b.query('update shop set n = 2 where id = 2')
      await a.query('rollback to s')
      await waiting
      await a.query('commit')
    })

    test('the horizon of a snapshot stays below an open transaction', async () => {
      await a.query('create table outbox (n int, tx xid8 default pg_current_xact_id())')
      await b.query('begin; insert into outbox values (1)')
      await a.query('insert into outbox values (2)')
      const ready = 'select n from outbox where tx < pg_snapshot_xmin(pg_current_snapshot()) order by tx'
      assert.deepEqual(await column(a, ready), [])
      await b.query('commit')
      assert.deepEqual(await column(a, ready), [1, 2])
    })

    test('an exported snapshot shows the same rows in another session', async () => {
      await a.query('create table item as select 1 as n')
      await a.query('begin isolation level repeatable read')
      const [name] = await column(a, 'select pg_export_snapshot()')
      await b.query('insert into item values (2)')
      await b.query(`begin isolation level repeatable read; set transaction snapshot '${name}'`)
      for (const client of [b, a]) {
        assert.deepEqual(await column(client, 'table item'), [1])
        await client.query('commit')
      }
    })

    test('binary COPY sends its header with the first row, or with the trailer', async () => {
      const sizes: number[] = []
      a.connection.on('copyData', ({ chunk }) => sizes.push(chunk.length))
      await a.query(
        'copy (values (1), (2)) to stdout (format binary); copy (select 1 limit 0) to stdout (format binary)',
      )
      assert.deepEqual(sizes, [29, 10, 2, 21])
    })
  })
