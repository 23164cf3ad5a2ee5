/**
 * Time series against PostgreSQL, with DuckDB printed: `--only time-series [--points N] [--digits N]`.
 *
 * 100 devices report every 10 seconds. A value is a random walk with `digits` decimals (default 2). Each system loads the
 * same COPY text in durable transactions of 100,000 points. PostgreSQL has a B-tree on the time, which range queries need.
 */
import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { chmodSync, existsSync, mkdtempSync, readdirSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import pg from 'pg'
import { SimRandom } from '../../src/testing/index.ts'
import { startNode } from '../../test/cluster/node-process.ts'
import { bin, postgresPort, startPostgres } from '../postgres.ts'
import type { Options, Report } from '../report.ts'
import { duckdbPython } from '../tpch-data.ts'

const devices = 100
const batchPoints = 100_000
const runs = 5
const columns = '(ts timestamptz not null, device int4, value float8)'
/** The hourly count, mean and maximum, of all devices and of each. */
const aggregates = (bucket: string): string[] =>
  ['', 'device, '].map(
    (key) => `select mean, extract(epoch from hour)::float8, ${key}n::float8, peak from
      (select ${key}${bucket} as hour, count(*) as n, avg(value) as mean, max(value) as peak from points group by ${key}hour) hours
      order by ${key}hour`,
  )
const byTimeBucket = aggregates("time_bucket(interval '1 hour', ts)")

interface Answer {
  readonly ms: number
  readonly rows: readonly (readonly number[])[]
}

interface Result {
  readonly loadSeconds: number
  readonly bytes: number
  readonly answers: readonly Answer[]
}

function writeBatches(directory: string, points: number, digits: number): string[] {
  const random = new SimRandom(1)
  const values = Array.from({ length: devices }, () => random.between(20, 80))
  const files: string[] = []
  let time = ''
  for (let first = 0; first < points; first += batchPoints) {
    const lines: string[] = []
    for (let i = first; i < Math.min(points, first + batchPoints); i++) {
      const device = i % devices
      if (device === 0) time = new Date(Date.UTC(2024, 0, 1) + (i / devices) * 10_000).toISOString()
      values[device] = Math.min(100, Math.max(0, values[device] + random.below(2 ** 30) / 2 ** 30 - 0.5))
      lines.push(`${time.slice(0, 10)} ${time.slice(11, 19)}+00\t${device}\t${values[device].toFixed(digits)}\n`)
    }
    files.push(join(directory, `${files.length}.tsv`))
    writeFileSync(files.at(-1)!, lines.join(''))
  }
  return files
}

const median = (times: number[]): number => times.sort((a, b) => a - b)[times.length >> 1]

/** The load ends with a checkpoint, so that neither system leaves work for later. */
async function measure(
  url: string,
  files: readonly string[],
  setup: string,
  queries: readonly string[],
): Promise<Omit<Result, 'bytes'>> {
  const client = new pg.Client(url)
  await client.connect()
  try {
    await client.query(setup)
    const began = performance.now()
    const commands = [...files.map((file) => `\\copy points from '${file}'`), 'checkpoint']
    execFileSync(`${bin}/psql`, ['-Xq', '-v', 'ON_ERROR_STOP=1', ...commands.flatMap((one) => ['-c', one]), url])
    const loadSeconds = (performance.now() - began) / 1000
    await client.query('vacuum analyze points')
    const answers: Answer[] = []
    for (const text of queries) {
      const times: number[] = []
      let rows: number[][] = []
      for (let run = 0; run < runs; run++) {
        const start = performance.now()
        rows = (await client.query({ text, rowMode: 'array' })).rows
        times.push(performance.now() - start)
      }
      answers.push({ ms: median(times), rows })
    }
    return { loadSeconds, answers }
  } finally {
    await client.end()
  }
}

async function lattice(directory: string, files: readonly string[]): Promise<Result & { peakBytes: number }> {
  const node = await startNode(directory)
  try {
    const result = await measure(
      node.url,
      files,
      `create table points ${columns} with (time_column = 'ts')`,
      byTimeBucket,
    )
    const [, peakKib] = /VmHWM:\s*(\d+)/.exec(readFileSync(`/proc/${node.pid}/status`, 'utf8'))!
    // A background scan may still hold replaced SSTables.
    await node.end()
    const store = join(directory, 'store')
    const bytes = readdirSync(store).reduce((sum, file) => sum + statSync(join(store, file)).size, 0)
    return { ...result, bytes, peakBytes: 1024 * Number(peakKib) }
  } finally {
    await node.end()
  }
}

async function postgres(directory: string, files: readonly string[]): Promise<Result & { heapBytes: number }> {
  const stop = startPostgres(directory)
  try {
    const url = `postgres://postgres@127.0.0.1:${postgresPort}/postgres`
    const setup = `create table points ${columns}; create index on points (ts)`
    const result = await measure(url, files, setup, aggregates("date_bin('1 hour', ts, '2000-01-03Z')"))
    const sizes = "select pg_total_relation_size('points'), pg_table_size('points')"
    const [bytes, heapBytes] = execFileSync(`${bin}/psql`, ['-XAtc', sizes, url]).toString().split('|').map(Number)
    return { ...result, bytes, heapBytes }
  } finally {
    stop()
  }
}

const duckdbProgram = `
import duckdb, json, os, statistics, sys, time
path, create, queries, *files = sys.argv[1:]
db = duckdb.connect(path)
db.execute("set enable_progress_bar = false; set timezone = 'UTC'; " + create)
began = time.perf_counter()
for file in files: db.execute(f"copy points from '{file}' (delimiter '\\t', header false)")
db.execute('checkpoint')
load = time.perf_counter() - began
answers = []
for query in json.loads(queries):
    times = []
    for _ in range(${runs}):
        began = time.perf_counter()
        rows = db.execute(query).fetchall()
        times.append(1000 * (time.perf_counter() - began))
    answers.append(dict(ms=statistics.median(times), rows=rows))
print(json.dumps(dict(loadSeconds=load, bytes=os.path.getsize(path), answers=answers)))`

/** Its timestamptz is bucketed through ICU, so it gets the faster type without a zone. */
function duckdb(path: string, files: readonly string[]): Result {
  const create = `create table points ${columns.replace('timestamptz', 'timestamp')}`
  return JSON.parse(duckdbPython()(duckdbProgram, [path, create, JSON.stringify(byTimeBucket), ...files]))
}

/** Sums of floats depend on their order. */
function requireSameRows(ours: Answer, theirs: Answer, name: string): void {
  assert.equal(ours.rows.length, theirs.rows.length, name)
  for (const [i, [mean, ...rest]] of ours.rows.entries()) {
    assert.deepEqual(rest, theirs.rows[i].slice(1), name)
    assert.ok(Math.abs(mean - theirs.rows[i][0]) < 1e-9, name)
  }
}

export async function run(options: Options, report: Report): Promise<void> {
  if (!existsSync(`${bin}/initdb`)) return report.skip('time-series', 'PostgreSQL 15 is not installed')
  const points = options.number('points', 10_000_000)
  const directory = mkdtempSync(join(tmpdir(), 'lattice-series-'))
  chmodSync(directory, 0o755)
  try {
    const files = writeBatches(directory, points, options.number('digits', 2))
    const ours = await lattice(join(directory, 'lattice'), files)
    assert.equal(
      ours.answers[0].rows.reduce((sum, [, , count]) => sum + count, 0),
      points,
    )
    const row = (name: string, mine: number, peer: number, peerName: string, unit: string): void =>
      report.row({
        row: `time series: ${name}`,
        ours: mine,
        peer,
        peerName,
        unit,
        higherIsBetter: unit === 'row/s',
      })
    const compare = (name: string, theirs: Result): void => {
      row('ingest', points / ours.loadSeconds, points / theirs.loadSeconds, name, 'row/s')
      for (const [i, title] of ['aggregate by hour', 'aggregate by hour and device'].entries()) {
        requireSameRows(ours.answers[i], theirs.answers[i], name)
        row(title, ours.answers[i].ms, theirs.answers[i].ms, name, 'ms')
      }
      row('size', ours.bytes / points, theirs.bytes / points, name, 'B/row')
    }
    const theirs = await postgres(join(directory, 'postgres'), files)
    compare('PostgreSQL', theirs)
    row('size', ours.bytes / points, theirs.heapBytes / points, 'PostgreSQL, heap only', 'B/row')
    row('peak RSS', ours.peakBytes / 2 ** 20, 1024, 'the target', 'MiB')
    compare('DuckDB', duckdb(join(directory, 'points.duckdb'), files))
  } finally {
    rmSync(directory, { recursive: true })
  }
}
