/** A rolling upgrade of three real nodes under load, from the previous release: forward, back, forward, finalize. */
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { mkdtempSync, readFileSync } from 'node:fs'
import { connect } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { type TestContext, test } from 'node:test'
import pg from 'pg'
import { formats, lastRelease, version } from '../../src/base/index.ts'
import { type Client, open } from '../../src/client/index.ts'
import { ProcessCluster } from '../cluster/process-cluster.ts'
import { Writers } from '../cluster/writers.ts'
import { scaled } from '../scale.ts'
import { until } from '../wait.ts'
import { rowsAt } from './postgres-source.ts'
import { checkOutPrevious } from './previous-release.ts'
import { runRunbook } from './runbook.ts'

/** Runs transactions at one node, with a rival at the other. */
async function checkTransactions(url: string, rivalUrl: string): Promise<void> {
  await using db = await open(url)
  await using rival = await open(rivalUrl)
  const [read, write] = ['select sum(n)::int from counter', 'update counter set n = n + 1']
  for (const lock of ['lock table counter', 'select from counter for update'])
    await db.transaction(async (tx) => {
      await tx.query(lock)
      await assert.rejects(rival.script(`set local lock_timeout = 50; ${write}`), { sqlstate: '55P03' }, lock)
    })
  for (const [first, then] of [
    [`set transaction isolation level repeatable read; ${read}`, read],
    [`declare c scroll cursor for ${read}; fetch c`, 'fetch first from c'],
  ]) {
    const { rows } = await rival.query(read)
    await using tx = await db.begin()
    await tx.script(first)
    await rival.query(write)
    assert.deepEqual((await tx.query(then)).rows, rows, first)
    await tx.commit()
  }
}

/** Each release has its own requests for many row locks. */
async function checkLargeWrites(gateways: readonly Client[]): Promise<void> {
  await gateways[0].script(`create table many (id int primary key, n int);
    insert into many select g, 0 from generate_series(1, 2500) g`)
  for (const db of gateways)
    await db.script(`update many set n = n + 1;
      do $$ begin for i in 1..100 loop update many set n = n + 1 where id = i; end loop; end $$`)
  assert.deepEqual((await gateways[0].query('select sum(n)::int from many')).rows, [{ sum: 3 * 2600 }])
  await gateways[0].query('drop table many')
}

/** Runs a pushed-down filter and aggregate, a distributed query and a contended update through every node. */
async function checkPrograms(urls: readonly string[], isMixed: boolean): Promise<void> {
  await using stack = new AsyncDisposableStack()
  const gateways = await Promise.all(urls.map(async (url) => stack.use(await open(url))))
  // A read lease would make the scans local.
  await gateways[0].query('alter system set lattice.read_leases = off')
  const filter = 'select id from item where n * 2 = 84'
  const total = (table: string) => `select count(*)::int, sum(n)::int from ${table} where n % 3 = 0`
  for (const db of gateways)
    for (const [mode, sql, row, operator] of [
      ['off', filter, { id: 42 }, /Remote Filter/],
      ['off', total('item'), { count: 100, sum: 15_150 }, /Remote Agg/],
      ['on', total('sharded'), { count: 100, sum: 15_150 }, /Gather/],
    ] as const) {
      await db.query(`set lattice.distributed_execution = ${mode}`)
      assert.deepEqual((await db.query(sql)).rows, [row], sql)
      const plan = JSON.stringify((await db.query(`explain analyze ${sql}`)).rows)
      assert.match(plan, operator)
      if (!isMixed) assert.doesNotMatch(plan, /Ran Locally/)
    }
  await gateways[0].query('alter system reset lattice.read_leases')
  await gateways[0].query('update hot set n = 0')
  const returned: number[] = []
  const add = 'update hot set n = n + $1 where id = 1 returning n'
  await Promise.all(
    gateways.map(async (db) => {
      for (let i = 0; i < 15; i++) returned.push((await db.query<{ n: number }>(add, [2])).rows[0].n)
    }),
  )
  assert.deepEqual(
    returned.sort((a, b) => a - b),
    Array.from({ length: 45 }, (_, i) => 2 * i + 2),
  )
  await checkLargeWrites(gateways)
}

/** Listens at every node, and notifies through each. */
async function checkNotifications(urls: readonly string[]): Promise<void> {
  await using stack = new AsyncDisposableStack()
  const clients = urls.map((url) => stack.adopt(new pg.Client(url), (client) => client.end()))
  const heard = clients.map((): string[] => [])
  for (const [i, client] of clients.entries()) {
    await client.on('notification', ({ payload }) => heard[i].push(payload!)).connect()
    await client.query('listen news')
  }
  for (const [i, client] of clients.entries()) {
    await client.query(`notify news, '${i}'`)
    await until(`notification ${i}`, 60_000, () => heard.every(({ length }) => length > i))
  }
  for (const payloads of heard) assert.deepEqual(payloads, ['0', '1', '2'])
}

/** Cancels a statement at one node with a request to the other. */
async function checkCancel(url: string, otherUrl: string): Promise<void> {
  await using stack = new AsyncDisposableStack()
  const client = stack.adopt(new pg.Client(url), (client) => client.end())
  await client.connect()
  const cancelled = assert.rejects(client.query('select pg_sleep(600)'), { code: '57014' })
  const sleeping = `select from pg_stat_activity where pid = ${client.processID} and state = 'active'`
  await until('the statement', 60_000, async () => (await rowsAt(url, sleeping)).length > 0)
  const request = Buffer.alloc(16)
  for (const [i, word] of [16, 80877102, client.processID, client.secretKey].entries())
    request.writeInt32BE(word, 4 * i)
  const { hostname, port } = new URL(otherUrl)
  const socket = connect(Number(port), hostname).resume()
  socket.write(request)
  await Promise.all([cancelled, once(socket, 'close')])
}

/** Statements that wait for finalization. */
const added = [
  "create view unit as select l2_normalize('[3, 4]'::vector)",
  "select pg_logical_emit_message(true, 'app', 'hello')",
]

test('a rolling upgrade from the last release is reversible until it is finalized', upgrade)

async function upgrade(t: TestContext): Promise<void> {
  const { commit, clusterVersion } = lastRelease
  const cluster = new ProcessCluster(mkdtempSync(join(tmpdir(), 'lattice-upgrade-')))
  const previous = checkOutPrevious(commit, cluster.directory)
  const serving = new Set([1, 2, 3])
  const writers = new Writers('w', () => [...serving].map((node) => cluster.node(node).url))
  t.after(async () => {
    await Promise.all([cluster.end(), writers.stop().catch(() => {})])
    await cluster.close()
  })
  const query = async (node: number, sql: string) => {
    await using db = await open(cluster.node(node).url)
    return (await db.query(sql)).rows
  }
  const makesProgress = (before = writers.acknowledged) =>
    until('writes', 60_000, async () => writers.acknowledged > before + 20)
  /** As behind a load balancer, clients leave a node before it stops. */
  const restart = async (
    node: number,
    launcher: string | undefined,
    meanwhile?: () => Promise<void>,
  ): Promise<void> => {
    serving.delete(node)
    await makesProgress()
    await cluster.node(node).end()
    await meanwhile?.()
    await cluster.start(node, [], { launcher, args: [] })
    serving.add(node)
    await makesProgress()
  }
  await cluster.form(3, () => ({ launcher: previous }))
  // This release has deleted the setting, and ignores its stored values.
  const owners = ['system', 'role lattice', 'database lattice']
  for (const owner of owners) await query(1, `alter ${owner} set lattice.relay_transactions = off`)
  await query(1, 'create function relayed() returns int set lattice.relay_transactions = off return 1')
  await query(1, 'create extension vector')
  await query(1, 'create table w (n int primary key)')
  await query(1, 'create table q (n int primary key) with (replication = quorum)')
  await query(1, 'insert into q values (1)')
  await query(1, 'create table counter (id int primary key, n int) with (shards = 3)')
  await query(1, 'insert into counter select generate_series(1, 9), 0')
  await query(1, 'create table snippet (body text, exclude using hash (body with =))')
  await query(1, 'create table item as select i as id, i as n from generate_series(1, 300) i')
  await query(1, 'create table sharded (id int primary key, n int) with (shards = 3)')
  await query(1, 'insert into sharded table item')
  await query(1, 'create table hot (id int primary key, n int)')
  await query(1, 'insert into hot values (1, 0)')
  const urls = () => [1, 2, 3].map((node) => cluster.node(node).url)
  const insertLong = "insert into snippet values (repeat('x', 9000))"
  const backup = `select lattice_backup('${join(cluster.directory, 'backup')}')`
  await query(1, backup)
  writers.start(3, scaled(40, 0))

  for (const node of [1, 2]) {
    await restart(node, undefined)
    await checkTransactions(cluster.node(node).url, cluster.node(3).url)
    await checkTransactions(cluster.node(3).url, cluster.node(node).url)
    await checkPrograms(urls(), true)
  }
  for (const sql of added) await assert.rejects(query(1, sql), { sqlstate: '55000' }, sql)
  await checkNotifications(urls())
  await checkCancel(urls()[0], urls()[1])
  await checkCancel(urls()[2], urls()[2])
  const [{ id: mixedId }] = await query(1, 'update hot set n = 7 returning txid_current()::text as id')
  assert.deepEqual(await query(3, 'select n from hot'), [{ n: 7 }])
  // The features of the active cluster version stay available.
  assert.deepEqual(await query(1, 'update hot set n = 6 returning xmin'), await query(3, 'select xmin from hot'))
  await query(1, "create collation german (provider = icu, locale = 'de')")
  await assert.rejects(query(1, 'select lattice_finalize_upgrade()'), /node 3 runs an earlier release/)
  const versions = async () => await query(1, 'select version from lattice_nodes order by node_id')
  const expected = [version, version, JSON.parse(readFileSync(join(cluster.directory, 'package.json'), 'utf8')).version]
  await until(
    'each node to report its release',
    60_000,
    async () => String((await versions()).map((row) => row.version)) === String(expected),
  )
  await query(2, backup)
  await restart(3, undefined)
  await query(2, 'create publication p')
  await query(3, backup)
  await query(3, 'create index concurrently on w ((n + 1))')
  await query(3, 'checkpoint')
  await restart(1, previous)
  // The upgraded nodes now hold the leases.
  await checkPrograms(urls(), true)
  for (const node of scaled([], [3, 2])) await restart(node, previous)
  await query(1, backup)
  for (const node of scaled([1], [2, 3, 1])) await restart(node, undefined)

  const { url, httpPort } = cluster.node(2)
  const output = await runRunbook('docs/operating/upgrading.md', { URL: url, HTTP: `127.0.0.1:${httpPort}` })
  assert.match(
    output['Rolling upgrades'],
    new RegExp(`cluster version ${clusterVersion}.*finalized at cluster version ${formats.cluster.current}`, 's'),
  )
  await checkTransactions(url, cluster.node(3).url)
  await checkPrograms(urls(), false)
  await checkNotifications(urls())
  await checkCancel(urls()[0], urls()[2])
  for (const sql of added) await query(1, sql)
  assert.deepEqual(await query(1, "select name from pg_settings where name ~ 'relay_transactions'"), [])
  assert.deepEqual(await query(1, 'select relayed()'), [{ relayed: 1 }])
  for (const owner of owners) await query(1, `alter ${owner} reset lattice.relay_transactions`)
  await assert.rejects(query(1, 'alter system reset lattice.relay_transactions'), { sqlstate: '42704' })
  assert.deepEqual(await query(2, `select txid_current() > ${mixedId} as later`), [{ later: true }])
  assert.deepEqual(await query(2, 'update hot set n = 8 returning xmin'), await query(3, 'select xmin from hot'))
  await query(1, insertLong)
  await assert.rejects(query(3, insertLong), { sqlstate: '23P01' })
  await query(3, backup)
  await makesProgress()
  await writers.stop()
  assert.deepEqual(writers.errors, [])
  const rows = await query(1, 'select (select count(*)::int from w) as w, (select count(*)::int from q) as q')
  assert.deepEqual(rows, [{ w: writers.acknowledged, q: 1 }])

  await cluster.node(3).end()
  await assert.rejects(cluster.start(3, [], { launcher: previous }), /has format \d+, not format \d+|unknown format/)
  const refusal = new RegExp(`accepts cluster versions ${formats.cluster.current} to ${formats.cluster.current}`)
  await assert.rejects(cluster.start(4, [1], { launcher: previous }), refusal)
}
