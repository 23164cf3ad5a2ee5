/** A non-leaseholder of three simulated nodes, for a script whose tables are split as it creates them. */
import type pg from 'pg'
import { simCluster } from '../../../src/testing/index.ts'
import { gateway } from '../gateway/placement.ts'

/** Two paragraphs expect computation to take time, which it does not in simulation. */
export const measuresTime = /now\(\) > a;|total_exec_time > 0/
const splitsPerScript = 4
const tables = `select c.oid::int8::text as oid, exists (select from pg_index i join pg_attribute a on attrelid = indrelid and attnum = indkey[0]
    where indrelid = c.oid and indisprimary and atttypid in (20, 23)) as numbered
  from pg_class c where relkind = 'r' and relpersistence = 'p' and c.oid >= 16384 order by c.oid`

/** Runs statements on a server, and calls `between` after each paragraph. */
export type ScriptRun<T> = (config: pg.ClientConfig, between?: () => Promise<void>) => Promise<T>

export async function throughGateway<T>(run: ScriptRun<T>): Promise<T> {
  await using cluster = await simCluster({ nodes: 3, seed: 1, callTimeout: '10m' })
  // A new cluster grants no advisory lock in its first seconds.
  await cluster.advance('3s')
  const split = new Set<string>()
  let paragraphs = 0
  const splitNewTables = async () => {
    if (split.size >= splitsPerScript || paragraphs++ % 3 !== 0) return
    for (const { oid, numbered } of (await cluster.connect(1).query<any>(tables)).rows) {
      if (split.has(oid) || split.add(oid).size > splitsPerScript) continue
      await cluster.splitAt(oid, ...(numbered ? [2] : []))
      await cluster.transferPartition(split.size, 1 + (split.size % 2))
    }
  }
  const config = { stream: () => cluster.socket(gateway), user: 'lattice', database: 'lattice' }
  return await run(config, splitNewTables)
}
