import assert from 'node:assert/strict'
import { test } from 'node:test'
import { observed, orders } from './observed-node.ts'

const slow = (like: string) => `select * from lattice_slow_queries where query like '${like}'`

test(
  'a slow query is logged with its plan, then with actual rows, and its advice goes once it is followed',
  observed(async (node) => {
    await node.run(...orders)
    for (const customer of [1, 2, 3])
      assert.equal((await node.rows('select note from orders where customer = $1', [customer])).length, 10)
    const logged = await node.rows(slow('select note%'))
    assert.deepEqual(
      logged.map((row) => [row.analyzed, row.estimated_rows, row.actual_rows]),
      [
        [false, 10, 10],
        [true, 10, 10],
        [false, 10, 10],
      ],
    )
    assert.match(
      logged[1].plan,
      /Seq Scan on public.orders .*rows=10\) \(actual rows=10 loops=1\)[\s\S]*Removed by Filter: 4990/,
    )
    assert.equal(logged[1].plan_json[0].Plan['Actual Rows'], 10)
    assert.match(
      logged[0].suggestions[0],
      /^CREATE INDEX CONCURRENTLY ON public.orders \(customer\); -- estimated \d+ times/,
    )
    const [advice, ...others] = await node.rows('select * from lattice_index_advice')
    assert.deepEqual([advice.columns, advice.slow_calls, others], [['customer'], 3, []])
    const cost = async () =>
      (await node.rows('explain (format json) select note from orders where customer = 1'))[0]['QUERY PLAN'][0].Plan[
        'Total Cost'
      ]
    const before = await cost()
    await node.run(advice.statement)
    assert.ok(Math.abs(before / (await cost()) / advice.estimated_speedup - 1) < 0.05)
    assert.deepEqual(await node.rows('select * from lattice_index_advice'), [])
  }),
)

test(
  'advice covers joins, ranges, sort keys and writes, and skips what no index helps',
  observed(async (node) => {
    await node.run(
      'create table "Odd ""name" (id int primary key, "a b" int)',
      'insert into "Odd ""name" select g, g from generate_series(1, 3000) g',
      'analyze',
      ...orders,
    )
    const cases: [string, string[]][] = [
      ['select count(*) from orders', []],
      ['select * from orders where id = 5', []],
      ['select * from orders where placed > 0', []],
      ["select * from orders where note like '%9'", []],
      ['select * from orders where placed between 10 and 20', ['orders placed']],
      ['select * from orders order by placed desc limit 3', ['orders placed']],
      ["update orders set placed = 0 where note = 'n7'", ['orders note']],
      ['select * from orders o join "Odd ""name" x on x."a b" = o.placed where o.id = 4', ['Odd "name a b']],
    ]
    for (const [sql, expected] of cases) {
      await node.run(sql)
      const advice = await node.rows('select * from lattice_index_advice')
      assert.deepEqual(
        advice.map((row) => `${row.tablename} ${row.columns}`),
        expected,
        sql,
      )
      // A changed table retires the examples that were bound to it.
      for (const { statement } of advice) await node.run('begin', statement.replace('CONCURRENTLY', ''), 'rollback')
      await node.run('alter table orders add spare int', 'alter table orders drop spare')
    }
  }),
)

test(
  'stale statistics, spilled sorts and failures show in the log',
  observed(async (node) => {
    await node.run(...orders, 'update orders set customer = 7', 'set work_mem = 64')
    for (let i = 0; i < 2; i++) await node.run('select * from orders where customer = 7 order by note')
    const { suggestions } = (await node.rows(slow('%order by note')))[1]
    assert.ok(suggestions.includes('ANALYZE public.orders; -- estimated 10 rows, found 5000'), suggestions)
    assert.ok(
      suggestions.some((text: string) => text.startsWith('Raise work_mem')),
      suggestions,
    )
    await node.run('reset lattice.slow_query_threshold', 'set statement_timeout = 300', 'select pg_sleep(0.05)')
    await assert.rejects(node.run('select pg_sleep(9)'), { code: 'query_canceled' })
    const sleeps = await node.rows(slow('select pg_sleep%'))
    assert.deepEqual(
      sleeps.map((row) => [row.sqlstate, Math.round(row.duration_ms)]),
      [['57014', 300]],
    )
  }),
)

test(
  'credentials appear in no view',
  observed(async (node) => {
    await node.run(...orders, 'create extension pgcrypto', 'create table users (name text, password text)')
    const secrets = [
      "create role a password 'hunter2'",
      'alter role a password $x$hunter2$x$ /* hunter2 */',
      "do $$ begin alter role a password 'hunter2'; end $$",
      "select * from orders where note = encode(hmac(note, e'\\'hunter2', 'md5'), 'hex')",
      "select * from users where password in ('hunter2', 'x') or name = 'hunter2' || password",
      "select 's3://key:hunter2@bucket'",
    ]
    await node.run(...secrets, ...secrets.slice(1))
    node.log.push({ wallMicros: 1, level: 'warn', event: 'x', fields: { url: 'nats://u:hunter2@h/?token=hunter2' } })
    for (const view of ['slow_queries', 'cluster_statements', 'index_advice', 'logs', 'cluster_activity']) {
      const rows = await node.rows(`select v::text from lattice_${view} v where 'password hunter2' <> ''`)
      assert.doesNotMatch(JSON.stringify(rows), /hunter2/, view)
    }
    assert.equal((await node.rows(slow('create role a password %<redacted>%'))).length, 1)
  }),
)

test(
  "a role sees its own statements, and others' only with pg_read_all_stats",
  observed(async (node) => {
    await node.run(
      'create role ann',
      'create role watcher in role pg_monitor',
      ...orders,
      'grant select on orders to ann',
    )
    await node.run(
      "select * from orders where note = 'private'",
      'checkpoint',
      'set role ann',
      'select * from orders where customer = 1',
    )
    const seen = async (view: string) => JSON.stringify(await node.rows(`select v::text from lattice_${view} v`))
    for (const view of ['slow_queries', 'cluster_statements', 'index_advice']) {
      assert.doesNotMatch(await seen(view), /note =/, view)
      assert.match(await seen(view), /customer =/, view)
    }
    const denied = { code: 'insufficient_privilege' }
    for (const view of [
      'metrics',
      'metrics_history',
      'latency_histogram',
      'alerts',
      'capacity_forecast',
      'sstables',
      'logs',
    ])
      await assert.rejects(seen(view), denied)
    await assert.rejects(node.run('set lattice.slow_query_threshold = -1'), denied)
    await node.opened.opened.engine.flush()
    await node.run('set role watcher')
    assert.match(await seen('slow_queries'), /private/)
    await assert.rejects(seen('logs'), denied)
    await assert.rejects(node.run('select lattice_cpu_profile(1, 1)'), denied)
    const keys = 'select count(*) > 0 as tables, count(start_key) > 0 as keys from lattice_sstables'
    assert.deepEqual(await node.rows(keys), [{ tables: true, keys: false }])
    await node.run('reset role')
    assert.deepEqual(await node.rows(keys), [{ tables: true, keys: true }])
  }),
)

test(
  'statements are counted by fingerprint, unless diagnostics are off',
  observed(async (node) => {
    await node.run('create table t (a int)', 'insert into t values (1), (2)', 'insert  into t values (3), (4), (5);')
    await node.run(
      'prepare p as select * from t',
      'execute p',
      'set lattice.diagnostics = off',
      'insert into t values (6), (7)',
    )
    assert.deepEqual(
      await node.rows(
        "select query, calls, rows from lattice_cluster_statements where query ~ '^(insert|select \\*)' order by 1",
      ),
      [
        { query: 'insert into t values (?), ...', calls: 2, rows: 5 },
        { query: 'select * from t', calls: 1, rows: 5 },
      ],
    )
  }),
)
