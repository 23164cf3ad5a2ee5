/** `tracker` with reports, migrations and backups, while a node is killed or restarted at intervals. */
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout } from 'node:timers/promises'
import { isDeepStrictEqual } from 'node:util'
import type pg from 'pg'
import { type Client, open } from '../../src/client/index.ts'
import type { ProcessCluster } from '../../test/cluster/process-cluster.ts'
import { tracker, traffic } from '../apps/tracker.ts'
import { Load } from './load.ts'

export interface SoakOptions {
  readonly seconds: number
  readonly faultSeconds: number
  readonly projects: number
}

const tables = ['person', 'login', 'project', 'ticket', 'remark', 'activity', 'seen']

function checksums(db: Client): Promise<unknown[]> {
  const digest = (table: string): string =>
    `select count(*), md5(string_agg(md5(t::text), '' order by md5(t::text))) from ${table} t`
  return Promise.all(tables.map(async (table) => (await db.query(digest(table))).rows))
}

/** Adds the application's requests to `load`, and stops it. The maintenance has a load of its own. */
export async function soak(
  cluster: ProcessCluster,
  db: Client,
  pool: pg.Pool,
  load: Load,
  { seconds, faultSeconds, projects }: SoakOptions,
): Promise<{ peakMiB: number; isRestoredEqual: boolean; maintenance: Load }> {
  const application = tracker(projects)
  for (const text of application.setup) await db.script(text)
  const request = traffic(Object.values(application.requests))
  load.add(4, 10, async () => {
    const session = await pool.connect()
    await request(async (text, ...values) => (await session.query(text, values)).rows).then(
      () => session.release(),
      (error: Error) => {
        session.release(error)
        throw error
      },
    )
  })
  const backups = join(cluster.directory, 'backups')
  const pauseMs = Math.min(10_000, 250 * faultSeconds)
  let migrations = 0
  const maintenance = new Load()
    .add(1, pauseMs, () => pool.query(application.report))
    .add(1, pauseMs, () => db.backup(backups))
    .add(1, pauseMs, async () => {
      const name = `added_${migrations++}`
      await pool.query(`alter table project add column ${name} int default 0`)
      await pool.query(`create index concurrently on project (${name})`)
      await pool.query(`alter table project drop column ${name}`)
    })
  let peakMiB = 0
  const notePeak = (node: number): void => {
    const status = readFileSync(`/proc/${cluster.node(node).pid}/status`, 'utf8')
    peakMiB = Math.max(peakMiB, Number(/VmHWM:\s*(\d+)/.exec(status)![1]) / 1024)
  }
  try {
    const end = performance.now() + seconds * 1000
    for (let fault = 0; ; fault++) {
      await setTimeout(Math.max(0, Math.min(faultSeconds * 1000, end - performance.now())))
      if (performance.now() >= end - 1) break
      const node = (fault % 3) + 1
      notePeak(node)
      await cluster.node(node).end(fault % 2 === 0 ? 'SIGKILL' : 'SIGTERM')
      await cluster.start(node)
    }
  } finally {
    await Promise.all([load.stop(), maintenance.stop()])
  }
  for (const node of [1, 2, 3]) notePeak(node)
  await db.backup(backups)
  await db.query('select lattice_restore($1, $2)', [backups, { database: 'lattice', as: 'restored' }])
  await using restored = await open(cluster.node(1).url, { database: 'restored' })
  return { peakMiB, isRestoredEqual: isDeepStrictEqual(await checksums(restored), await checksums(db)), maintenance }
}
