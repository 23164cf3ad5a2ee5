import assert from 'node:assert/strict'
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { test } from 'node:test'
import { open } from '../../../src/client/index.ts'
import { nodeIo } from '../../../src/io/node/index.ts'
import { checkConfig, startNode } from '../../../src/node/index.ts'
import { backupServiceOf } from '../../../src/operations/backup/backup-service.ts'
import { issueAuthority, issueCertificate } from '../../../src/security/index.ts'
import type { Database } from '../../../src/sql/session/database/database.ts'
import { simCluster } from '../../../src/testing/index.ts'

test("PostgreSQL's views and signals cover the sessions of all nodes", async () => {
  await using cluster = await simCluster({ nodes: 3, seed: 1 })
  const [two, three] = [2, 3].map((node) => cluster.connect(node))
  await two.script('create table t (id int primary key, v int); insert into t values (1, 0); create role ann')
  const pidOf = async (db: Pick<typeof two, 'sql'>): Promise<number> =>
    (await db.sql`select pg_backend_pid() as pid`)[0].pid
  for (const [held, wanted, locktype] of [
    ['update t set v = 1', 'update t set v = 2 where id = 1', 'transactionid'],
    ['lock table t', 'select * from t', 'relation'],
    ['select pg_advisory_xact_lock(7)', 'select pg_advisory_xact_lock(7) as w', 'advisory'],
  ]) {
    const holder = await cluster.connect(1).begin()
    const [blocker, waiter] = [await pidOf(holder), await pidOf(two)]
    await holder.query(held)
    const waiting = two.query(wanted)
    await cluster.advance('1500ms')
    assert.deepEqual(
      await three.sql`select a.pid, query, wait_event_type, locktype, pg_blocking_pids(a.pid) as blockers
        from pg_stat_activity a join pg_locks l on l.pid = a.pid where not granted`,
      [{ pid: waiter, query: wanted, wait_event_type: 'Lock', locktype, blockers: [blocker] }],
    )
    await assert.rejects(three.script(`set local role ann; select pg_terminate_backend(${blocker})`), {
      sqlstate: '42501',
    })
    assert.deepEqual(await three.sql`select pg_terminate_backend(${blocker}) as ended`, [{ ended: true }])
    await waiting
    await holder.rollback().catch(() => {})
    const slow =
      await three.sql`select lock_wait_ms > 1000 as waited, suggestions from lattice_slow_queries where query = ${wanted}`
    assert.ok(slow[0].waited && /for a lock/.test(slow[0].suggestions[0]), JSON.stringify(slow))
  }
  const pid = await pidOf(two)
  const sleeping = assert.rejects(two.query('select pg_sleep(100)'), { code: 'query_canceled' })
  await cluster.advance('100ms')
  await three.sql`select pg_cancel_backend(${pid})`
  await sleeping

  await three.sql`select pg_stat_reset()`
  for (const db of [two, three]) await db.sql`select v from t where id = 1`
  assert.deepEqual(await three.sql`select idx_scan from pg_stat_user_indexes`, [{ idx_scan: 2 }])
})

test("progress and the archiver's count show through another node", async () => {
  await using cluster = await simCluster({ nodes: 3, seed: 1 })
  const [one, two] = [1, 2].map((node) => cluster.connect(node))
  await one.script(`create role ann; create table t (id int primary key); insert into t select generate_series(1, 9);
    create function gate(id int) returns int immutable language plpgsql
      as 'begin if id = 5 then perform pg_advisory_xact_lock(1); end if; return id; end'`)
  const holder = await two.begin()
  await holder.query('select pg_advisory_xact_lock(1)')
  const rewrite = one.query('alter table t alter id type int using gate(id)')
  await cluster.advance('1s')
  const progress = 'select heap_tuples_scanned::int as rows from pg_stat_progress_cluster'
  assert.deepEqual((await holder.query(progress)).rows, [{ rows: 4 }])
  await holder.query('set local role ann')
  assert.deepEqual((await holder.query(progress)).rows, [{ rows: null }])
  await holder.commit()
  await rewrite

  const archived = 'select archived_count > 0 as archived from pg_stat_archiver'
  assert.deepEqual((await two.query(archived)).rows, [{ archived: false }])
  for (const node of cluster.alive)
    backupServiceOf(cluster.opened(node).database as Database).archive({ location: 's3://sim/archive' })
  await one.query('insert into t values (10)')
  await cluster.advance('5s')
  assert.deepEqual((await two.query(archived)).rows, [{ archived: true }])
})

test('only an index that nothing reads has no scans', async () => {
  await using db = await open(':memory:')
  await db.script(`create table parent (id int primary key); insert into parent values (1), (2);
    create table t (id int, a int, b int, doc jsonb, parent int references parent, unused int);
    insert into t select g, g, g, jsonb_build_object('k', g), 1, g from generate_series(1, 3000) g;
    create index a on t (a); create index b on t using hash (b); create index doc on t using gin (doc);
    create index fk on t (parent); create index least on t (id); create index unused on t (unused); analyze; select pg_stat_reset()`)
  for (let i = 0; i < 3; i++) await db.sql`select from t where a = ${i}`
  await db.script(`select from t where b = 1; select from t where doc @> '{"k": 5}'; select min(id) from t;
    delete from parent where id = 2; select sum(unused + 1) from t where b <> 0; explain select from t where unused = 1`)
  const scans = await db.sql`select indexrelname, idx_scan from pg_stat_user_indexes where relname = 't'`
  assert.deepEqual(Object.fromEntries(scans.map(Object.values)), { a: 3, b: 1, doc: 1, fk: 1, least: 1, unused: 0 })
  assert.deepEqual(
    await db.sql`select seq_scan, idx_scan, n_tup_hot_upd from pg_stat_user_tables where relname = 't'`,
    [{ seq_scan: 1, idx_scan: 7, n_tup_hot_upd: null }],
  )
  const counts = async () =>
    (await db.sql`select xact_commit, xact_rollback from pg_stat_database where datname = current_database()`)[0]
  const before = await counts()
  await db.query('insert into parent values (3)')
  await assert.rejects(db.query('insert into parent values (3)'))
  assert.deepEqual(await counts(), { xact_commit: before.xact_commit + 2, xact_rollback: before.xact_rollback + 1 })
})

test('autovacuum_enabled = false stops automatic ANALYZE of a table', async () => {
  await using cluster = await simCluster({ nodes: 1, seed: 1 })
  const db = cluster.connect(1)
  await db.script(`create table kept with (autovacuum_enabled = false) as select generate_series(1, 500) n;
    create table analyzed as select generate_series(1, 500) n`)
  await cluster.advance('40s')
  assert.deepEqual(await db.sql`select tablename from pg_stats where schemaname = 'public'`, [
    { tablename: 'analyzed' },
  ])
})

test('a connection shows its TLS parameters and its address', async () => {
  await using cleanup = new AsyncDisposableStack()
  const data = cleanup.adopt(mkdtempSync(join(tmpdir(), 'lattice-ssl-')), (path) => rmSync(path, { recursive: true }))
  const io = cleanup.adopt(nodeIo({ logLevel: 'silent' }), (own) => own.stop())
  const issued = await issueCertificate(
    { name: 'n', kind: 'node', hosts: ['localhost'], days: 1 },
    await issueAuthority('Test', 1, io),
    io,
  )
  const tls = { certificate: join(data, 'node.crt'), key: join(data, 'node.key') }
  writeFileSync(tls.certificate, issued.certificate)
  writeFileSync(tls.key, issued.key)
  const config = checkConfig({ data: join(data, 'data'), pg: '127.0.0.1:0', http: '127.0.0.1:0', tls }, 'the test')
  const node = cleanup.adopt(await startNode(config, { io }), (own) => own.stop())
  for (const [mode, version] of [
    ['require', 'TLSv1.3'],
    ['disable', null],
  ]) {
    await using db = await open(`postgres://127.0.0.1:${node.pgPort}?sslmode=${mode}`)
    const rows = await db.sql`select ssl, version, host(client_addr), client_port = inet_client_port() as port
      from pg_stat_ssl join pg_stat_activity using (pid) where pid = pg_backend_pid()`
    assert.deepEqual(rows, [{ ssl: version !== null, version, host: '127.0.0.1', port: true }])
  }
})
