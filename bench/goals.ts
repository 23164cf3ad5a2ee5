/**
 * `npm run bench:goals`: the product's goals for one node beside this machine's figures, embedded and over the wire.
 * Every write is a commit of its own, synced before it is acknowledged. pgbench generates the load over the wire.
 *
 *   node bench/run.ts goals [--only embedded,wire,threads] [--seconds 5] [--json]
 */

import assert from 'node:assert/strict'
import { globSync, mkdtempDisposableSync, readFileSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { open } from '../src/client/index.ts'
import { figure, runTool } from './outside-tool.ts'
import { Options, Report } from './report.ts'
import { record } from './results.ts'
import { percentile, psql, startSystem } from './systems.ts'

const options = new Options(process.argv.slice(2))
const report = new Report(options.has('json'))
const seconds = options.number('seconds', 5)
const rows = 200_000

const setup = [
  'create table branch (id int primary key, region text)',
  'create table account (id int primary key, branch int, balance int, note text)',
  "insert into branch select i, 'region ' || i % 10 from generate_series(0, 999) i",
  `insert into account select i, i % 1000, 0, repeat('x', 80) from generate_series(1, ${rows + 10}) i`,
  'analyze',
]

/** $1 is a random account. */
const read = 'select balance, note from account where id = $1'
const write = 'update account set balance = balance + 1 where id = $1'
const range = 'select id, balance from account where id between $1 and $1 + 9'
const aggregate = 'select count(*), avg(balance) from account where id <> $1'
const complex = `select region, count(distinct branch), sum(balance), rank() over (order by sum(balance) desc)
  from account join branch on branch.id = branch where account.id <> $1 group by region order by region`

interface Goal {
  readonly name: string
  /** Each is drawn equally often. */
  readonly statements: readonly string[]
  readonly clients: number
  readonly perSecond?: number
  readonly p99Ms?: number
}

const goals: readonly Goal[] = [
  { name: 'point reads', statements: [read], clients: 32, perSecond: 100_000, p99Ms: 5 },
  { name: 'range scans', statements: [range], clients: 32, perSecond: 50_000 },
  { name: 'writes', statements: [write], clients: 64, perSecond: 50_000, p99Ms: 10 },
  // The time of 80 reads and 20 writes at their own goals.
  {
    name: '80/20 mix',
    statements: [read, read, read, read, write],
    clients: 64,
    perSecond: 1 / (0.8e-5 + 0.2 / 50_000),
  },
  { name: 'simple aggregate', statements: [aggregate], clients: 1, p99Ms: 50 },
  { name: 'complex query', statements: [complex], clients: 1, p99Ms: 500 },
]

type Run = (goal: Goal, seconds: number) => Promise<{ perSecond: number; latenciesMs: readonly number[] }>

async function measure(how: string, run: Run): Promise<void> {
  for (const goal of goals) {
    await run(goal, Math.ceil(seconds / 2))
    const { perSecond, latenciesMs } = await run(goal, seconds)
    const common = { bench: 'goals', peerName: 'goal' }
    const row = `${how}: ${goal.name}`
    if (goal.perSecond !== undefined)
      report.row({ ...common, row, ours: perSecond, peer: goal.perSecond, unit: '/s', higherIsBetter: true })
    if (goal.p99Ms === undefined) continue
    const ours = percentile(latenciesMs, 0.99)
    report.row({ ...common, row: `${row}, p99`, ours, peer: goal.p99Ms, unit: 'ms', higherIsBetter: false })
  }
}

async function embedded(): Promise<void> {
  using directory = mkdtempDisposableSync(join(tmpdir(), 'bench-goals-'))
  await using db = await open(directory.path, { maxSessions: 64 })
  for (const statement of setup) await db.query(statement)
  let writes = 0
  await measure('embedded', async ({ statements, clients }, length) => {
    const latenciesMs: number[] = []
    const began = performance.now()
    const client = async (): Promise<void> => {
      for (let now = began; now < began + 1000 * length; ) {
        const text = statements[Math.floor(Math.random() * statements.length)]
        assert.ok((await db.query(text, [1 + Math.floor(Math.random() * rows)])).rowCount)
        if (text === write) writes++
        const before = now
        now = performance.now()
        latenciesMs.push(now - before)
      }
    }
    await Promise.all(Array.from({ length: clients }, client))
    return { perSecond: (1000 * latenciesMs.length) / (performance.now() - began), latenciesMs }
  })
  assert.deepEqual(await db.sql`select sum(balance)::int from account`, [{ sum: writes }])
}

/** With threads, it also prints the rate at which either the ordering thread or eight cores would be fully busy. */
async function wire(threads: number): Promise<void> {
  await using system = await startSystem('standalone', ['--threads', String(threads)])
  await psql(system.url, setup)
  await measure(threads === 1 ? 'over the wire' : 'two workers', async ({ name, statements, clients }, length) => {
    const before = [system.cpuSeconds(), system.mainThreadSeconds()]
    using directory = mkdtempDisposableSync(join(tmpdir(), 'bench-goals-'))
    const scripts = statements.map((text, i) => {
      const path = join(directory.path, `${i}.sql`)
      writeFileSync(path, `\\set id random(1, ${rows})\n${text.replaceAll('$1', ':id')};\n`)
      return `--file=${path}`
    })
    const log = ['--log', `--log-prefix=${join(directory.path, 'log')}`]
    const load = ['--no-vacuum', '--protocol=prepared', `--client=${clients}`, `--time=${length}`]
    const output = await runTool('pgbench', [...load, ...log, ...scripts, system.url])
    const lines = globSync(join(directory.path, 'log*')).flatMap((path) =>
      readFileSync(path, 'utf8').trim().split('\n'),
    )
    const latenciesMs = lines.map((line) => Number(line.split(' ')[2]) / 1000)
    const [cpu, serial] = [system.cpuSeconds() - before[0], system.mainThreadSeconds() - before[1]]
    const projected = Math.round(lines.length / Math.max(serial, cpu / 8))
    if (threads > 1 && clients > 1 && length === seconds) {
      record({ row: `projected to 8 cores: ${name}`, ours: projected, unit: '/s' })
      report.note(`${name}: serial share ${Math.round((100 * serial) / cpu)} %, projected to 8 cores ${projected}/s`)
    }
    return { perSecond: figure(output, /tps = ([\d.]+) \(without/), latenciesMs }
  })
}

const parts = options.text('only')?.split(',') ?? ['embedded', 'wire', 'threads']
if (parts.includes('embedded')) await embedded()
if (parts.includes('wire')) await wire(1)
if (parts.includes('threads')) await wire(2)
