/** Transfers on three real nodes that archive, with the leader killed during a backup. SEED=n repeats the random times. */

import assert from 'node:assert/strict'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { test } from 'node:test'
import { formatTime, listBackups, parseTime, Repository } from '../../src/backup/index.ts'
import { type Client, open } from '../../src/client/index.ts'
import { nodeIo } from '../../src/io/node/index.ts'
import { restoreDirectory } from '../../src/node/recovery/restore.ts'
import { SimRandom } from '../../src/testing/sim-random.ts'
import { ProcessCluster } from '../cluster/process-cluster.ts'
import { scaled } from '../scale.ts'
import { until } from '../wait.ts'

const seed = process.env.SEED ?? '1'
const accounts = 2_000
const state = `select sum(balance)::int as total, md5(string_agg(balance::text, ',' order by id)) as digest,
  (select count(*)::int from transfer) as transfers from account`
const stateOf = async (db: Client) => (await db.query(state)).rows[0]

test(`restores equal the recorded state (SEED=${seed})`, async (t) => {
  const directory = mkdtempSync(join(tmpdir(), 'lattice-bank-'))
  const [archive, backups] = [join(directory, 'archive'), join(directory, 'backups')]
  const [cluster, seeded] = [new ProcessCluster(directory), new ProcessCluster(join(directory, 'seeded'))]
  const io = nodeIo({ logLevel: 'error' })
  t.after(async () => {
    await Promise.all([cluster.end(), seeded.end(), io.stop()])
    rmSync(directory, { recursive: true, force: true })
  })
  const random = new SimRandom(seed)
  await cluster.form(3, () => ({ args: ['--archive', archive] }))
  const leader = await cluster.leader(1)
  const survivor = cluster.node((leader % 3) + 1)
  await using db = await open(survivor.url)
  await db.script(`
    select lattice_keep_history(3600);
    create table account (id int primary key, balance int); create table transfer (a int, b int);
    insert into account select generate_series(1, ${accounts}), 100`)
  const now = () => Date.now() * 1000
  const archivedPast = (at: number) =>
    until('the archive', 120_000, async () => {
      await db.query('insert into transfer values (0, 0)').catch(() => {})
      const listing = await Repository.open(io, archive, {}).then(listBackups, () => undefined)
      return listing?.archive.some(({ to }) => parseTime(to) > at) === true
    })
  await archivedPast(now())
  const start = now()
  let [stopped, transfers] = [false, 0]
  const writers = [0, 1].map(async () => {
    while (!stopped) {
      const [a, b] = [1 + random.below(accounts / 2), accounts - random.below(accounts / 2)]
      const update = `update account set balance = balance + (case id when ${a} then 7 else -7 end) where id in (${a}, ${b})`
      await db.script(`${update}; insert into transfer values (${a}, ${b})`).then(
        () => transfers++,
        () => {},
      )
    }
  })
  await using viaLeader = await open(cluster.node(leader).url)
  await viaLeader.query(`select lattice_backup($1, '{"detached": true, "bytesPerSecond": 20000}')`, [backups])
  const job = async () => (await db.query('select * from lattice_jobs where description like $1', ['%backups'])).rows[0]
  await until('the backup to start', 60_000, async () => (await job()).phase === 'full backup')
  await cluster.node(leader).end('SIGKILL')
  const before = transfers
  await until('the backup to end', 120_000, async () => (await job().catch(() => undefined))?.state === 'succeeded')
  await until('transfers after the failover', 60_000, async () => transfers > before + 50)
  stopped = true
  await Promise.all(writers)
  const end = now()
  await archivedPast(end)

  const [backup] = (await listBackups(await Repository.open(io, backups, {}))).backups
  const times = Array.from({ length: scaled(3, 20) }, () => [archive, start + random.below(end - start)] as const)
  await using past = await open(survivor.url)
  for (const [i, [from, at]] of [[backups, parseTime(backup.time)] as const, ...times].entries()) {
    const data = join(directory, `restored-${i}`)
    await restoreDirectory(io, { from, directory: data, at })
    await using copy = await open(data)
    await past.query(`set lattice.as_of = '${formatTime(at)}'`)
    assert.deepEqual(await stateOf(copy), { ...(await stateOf(past)), total: accounts * 100 }, formatTime(at))
  }

  await db.query('select lattice_restore($1, $2)', [archive, '{"table": "account", "as": "account_copy"}'])
  assert.deepEqual((await db.query('table account except table account_copy')).rows, [])
  const wanted = await stateOf(db)
  await db.backup(backups)
  await cluster.end()
  await restoreDirectory(io, { from: backups, directory: seeded.dataOf(1) })
  await seeded.form(3)
  await using reborn = await open(seeded.node(3).url)
  await reborn.query('insert into transfer values (0, 0)')
  assert.deepEqual(await stateOf(reborn), { ...wanted, transfers: Number(wanted.transfers) + 1 })
})
