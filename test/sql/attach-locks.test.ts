/** ATTACH PARTITION locks the default partition, which blocks only the statements that reach it. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import pg from 'pg'
import { needsPostgres, startSource } from '../recovery/postgres-source.ts'
import { column, send, sessions, start } from '../sim/transactions/sessions.ts'

const schema = `create table p (k int primary key, n int) partition by range (k);
  create table p1 partition of p for values from (0) to (10);
  create table p2 partition of p for values from (10) to (20) partition by list (k);
  create table p2a partition of p2 for values in (10, 11); create table p2rest partition of p2 default;
  create table p4 partition of p for values from (40) to (maxvalue);
  create table rest partition of p default; create table loose (like p including all);
  insert into p values (1, 0), (2, 0), (8, 0), (10, 0), (15, 0), (25, 0), (35, 0), (45, 0);
  create function count_pl(key int) returns bigint language plpgsql as 'begin return (select count(*) from p where k = key); end';
  create function add_pl(key int) returns void language plpgsql as 'begin insert into p values (key, 0); update p set n = 1 where k = key; end';
  create function loop_pl(key int) returns void language plpgsql as 'declare r record; begin for r in select * from p where k = key loop end loop; end';
  create function rows_sql(key int) returns setof p stable language sql as 'select * from p where k = key';
  create function first_sql() returns bigint language sql as 'select count(*) from p where k = 1';
  create function add_sql(key int) returns void language sql as 'insert into p values (key, 0)'`
const attach = `with moved as (delete from rest where k < 30 returning *) insert into loose table moved;
  alter table p attach partition loose for values from (20) to (30)`

/** Each runs with a key of another partition, and with one of the default partition, in place of @. */
const forms = [
  'select n from p where k = @',
  'select n from p where k = (select @)',
  'select n from p where k in (1, @) for update',
  'select n from p where k = 1 union all select n from p where k = @',
  'select n from p where k between 1 and @ + 13',
  'select n from p where k >= 43 - @',
  'select n from p where k >= 0 and k < 17 + @',
  'select n from p where k >= 0 and k <= 17 + @',
  'select n from p where k < @',
  'select n from p where k = 12 + @',
  'set local lattice.distributed_execution = on; select count(*) from p where k between 0 and @',
  'insert into p values (@, 0)',
  'insert into p values (4, 0), (@, 0), (16, 0)',
  'insert into p select generate_series(@, @ + 2)',
  'insert into p values (1, 0), (@, 0) on conflict (k) do update set n = 1',
  'update p set k = @ where k = 2',
  'update p set k = 11 + @ where k = 2',
  'delete from p where k = @',
  'merge into p using (values (@)) s (v) on k = 7 when not matched then insert values (v, 0)',
  'merge into p using (values (@)) s (v) on k = 2 when matched then update set k = v',
  'merge into p using (values (@)) s (v) on k = v + n when not matched then insert values (v, 0)',
  'copy 4 @ 16',
  'declare c cursor for select n from p where k = @; fetch c',
  'explain analyze select n from p where k = @',
  'create table copied as select n from p where k = @',
  'select count_pl(@)',
  'select add_pl(@)',
  'select loop_pl(@)',
  'select * from rows_sql(3) union all select * from rows_sql(@)',
  'select * from (values (3), (@)) v (v) where count_pl(v) >= 0',
  'select first_sql()',
  'select add_sql(@)',
]

function run(client: pg.Client, text: string): Promise<unknown> {
  if (!text.startsWith('copy ')) return client.query(text)
  const lines = text.match(/\d+/g)!.map((key) => `${key}\t0\n`)
  return new Promise((resolve, reject) => {
    const copy = new pg.Query('copy p from stdin', [], (error) => (error ? reject(error) : resolve(undefined)))
    const handleCopyInResponse = (connection: { sendCopyFromChunk(chunk: Buffer): void; endCopyFrom(): void }) => {
      connection.sendCopyFromChunk(Buffer.from(lines.join('')))
      connection.endCopyFrom()
    }
    client.query(Object.assign(copy, { handleCopyInResponse }))
  })
}

/** Returns how each statement ends beside an open ATTACH PARTITION. */
async function outcomes(ddl: pg.Client, app: pg.Client): Promise<string[]> {
  const ended: string[] = []
  await ddl.query(`begin; ${attach}`)
  for (const text of new Set(forms.flatMap((form) => ['3', '33'].map((key) => form.replaceAll('@', key))))) {
    await app.query("begin; set local lock_timeout = '30ms'")
    ended.push(
      `${text}: ${await run(app, text).then(
        () => 'ok',
        (error) => error.code,
      )}`,
    )
    await app.query('rollback')
  }
  await ddl.query('rollback')
  return ended
}

test('ATTACH PARTITION blocks the statements that it blocks in PostgreSQL', needsPostgres, async (t) => {
  using postgres = await startSource(15)
  const [ddl, app] = [0, 1].map(() => new pg.Client(postgres.url()))
  for (const client of [ddl, app]) await client.connect()
  await ddl.query(schema)
  const expected = await outcomes(ddl, app)
  for (const client of [ddl, app]) await client.end()
  const cluster = await start(t, schema)
  await cluster.splitAt('p1', 5)
  const [first, second] = await sessions(cluster, 2, 3)
  assert.deepEqual(await outcomes(first, second), expected)
})

for (const nodes of [1, 3])
  test(`rows that have waited reach the attached partition and its indexes, on ${nodes} nodes`, async (t) => {
    const cluster = await start(t, '', {}, nodes)
    const [ddl, app] = await sessions(cluster, 1, nodes)
    for (const [text, expected] of [
      ['insert into p values (4, 0), (22, 0), (33, 0), (23, 0)', '22,23,25 33,35'],
      ['insert into p values (4, 0), (25, 0), (35, 0) on conflict (k) do update set k = p.k + 1', '26 36'],
      ['update p set k = k * 11 + 11 where k in (1, 2)', '22,25 33,35'],
      [
        'merge into p using (values (22), (33)) s (v) on k = 7 when not matched then insert values (v, 0)',
        '22,25 33,35',
      ],
      ['copy 4 22 33', '22,25 33,35'],
    ]) {
      await ddl.query(`drop table if exists p cascade; ${schema.split('create function')[0]}`)
      if (nodes > 1) await cluster.splitAt('rest', 34)
      await ddl.query(`begin; ${attach}`)
      const waiting = run(app, text)
      await cluster.advance('1s')
      await ddl.query(
        'delete from rest where k in (22, 33); create index on loose (n); create index on rest (n); commit',
      )
      await waiting
      await app.query('set enable_seqscan = off')
      const keys = (table: string) => `(select string_agg(k::text, ',' order by k) from ${table} where n = 0)`
      assert.deepEqual(await column(app, `select ${keys('loose')} || ' ' || ${keys('rest')}`), [expected], text)
    }
  })

test('ATTACH PARTITION waits only for the open transactions that have reached the default partition', async (t) => {
  const cluster = await start(t, schema)
  const [ddl, spared, reaching] = await sessions(cluster, 2, 3, 3)
  await spared.query('begin; insert into p values (3, 0), (4, 0)')
  await run(spared, 'copy 5 6')
  await reaching.query('begin; insert into p values (7, 0), (22, 0)')
  const attaching = send(ddl, 'alter table p attach partition loose for values from (20) to (24)')
  await cluster.advance('1s')
  await reaching.query('commit')
  assert.equal(await attaching.ended, '23514')
  await ddl.query(attach)
  await spared.query('insert into p values (9, 0), (23, 0); commit')
  assert.deepEqual(await column(ddl, 'select k from loose order by k'), [22, 23, 25])
})

test('a node that has missed ATTACH PARTITION cannot commit a row to the default partition', async (t) => {
  const cluster = await start(t, schema.replace(' primary key', ''))
  const [ddl, app] = await sessions(cluster, 1, 3)
  await app.query('begin; insert into p values (3, 0), (22, 0)')
  cluster.partition([3], [1, 2])
  await cluster.advance('60s')
  await ddl.query(attach)
  const { ended } = send(app, 'commit')
  cluster.heal()
  assert.equal(await ended, '40001')
})

test('a range condition reads the default partition wherever it meets a gap between ranges', async (t) => {
  const keys = [-1, 0, 9, 10, 19, 20, 39, 40]
  const cluster = await start(t, `${schema}; truncate p; insert into p select unnest(array[${keys}])`, {}, 1)
  const [db] = await sessions(cluster, 1)
  for (const [above, below] of [
    ['>', '<'],
    ['>=', '<='],
  ])
    for (const low of keys)
      for (const high of keys) {
        const count = (k: string) => `(select count(*) from p where ${k} ${above} ${low} and ${k} ${below} ${high})`
        assert.deepEqual(await column(db, `select ${count('k')} = ${count('k + 0')}`), [true], count('k'))
      }
})
