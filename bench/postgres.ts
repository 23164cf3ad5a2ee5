/** Starts Debian's PostgreSQL 15 as a benchmark's peer. */
import { execFileSync } from 'node:child_process'
import { chownSync, mkdirSync } from 'node:fs'

export const bin = '/usr/lib/postgresql/15/bin'
export const postgresPort = 7498

export const peerSettings = [
  'shared_buffers=1GB',
  'max_wal_size=8GB',
  'checkpoint_timeout=30min',
  'work_mem=64MB',
  'effective_cache_size=8GB',
  'max_connections=100',
  'wal_compression=off',
  'jit=off',
  'listen_addresses=127.0.0.1',
  `port=${postgresPort}`,
  'fsync=on',
  'synchronous_commit=on',
  'autovacuum=on',
]

function asPostgres(command: string): void {
  if (process.getuid?.() === 0) execFileSync('su', ['postgres', '-s', '/bin/sh', '-c', command], { stdio: 'pipe' })
  else execFileSync('sh', ['-c', command], { stdio: 'pipe' })
}

/** Returns the function that stops it. */
export function startPostgres(directory: string, settings: readonly string[] = []): () => void {
  mkdirSync(directory)
  if (process.getuid?.() === 0) {
    const uid = Number(execFileSync('id', ['-u', 'postgres']).toString())
    chownSync(directory, uid, uid)
  }
  asPostgres(`${bin}/initdb -D ${directory} --encoding=UTF8 --locale=C -A trust >/dev/null`)
  const options = [...peerSettings, ...settings].map((s) => `-c ${s}`).join(' ')
  asPostgres(
    `taskset -c 0,1 ${bin}/pg_ctl -D ${directory} -w -l ${directory}/log -o "${options} -c unix_socket_directories=${directory}" start >/dev/null`,
  )
  return () => asPostgres(`${bin}/pg_ctl -D ${directory} -m immediate stop >/dev/null`)
}
