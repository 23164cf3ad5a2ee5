/**
 * `npm run bench:<name>`: installs the benchmark's peers, then runs bench/<name>.ts with the arguments that follow.
 * A completed run of a command that docs/benchmarks.md shows replaces its published results.
 * With RUNS=3 it runs three times, and publishes the median and the spread of each figure.
 */
import { spawnSync } from 'node:child_process'
import { existsSync, mkdtempDisposableSync, readFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { ensureInstalled } from '../tools/side-packages.ts'
import { type Figure, medianOf, missedTarget, origin, publish, readResults } from './results.ts'

/** The packages of bench/package.json that each benchmark loads. */
const peers: Record<string, readonly string[]> = {
  cluster: ['@grpc/grpc-js'],
  events: ['better-sqlite3', 'pouchdb'],
  quorum: ['cassandra-driver'],
  storage: ['@nxtedition/rocksdb', 'classic-level', 'lmdb'],
}

const [name = '', ...args] = process.argv.slice(2)
const count = Number(process.env.RUNS ?? 1)
const program = join(import.meta.dirname, `${name}.ts`)
if (!/^[a-z-]+$/.test(name) || !existsSync(program)) {
  process.stderr.write(`there is no benchmark called '${name}'\n`)
  process.exitCode = 2
} else if (!Number.isInteger(count) || count < 1) {
  process.stderr.write('RUNS must be a positive whole number\n')
  process.exitCode = 2
} else {
  ensureInstalled(import.meta.dirname, peers[name] ?? [])
  const [file] = [...readResults()].find(([, { command }]) => command === [name, ...args].join(' ')) ?? []
  const run = file !== undefined && existsSync(join(import.meta.dirname, '../.git')) ? origin() : undefined
  using scratch = mkdtempDisposableSync(join(tmpdir(), 'lattice-figures-'))
  const runs: Figure[][] = []
  for (let i = 0; i < count; i++) {
    const env = { ...process.env, BENCH_FIGURES: join(scratch.path, `figures-${i}`) }
    const { status } = spawnSync(process.execPath, [...process.execArgv, program, ...args], { stdio: 'inherit', env })
    if (status !== 0) process.exitCode = status ?? 1
    if (status !== 0 && status !== missedTarget) break
    if (!existsSync(env.BENCH_FIGURES)) continue
    const lines = readFileSync(env.BENCH_FIGURES, 'utf8').trimEnd().split('\n')
    runs.push(lines.map((line) => JSON.parse(line)))
  }
  if (run !== undefined && runs.length === count) {
    publish(file!, { ...run, figures: medianOf(runs) })
    process.stderr.write(`updated bench/results/${file} and its table\n`)
  }
}
