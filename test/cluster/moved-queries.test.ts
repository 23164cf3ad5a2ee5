/** On real nodes with default threads, reports that move to a worker read a consistent snapshot. */
import assert from 'node:assert/strict'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { test } from 'node:test'
import pg from 'pg'
import { holdsWithin } from '../wait.ts'
import { ProcessCluster } from './process-cluster.ts'

test('a report at a follower sees every transfer whole, also in fragments', async (t) => {
  const directory = mkdtempSync(join(tmpdir(), 'lattice-moved-'))
  const cluster = new ProcessCluster(directory)
  t.after(() => cluster.end().then(() => rmSync(directory, { recursive: true })))
  const env = { LATTICE_KNOBS: 'minMovedMicros=0,threadDemandMicros=0,heavyReadCost=100' }
  await cluster.form(3, () => ({ env }))
  const node = cluster.node(((await cluster.leader(1)) % 3) + 1)
  const [reader, writer] = [0, 1].map(() => new pg.Client(node.url).on('error', () => {}))
  await Promise.all([reader.connect(), writer.connect()])
  await writer.query(
    'create table account (id int primary key, balance int); insert into account select generate_series(1, 20000), 10; analyze account',
  )
  let transfers = 0
  const check = async (
    text = 'select sum(balance)::int as total, count(distinct md5(id::text))::int from account',
    expected: object = { total: 200_000, count: 20_000 },
  ) => {
    const report = reader.query(text)
    await writer.query(
      'update account set balance = balance + case id when $1 then 3 else -3 end where id in ($1, 20000)',
      [++transfers],
    )
    assert.deepEqual((await report).rows, [expected])
  }
  assert.ok(await holdsWithin(120_000, () => check().then(() => node.log().includes('worker-thread-started'))))
  for (let i = 0; i < 5; i++) await check()
  for (const mode of ['off', 'on']) {
    await reader.query(`set lattice.distributed_execution = ${mode}`)
    for (let i = 0; i < 5; i++) await check()
  }
  await writer.query(`create table total (n int);
    create function balance_of(int) returns int stable language plpgsql as 'begin return (select balance from account where id = $1); end';
    create function fresh_total() returns int language plpgsql as 'begin return (select sum(balance + length(md5(id::text)) - 32) from account); end'`)
  await reader.query('reset lattice.distributed_execution')
  for (const report of [
    'insert into total select sum(balance) + 0 * count(distinct md5(id::text)) from account returning n',
    'select sum(balance_of(id))::int n from generate_series(1, 20000) id',
    'select fresh_total() n',
  ])
    for (let i = 0; i < 2; i++) await check(report, { n: 200_000 })
  await reader.query('set lattice.distributed_execution = on; begin; insert into total values (0)')
  await check()
  await reader.query('rollback')
  assert.doesNotMatch(node.log(), /worker-thread-ended|failed-internally/)
})
