/** Transfers on three real nodes with a standby, which is killed, promoted and grown into a cluster. */

import assert from 'node:assert/strict'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { runPromote } from '../../src/cli/admin/promote-command.ts'
import { type Client, open } from '../../src/client/index.ts'
import { SimRandom } from '../../src/testing/sim-random.ts'
import { startNode } from '../cluster/node-process.ts'
import { ProcessCluster } from '../cluster/process-cluster.ts'
import { releaseTest } from '../scale.ts'
import { until } from '../wait.ts'

const seed = process.env.SEED ?? '1'
const accounts = 200
const state = `select sum(balance)::int as total, md5(string_agg(balance::text, ',' order by id)) as digest,
  (select count(*)::int from transfer) as transfers from account`
const stateOf = async (db: Client) => (await db.query(state)).rows[0]

releaseTest(`sums hold on a standby and after its promotion (SEED=${seed})`, async (t) => {
  const directory = mkdtempSync(join(tmpdir(), 'lattice-standby-bank-'))
  const archive = join(directory, 'archive')
  const [cluster, grown] = [new ProcessCluster(directory), new ProcessCluster(join(directory, 'grown'))]
  const stops = [() => cluster.end(), () => grown.end()] as (() => Promise<unknown>)[]
  let stopped = false
  t.after(async () => {
    stopped = true
    await Promise.all(stops.map((stop) => stop()))
    rmSync(directory, { recursive: true, force: true })
  })
  const random = new SimRandom(seed)
  await cluster.form(3, () => ({ args: ['--archive', archive] }))
  await using db = await open(cluster.node(2).url)
  await db.script(`create table account (id int primary key, balance int); create table transfer (a int, b int);
    insert into account select generate_series(1, ${accounts}), 100`)
  const transfer = (client: Client) => {
    const [a, b] = [1 + random.below(accounts / 2), accounts - random.below(accounts / 2)]
    return client.script(`update account set balance = balance - 7 where id = ${a};
      update account set balance = balance + 7 where id = ${b}; insert into transfer values (${a}, ${b})`)
  }
  const writers = [0, 1].map(async () => {
    while (!stopped) await transfer(db).catch(() => {})
  })

  const follow = async () => {
    const node = await startNode(grown.dataOf(1), { args: ['--standby-of', archive] })
    stops.push(() => node.end('SIGKILL'))
    await using reader = await open(node.url)
    await until('the tables', 60_000, async () => (await stateOf(reader).catch(() => undefined))?.total != null)
    const seen = new Set<unknown>()
    for (const end = Date.now() + 60_000; seen.size < 4;) {
      const { total, transfers } = await stateOf(reader)
      assert.equal(total, accounts * 100)
      assert.ok(Date.now() < end, 'the standby does not advance')
      seen.add(transfers)
    }
    return node
  }
  await (await follow()).end('SIGKILL')
  const standby = await follow()
  stopped = true
  await Promise.all(writers)
  const wanted = await stateOf(db)
  await runPromote({ url: standby.url, primary: cluster.node(2).url, timeout: 60 })
  await Promise.all([cluster.end(), standby.end('SIGKILL')])

  await grown.start(1)
  await grown.start(2, [1])
  await using promoted = await open(grown.node(2).url)
  assert.deepEqual(await stateOf(promoted), wanted)
  await transfer(promoted)
  const { total, transfers } = await stateOf(promoted)
  assert.deepEqual([total, transfers], [accounts * 100, Number(wanted.transfers) + 1])
})
