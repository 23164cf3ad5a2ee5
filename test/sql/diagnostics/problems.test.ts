/** Failing and stuck background work shows its cause in its view, in `lattice_problems` and in a built-in alert. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { collect } from '../../../src/backup/index.ts'
import { DbError } from '../../../src/base/index.ts'
import { listObjects, openObjectStore } from '../../../src/io/index.ts'
import type { Job } from '../../../src/jobs/index.ts'
import { backupServiceOf } from '../../../src/operations/backup/backup-service.ts'
import type { Database } from '../../../src/sql/session/database/database.ts'
import { transact } from '../../../src/transaction/index.ts'
import { type ObservedNode, observed } from './observed-node.ts'

const problems = async (node: ObservedNode): Promise<string> =>
  (await node.rows('select * from lattice_problems')).map((p) => `${p.kind} | ${p.subject} | ${p.cause}`).join('\n')

const firing = async (node: ObservedNode): Promise<string> =>
  (await node.rows("select * from lattice_alerts where state = 'firing'"))
    .map(({ name, summary }) => `${name}: ${summary}`)
    .join('\n')

async function startJob(node: ObservedNode, run: (job: Job) => Promise<void>): Promise<void> {
  const { jobs, store } = node.opened.database as Database
  jobs.register('planted', { run })
  const spec = { id: 99_999, kind: 'planted', description: 'of t', database: 0, owner: 10, payload: null }
  await transact(store, (tx) => jobs.create(tx, spec))
}

test(
  'an archive that is denied raises an alert with the cause, which only superusers read',
  observed(async (node) => {
    const service = backupServiceOf(node.opened.database)
    service.archive({ location: 's3://bucket/a?access_key_id=id&secret_access_key=hush' })
    await node.advance(15)
    assert.equal(await problems(node), '')
    assert.ok(service.archiver!.segments > 0 && service.archiver!.lagSeconds < 2)
    node.world.s3.onRequest = () => 'denied'
    await node.advance(80)
    assert.match(await problems(node), /^archive \| s3:\/\/bucket\/a \| \S/)
    const [{ error }] = await node.rows('select error from lattice_archives')
    assert.equal(await firing(node), `archive_failing: archive_problems is 1, above 0: s3://bucket/a: ${error}`)
    assert.ok(service.archiver!.lagSeconds > 75)
    await node.run('create role watcher in role pg_monitor', 'set role watcher')
    assert.equal(await problems(node), 'archive | <insufficient privilege> | <insufficient privilege>')
    assert.equal(await firing(node), 'archive_failing: archive_problems is 1, above 0')
    await node.run('reset role')
    node.world.s3.onRequest = undefined
    await node.advance(15)
    assert.deepEqual([await problems(node), await firing(node)], ['', ''])
  }),
)

test(
  'an archive whose destination hangs is reported as stuck',
  observed(async (node) => {
    const open = node.io.openS3
    let gate = Promise.resolve()
    const openS3 = (location: string) => {
      const store = open(location)
      const put = store.put.bind(store)
      return Object.assign(store, { put: (name: string, bytes: Uint8Array) => gate.then(() => put(name, bytes)) })
    }
    Object.assign(node.io, { openS3 })
    backupServiceOf(node.opened.database).archive({ location: 's3://bucket/a' })
    await node.advance(5)
    gate = node.advance(100)
    await node.advance(70)
    assert.match(await problems(node), /^archive \| s3:\/\/bucket\/a \| nothing was archived for \d+ s$/)
    assert.match((await node.rows('select error from lattice_archives'))[0].error, /nothing was archived/)
    await node.advance(35)
    assert.equal(await problems(node), '')
  }),
)

test(
  'a failed scheduled backup stays a problem across a restart, until one succeeds',
  observed(async (node) => {
    await node.run("select lattice_schedule_backup('s', '*/5 * * * *', 's3://bucket/b')")
    node.world.s3.onRequest = () => 'denied'
    await node.advance(400)
    assert.match(await firing(node), /^backup_failing: .*s3:\/\/bucket\/b: \S/)
    await node.stop()
    await node.start()
    await node.advance(5)
    assert.match(await problems(node), /^backup \| s3:\/\/bucket\/b \| \S/)
    node.world.s3.onRequest = () => 'unavailable'
    await node.advance(300)
    assert.match(await problems(node), /^backup \| job \d+ \(backup to s3:\/\/bucket\/b\) \| \S/m)
    assert.notEqual((await node.rows("select error from lattice_jobs where state = 'running'"))[0].error, null)
    node.world.s3.onRequest = undefined
    await node.advance(20)
    assert.deepEqual([await problems(node), await firing(node)], ['', ''])
    assert.equal(backupServiceOf(node.opened.database).outcomes()[0].succeeded?.state, 'succeeded')
  }),
)

test(
  'a job that makes no progress is reported, and so is its failure when no client waits for it',
  observed(async (node) => {
    await startJob(node, async (job) => {
      await job.save({ phase: 'scanning' })
      await job.pause(700_000)
      throw new DbError('unique_violation', 'two equal keys')
    })
    await node.advance(590)
    assert.equal(await problems(node), '')
    await node.advance(20)
    const cause = 'no progress for 10 minutes in phase "scanning"'
    assert.equal(await problems(node), `job | job 99999 (planted of t) | ${cause}`)
    assert.deepEqual(await node.rows('select error from lattice_jobs where id = 99999'), [{ error: cause }])
    await node.advance(320)
    assert.match(await firing(node), /^job_failing: .*two equal keys$/)
  }),
)

test(
  'a job that fails in front of its client is no problem',
  observed(async (node) => {
    await node.run('create table t (x int)', 'insert into t values (1), (1)')
    await assert.rejects(node.run('create unique index concurrently on t (x)'), { code: 'unique_violation' })
    assert.equal(await problems(node), '')
  }),
)

test(
  'listing a directory archive reads the directory once',
  observed(async ({ io }) => {
    const names = Array.from({ length: 5000 }, (_, i) => `a-${String(i).padStart(4, '0')}`)
    let reads = 0
    const list = async (): Promise<string[]> => {
      reads++
      return names
    }
    const listed = await collect(listObjects(openObjectStore({ ...io, disk: { list } } as never, '/archive'), 'a-'))
    assert.deepEqual([listed, reads], [names, 1])
  }),
)

test(
  'a continuous view that cannot be refreshed is a problem until its source is corrected',
  observed(async (node) => {
    await node.run(
      "create table r (ts timestamptz, n int) with (time_column = 'ts')",
      "create materialized view d with (continuous) as select time_bucket('1 day', ts), sum(1 / n) from r group by 1",
      "insert into r values ('2026-01-01', 0)",
    )
    await node.advance(20)
    assert.match(await problems(node), /^job \| refresh of d \(\d+\) \| division by zero$/)
    await node.run('update r set n = 1')
    await node.advance(20)
    assert.equal(await problems(node), '')
  }),
)

test(
  'row expiry that fails is a problem until it succeeds',
  observed(async (node) => {
    await node.run(
      'create table gate (open boolean)',
      `create function key(n int) returns int immutable language plpgsql as $$ begin
        if exists (table public.gate) then raise 'gate is shut'; end if; return n; end $$`,
      "create table t (id int primary key) with (ttl = '1 second')",
      'create index on t (key(id))',
      'insert into t values (1)',
      'insert into gate values (false)',
    )
    await node.advance(130)
    assert.match(await problems(node), /^job \| row expiry of t \(\d+\) \| gate is shut$/)
    await node.run('delete from gate')
    await node.advance(130)
    assert.equal(await problems(node), '')
  }),
)
