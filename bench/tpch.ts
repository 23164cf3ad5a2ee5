/**
 * `npm run bench:tpch`: TPC-H beside PostgreSQL, without parallel workers. Every result must equal PostgreSQL's.
 *
 *   standalone   load and the 22 queries, the estimate errors per operator, and point reads beside a heavy query
 *   cluster      three nodes through each node, and PostgreSQL with two standbys and quorum commit
 *   growth       a standalone node at ten times the scale
 *   parallel     a large join on 1 and on 8 simulated nodes (parallel-query.ts)
 *
 *   node bench/run.ts tpch [--only standalone,cluster,growth,parallel] [--scale 0.1] [--runs 3] [--rows 2000000] [--json]
 */
import assert from 'node:assert/strict'
import pg from 'pg'
import { parallelQuery } from './parallel-query.ts'
import { Options, Report } from './report.ts'
import { geometricMean, percentile, psql, type System, type SystemName, startSystem } from './systems.ts'
import { generateTpch, type Tpch } from './tpch-data.ts'

const options = new Options(process.argv.slice(2))
const report = new Report(options.has('json'))
const scale = options.number('scale', 0.1)
const runs = options.number('runs', 3)
const parts = (options.text('only') ?? 'standalone,cluster,growth,parallel').split(',')

interface Measured {
  readonly name: SystemName
  readonly loadSeconds: number
  /** For each gateway, the median milliseconds of each query. */
  readonly times: readonly (readonly number[])[]
  readonly p99: number
  readonly loadPeakMiB: number
  readonly peakMiB: number
}

/** PostgreSQL's rows, by scale and query. */
const expected = new Map<string, unknown>()

async function connect(url: string): Promise<pg.Client> {
  const client = new pg.Client({ connectionString: url, types: { getTypeParser: () => String } })
  await client.connect()
  await client.query("set work_mem = '64MB'; set max_parallel_workers_per_gather = 0")
  return client
}

async function timeQueries(
  url: string,
  data: Tpch,
  size: number,
  count: number,
  warmedUp: () => void,
): Promise<number[][]> {
  const client = await connect(url)
  const times = data.queries.map((): number[] => [])
  // Round 0 warms caches and compilers, and is not counted. The larger scale goes without it.
  for (let run = size === scale ? 0 : 1; run <= count; run++) {
    if (run === 1) warmedUp()
    for (const [i, text] of data.queries.entries()) {
      const began = performance.now()
      const { rows } = await client.query({ text, rowMode: 'array' })
      if (run > 0) times[i].push(performance.now() - began)
      const key = `${size} ${i}`
      if (!expected.has(key)) expected.set(key, rows)
      assert.deepEqual(rows, expected.get(key), `Q${i + 1} differs from PostgreSQL's result`)
    }
  }
  await client.end()
  return times
}

async function measure(
  name: SystemName,
  size: number,
  more?: (system: System, data: Tpch) => Promise<void>,
): Promise<Measured> {
  const data = generateTpch(size)
  await using system = await startSystem(name)
  const { seconds } = await psql(system.url, [...data.createTables, ...data.copy('sorted'), ...data.indexAndAnalyze])
  report.note(`${name}: scale ${size} loaded in ${seconds.toFixed(1)} s`)
  const loadPeakMiB = system.peakMiB()
  const all: number[][][] = []
  for (const url of system.urls)
    all.push(
      await timeQueries(url, data, size, size === scale ? runs : 1, () => all.length === 0 && system.resetPeak()),
    )
  const times = all.map((queries) => queries.map((each) => percentile(each, 0.5)))
  const peakMiB = system.peakMiB()
  await more?.(system, data)
  return { name, loadSeconds: seconds, times, p99: percentile(all.flat(2), 0.99), loadPeakMiB, peakMiB }
}

function row(name: string, ours: number, peer: number, peerName: string, unit: string, isDetail = false): void {
  report.row({ bench: 'tpch', row: name, ours, peer, peerName, unit, higherIsBetter: false, isDetail })
}

function compare(ours: Measured, peer: Measured, size: number): void {
  const title = `${ours.name}, scale ${size}`
  row(`${title}: load, index and analyze`, ours.loadSeconds, peer.loadSeconds, peer.name, 's')
  row(
    `${title}: geometric mean of the queries`,
    geometricMean(ours.times[0]),
    geometricMean(peer.times[0]),
    peer.name,
    'ms',
  )
  row(`${title}: p99 of the queries`, ours.p99, peer.p99, peer.name, 'ms')
  row(`${title}: peak memory, load`, ours.loadPeakMiB, peer.loadPeakMiB, peer.name, 'MiB')
  row(`${title}: peak memory, queries`, ours.peakMiB, peer.peakMiB, peer.name, 'MiB')
}

/** Prints every query, and publishes the two worst. */
function compareQueries({ times: [ours] }: Measured, { name, times: [theirs] }: Measured): void {
  const ratios = ours.map((ms, i) => theirs[i] / ms)
  const secondWorst = ratios.toSorted((a, b) => a - b)[1]
  for (const [i, ms] of ours.entries())
    row(`standalone, scale ${scale}: Q${i + 1}`, ms, theirs[i], name, 'ms', ratios[i] > secondWorst)
}

interface PlanNode {
  readonly 'Node Type': string
  readonly 'Plan Rows': number
  readonly 'Actual Rows': number
  readonly 'Actual Loops': number
  readonly Plans?: readonly PlanNode[]
}

/** Prints the q-error of the planner's first estimates: the larger of estimated and actual rows over the smaller. */
async function estimateErrors(client: pg.Client, { queries }: Tpch, state: string): Promise<void> {
  const errors = new Map<string, number[]>()
  const visit = (node: PlanNode, stopsEarly: boolean): void => {
    const ratio = Math.max(1, node['Actual Rows']) / Math.max(1, node['Plan Rows'])
    const type = node['Node Type'].replace('Batch ', '')
    if (node['Actual Loops'] > 0 && !stopsEarly)
      errors.set(type, [...(errors.get(type) ?? []), Math.max(ratio, 1 / ratio)])
    for (const input of node.Plans ?? []) visit(input, type === 'Limit')
  }
  for (const query of queries) {
    const { rows } = await client.query(`explain (analyze, timing off, format json) ${query}`)
    visit(JSON.parse(rows[0]['QUERY PLAN'])[0].Plan, false)
  }
  const describe = (own: number[]): string => [0.5, 0.9, 1].map((at) => percentile(own, at).toFixed(1)).join(' / ')
  report.note(`estimate error, ${state} (median / p90 / worst): ${describe([...errors.values()].flat())}`)
  for (const [type, own] of errors) report.note(`  ${type}: ${describe(own)} in ${own.length}`)
}

async function examine(system: System, data: Tpch): Promise<void> {
  const [heavy, light] = [await connect(system.url), await connect(system.url)]
  await estimateErrors(heavy, data, 'unflushed')
  await heavy.query('checkpoint')
  await estimateErrors(heavy, data, 'flushed')
  let running = true
  const queries = data.queries.reduce<Promise<unknown>>(
    (before, text) => before.then(() => heavy.query(text)),
    Promise.resolve(),
  )
  const done = queries.finally(() => (running = false))
  const times: number[] = []
  for (let key = 1; running; key++) {
    const began = performance.now()
    await light.query({ name: 'read', text: 'select c_name from customer where c_custkey = $1', values: [key % 1000] })
    times.push(performance.now() - began)
  }
  await done
  row('point read p99 beside TPC-H', percentile(times, 0.99), 50, 'target', 'ms')
  await Promise.all([heavy.end(), light.end()])
}

if (parts.some((part) => part !== 'parallel')) {
  const postgres = await measure('postgresql', scale)
  const standalone = await measure('standalone', scale, parts.includes('standalone') ? examine : undefined)
  compareQueries(standalone, postgres)
  compare(standalone, postgres, scale)
  if (parts.includes('cluster')) {
    const cluster = await measure('three-nodes', scale)
    compare(cluster, await measure('postgresql-quorum', scale), scale)
    for (const [i, times] of cluster.times.entries())
      row(
        `geometric mean through node ${i + 1} of 3`,
        geometricMean(times),
        geometricMean(standalone.times[0]),
        standalone.name,
        'ms',
      )
  }
  if (parts.includes('growth')) {
    const peer = await measure('postgresql', 10 * scale)
    const large = await measure('standalone', 10 * scale)
    compare(large, peer, 10 * scale)
    const growth = geometricMean(large.times[0]) / geometricMean(standalone.times[0])
    row('time at 10× the scale', growth, 12, 'target', '×')
    report.note(`milliseconds: ${large.times[0].map((ms, i) => `Q${i + 1} ${ms.toFixed(0)}`).join(', ')}`)
  }
}
if (parts.includes('parallel')) await parallelQuery(report, options.number('rows', 2_000_000))
