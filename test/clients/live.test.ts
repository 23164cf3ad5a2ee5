/** `db.live()`: embedded, over the network, and in a simulated cluster. test/sim/live adds faults. */
import assert from 'node:assert/strict'
import { after, before, describe, test } from 'node:test'
import { NodeMonitor } from '../../src/client/connection/node-monitor.ts'
import { type Client, type LiveQuery, type LiveResult, open } from '../../src/client/index.ts'
import { LiveQueries } from '../../src/operations/live/live-queries.ts'
import type { Database } from '../../src/sql/session/database/database.ts'
import { type SimCluster, simCluster } from '../../src/testing/index.ts'
import { SimRandom } from '../../src/testing/sim-random.ts'
import { asReader, type Case, canonical, cases, explains, randomWrite, schema } from '../sim/live/workload.ts'
import { startTestServer } from './server.ts'

const next = async (live: LiveQuery): Promise<LiveResult> => (await live.next()).value
const rowsOf = async (live: LiveQuery): Promise<unknown[]> => (await next(live)).rows.flatMap(Object.values)
const failureOf = (db: Client, text: string, values?: unknown[]) => db.live(text, values).next()

function loadsOf(cluster: SimCluster): number {
  return (cluster.opened(1).database as unknown as Database).service(LiveQueries).statistics.loads
}

for (const kind of ['embedded', 'remote']) {
  describe(kind, { skip: process.env.PGURL !== undefined }, () => {
    let server: Awaited<ReturnType<typeof startTestServer>> | undefined
    let db: Client
    before(async () => {
      server = kind === 'remote' ? await startTestServer('live') : undefined
      db = await open(server?.url ?? ':memory:')
    })
    after(async () => {
      await db.close()
      await server?.close()
    })

    test('results are typed, and changes tell inserts, updates and deletes', async () => {
      await db.script('create table a (id int8 primary key, tags text[], at timestamptz, doc jsonb, raw bytea)')
      const row = { id: 1, tags: ['x', null], at: new Date(5000), doc: [{ k: 1 }], raw: Buffer.from([1, 2]) }
      const values = [row.doc, row.raw, [1, 2]]
      await using live = db.live(
        'select * from a where doc = $1 and raw = $2 and id = any($3) order by id desc',
        values,
      )
      assert.deepEqual([(await next(live)).rows, live.strategy], [[], 'incremental'])
      await db.query('insert into a values ($1, $2, $3, $4, $5)', Object.values(row))
      const first = await next(live)
      assert.deepEqual([first.rows, first.changes], [[row], [{ type: 'insert', new: row }]])
      await db.script('insert into a select 3, tags, at, doc, raw from a')
      await db.script('insert into a select 2, tags, at, doc, raw from a where id = 1')
      const second = await next(live)
      assert.equal(second.rows[1], first.rows[0])
      await db.script('update a set tags = null where id = 1; delete from a where id = 2')
      const third = await next(live)
      assert.deepEqual(third.changes, [
        { type: 'delete', old: { ...row, id: 2 } },
        { type: 'update', old: row, new: { ...row, tags: null } },
      ])
      assert.ok((await db.sql`select ${third.position}::pg_lsn > ${second.position} as later`)[0].later)
    })

    test('it follows TRUNCATE, new columns and new partitions, and ends with its table', async () => {
      await db.script(`create table b (id int primary key); insert into b values (1);
        create table p (k int) partition by list (k); create table p1 partition of p for values in (1)`)
      const [live, parts] = [db.live('select * from b'), db.live('select k from p where k = 2')]
      assert.deepEqual([await rowsOf(live), await rowsOf(parts)], [[1], []])
      await db.script('truncate b; insert into b values (2)')
      assert.deepEqual(await rowsOf(live), [2])
      await db.query("alter table b add v text default 'x'")
      assert.deepEqual((await next(live)).rows, [{ id: 2, v: 'x' }])
      await db.script('create table p2 partition of p for values in (2); drop table b')
      await assert.rejects(live.next(), { sqlstate: '42P01', message: 'relation "b" does not exist' })
      assert.equal((await live.next()).done, true)
      await db.query('insert into p values (1), (2)')
      assert.deepEqual(await rowsOf(parts), [2])
      await parts.close()
    })

    test('it obeys present privileges and policies, with the role and settings that it began with', async () => {
      await db.script(`create table c (id int primary key, team text, secret int); create table member (team text);
        insert into c values (1, 'a', 0), (2, 'b', 5); insert into member values ('b');
        create role ${kind}; grant select (team, secret) on c to ${kind}; grant select on member to ${kind};
        create function team() returns text stable language sql as $$ select current_setting('app.team') $$;
        alter table c enable row level security; create policy own on c using (team = team())`)
      await db.script(`set role ${kind}; set app.team = 'b'`)
      const live = db.live('select 10 / secret from c where 10 / secret > 0')
      await assert.rejects(failureOf(db, 'select id from c'), { sqlstate: '42501' })
      await db.script('reset role; reset app.team')
      assert.deepEqual(await rowsOf(live), [2])
      await db.query("insert into c values (3, 'a', 0), (4, 'b', 10)")
      assert.deepEqual([await rowsOf(live), live.strategy], [[2, 1], 'incremental'])
      // Only a row that has matched the policy is routed to the query.
      await db.query("update c set team = 'a', secret = 1 where id = 4")
      assert.deepEqual(await rowsOf(live), [2])
      await db.query("update c set team = 'b', secret = 10 where id = 4")
      assert.deepEqual(await rowsOf(live), [2, 1])
      await db.script('alter policy own on c using (team in (table member)); delete from c where id = 2')
      assert.deepEqual([await rowsOf(live), live.strategy], [[1], 'rerun'])
      await db.query('delete from member')
      assert.deepEqual(await rowsOf(live), [])
      await db.query(`revoke all on c from ${kind}`)
      await assert.rejects(live.next(), { sqlstate: '42501', message: 'permission denied for table c' })
    })

    test('an error ends only its own query, and only if the query itself raises it', async () => {
      await db.script('create table d (id int primary key, v int); insert into d values (1, 1)')
      const [all, first] = ['', 'limit 1'].map((limit) => db.live(`select 6 / v from d order by id ${limit}`))
      assert.deepEqual([await rowsOf(all), await rowsOf(first)], [[6], [6]])
      await db.script('insert into d values (2, 0); update d set v = 2 where id = 1')
      await assert.rejects(all.next(), { sqlstate: '22012' })
      assert.deepEqual(await rowsOf(first), [3])
      const waiting = first.next()
      await first.close()
      assert.equal((await waiting).done, true)
    })

    test('what no commit announces is rejected by name', async () => {
      await db.script(`create table e (id int primary key); create sequence s; create view dice as select random();
        create table l (id text primary key) with (replication = quorum);
        create function f() returns int language sql as 'select 1'`)
      const rejected = {
        'select random()': /volatile function random\(\)/,
        'select * from e where id in (select f())': /volatile function f\(\)/,
        'table dice': /volatile function random\(\)/,
        'table l': /a live query is not available for "l"/,
        'table s': /the sequence "s"/,
        'select relname from pg_class': /system relation "pg_class"/,
        'select * from e for share': /cannot lock rows/,
        'select * from e tablesample system (5)': /TABLESAMPLE/,
        'with gone as (delete from e returning id) table gone': /cannot run DELETE/,
        'delete from e': /must be a single SELECT/,
        'select 1 into t': /must be a single SELECT/,
        'select 1; select 2': /must be a single SELECT/,
      }
      for (const [text, message] of Object.entries(rejected))
        await assert.rejects(failureOf(db, text), { sqlstate: '0A000', message })
      await assert.rejects(failureOf(db, 'select $1::int'), /takes 1 parameters, not 0/)
      await assert.rejects(failureOf(db, 'select $1::int', ['x']), { sqlstate: '22P02' })
      await assert.rejects(failureOf(db, 'selec'), { sqlstate: '42601' })
      await assert.rejects(failureOf(db, 'select generate_series(0, 100000)'), /exceeds 100000 rows/)
      await assert.rejects(db.script("begin; select lattice_subscribe('table e', '{}'); commit"), { sqlstate: '25001' })
      assert.throws(() => db.live(undefined as never), /must be a string/)
    })

    test('a signal ends it, and a terminated session does not', async () => {
      await db.query('create table g (id int)')
      const abort = new AbortController()
      const live = db.live('table g', [], abort)
      await next(live)
      const { rowCount } = await db.query(`select pg_terminate_backend(pid) from pg_stat_activity
        where pid <> pg_backend_pid() and query like '%lattice_live_results%'`)
      await db.query('insert into g values (1)')
      assert.deepEqual([rowCount, await rowsOf(live)], [1, [1]])
      const waiting = live.next()
      abort.abort()
      await assert.rejects(waiting, { code: 'query_canceled' })
    })
  })
}

test('after each random commit, every query shape has the result of running it', async () => {
  const seed = process.env.SEED ?? '1'
  const random = new SimRandom(seed)
  await using db = await open(':memory:')
  await db.script(schema)
  const followed: (Case & { live: LiveQuery; rows?: object[] })[] = []
  for (const query of cases) {
    await db.script(query.unsecured ? asReader : 'reset role')
    followed.push({ ...query, live: db.live(query.text, query.values) })
  }
  await db.script('reset role')
  for (let step = 0; step < 200; step++) {
    for (const query of followed) {
      const { text, values, unsecured = text, live, strategy } = query
      const wanted = canonical(text, (await db.query(unsecured, values)).rows)
      const before = query.rows && canonical(text, query.rows)
      if (wanted === before) continue
      // An earlier commit may have left a result that only reorders the rows.
      do {
        const { rows, changes } = await next(live)
        assert.ok(explains(query.rows ?? [], changes, rows), text)
        query.rows = rows
      } while (canonical(text, query.rows) === before)
      assert.equal(canonical(text, query.rows), wanted, `SEED=${seed}, step ${step}: ${text}`)
      assert.equal(live.strategy, strategy, text)
    }
    await db.script(randomWrite(random))
  }
})

test('a sum has the scale of the values that remain', async () => {
  await using db = await open(':memory:')
  await db.script('create table t (id int primary key, n numeric); insert into t values (1, 1.5), (2, 2.125)')
  const live = db.live('select sum(n) from t')
  assert.deepEqual(await rowsOf(live), ['3.625'])
  await db.query('delete from t where id = 2')
  assert.deepEqual([await rowsOf(live), live.strategy], [['1.5'], 'incremental'])
})

test('incremental queries read their table once, and reruns skip other keys', async () => {
  await using cluster = await simCluster({ nodes: 1 })
  const db = cluster.connect(1)
  await db.script(`create table t (id int primary key, k int, v numeric); create table u (k int primary key, name text);
    insert into t select i, i % 10, i from generate_series(1, 500) i; insert into u values (1, 'a')`)
  const queries = [
    'select * from t where v > 490',
    'select * from t order by v desc limit 3',
    'select id, v, name from t left join u using (k) where v > 480',
    'select k, count(*), sum(v), max(v) from t group by k',
  ].map((text) => db.live(text))
  const other = db.live('select distinct v from t where k = $1', [2])
  for (const live of [...queries, other]) await next(live)
  const loads = loadsOf(cluster)
  for (let i = 0; i < 10; i++) {
    await db.query('update t set v = v + 100.5 where id = 491')
    for (const live of queries) await next(live)
  }
  await db.query("update u set name = 'b'")
  assert.deepEqual(
    (await next(queries[2])).changes.map(({ type }) => type),
    ['update', 'update'],
  )
  assert.equal(loadsOf(cluster), loads)
})

test('a slow consumer gets the newest result, and a large commit arrives whole', async () => {
  await using cluster = await simCluster({ nodes: 1 })
  const db = cluster.connect(1)
  await db.script('create table t (id int primary key, pad text); create table small (id int)')
  const live = db.live('select count(*), sum(length(pad)) from t')
  await next(live)
  for (let i = 1; i <= 5; i++) await db.query("insert into t values ($1, 'x')", [-i])
  await cluster.advance('1s')
  assert.deepEqual((await next(live)).changes, [
    { type: 'update', old: { count: 0, sum: null }, new: { count: 5, sum: 5 } },
  ])
  const loads = loadsOf(cluster)
  await db.query("insert into t select i, repeat('x', 100000) from generate_series(1, 30) i")
  assert.deepEqual([await rowsOf(live), loadsOf(cluster)], [[35, 3_000_005], loads])
  await db.query("insert into t select i, repeat('x', 100000) from generate_series(31, 230) i")
  assert.deepEqual([await rowsOf(live), loadsOf(cluster)], [[235, 23_000_005], loads + 1], 'the queue is bounded')
})

for (const failover of [true, false])
  test(`it leaves a node that hangs without closing its connections, with failover ${failover}`, async (t) => {
    // A client without failover has no node monitor.
    if (!failover) t.mock.method(NodeMonitor.prototype, 'among', () => undefined)
    await using cluster = await simCluster({ nodes: 3, seed: 1 })
    await cluster.connect(1).query('create table t (id int primary key)')
    const live = cluster.connect().live('select max(id) from t')
    await next(live)
    for (const node of cluster.nodes) {
      cluster.pause(node)
      await cluster.advance('3s')
      await cluster.connect((node % 3) + 1).query('insert into t values ($1)', [node])
      assert.deepEqual(await rowsOf(live), [node])
      cluster.resume(node)
      await cluster.advance('1s')
    }
  })

test('it waits for a slow first result, but leaves a node that hangs before it', async () => {
  await using cluster = await simCluster({ nodes: 3, seed: 1, callTimeout: '2m' })
  const admin = cluster.connect(1)
  await admin.script('create table t (id int primary key); insert into t values (1)')
  await admin.query(`create function slow() returns int stable language plpgsql
    as $$ begin perform pg_sleep(20); return 1; end $$`)
  const loading = async () =>
    await admin.sql`select node_id, pid from lattice_cluster_activity where query ~ '^select [* a-z]*pg_catalog.lattice_(subscribe|live_results)'`
  const first = rowsOf(cluster.connect().live('select slow() from t'))
  await cluster.advance('1s')
  const sessions = await loading()
  assert.equal(sessions.length, 1)
  await cluster.advance('12s')
  assert.deepEqual(await loading(), sessions)
  cluster.pause(sessions[0].node_id)
  assert.deepEqual(await first, [1])
})

test('values that are stored out of line arrive whole, also through a join', async () => {
  await using db = await open(':memory:')
  const long = (seed: number) => `(select string_agg(md5((i * ${seed})::text), '') from generate_series(1, 5000) i)`
  await db.script(`create table page (id int primary key, body text, meta jsonb, views int);
    create table link (id int primary key, page int);
    insert into page values (1, ${long(1)}, jsonb_build_object('a', ${long(2)}), 0); insert into link values (1, 1)`)
  const texts = ['select * from page', 'select * from link join page on page.id = link.page']
  const lives = texts.map((text) => db.live(text))
  await Promise.all(lives.map(next))
  for (const change of ['views = 1', `body = ${long(3)}`, 'meta = meta || \'{"b": 1}\'', "body = 'short'"]) {
    await db.query(`update page set ${change}`)
    for (const [i, live] of lives.entries())
      assert.deepEqual([(await next(live)).rows, live.strategy], [(await db.query(texts[i])).rows, 'incremental'])
  }
})

test('a role has at most 100,000 live queries on a node', async () => {
  await using cluster = await simCluster({ nodes: 1 })
  const db = cluster.connect(1)
  await db.query("select lattice_subscribe('select', '{}')")
  ;(cluster.opened(1).database as unknown as Database).service(LiveQueries).usageOf(10).queries += 99_999
  await assert.rejects(failureOf(db, 'select 1'), /role "lattice" has reached the limit of 100000 live queries/)
  await db.query('select lattice_unsubscribe(1)')
  assert.deepEqual(await rowsOf(db.live('select 1')), [1])
})
