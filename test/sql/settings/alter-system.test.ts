/** ALTER SYSTEM, its feature flags, and maintenance windows. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { type Client, open } from '../../../src/client/index.ts'
import { parseMaintenanceWindow } from '../../../src/jobs/index.ts'
import { simCluster } from '../../../src/testing/index.ts'

const value = async (db: Client, sql: string) => Object.values((await db.query(sql)).rows[0] ?? {})[0]
const workMem = `select setting || ' ' || source from pg_settings where name = 'work_mem'`
const fill = `create table t (id int primary key, v text); insert into t select i, md5(i::text) from generate_series(1, 3000) i`

test('a setting reaches open sessions on all nodes, survives restarts, and yields to SET', async () => {
  await using cluster = await simCluster()
  const [admin, other] = [cluster.connect(1), cluster.connect(2)]
  await other.query('select 1')
  await cluster.crash(3)
  await admin.query(`alter system set work_mem = '8MB'`)
  assert.equal(await value(other, workMem), '8192 configuration file')
  assert.equal(await value(other, 'select count(*)::int from pg_db_role_setting'), 0)
  await cluster.restart(3)
  assert.equal(await value(cluster.connect(3), 'show work_mem'), '8MB')
  await other.transaction(async (tx) => {
    await tx.query('select 1')
    await admin.query(`alter system set work_mem = '9MB'`)
    assert.deepEqual((await tx.query('show work_mem')).rows, [{ work_mem: '8MB' }])
  })
  assert.equal(await value(other, 'show work_mem'), '9MB')
  await other.query(`set work_mem = '1MB'`)
  await admin.query('alter system reset all')
  assert.equal(await value(other, workMem), '1024 session')
  assert.equal(await value(admin, 'show work_mem'), '64MB')
})

test('bad input changes nothing', async () => {
  await using db = await open(':memory:')
  for (const [sql, code] of [
    [`set work_mem = 'much'`, '22023'],
    ['set lattice.typo = 1', '42704'],
    ['set shared_buffers = 100', '55P02'],
    ['set transaction_read_only = on', '55P02'],
    [`set lattice.as_of = '-1s'`, '55P02'],
    [`set lattice.maintenance_window = '25:00-26:00'`, '22023'],
    [`set lattice.maintenance_window = '* * 30 2 *'`, '22023'],
    [`set lattice.maintenance_timezone = 'Mars/Olympus'`, '22023'],
  ])
    await assert.rejects(db.query(`alter system ${sql}`), { sqlstate: code }, sql)
  await assert.rejects(
    db.transaction((tx) => tx.query('alter system reset all')),
    /inside a transaction block/,
  )
  await assert.rejects(db.query('set lattice.auto_split = off'), /cannot be changed now/)
  assert.equal(await value(db, `select count(*)::int from pg_settings where source = 'configuration file'`), 0)
  await db.script('create role plain; set role plain')
  await assert.rejects(db.query('alter system reset all'), /must be superuser/)
  await assert.rejects(db.query('select lattice_finalize_upgrade()'), /must be superuser/)
})

test('flags switch splits, rebalancing and automatic ANALYZE', async () => {
  await using cluster = await simCluster()
  const db = cluster.connect(2)
  const set = (text: string) => db.query(`alter system set ${text}`)
  const analyzed = () => value(db, `select exists (select from pg_stats where tablename = 't')`)
  for (const text of ['autovacuum', 'lattice.auto_split', 'lattice.auto_rebalance']) await set(`${text} = off`)
  await set(`lattice.split_size = '32kB'`)
  await db.script(fill)
  await cluster.advance('20s')
  assert.deepEqual([(await cluster.partitionsOf('t')).length, await analyzed()], [1, false])
  for (const text of ['autovacuum', 'lattice.auto_split']) await set(`${text} = on`)
  await cluster.until(async () => (await cluster.partitionsOf('t')).length > 3 && (await analyzed()) === true)
  const added = await cluster.add()
  const holds = () => cluster.opened(added).opened.host.replicas.size > 0
  await cluster.advance('10s')
  assert.equal(holds(), false)
  await set('lattice.auto_rebalance = on')
  await cluster.until(holds)
})

test('background jobs wait for the maintenance window, and awaited ones do not', async () => {
  await using cluster = await simCluster()
  const db = cluster.connect(2)
  const phase = (kind: string) =>
    value(db, `select coalesce(phase, state) from lattice_jobs where kind = '${kind}' order by created desc`)
  const later = await value(db, `select to_char(now() + '2h', 'HH24:MI-') || to_char(now() + '3h', 'HH24:MI')`)
  await db.query(`alter system set lattice.maintenance_window = '${later}'`)
  await db.script(fill)
  await db.query('create index concurrently on t (v)')
  await db.query(`select lattice_schedule_backup('often', '* * * * *', '/backups')`)
  await using blocker = cluster.connect(1)
  await blocker.query('begin')
  await blocker.query(`insert into t values (0, '')`)
  const orphaned = assert.rejects(cluster.connect(3).query('create index concurrently on t (v, id)'))
  await cluster.advance('1s')
  await cluster.crash(3)
  await orphaned
  await blocker.query('rollback')
  await cluster.advance('70s')
  for (const kind of ['analyze', 'create index', 'backup'])
    assert.equal(await phase(kind), 'waiting for maintenance window')
  await db.query(`alter system set lattice.maintenance_timezone = 'Etc/GMT-2'`)
  await cluster.until(
    async () => (await phase('analyze')) === 'succeeded' && (await phase('create index')) === 'succeeded',
  )
})

test('windows follow midnight, weekdays and daylight saving time', () => {
  const isOpen = parseMaintenanceWindow('23:30-01:00; * 12 * * sun', 'Europe/Berlin')
  const at = (time: string) => isOpen(Date.parse(`2026-${time}Z`) * 1000)
  const inside = ['01-05T22:30', '01-05T23:59', '07-06T21:30', '01-04T11:59:59', '07-05T10:00']
  const outside = ['01-05T22:29', '01-06T00:00', '07-06T23:00', '01-05T11:30', '07-05T11:00']
  assert.deepEqual([inside.filter(at), outside.filter(at)], [inside, []])
})

test('a session can lift a read-only default for everyone', async () => {
  await using db = await open(':memory:')
  await db.query('alter system set default_transaction_read_only = on')
  await db.query('set default_transaction_read_only = off')
  await db.query('alter system reset default_transaction_read_only')
  await db.query('reset default_transaction_read_only')
  assert.equal(await value(db, 'show default_transaction_read_only'), 'off')
})
