/** Starts Debian's PostgreSQL 15 with PostGIS on loopback. */
import { chmodSync, existsSync, mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { startPostgres } from '../../bench/postgres.ts'
import { freePort } from '../cluster/process-cluster.ts'

export const hasPostgis = existsSync('/usr/share/postgresql/15/extension/postgis.control')

export async function startPostgis(): Promise<{ url: string } & Disposable> {
  const port = await freePort()
  const directory = mkdtempSync(join(tmpdir(), 'lattice-postgis-'))
  chmodSync(directory, 0o755)
  const stop = startPostgres(join(directory, 'data'), [`port=${port}`])
  const dispose = (): void => {
    process.off('exit', dispose)
    stop()
    rmSync(directory, { recursive: true })
  }
  process.once('exit', dispose)
  return { url: `postgres://postgres@127.0.0.1:${port}/postgres`, [Symbol.dispose]: dispose }
}
