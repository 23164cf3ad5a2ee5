/** Policies give a role the same rows and errors in every table mode, or the write is refused. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { column, send, sessions, start } from '../../sim/transactions/sessions.ts'

const modes = ['consensus', 'quorum', 'local', 'stream']
const secured = (table: string, policy: string): string =>
  `alter table ${table} enable row level security; create policy own on ${table} ${policy}; grant all on ${table} to public`

test('row security in every mode', async (t) => {
  const cluster = await start(t, 'reset role; create role ann; grant create on schema public to ann')
  const [owner, ann] = await sessions(cluster, 2, 2)
  await ann.query('set role ann')
  const outcome = (sql: string) => column(ann, sql).then(String, ({ code }) => code)
  for (const mode of modes)
    await t.test(mode, async () => {
      const table = `in_${mode}`
      await owner.query(
        `create table ${table} (id text primary key, n int) with (replication = '${mode}'${mode === 'local' ? `, "merge.n" = 'lww'` : ''})`,
      )
      await owner.query(`insert into ${table} values ('ann/1', 1), ('ann/2', 2), ('bob/1', 0)`)
      await owner.query(secured(table, "using (id like current_user || '/%')"))
      for (const [sql, expected] of [
        ['select id from $ where 2 / n > 0 order by id', 'ann/1,ann/2'],
        ["select n from $ where id = 'bob/1'", ''],
        ['select count(*) from $', '2'],
        ["insert into $ values ('bob/1', 9)", '42501'],
        ["insert into $ values ('ann/3', 3) returning n", '3'],
        ['update $ set n = 5 returning n', '5,5,5'],
        ["delete from $ where id in ('bob/1', 'ann/2') returning id", 'ann/2'],
        ["delete from $ where id = 'bob/1'", ''],
      ])
        assert.equal(await outcome(sql.replace('$', table)), expected, sql)
      assert.equal((await ann.query(`copy ${table} to stdout`)).rowCount, 2)
      assert.deepEqual(await column(owner, `select n from ${table} order by id`), [5, 5, 0])
      await owner.query(`alter policy own on ${table} using (exists (select where n = 5))`)
      assert.equal(await outcome(`select count(*) from ${table}`), '2')
      for (const sql of ["insert into $ values ('x', 5)", 'update $ set n = 5', 'delete from $'])
        assert.equal(await outcome(sql.replace('$', table)), '', sql)
      await owner.query(`drop policy own on ${table}; create policy adding on ${table} for insert with check (true)`)
      assert.equal(await outcome(`insert into ${table} values ('bob/1', 9)`), mode === 'quorum' ? '42501' : '23505')
      await owner.query(`create policy changing on ${table} for update using (id like current_user || '/%')`)
      const merges = mode === 'quorum' || mode === 'local'
      assert.equal(await outcome(`insert into ${table} values ('bob/1', 8)`), merges ? '42501' : '23505')
      await ann.query(`delete from ${table} where id = 'bob/1'`)
      assert.deepEqual(await column(owner, `select n from ${table} where id = 'bob/1'`), [0])
    })

  await t.test('a range deletion spares hidden rows', async () => {
    await owner.query(
      "create table reading (tenant text, at int, primary key (tenant, at)) with (replication = 'quorum')",
    )
    await owner.query(
      `insert into reading values ('ann', 1), ('ann', 2); ${secured('reading', 'using (tenant = current_user::text and at % 2 = 0)')}`,
    )
    await ann.query("delete from reading where tenant = 'ann'")
    assert.deepEqual(await column(owner, 'select at from reading'), [1])
  })

  await t.test('a continuous view does not show hidden events', async () => {
    await owner.query(
      "create table log (who text) with (replication = 'local'); grant select on log to ann; insert into log values ('bob')",
    )
    const view = (name: string) =>
      `create materialized view ${name} with (continuous) as select who from log group by 1`
    await ann.query(view('earlier'))
    await owner.query(secured('log', 'using (who = current_user)'))
    await ann.query("insert into log values ('ann')")
    assert.equal(await outcome('select who from log'), 'ann')
    for (const sql of ['table earlier', view('later'), "insert into log values ('bob')"])
      assert.equal(await send(ann, sql).ended, '42501', sql)
  })
})

test('a policy on a tenant column', async (t) => {
  const cluster = await start(t, 'reset role; create role ann')
  const [admin, ann] = await sessions(cluster, 2, 2)
  await admin.query('reset role')
  await ann.query("set role ann; set app.tenant = '1'")
  const outcome = (sql: string) => column(ann, sql).then(String, ({ code }) => code)
  for (const mode of modes) {
    const table = `in_${mode}`
    const merges = mode === 'local' || mode === 'quorum'
    await admin.query(
      `create table ${table} (id int primary key, tenant int, v int, n bigint) with (replication = '${mode}'${merges ? `, "merge.n" = 'counter'` : ''})`,
    )
    await admin.query(`insert into ${table} values (1, 1, 0, 0), (2, 2, 0, 0)`)
    await admin.query(
      `${secured(table, "using (tenant = current_setting('app.tenant')::int)")}; alter table ${table} force row level security, owner to ann`,
    )
    const upsert = (id: number) =>
      `insert into $ values (${id}, 1, 7, 0) on conflict (id) do update set v = excluded.v returning v`
    for (const [sql, expected] of [
      ['insert into $ values (3, 1, 3, 0) returning v', '3'],
      ['insert into $ values (4, 2, 0, 0)', '42501'],
      ['insert into $ values (2, 1, 9, 0)', mode === 'quorum' ? '42501' : '23505'],
      ['update $ set tenant = 2', '42501'],
      ['update $ set v = 5, n = n + 1 returning n', '1,1'],
      [upsert(2), '42501'],
      [upsert(3), '7'],
      [upsert(4), '7'],
      ['delete from $ where id in (2, 3, 4)', ''],
    ])
      assert.equal(await outcome(sql.replace('$', table)), expected, `${mode}: ${sql}`)
    assert.deepEqual(await column(admin, `select v from ${table} order by id`), [5, 0])
    await admin.query(`create policy few on ${table} as restrictive using (n < 9 and v >= tenant)`)
    for (const set of ['n = n + 1', 'v = 6'])
      assert.equal(await outcome(`update ${table} set ${set}`), merges ? '0A000' : '')
    await admin.query(`drop policy few on ${table}`)
  }
  for (const [id, sql] of [
    [1, 'update in_quorum set v = 9'],
    [5, 'insert into in_quorum values (5, 1, 9)'],
  ]) {
    await ann.query(`begin; ${sql}`)
    await admin.query(`insert into in_quorum values (${id}, 2, 0)`)
    assert.equal(await outcome('commit'), '40001')
  }
  assert.deepEqual(await column(admin, 'select v from in_quorum'), [0, 0, 0])
  await ann.query("set lattice.consistency = 'one'")
  assert.equal(await outcome('insert into in_quorum values (6, 1)'), '0A000')
})
