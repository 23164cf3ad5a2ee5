/** Diagnostics on real processes: the command line, Prometheus, and a webhook that hears of a killed node. */
import assert from 'node:assert/strict'
import { execFile, execFileSync, spawnSync } from 'node:child_process'
import { once } from 'node:events'
import { mkdtempSync, readFileSync, writeFileSync } from 'node:fs'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { json } from 'node:stream/consumers'
import { after, before, test } from 'node:test'
import { promisify } from 'node:util'
import { until } from '../wait.ts'
import { connect, ProcessCluster, signal } from './process-cluster.ts'

const root = join(import.meta.dirname, '../..')
const rules = join(root, 'monitoring/prometheus-rules.yml')
const skip = spawnSync('promtool', ['--version']).error !== undefined && 'promtool is not installed'
const cluster = new ProcessCluster(mkdtempSync(join(tmpdir(), 'lattice-diagnostics-')))
const posted: any[] = []
const webhook = createServer(async (request, response) => {
  posted.push(await json(request))
  response.end()
})

const lattice = (...args: string[]) =>
  promisify(execFile)(join(root, 'bin/lattice'), [
    ...args,
    '--url',
    `postgres://lattice@127.0.0.1:${cluster.node(1).pgPort}/lattice`,
  ])
const exposition = async () => (await fetch(`http://127.0.0.1:${cluster.node(2).httpPort}/metrics`)).text()

before(async () => {
  await once(webhook.listen(0, '127.0.0.1'), 'listening')
  const config = join(cluster.directory, 'config.json')
  writeFileSync(
    config,
    JSON.stringify({ alertWebhooks: [`http://127.0.0.1:${(webhook.address() as AddressInfo).port}/hook`] }),
  )
  await cluster.form(3, () => ({ args: ['--config', config] }))
  const client = await connect(cluster.node(2))
  await client.query(
    'create table orders (id int primary key, customer int); insert into orders select g, g from generate_series(1, 5000) g',
  )
  await client.query('analyze orders; set lattice.slow_query_threshold = 0')
  for (const customer of [1, 2]) await client.query(`select * from orders where customer = ${customer}`)
  await client.end()
})

after(async () => {
  webhook.close()
  await cluster.close()
})

test('the command line shows the slow query of another node, and profiles it', async () => {
  assert.match(
    (await lattice('diagnose')).stdout,
    /Capacity forecast[\s\S]*CREATE INDEX CONCURRENTLY ON public.orders \(customer\)/,
  )
  const slow = JSON.parse((await lattice('diagnose', 'slow', '--search', 'CUSTOMER = 2', '--format', 'json')).stdout)
  assert.match(slow.plan, /actual rows=1 /)
  for (const report of ['statements', 'latency', 'metrics', 'sessions', 'logs'])
    assert.match((await lattice('diagnose', report)).stdout, /\(\d+ rows?\)/)
  const output = join(cluster.directory, 'profile')
  await lattice('profile', '2', '--seconds', '0.2', '--output', output)
  assert.ok(JSON.parse(readFileSync(output, 'utf8')).samples.length > 0)
  await assert.rejects(lattice('profile', '9'), /node 9 does not exist/)
})

test('promtool accepts the rules and the metrics that they use', { skip }, async () => {
  execFileSync('promtool', ['check', 'rules', rules])
  execFileSync('promtool', ['test', 'rules', join(import.meta.dirname, 'prometheus-rules.test.yml')])
  const text = await exposition()
  execFileSync('promtool', ['check', 'metrics'], { input: `${text.match(/^(# \w+ )?lattice_.*$/gm)!.join('\n')}\n` })
  assert.match(text, /^lattice_statement_duration_seconds_bucket\{le="\+Inf"\} [1-9]/m)
  for (const name of readFileSync(rules, 'utf8').match(/(?<!:)\blattice_(?!standby)\w+/g)!)
    assert.match(text, new RegExp(`^${name}\\b`, 'm'))
})

test('adaptive indexing builds one index for two gateways', async () => {
  const clients = await Promise.all([1, 2].map((node) => connect(cluster.node(node))))
  for (const client of clients) {
    await client.query('set lattice.slow_query_threshold = 0')
    for (const customer of [1, 2, 3]) await client.query(`select * from orders where customer = ${customer}`)
  }
  const [client] = clients
  await client.query('alter system set lattice.adaptive_indexing = on')
  const logged = async (event: string) =>
    (await client.query('select message from lattice_logs where event = $1', [event])).rows
  await until('the index', 120_000, async () => (await logged('adaptive-index-created')).length > 0)
  assert.match(
    JSON.stringify((await client.query('explain select * from orders where customer = 1')).rows),
    /lattice_auto_/,
  )
  assert.equal((await client.query("select from pg_indexes where tablename = 'orders'")).rowCount, 2)
  assert.deepEqual(await logged('adaptive-indexing-failed'), [])
  await Promise.all(clients.map((one) => one.end()))
})

test('a killed node raises one alert at the webhook, which resolves when it returns', async () => {
  const states = () => posted.filter(({ name }) => name === 'node_down').map(({ state }) => state)
  signal(cluster.node(3), 'SIGKILL')
  await until('the alert', 120_000, async () => states().length > 0)
  const { stdout, stderr } = await lattice('diagnose', 'alerts')
  assert.match(stdout, /node_down.*firing.*node 3 is down/)
  assert.match(stderr, /the result lacks node 3/)
  await cluster.start(3)
  await until('its end', 120_000, async () => states().length > 1)
  assert.deepEqual(states(), ['firing', 'resolved'])
})

test('another node searches the log that a node wrote before it was killed', async () => {
  const { pid } = cluster.node(2)
  await cluster.node(2).end('SIGKILL')
  await cluster.start(2)
  assert.notEqual(cluster.node(2).pid, pid)
  const client = await connect(cluster.node(1))
  const starts = "select from lattice_logs where node_id = 2 and message ilike 'READY %'"
  await until('both starts', 120_000, async () => (await client.query(starts)).rowCount === 2)
  await client.end()
})
