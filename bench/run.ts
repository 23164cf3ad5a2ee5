/**
 * `npm run bench:<name>`: installs the benchmark's peers, then runs bench/<name>.ts with the arguments that follow.
 *
 * Not here: what is measured.
 */
import { spawnSync } from 'node:child_process'
import { existsSync } from 'node:fs'
import { join } from 'node:path'
import { ensureInstalled } from '../tools/side-packages.ts'

/** The packages of bench/package.json that each benchmark loads. */
const peers: Record<string, readonly string[]> = {
  cluster: ['@grpc/grpc-js'],
  events: ['better-sqlite3', 'pouchdb'],
  quorum: ['cassandra-driver'],
  storage: ['@nxtedition/rocksdb', 'classic-level', 'lmdb'],
}

const [name = '', ...args] = process.argv.slice(2)
const program = join(import.meta.dirname, `${name}.ts`)
if (!/^[a-z-]+$/.test(name) || !existsSync(program)) {
  process.stderr.write(`there is no benchmark called '${name}'\n`)
  process.exitCode = 2
} else {
  ensureInstalled(import.meta.dirname, peers[name] ?? [])
  process.exitCode =
    spawnSync(process.execPath, [...process.execArgv, program, ...args], { stdio: 'inherit' }).status ?? 1
}
