/** `lattice import` of a pgbench database under load, on three real nodes. */

import assert from 'node:assert/strict'
import { execFile, execFileSync, spawn, spawnSync } from 'node:child_process'
import { mkdtempSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { test } from 'node:test'
import { ProcessCluster } from '../cluster/process-cluster.ts'
import { scaled } from '../scale.ts'
import { until } from '../wait.ts'
import { needsPostgres, postgresBin, rowsAt, startSource } from './postgres-source.ts'

const accounts = scaled(10_000, 100_000)

test('an import under load survives the loss of its node and a crash of the source', needsPostgres, async (t) => {
  using source = await startSource()
  const cluster = new ProcessCluster(mkdtempSync(join(tmpdir(), 'lattice-import-')))
  t.after(() => cluster.close())
  execFileSync(`${postgresBin}/pgbench`, ['-iq', '--foreign-keys', source.url()], { stdio: 'ignore' })
  // The history has no key, so a commit that applied twice would leave a duplicate there.
  await rowsAt(source.url(), 'alter table pgbench_history replica identity full, add id bigserial')
  await rowsAt(source.url(), `delete from pgbench_accounts where aid > ${accounts}`)
  const script = join(cluster.directory, 'transfer.sql')
  const builtin = spawnSync(`${postgresBin}/pgbench`, ['--show-script=tpcb-like'], { encoding: 'utf8' }).stderr
  writeFileSync(script, builtin.replace('100000', String(accounts)))
  const load = () => {
    const child = spawn(
      `${postgresBin}/pgbench`,
      ['-n', '-c2', `-R${scaled(25, 100)}`, '-T600', '-f', script, source.url()],
      { stdio: 'ignore' },
    )
    t.after(() => child.kill())
    return child
  }
  await cluster.form(3)
  const leader = await cluster.leader(1)
  const other = (leader % 3) + 1
  const lattice = (node: number, ...args: string[]) =>
    new Promise<{ failed: boolean; output: string }>((resolve) => {
      const command = [
        join(import.meta.dirname, '../../bin/lattice.cjs'),
        'import',
        source.url(),
        '--url',
        cluster.node(node).url,
        ...args,
      ]
      const env = { ...process.env, PATH: `${postgresBin}:${process.env.PATH}` }
      execFile(process.execPath, command, { env }, (error, stdout, stderr) =>
        resolve({ failed: error !== null, output: stdout + stderr }),
      )
    })
  const ours = async (text: string) => (await rowsAt(cluster.node(other).url, text))[0]?.[0]
  const advances = async (what: string) => {
    const before = Number(await ours('select changes from lattice_subscriptions'))
    await until(what, 120_000, () => ours(`select changes > ${before + 200} from lattice_subscriptions`))
  }

  load()
  const interrupted = lattice(leader)
  await until('the copy', 60_000, async () =>
    /^copying|streaming/.test(await ours("select phase from lattice_jobs where kind = 'subscription'")),
  )
  await cluster.node(leader).end('SIGKILL')
  await interrupted
  const resumed = await lattice(other)
  assert.ok(!resumed.failed, resumed.output)
  await cluster.start(leader)
  await advances('changes')
  const runner = await ours("select node from lattice_jobs where kind = 'subscription'")
  await cluster.node(runner).end('SIGKILL')
  await cluster.start(runner)
  await advances('changes after the failover')
  source.crash()
  source.start()
  const writer = load()
  await advances("changes after the source's restart")

  const equal = await lattice(other, '--verify')
  assert.ok(!equal.failed, equal.output)
  assert.match(equal.output, new RegExp(`pgbench_accounts: ${accounts} rows are equal`))
  assert.match((await lattice(other, '--cut-over')).output, /still being written/)
  writer.kill()
  await ours("update pgbench_accounts set filler = 'planted' where aid = 7777")
  const planted = await lattice(other, '--verify')
  assert.ok(planted.failed)
  assert.match(planted.output, /pgbench_accounts DIFFERS[\s\S]*only on the target: 7777\t.*planted/)

  const finished = await lattice(other, '--cut-over')
  assert.ok(!finished.failed, finished.output)
  assert.equal(await ours("select nextval('pgbench_history_id_seq') > max(id) from pgbench_history"), true)
  assert.deepEqual(
    await rowsAt(source.url(), 'select slot_name from pg_replication_slots union select pubname from pg_publication'),
    [],
  )
  for (const node of cluster.nodes.values()) assert.doesNotMatch(node.log(), /hunter2/)
})
