/**
 * Runs the generated queries on a PostgreSQL server and on LatticeDB, and reports those that take over ten times as long here.
 *
 *   PGURL=postgres://… node test/sql/differential/slow-queries.ts [--seed N] [--count N] [--kind query,indexed,join] [--rows N]
 *
 * `--rows` sizes the indexed table. The server's database must be empty, and is left so.
 */
import { parseArgs } from 'node:util'
import pg from 'pg'
import { lattice } from './databases.ts'
import { indexedQuery, indexedSetupOf } from './indexed.ts'
import { joinQuery, joinSetup } from './joins.ts'
import { Queries } from './queries.ts'
import { Draw } from './random.ts'
import { schema } from './tables.ts'

const slowFactor = 10
/** Shorter times are mostly noise. */
const minMs = 2
const timeout = "set statement_timeout = '5s'"

const makers: Record<string, (draw: Draw) => string> = {
  query: (draw) => new Queries(draw).query(),
  indexed: indexedQuery,
  join: joinQuery,
}

const text = { type: 'string' } as const
const { values } = parseArgs({ options: { seed: text, count: text, kind: text, rows: text } })
if (process.env.PGURL === undefined) throw new Error('set PGURL to an empty database of a PostgreSQL server')
const seed = Number(values.seed ?? 1)
const theirs = new pg.Client({ connectionString: process.env.PGURL, types: { getTypeParser: () => String } })
await theirs.connect()
await theirs.query(`create schema drawn; set search_path = drawn; set timezone = 'America/New_York'; ${timeout}`)
const ours = await lattice()
for (const sql of [
  ...schema(new Draw(seed)),
  ...indexedSetupOf(Number(values.rows ?? 20_000)),
  ...joinSetup,
  timeout,
]) {
  await theirs.query(sql)
  await ours.ask(sql)
}

let runs = 0
/** The comment keeps a plan from being reused. */
async function timeOf(ask: (sql: string) => Promise<unknown>, sql: string): Promise<number> {
  const began = performance.now()
  await ask(`${sql} /* ${runs++} */`)
  return performance.now() - began
}

let slow = 0
for (const kind of values.kind?.split(',') ?? Object.keys(makers))
  for (let number = 0; number < Number(values.count ?? 500); number++) {
    const sql = makers[kind](new Draw(seed * 1_000_003 + number * 31 + kind.length))
    const peerMs = await timeOf((query) => theirs.query(query), sql).catch(() => undefined)
    if (peerMs === undefined) continue
    const limit = Math.max(minMs, slowFactor * peerMs)
    // The best of three leaves out compilation and garbage collection.
    let ms = Number.POSITIVE_INFINITY
    for (let attempt = 0; attempt < 3 && ms > limit; attempt++) ms = Math.min(ms, await timeOf(ours.ask, sql))
    if (ms <= limit) continue
    slow++
    console.log(`${kind} ${number}: ${ms.toFixed(1)} ms against ${peerMs.toFixed(1)} ms\n  ${sql}`)
  }
console.log(`${slow} queries of seed ${seed} took over ${slowFactor} times as long as on PostgreSQL`)
await theirs.query('drop schema drawn cascade')
await Promise.all([theirs.end(), ours.close()])
process.exitCode = slow === 0 ? 0 : 1
