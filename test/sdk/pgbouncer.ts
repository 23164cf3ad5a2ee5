/** A real PgBouncer on loopback, in session mode, before one node. */
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { existsSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { freePort } from '../cluster/process-cluster.ts'
import { until } from '../wait.ts'

const program = '/usr/sbin/pgbouncer'
export const hasPgBouncer = existsSync(program)

export async function startPgBouncer(serverPort: number): Promise<{ address: string } & AsyncDisposable> {
  const port = await freePort()
  const directory = mkdtempSync(join(tmpdir(), 'lattice-pgbouncer-'))
  const lines = [
    '[databases]',
    `lattice = host=127.0.0.1 port=${serverPort} user=lattice`,
    '[pgbouncer]',
    'listen_addr = 127.0.0.1',
    `listen_port = ${port}`,
    'unix_socket_dir =',
    'auth_type = any',
    // The JDBC driver sends it.
    'ignore_startup_parameters = extra_float_digits',
  ]
  writeFileSync(join(directory, 'pgbouncer.ini'), lines.join('\n'))
  // It refuses to run as root.
  const user = process.getuid?.() === 0 ? ['--user', 'nobody'] : []
  const child = spawn(program, [...user, join(directory, 'pgbouncer.ini')])
  const closed = once(child, 'close')
  let log = ''
  child.stderr.on('data', (chunk) => (log += chunk))
  await until('PgBouncer', 30_000, () => log.includes('process up') || child.exitCode !== null)
  if (child.exitCode !== null) throw new Error(log)
  return {
    address: `127.0.0.1:${port}`,
    async [Symbol.asyncDispose](): Promise<void> {
      child.kill('SIGKILL')
      await closed
      rmSync(directory, { recursive: true })
    },
  }
}
