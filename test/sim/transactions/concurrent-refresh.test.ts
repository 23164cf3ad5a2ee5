/** REFRESH MATERIALIZED VIEW CONCURRENTLY beside older snapshots and other refreshes. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { probeCounts } from '../../../src/base/index.ts'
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

const large = `create table base (id int, n int, tags text[], note text);
  insert into base select i, 0, array['t' || i % 3], repeat(md5(i::text), i % 100 / 99 * 900 + 1) from generate_series(1, 200) i;
  create function twice(int) returns int immutable language plpgsql as 'begin return 2 * $1; end';
  create materialized view shown as table base; create unique index on shown (id) include (n); create unique index on shown (twice(id));
  create index on shown (n); create index on shown using gin (tags)`
const smallBuffers = { maxInPlaceRefreshRows: 10, minListedRows: 2, minSortedChangeBytes: 64, largeCommitBytes: 2048 }

/** Returns a digest of the rows as each index finds them. */
async function digests(client: Parameters<typeof column>[0], table: string): Promise<unknown[]> {
  const found = []
  for (const where of ['true', 'id >= 0', 'twice(id) >= 0', 'n >= 0', "tags @> '{t1}'", 'id = 99'])
    found.push(await column(client, `select md5(string_agg(t::text, '' order by id)) from ${table} t where ${where}`))
  return [...found, await column(client, `select sum(n) from ${table} where id >= 0`)]
}

for (const nodes of [1, 3])
  test(`a refresh that changes every row blocks no reader, on ${nodes} nodes`, async (t) => {
    const cluster = await start(t, large, smallBuffers, nodes)
    for (const table of nodes > 1 ? ['shown', 'shown_id_n_idx', 'shown_n_idx'] : []) await cluster.splitAt(table)
    const [reader, refresher] = await sessions(cluster, 1, nodes)
    for (const client of [reader, refresher]) await client.query("set lock_timeout = '1s'; set enable_seqscan = off")
    for (const isolation of ['read committed', 'repeatable read', 'serializable'])
      for (const change of ['update base set n = n + 1, id = id + 7', 'update base set n = 9 where id = 99']) {
        await reader.query('begin')
        const before = await digests(reader, 'shown')
        await refresher.query(`begin isolation level ${isolation}; ${change}; ${refresh}`)
        assert.deepEqual(await digests(reader, 'shown'), before, isolation)
        assert.deepEqual(await digests(refresher, 'shown'), await digests(refresher, 'base'), isolation)
        await refresher.query('commit')
        assert.deepEqual(await digests(reader, 'shown'), await digests(reader, 'base'), isolation)
        await reader.query('commit')
      }
    assert.equal(probeCounts.get('refreshByReplacement'), 3)
    await assert.rejects(refresher.query(`update base set n = n + 1, id = least(id, 200); ${refresh}`), {
      code: '23505',
      detail: 'Key (id)=(200) is duplicated.',
    })
    await refresher.query(
      `begin; update base set n = n + 1; ${refresh}; update base set id = id + 1; ${refresh}; commit`,
    )
    assert.deepEqual(await digests(reader, 'shown'), await digests(reader, 'base'))
  })

test('a refresh at a snapshot that precedes another refresh leaves only its own rows', async (t) => {
  const cluster = await start(t, schema)
  const [early, late] = await sessions(cluster, 3, 2)
  await early.query(`${repeatable} from account`)
  await late.query(`${raise}; ${refresh}`)
  await early.query(refresh)
  assert.deepEqual(await column(early, 'select balance from shown'), Array(30).fill(100))
  await early.query('commit')
  assert.deepEqual(await column(late, 'select balance from shown'), Array(30).fill(100))
})
