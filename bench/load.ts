/**
 * `npm run bench:load`: bulk work through psql, on new nodes for each measurement. Every commit is synced.
 *
 *   tpch   \copy of TPC-H into PostgreSQL, a standalone node, a leaseholder and a non-leaseholder of three nodes. The 22
 *          queries through the non-leaseholder must then return PostgreSQL's results.
 *   heap   shuffled COPY, UPDATE and DELETE of a whole table with a 512 MiB heap, at two sizes.
 *   subscribe  `lattice import` of a pgbench database of about 1 GB, beside a PostgreSQL subscriber.
 *
 * Any error, wrong result or lost lease fails the run.
 *
 *   node bench/run.ts load [--json] [--only tpch|heap|subscribe] [--scale 0.1] [--rows 3000000] [--pgbench-scale 70] [--no-queries]
 */

import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { chmodSync, existsSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { runDatabaseImport } from '../src/cli/import/database-command.ts'
import { SimRandom } from '../src/testing/sim-random.ts'
import { type NodeProcess, startNode, statusOf } from '../test/cluster/node-process.ts'
import { ProcessCluster } from '../test/cluster/process-cluster.ts'
import { bin, postgresPort, startPostgres } from './postgres.ts'
import { Options, Report } from './report.ts'
import { psql } from './systems.ts'
import { generateTpch } from './tpch-data.ts'

type Target = 'postgresql-15' | 'standalone' | 'leaseholder' | 'non-leaseholder'

const options = new Options(process.argv.slice(2))
const report = new Report(options.has('json'))
const scratch = mkdtempSync(join(tmpdir(), 'lattice-load-'))
chmodSync(scratch, 0o755)

/** The running standalone target. */
let standalone: NodeProcess | undefined

async function withTarget<T>(target: Target, work: (url: string) => Promise<T>): Promise<T> {
  const directory = join(scratch, target)
  await using cleanup = new AsyncDisposableStack()
  cleanup.defer(() => rmSync(directory, { recursive: true, force: true }))
  if (target === 'postgresql-15') {
    cleanup.defer(startPostgres(directory))
    return await work(`postgres://postgres@127.0.0.1:${postgresPort}/postgres`)
  }
  if (target === 'standalone') {
    const node = await startNode(directory)
    standalone = node
    cleanup.defer(async () => void (await node.end('SIGKILL')))
    return await work(node.url)
  }
  const cluster = new ProcessCluster(directory)
  cleanup.defer(() => cluster.close())
  await cluster.form()
  const leader = await cluster.leader(1)
  const gateway = target === 'leaseholder' ? leader : (leader % 3) + 1
  const result = await work(cluster.node(gateway).url)
  for (const [number, node] of cluster.nodes) {
    const metrics = await (await fetch(`http://${node.host}:${node.httpPort}/metrics`)).text()
    assert.match(metrics, /^lattice_leases_lost_total 0$/m, `node ${number} lost a lease:\n${node.log()}`)
  }
  const partitions: { leader: number }[] = (await statusOf(cluster.node(gateway))).partitions
  const led = partitions.filter((partition) => partition.leader === gateway).length
  report.note(`${target}: no unplanned election; the gateway led ${led} of ${partitions.length} partitions at the end`)
  return result
}

async function tpch(): Promise<void> {
  const data = generateTpch(options.number('scale', 0.1))
  const expected: string[] = []
  const compareQueries = async (target: Target, url: string): Promise<void> => {
    report.note(`${target}: indexes and ANALYZE ${(await psql(url, data.indexAndAnalyze)).seconds.toFixed(1)} s`)
    const times: string[] = []
    for (const [i, query] of data.queries.entries()) {
      const { output, seconds } = await psql(url, [query])
      expected[i] ??= output
      assert.equal(output, expected[i], `Q${i + 1} differs from PostgreSQL's result`)
      times.push(`Q${i + 1} ${seconds.toFixed(2)}`)
    }
    report.note(`${target}: seconds for ${times.join(', ')}`)
  }
  for (const order of ['sorted', 'shuffled'] as const) {
    const load = (target: Target, queries: boolean): Promise<number> =>
      withTarget(target, async (url) => {
        await psql(url, data.createTables)
        const { seconds } = await psql(url, data.copy(order))
        report.note(`${target}: loaded ${order} input in ${seconds.toFixed(1)} s`)
        if (queries && !options.has('no-queries')) await compareQueries(target, url)
        return seconds
      })
    const peers = new Map<Target, number>()
    for (const peer of ['postgresql-15', 'standalone', 'leaseholder'] as const)
      peers.set(peer, await load(peer, peer === 'postgresql-15' && order === 'sorted'))
    const ours = await load('non-leaseholder', true)
    for (const [peerName, peer] of peers)
      report.row({
        bench: 'load',
        row: `non-leaseholder, ${order}`,
        ours,
        peer,
        peerName,
        unit: 's',
        higherIsBetter: false,
      })
  }
}

/** Returns microseconds per row for COPY, UPDATE and DELETE. */
function wholeTable(target: Target, rows: number): Promise<number[]> {
  const file = join(scratch, `${rows}.txt`)
  if (!existsSync(file)) {
    const random = new SimRandom('1')
    const ids = Array.from({ length: rows }, (_, i) => i)
    for (let i = 1; i < rows; i++) {
      const j = random.below(i + 1)
      ;[ids[i], ids[j]] = [ids[j], ids[i]]
    }
    writeFileSync(file, ids.map((id) => `${id}\t0\tthe text of row number ${id}\n`).join(''))
  }
  return withTarget(target, async (url) => {
    await psql(url, ['create table bulk (id int primary key, n int, note text)'])
    const micros: number[] = []
    for (const [command, totals] of [
      [`\\copy bulk from '${file}'`, `${rows}|0`],
      ['update bulk set n = n + 1', `${rows}|${rows}`],
      ['delete from bulk', '0|'],
    ]) {
      const { output, seconds } = await psql(url, [command])
      report.note(`${target}: ${output} in ${seconds.toFixed(1)} s`)
      micros.push((1e6 * seconds) / rows)
      assert.equal((await psql(url, ['select count(*), sum(n) from bulk'])).output, totals)
    }
    return micros
  })
}

async function heap(): Promise<void> {
  process.env.NODE_OPTIONS = '--max-old-space-size=512'
  const rows = options.number('rows', 3_000_000)
  for (const target of ['standalone', 'non-leaseholder'] as const) {
    const small = await wholeTable(target, rows / 10)
    const large = await wholeTable(target, rows)
    for (const [i, name] of ['COPY', 'UPDATE', 'DELETE'].entries())
      report.row({
        bench: 'load',
        row: `${target} ${name}`,
        ours: large[i],
        peer: small[i],
        peerName: `at ${rows / 10} rows`,
        unit: 'µs/row',
        higherIsBetter: false,
      })
  }
}

/** Both targets start empty, get the schema with its keys, and copy through a subscription. */
async function subscribe(): Promise<void> {
  const port = postgresPort - 1
  const source = `postgres://postgres@127.0.0.1:${port}/postgres`
  using cleanup = new DisposableStack()
  cleanup.defer(startPostgres(join(scratch, 'source'), [`port=${port}`, 'wal_level=logical']))
  const scale = options.number('pgbench-scale', 70)
  execFileSync(`${bin}/pgbench`, ['-iq', `-s${scale}`, '-IdtGvp', source], { stdio: 'ignore' })
  await psql(source, [
    'alter table pgbench_history replica identity full',
    'create publication everything for all tables',
    'checkpoint',
  ])
  report.note(`source: ${(await psql(source, ["select pg_size_pretty(pg_database_size('postgres'))"])).output}`)
  const timed = (target: Target, load: (url: string) => Promise<unknown>): Promise<number> =>
    withTarget(target, async (url) => {
      const started = performance.now()
      await load(url)
      const seconds = (performance.now() - started) / 1000
      assert.equal((await psql(url, ['select count(*) from pgbench_accounts'])).output, String(scale * 100_000))
      return seconds
    })
  const peer = await timed('postgresql-15', async (url) => {
    execFileSync(`${bin}/psql`, ['-Xq', url], {
      input: execFileSync(`${bin}/pg_dump`, ['-s', '--no-publications', source]),
    })
    await psql(url, [`create subscription s connection '${source}' publication everything`])
    while (
      (await psql(url, ["select count(*) from pg_subscription_rel where srsubstate in ('i', 'd')"])).output !== '0'
    )
      await sleep(200)
  })
  const ours = await timed('standalone', async (url) => {
    await runDatabaseImport(source, { url }, () => {})
    const node = standalone!
    const peak = /VmHWM:\s*(\d+)/.exec(readFileSync(`/proc/${node.pid}/status`, 'utf8'))![1]
    report.note(`standalone: peak resident memory ${Math.round(Number(peak) / 1024)} MiB`)
  })
  report.row({
    bench: 'load',
    row: 'import from PostgreSQL',
    ours,
    peer,
    peerName: 'a PostgreSQL subscriber',
    unit: 's',
    higherIsBetter: false,
  })
}

try {
  if (!existsSync(bin)) report.skip('load', 'PostgreSQL 15 is not installed')
  else for (const part of [tpch, heap, subscribe]) if ((options.text('only') ?? part.name) === part.name) await part()
} finally {
  rmSync(scratch, { recursive: true, force: true })
}
