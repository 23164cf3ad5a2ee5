/** Portals of which the client takes some rows at a time: what a change has done does not depend on how many it takes. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import pg from 'pg'
import { ValueSlice } from '../../src/encoding/index.ts'
import { startTestServer } from '../clients/server.ts'

/** Runs a statement with a row limit; resolves with rows and tag of the first Execute, and syncs. */
function firstRows(
  client: pg.Client,
  text: string,
  rows: number,
  portal = '',
): Promise<{ rows: number; tags: string[] }> {
  const found = { rows: 0, tags: [] as string[] }
  const { connection } = client as any
  return new Promise((resolve, reject) => {
    client.query({
      submit() {
        connection.parse({ text })
        connection.bind({ portal })
        connection.execute({ rows, portal })
        connection.sync()
      },
      handleRowDescription() {},
      handleDataRow: () => found.rows++,
      handlePortalSuspended: () => found.tags.push('suspended'),
      handleCommandComplete: (m: any) => found.tags.push(m.text),
      handleReadyForQuery: () => resolve(found),
      handleError: reject,
    } as any)
  })
}

test('a change with RETURNING is made as a whole', async (t) => {
  const server = await startTestServer('portal_rows')
  const client = new pg.Client(server.url)
  await client.connect()
  t.after(async () => {
    await client.end()
    await server.close()
  })
  await client.query('create table parent (id int primary key); create table t (id int references parent)')
  await client.query('insert into parent select generate_series(1, 9)')
  const insert = (from: number, to: number) => `insert into t select generate_series(${from}, ${to}) returning id`
  assert.deepEqual(await firstRows(client, insert(1, 6), 2), { rows: 2, tags: ['suspended'] })
  assert.deepEqual(await firstRows(client, insert(7, 9), 5), { rows: 3, tags: ['INSERT 0 3'] })
  await assert.rejects(firstRows(client, insert(9, 10), 1), { code: '23503' })
  assert.deepEqual((await client.query('select count(*)::int as n from t')).rows, [{ n: 9 }])
  assert.deepEqual(await firstRows(client, 'select id from t', 2), { rows: 2, tags: ['suspended'] })
})

test('a suspended portal keeps DDL of its own session off its tables', async (t) => {
  const server = await startTestServer('portal_ddl')
  const client = new pg.Client(server.url)
  await client.connect()
  t.after(async () => {
    await client.end()
    await server.close()
  })
  await client.query(
    'create table t as select generate_series(1, 9) as id; create view v as table t; create table other ()',
  )
  const beside = async (query: string, portal: string, sql: string): Promise<unknown> => {
    await client.query('begin')
    assert.deepEqual(await firstRows(client, query, 2, portal), { rows: 2, tags: ['suspended'] })
    return client.query(sql).finally(() => client.query('rollback'))
  }
  for (const ddl of ['alter table t add n int', 'create index on t (id)', 'truncate t', 'drop table t cascade']) {
    for (const query of ['table t', 'table v']) await assert.rejects(beside(query, 'p', ddl), { code: '55006' }, ddl)
    // A simple query closes the unnamed portal, and a write is complete before its first row.
    await beside('table t', '', ddl)
    await beside('update t set id = id returning id', 'p', ddl)
  }
  await beside('table t', 'p', 'drop table other')
})

test('a long result sends stored text without decoding it, and gives the same rows as a cursor', async (t) => {
  const server = await startTestServer('long_results')
  const client = new pg.Client(server.url)
  await client.connect()
  t.after(async () => {
    await client.end()
    await server.close()
  })
  await client.query(`create table note (id int primary key, body text, code char(4), doc json);
    insert into note select g, nullif(repeat('aö€😀', g % 9) || g % 5, '0'), g % 3, to_json(g) from generate_series(1, 12000) g;
    analyze note`)
  const select = 'select body, code, doc, body::name as named, length(body), id from note where id > 5 offset 3'
  await client.query(`begin; declare c cursor for ${select}`)
  const { rows } = await client.query('fetch all from c')
  assert.deepEqual((await client.query(select)).rows, rows)
  assert.deepEqual([rows[0].body, rows[1].length], ['4', 5])
  const copied = t.mock.method(ValueSlice.prototype, 'copyTo').mock
  const binary = await client.query({ text: 'select body from note where id > $1', values: [8], binary: true } as never)
  assert.deepEqual(
    binary.rows,
    rows.map(({ body }) => ({ body })),
  )
  assert.ok(copied.callCount() > 11_000)
})
