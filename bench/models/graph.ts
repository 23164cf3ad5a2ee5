/** Three hops and shortest paths, beside PostgreSQL's recursive CTEs: node bench/models/graph.ts [EDGES] */
import assert from 'node:assert/strict'
import { chmodSync, mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join, resolve } from 'node:path'
import { type Client, open } from '../../src/client/index.ts'
import { postgresPort, startPostgres } from '../postgres.ts'
import { startLattice } from '../report.ts'

const vertices = Math.ceil(Number(process.argv[2] ?? 1_000_000) / 10)
const queries = 20
const port = 7497
const load = `create table person (id int primary key); create table knows (a int, b int, primary key (a, b));
  insert into person select generate_series(0, ${vertices - 1});
  insert into knows select distinct i / 10, ('x' || left(md5(i::text), 7))::bit(28)::int % ${vertices}
    from generate_series(0, ${vertices * 10 - 1}) i;
  create index on knows (b, a)`
const walk = (hops: number): string => `with recursive walk(id, hops) as (select $1::int, 0 union
  select b, hops + 1 from walk join knows on a = id where hops < ${hops})`
const workloads = {
  'three hops': [
    `select * from graph_query('g', $$ MATCH (a {id: $a})-[*1..3]->(b) WHERE b.id <> $a AND b.id <> $b
      RETURN count(DISTINCT b) AS n $$, a => $1::int, b => $2::int)`,
    `${walk(3)} select count(distinct id) as n from walk where id <> $1 and id <> $2`,
  ],
  'shortest path': [
    `select max(step) as n from graph_shortest_path('g', 'P', $1, 'P', $2, max_hops => 10)`,
    `${walk(10)} select (select hops from walk where id = $2 limit 1) as n`,
  ],
}

async function measure(db: Client, sql: string): Promise<{ millis: number; results: unknown[] }> {
  await db.query(sql, [0, 1])
  const results: unknown[] = []
  const start = performance.now()
  for (let i = 1; i <= queries; i++)
    results.push((await db.query(sql, [(i * 7919) % vertices, (i * 104_729) % vertices])).rows)
  return { millis: (performance.now() - start) / queries, results }
}

await using cleanup = new AsyncDisposableStack()
const directory = mkdtempSync(join(tmpdir(), 'bench-graph-'))
cleanup.defer(() => rmSync(directory, { recursive: true }))
chmodSync(directory, 0o755)
cleanup.defer(startPostgres(join(directory, 'postgres')))
cleanup.defer((await startLattice(resolve(import.meta.dirname, '../..'), join(directory, 'lattice'), port)).stop)
const ours = cleanup.use(await open(`postgres://lattice@127.0.0.1:${port}/lattice`))
const peer = cleanup.use(await open(`postgres://postgres@127.0.0.1:${postgresPort}/postgres`))
for (const db of [ours, peer]) for (const sql of [load, 'analyze']) await db.script(sql)
const [source, target] = ['a', 'b'].map((column) => ({ label: 'P', column }))
await ours.graph('g').define({ vertices: { P: { table: 'person' } }, edges: { K: { table: 'knows', source, target } } })
for (const [name, [pattern, recursive]] of Object.entries(workloads)) {
  const [a, b] = [await measure(ours, pattern), await measure(peer, recursive)]
  assert.deepEqual(a.results, b.results)
  console.log(
    `${name}: ${a.millis.toFixed(2)} ms, PostgreSQL ${b.millis.toFixed(2)} ms, ${(b.millis / a.millis).toFixed(2)}× (target 2×)`,
  )
}
