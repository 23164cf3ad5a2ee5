/** REFRESH MATERIALIZED VIEW CONCURRENTLY beside older snapshots and other refreshes. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { accounts, column, send, sessions, start } from './sessions.ts'

const schema = `${accounts};
  create materialized view shown as select *, repeat(md5(balance::text), case id when 1 then 9000 else 1 end) as note from account;
  create unique index on shown (id); create index on shown (balance)`
const refresh = 'refresh materialized view concurrently shown'
const raise = 'update account set balance = balance + 1'
const repeatable = 'begin isolation level repeatable read; select 1'

for (const nodes of [1, 3])
  test(`a snapshot keeps the rows of a view that is refreshed concurrently, on ${nodes} nodes`, async (t) => {
    const cluster = await start(t, schema, { maxInPlaceRefreshRows: 30 }, nodes)
    const [reader, first, second] = await sessions(cluster, nodes, 1, nodes)
    await reader.query('set enable_seqscan = off')
    const shows = async (balance: number, rows = 30) => {
      for (const where of ['true', 'id >= 0', 'balance > 0', `note like md5('${balance}') || '%'`])
        assert.deepEqual(await column(reader, `select balance from shown where ${where}`), Array(rows).fill(balance))
    }
    await reader.query(repeatable)
    await first.query(`begin; ${raise}; ${refresh}; ${raise}; ${refresh}`)
    const waiting = send(second, `begin; ${refresh}; commit`)
    await cluster.advance('1s')
    await first.query('commit')
    assert.equal(await waiting.ended, 'ok')
    await cluster.advance('10s')
    await shows(100)
    await reader.query('commit')
    await first.query(`begin; ${raise}; ${refresh}; rollback`)
    await shows(102)

    await first.query(`insert into account values (30, 102); ${refresh}`)
    await reader.query(repeatable)
    await first.query(`${raise}; ${refresh}`)
    await shows(102, 31)
    await reader.query('rollback')
    await shows(103, 31)
  })

for (const nodes of [1, 3])
  test(`a large view with few changes is refreshed beside its readers, on ${nodes} nodes`, async (t) => {
    const cluster = await start(
      t,
      `create table base (id int, n numeric, note text); insert into base select i, 1, repeat('x', i % 50 / 49 * 20000) from generate_series(1, 200) i;
      insert into base select null, 1, '' from generate_series(1, 4);
      create materialized view shown as table base; create unique index on shown (id); create index on shown (n)`,
      { maxInPlaceRefreshRows: 10 },
      nodes,
    )
    const [reader, refresher] = await sessions(cluster, nodes, 1)
    for (const client of [reader, refresher]) await client.query("set lock_timeout = '1s'")
    const contents = (table: string) => column(reader, `select md5(t::text) from ${table} t where n >= 0 order by 1`)
    for (const change of [
      'select',
      "update base set n = 1.0 where id = 1; update base set note = note || 'y' where id = 49",
      'update base set id = 5 - id, n = id where id in (2, 3); delete from base where id > 197',
      'delete from base where ctid in (select ctid from base where id is null limit 2)',
      "insert into base values (null, 1, ''), (null, 1, ''), (null, 1, ''), (900, 2, null)",
    ]) {
      await reader.query('begin; set local enable_seqscan = off')
      const before = await contents('shown')
      await refresher.query(`begin; ${change}; ${refresh}; ${refresh}`)
      assert.deepEqual(await contents('shown'), before, change)
      await refresher.query('commit')
      assert.deepEqual(await contents('shown'), await contents('base'), change)
      await reader.query('commit')
    }
    assert.equal(await send(refresher, `insert into base values (7, 1, ''); ${refresh}`).ended, '23505')
    await refresher.query(`update base set n = n + 1; ${refresh}`)
    assert.deepEqual(await contents('shown'), await contents('base'))
  })
