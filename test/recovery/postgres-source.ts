/** A PostgreSQL 15 or 18 on loopback that can publish, and be restarted. */
import { execFileSync } from 'node:child_process'
import { chmodSync, existsSync, mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import pg from 'pg'
import { freePort } from '../cluster/process-cluster.ts'

export const postgresBin = '/usr/lib/postgresql/15/bin'
export const needsPostgres = { skip: !existsSync(`${postgresBin}/initdb`) && 'postgresql-15' }
export const postgres18Bin = process.env.PG18_BIN ?? join(import.meta.dirname, '../../.tmp/pg18/bin')
export const needsPostgres18 = { skip: !existsSync(`${postgres18Bin}/initdb`) && 'postgresql-18' }

/** PostgreSQL does not run as root. */
function runProgram(program: string, ...args: string[]): void {
  const command = [...(process.getuid?.() === 0 ? ['runuser', '-u', 'postgres', '--'] : []), program, ...args]
  execFileSync(command[0], command.slice(1), { stdio: 'ignore', cwd: tmpdir() })
}

/** Runs a script on a new connection, and returns the last statement's rows as arrays. */
export async function rowsAt(url: string, text: string): Promise<any[][]> {
  const client = new pg.Client(url).on('error', () => {})
  await client.connect()
  try {
    return [await client.query({ text, rowMode: 'array' })].flat().at(-1)!.rows
  } finally {
    await client.end()
  }
}

export async function startSource(version: 15 | 18 = 15) {
  const bin = version === 18 ? postgres18Bin : postgresBin
  const run = (program: string, ...args: string[]): void => runProgram(join(bin, program), ...args)
  const directory = mkdtempSync(join(tmpdir(), 'lattice-source-'))
  const data = join(directory, 'data')
  const port = await freePort()
  chmodSync(directory, 0o777)
  run('initdb', '-D', data, '-U', 'postgres', '-A', 'trust', '--encoding=UTF8', '--locale=C', '--no-sync')
  const start = (walLevel = 'logical'): void => {
    const settings = [
      `port=${port}`,
      'listen_addresses=127.0.0.1',
      `unix_socket_directories=${directory}`,
      'fsync=off',
      `wal_level=${walLevel}`,
    ]
    run('pg_ctl', '-D', data, '-w', '-l', join(data, 'log'), '-o', settings.map((s) => `-c ${s}`).join(' '), 'start')
  }
  const crash = (): void => run('pg_ctl', '-D', data, '-m', 'immediate', 'stop')
  start()
  return {
    bin,
    data,
    port,
    url: (database = 'postgres'): string => `postgres://postgres:hunter2@127.0.0.1:${port}/${database}`,
    start,
    crash,
    [Symbol.dispose]() {
      if (existsSync(join(data, 'postmaster.pid'))) crash()
      rmSync(directory, { recursive: true })
    },
  }
}
