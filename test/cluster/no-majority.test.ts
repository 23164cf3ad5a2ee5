/** The last of three nodes restarts alone and serves a quorum table. */
import assert from 'node:assert/strict'
import { existsSync, mkdtempSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { after, test } from 'node:test'
import { type Client, open } from '../../src/client/index.ts'
import { until } from '../wait.ts'
import { ProcessCluster } from './process-cluster.ts'

const directory = mkdtempSync(join(tmpdir(), 'lattice-no-majority-'))
const cluster = new ProcessCluster(directory)
after(() => cluster.close())

const login = (node: number, password: string): Promise<Client> =>
  open(`postgres://app:${password}@127.0.0.1:${cluster.node(node).pgPort}/lattice?lattice.consistency=one`)
const ids = async (db: Client): Promise<string> =>
  String((await db.sql`select id from q order by id`).map(({ id }) => id))
const readiness = (node: number): Promise<Response> => fetch(`http://127.0.0.1:${cluster.node(node).httpPort}/readyz`)

test('a survivor restarts without a majority, serves a role with a password, and converges', {
  timeout: 240_000,
}, async () => {
  await cluster.form(3, (node) => ({ args: ['--capacity', String(node)] }))
  {
    await using admin = await open(cluster.node(1).url)
    await admin.script(`create role app login password 'secret'; create table c (id int);
      create table q (id int primary key) with (replication = quorum); grant all on q, c to app`)
    await admin.script(`set lattice.consistency = 'all'; insert into q values (1)`)
    const capacities = async () =>
      (await admin.sql`select capacity from lattice_ring order by node`).map((r) => r.capacity)
    await until('the capacities', 60_000, async () => String(await capacities()) === '1,2,3')
  }
  await until('the catalog copy', 60_000, async () => existsSync(join(cluster.dataOf(3), 'CATALOG')))
  for (const node of [1, 2, 3]) await cluster.node(node).end('SIGKILL')
  const [config, init] = ['node.json', 'init.sql'].map((name) => join(directory, name))
  writeFileSync(init, 'create table initial ()')
  writeFileSync(config, JSON.stringify({ loopbackPasswords: true, init }))
  await cluster.start(3, [1], { args: ['--config', config] })

  await assert.rejects(login(3, 'wrong').then(ids), { sqlstate: '28P01' })
  await using db = await login(3, 'secret')
  await db.query('insert into q values ($1)', [2])
  assert.equal(await ids(db), '1,2')
  await assert.rejects(db.query('table c'), { sqlstate: '08006' })
  const unready = await readiness(3)
  assert.equal(unready.status, 503)
  assert.match(await unready.text(), /majority/)

  await Promise.all([1, 2].map((node) => cluster.start(node, [3])))
  await until('readiness', 60_000, async () => (await readiness(3)).ok)
  await until('a consensus write', 60_000, async () => (await db.query('insert into c values (1)')).rowCount === 1)
  for (const node of [1, 2]) {
    await using other = await login(node, 'secret')
    await until(`node ${node} to converge`, 60_000, async () => (await ids(other)) === '1,2')
  }
})
