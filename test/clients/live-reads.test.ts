/** A live query runs again only after a change of what it read, follows every read or refuses it, and shows its cost. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { probeCounts } from '../../src/base/knobs/probes.ts'
import type { Client, LiveQuery } from '../../src/client/index.ts'
import { simCluster } from '../../src/testing/index.ts'

const me = "current_setting('app.id')::int"
const user = { role: 'member', settings: { 'app.id': 7 } }
const rowsOf = async (live: LiveQuery): Promise<unknown[]> => (await live.next()).value.rows.flatMap(Object.values)
const runsOf = (db: Client) => db.sql`select query, runs from lattice_live_queries order by 1`

/** User 7 is in team 1. */
const chat = `create role member;
  create table person (id int primary key, name text, seen_at timestamptz);
  create table membership (user_id int, team_id int, last_read int default 0, primary key (user_id, team_id));
  create table message (id serial primary key, team_id int, author_id int, body text, edited bool);
  create table reaction (message_id int, emoji text); create table audit (line text);
  insert into person select i, 'user ' || i from generate_series(0, 99) i;
  insert into membership select i, i / 5 from generate_series(0, 99) i;
  insert into message (team_id, author_id, body) select i % 100 / 5, i % 100, 'x' from generate_series(0, 1099) i;
  insert into reaction select i, '+1' from generate_series(1, 1100, 3) i;
  create function my_teams() returns setof int language sql stable security definer as $$ select team_id from membership where user_id = ${me} $$;
  create function is_member(t int) returns bool language plpgsql stable security definer
    as $$ begin return exists (select from membership where user_id = ${me} and team_id = t); end $$;
  grant select on all tables in schema public to member;
  alter table message enable row level security; create policy mine on message using (team_id in (select my_teams()))`
const indexes = 'create index on message (team_id, id); create index on reaction (message_id)'
const page = (where: string): string =>
  `select m.id, m.body, p.name from message m join person p on p.id = m.author_id ${where} order by m.id desc limit 30`

for (const ddl of [indexes, 'select'])
  test(`a stranger's writes cause no run, ${ddl === indexes ? 'with' : 'without'} indexes`, async () => {
    await using cluster = await simCluster({ nodes: 1 })
    const db = cluster.connect(1)
    await db.script(`${chat}; ${ddl}; analyze`)
    const lives = [
      page('where team_id = 1'),
      page(''),
      `select s.team_id, count(m.id) from membership s left join message m on m.team_id = s.team_id and m.id > s.last_read
        where s.user_id = 7 group by 1`,
      `select id, r.* from message m left join lateral (select json_agg(emoji) from reaction where message_id = m.id) r on true
        where team_id = 1 order by id desc limit 30`,
    ].map((text) => db.live(text, [], user))
    await Promise.all(lives.map(rowsOf))
    for (const policy of [
      'team_id in (select my_teams())',
      `team_id in (select team_id from membership where user_id = ${me})`,
      `exists (select from membership s where s.team_id = message.team_id and user_id = ${me})`,
      `author_id = ${me} or team_id in (select my_teams())`,
      'is_member(team_id)',
      'team_id = 1',
    ]) {
      await db.query(`alter policy mine on message using (${policy})`)
      await cluster.advance('1s')
      const before = await runsOf(db)
      for (const write of [
        "insert into message (team_id, author_id, body) values (0, 0, 'x')",
        'update person set seen_at = now() where id < 10',
        "update person set name = name || '!' where id = 0",
        'update message set edited = edited is not true where team_id = 1',
        'update membership set last_read = last_read + 1 where user_id = 8',
        "insert into reaction values (1, 'x')",
        "insert into audit values ('x')",
        'create temp table scratch (); drop table scratch',
      ]) {
        await db.script(write)
        await cluster.advance('1s')
        assert.deepEqual(await runsOf(db), before, `${policy}: ${write}`)
      }
      await db.query("insert into message (team_id, author_id, body) values (1, 5, 'hello')")
      await Promise.all(lives.map(rowsOf))
    }
  })

test('a page of several teams reads and watches only its own rows', async () => {
  await using cluster = await simCluster({ nodes: 1 })
  const db = cluster.connect(1)
  await db.script(`${chat}; ${indexes}; insert into membership values (7, 2), (7, 9); analyze`)
  const live = db.live(page(''), [], user)
  const direct = async () => (await db.query(page('where team_id in (1, 2, 9)'))).rows.flatMap(Object.values)
  assert.deepEqual(await rowsOf(live), await direct())
  const [before, last] = [await runsOf(db), (await direct()).at(-3)]
  await db.sql`update message set body = 'older' where id < ${last}`
  await cluster.advance('1s')
  assert.deepEqual(await runsOf(db), before)
  await db.sql`update message set body = 'last' where id = ${last}`
  assert.deepEqual(await rowsOf(live), await direct())
})

test('it follows a graph traversal', async () => {
  await using cluster = await simCluster({ nodes: 1 })
  const db = cluster.connect(1)
  await db.script(`create table p (id int primary key); create table k (a int, b int, primary key (a, b));
    insert into p values (1), (2), (3); insert into k values (1, 2)`)
  const edge = { table: 'k', source: { label: 'P', column: 'a' }, target: { label: 'P', column: 'b' } }
  await db.graph('g').define({ vertices: { P: { table: 'p' } }, edges: { K: edge } })
  const text =
    "select * from graph_query('g', $$ MATCH (:P {id: 1})-[:K*1..3]->(b) RETURN DISTINCT b.id AS id ORDER BY id $$)"
  const live = db.live(text)
  assert.deepEqual(await rowsOf(live), [2])
  await db.query('insert into k values (2, 3)')
  assert.deepEqual(await rowsOf(live), [2, 3])
})

test('a read that no commit announces is refused, also if a function catches the error or reaches it later', async () => {
  await using cluster = await simCluster({ nodes: 1 })
  const db = cluster.connect(1)
  await db.script(`create table q (id int primary key) with (replication = quorum); create sequence s;
    create table t (id int primary key)`)
  for (const source of ['q', 's', 'pg_stat_activity', "pg_relation_size('t')", 'pg_stat_get_numscans(1)'])
    for (const body of [
      `sql as $$ select count(*) from ${source} $$`,
      `plpgsql as $$ begin return (select count(*) from ${source}); exception when others then return 0; end $$`,
    ]) {
      await db.script(`delete from t; create or replace function f() returns int8 stable language ${body}`)
      // A plan that another session has cached must not serve the live query.
      await db.query('select f()')
      const live = db.live('select f() from t')
      assert.deepEqual(await rowsOf(live), [])
      await db.query('insert into t values (1)')
      await assert.rejects(live.next(), { sqlstate: '0A000' }, body)
    }
})

test("it follows the definitions that a function's body names", async () => {
  await using cluster = await simCluster({ nodes: 1 })
  const db = cluster.connect(1)
  await db.script(`create schema first; create view v as select 1 as n;
    create function f() returns int stable language sql set search_path = first, public as 'select n from v'`)
  const live = db.live('select f()')
  for (const [i, ddl] of [
    'select',
    'create or replace view v as select 2 as n',
    'create table first.v as select 3 as n',
  ].entries()) {
    await db.query(ddl)
    assert.deepEqual(await rowsOf(live), [i + 1])
  }
})

test('a condition on the clock sees new rows, and loses old ones without a commit', async () => {
  await using cluster = await simCluster({ nodes: 1, callTimeout: '2m' })
  const db = cluster.connect(1)
  await db.query('create table t (id int, at timestamptz default now())')
  const live = db.live("select id from t where at between now() - interval '10 s' and now()")
  assert.deepEqual(await rowsOf(live), [])
  await cluster.advance('1s')
  await db.query('insert into t values (1)')
  assert.deepEqual([await rowsOf(live), await rowsOf(live)], [[1], []])
})

test('an error in a subquery that the query never evaluates does not end it', async () => {
  await using cluster = await simCluster({ nodes: 1 })
  const db = cluster.connect(1)
  await db.script('create table t (n int); create table two as select generate_series(1, 2)')
  const live = db.live('select n from t where n > 0 or n = (table two)')
  assert.deepEqual(await rowsOf(live), [])
  await db.query('insert into t values (1)')
  assert.deepEqual(await rowsOf(live), [1])
})

test('the view, the statement statistics and the index advisor see live queries, from any node', async () => {
  await using cluster = await simCluster({ nodes: 2, seed: 1 })
  const [admin, db] = [cluster.connect(1), cluster.connect(2)]
  await admin.script(`${chat}; analyze; create extension pg_stat_statements`)
  await db.query('set lattice.slow_query_threshold = 0')
  const query = 'select distinct body from message where author_id = $1'
  const lives = [5, 6].map((author) => db.live(query, [author], user))
  await Promise.all(lives.map(rowsOf))
  await cluster.advance('1s')
  const [before] = await admin.sql`select runs, unchanged_runs from lattice_live_queries`
  await admin.query("insert into message (team_id, author_id, body) values (1, 5, 'x'), (1, 6, 'y')")
  await cluster.advance('1s')
  const [runs, unchanged_runs] = [before.runs + 2, before.unchanged_runs + 1]
  assert.deepEqual(
    await admin.sql`select node_id, usename, query, subscribers, runs, unchanged_runs from lattice_live_queries`,
    [{ node_id: 2, usename: 'member', query, subscribers: 2, runs, unchanged_runs }],
  )
  assert.deepEqual(await db.sql`select calls from pg_stat_statements where query = ${query}`, [{ calls: runs }])
  assert.deepEqual(await admin.sql`select tablename from lattice_index_advice where query = ${query}`, [
    { tablename: 'message' },
  ])
  await Promise.all(lives.map((live) => live.close()))
  await cluster.advance('1s')
  assert.deepEqual(await runsOf(admin), [])
  await assert.rejects(db.script('set role member; table lattice_live_queries'), { sqlstate: '42501' })
})

test('teammates share a run, unless the query reads their identity elsewhere', async () => {
  await using cluster = await simCluster({ nodes: 1 })
  const db = cluster.connect(1)
  await db.script(`${chat}; ${indexes}; analyze;
    create function shown() returns int language plpgsql as $$ declare v text; begin execute 'show app.id' into v; return v; end $$;
    create function who() returns int stable language plpgsql as 'begin return shown(); end'`)
  const follow = (text: string) =>
    [5, 6, 10].map((id) => db.live(text, [], { role: 'member', settings: { 'app.id': id } }))
  const next = async (lives: LiveQuery[]) => (await Promise.all(lives.map(rowsOf))).flat()
  for (const text of [
    ...[me, `(select ${me})`, 'who()'].map((id) => `select distinct ${id} from message`),
    `with c as materialized (select ${me} as id) select id from c where (select count(*) from c) = 1`,
  ])
    assert.deepEqual(await next(follow(text)), [5, 6, 10], text)
  const lives = follow('select body from message order by id desc limit 1')
  await next(lives)
  probeCounts.delete('liveRunShared')
  await db.query("insert into message (team_id, body) values (1, 'one'), (2, 'two')")
  assert.deepEqual([await next(lives), probeCounts.get('liveRunShared')], [['one', 'one', 'two'], 1])
  await db.query("update message set body = 'edited' where body = 'one'")
  assert.deepEqual(await next(lives.slice(0, 2)), ['edited', 'edited'])
  await db.query('delete from membership where user_id = 6')
  assert.deepEqual(await rowsOf(lives[1]), [])
})
