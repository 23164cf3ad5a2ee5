/** A standby of three real nodes follows a primary through DDL and the loss of its replaying node, and is promoted. */
import assert from 'node:assert/strict'
import { mkdtempSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { test } from 'node:test'
import { runPromote } from '../../src/cli/admin/promote-command.ts'
import { type Client, open } from '../../src/client/index.ts'
import { startNode } from '../cluster/node-process.ts'
import { ProcessCluster } from '../cluster/process-cluster.ts'
import { until } from '../wait.ts'

const state = `select sum(balance)::int as total, md5(string_agg(a::text, ',' order by id)) as digest,
  (select count(*)::int from transfer) as transfers, (select count(*)::int from visit) as visits from account a`
const stateOf = async (db: Client) => (await db.query(state)).rows[0]

/** A quorum table starts on the first node, and needs that node until its ranges have moved. */
async function replicatedVisits(url: string): Promise<void> {
  await using db = await open(url)
  const replicas = "select from lattice_ring where relname = 'visit' and ranges = 1024 and next_ranges is null"
  await until('3 replicas of the visits', 60_000, async () => (await db.query(replicas)).rows.length === 3)
}

test('a standby cluster shows whole transactions on every node, and takes writes after its promotion', async (t) => {
  const directory = mkdtempSync(join(tmpdir(), 'lattice-standby-cluster-'))
  const archive = join(directory, 'archive')
  const standby = new ProcessCluster(directory)
  const primary = await startNode(join(directory, 'primary'), { args: ['--archive', archive] })
  t.after(() => primary.end('SIGKILL').then(() => standby.close()))
  await using db = await open(primary.url)
  await db.script(`create table account (id int primary key, balance int); create table transfer (n serial, note text);
    insert into account select generate_series(1, 100), 100`)
  await db.query("create table visit (id int primary key) with (replication = 'quorum', replicas = 2)")
  await db.query('alter table visit set (replicas = 3)')
  let transfers = 0
  const transfer = async (client: Client) => {
    const id = 1 + (++transfers % 99)
    await client.script(`update account set balance = balance - 7 where id = ${id};
      update account set balance = balance + 7 where id = ${id + 1}; insert into transfer (note) values ('paid')`)
    await client.query(`insert into visit values ($1) ${transfers % 2 ? 'on conflict do nothing' : ''}`, [transfers])
  }
  await transfer(db)
  const args = ['--standby-of', archive]
  await standby.form(3, () => ({ args }))
  await assert.rejects(standby.start(4, [1]), /cluster is a standby/)

  const follow = async (node: number) => {
    await using reader = await open(standby.node(node).url)
    for (let i = 0; i < 20; i++) await transfer(db)
    const wanted = await stateOf(db)
    let wrongTotal: unknown
    await until(`the transfers on node ${node}`, 60_000, async () => {
      const found = await stateOf(reader)
      if (found.total !== null && found.total !== 10_000) wrongTotal = found.total
      return JSON.stringify(found) === JSON.stringify(wanted)
    })
    assert.equal(wrongTotal, undefined)
    await assert.rejects(reader.query('delete from account'), { sqlstate: '25006' })
    assert.deepEqual(await reader.sql`select pg_is_in_recovery() from lattice_standby`, [{ pg_is_in_recovery: true }])
  }
  await follow(2)
  await db.script('alter table account alter balance type bigint, add note text; create index on account (balance)')
  await follow(3)
  for (const node of standby.nodes.values()) await replicatedVisits(node.url)
  const replaying = await standby.leader(2)
  const [second, third] = [1, 2, 3].filter((node) => node !== replaying)
  await standby.node(replaying).end('SIGKILL')
  await db.script("create table late as select repeat('x', 200) as v from generate_series(1, 20000)")
  await follow(second)

  await transfer(db)
  const wanted = await stateOf(db)
  const asked = (await standby.leader(second)) === second ? third : second
  await runPromote({ url: standby.node(asked).url, primary: primary.url, timeout: 60 })
  await standby.start(replaying)
  await standby.node(second).end()
  await standby.start(second, [], { args: [] })
  for (const node of [1, 2, 3]) {
    await using promoted = await open(standby.node(node).url)
    if (node === 1) assert.deepEqual(await stateOf(promoted), wanted)
    await transfer(promoted)
    await promoted.script(`create table new${node} as table late; insert into late values ('new')`)
  }
  await using promoted = await open(standby.node(third).url)
  const counts = 'select (select count(distinct n) from transfer)::int as n, (select count(*) from late)::int as late'
  assert.deepEqual((await promoted.query(counts)).rows, [{ n: transfers, late: 20_003 }])
})
