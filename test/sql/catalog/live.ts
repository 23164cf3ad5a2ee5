/**
 * Runs the live catalog comparison against a temporary PostgreSQL 15, which listens only on a Unix socket in its own directory.
 *
 *   [CATALOG_SEED=n] node test/sql/catalog/live.ts
 */
import { execFileSync, spawnSync } from 'node:child_process'
import { chownSync, existsSync, mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'

const bin = '/usr/lib/postgresql/15/bin'

/** PostgreSQL refuses to run as root. */
function serverAccount(): { uid: number; gid: number } | undefined {
  if (process.getuid?.() !== 0) return undefined
  const id = (flag: string): number => Number(execFileSync('id', [flag, 'postgres'], { encoding: 'utf8' }))
  return { uid: id('-u'), gid: id('-g') }
}

function compare(directory: string): number {
  const account = serverAccount()
  if (account !== undefined) chownSync(directory, account.uid, account.gid)
  const run = (program: string, ...args: string[]): void => {
    execFileSync(join(bin, program), ['-D', join(directory, 'data'), ...args], { ...account, cwd: directory })
  }
  run('initdb', '--username=postgres', '--auth=trust', '--encoding=UTF8', '--locale=C', '--no-sync')
  run('pg_ctl', '-w', '-l', 'log', '-o', `-F -p 5432 -c listen_addresses= -k '${directory}'`, 'start')
  try {
    const PGURL = `postgres://postgres@${encodeURIComponent(directory)}:5432/postgres`
    const args = ['--test', '--test-name-pattern=against PostgreSQL', join(import.meta.dirname, 'catalog.test.ts')]
    return spawnSync(process.execPath, args, { stdio: 'inherit', env: { ...process.env, PGURL } }).status ?? 1
  } finally {
    run('pg_ctl', '-m', 'immediate', 'stop')
  }
}

if (existsSync(join(bin, 'postgres'))) {
  const directory = mkdtempSync(join(tmpdir(), 'lattice-postgres-'))
  try {
    process.exitCode = compare(directory)
  } finally {
    rmSync(directory, { recursive: true, force: true })
  }
} else console.log(`skipped: postgresql-15 is not installed in ${bin}`)
