/**
 * Runs generated joins on PostgreSQL 15 and on LatticeDB, compares their rows and their CPU time, and shrinks each failure.
 *
 *   node test/sql/joins/main.ts [--seed N] [--schemas N] [--count N] [--scale N] [--only N] [--factor N] [--cached] [--explain]
 *
 * Schemas have consecutive seeds, and those with an even seed have stale statistics. `--count` is for each schema.
 * A join's time is that of its slowest of three runs: the first is planned, and the others may be planned again.
 * `--cached` counts only the third.
 */
import { isDeepStrictEqual, parseArgs } from 'node:util'
import { Draw } from '../differential/random.ts'
import { type Join, joinOf, schemaOf, shrink, sqlOf } from './generator.ts'
import { type System, startPair } from './pair.ts'

/** Shorter times are mostly noise. */
const minMs = 2
/** A join that takes PostgreSQL longer mostly has a huge result, and is replaced by another. */
const peerTimeoutMs = 250

const warmUpJoins = 400

const text = { type: 'string' } as const
const { values } = parseArgs({
  options: {
    seed: text,
    schemas: text,
    count: text,
    scale: text,
    only: text,
    factor: text,
    cached: { type: 'boolean' },
    explain: { type: 'boolean' },
  },
})
const [first, schemas, count] = [Number(values.seed ?? 1), Number(values.schemas ?? 4), Number(values.count ?? 250)]
const [scale, factor] = [Number(values.scale ?? 1), Number(values.factor ?? 10)]
await using pair = await startPair()
const { ours, theirs } = pair
for (const signal of ['SIGINT', 'SIGTERM'])
  process.on(signal, () => pair[Symbol.asyncDispose]().finally(() => process.exit(1)))

async function timed(system: System, sql: string): Promise<{ ms: number; rows: unknown }> {
  const before = system.cpuMs()
  const rows = await system.rows(sql).catch((error) => (error.code === '57014' ? undefined : error.message))
  return { ms: system.cpuMs() - before, rows }
}

let texts = 0

/** Returns undefined if PostgreSQL takes too long. */
async function compare(join: Join): Promise<{ ms: number; peerMs: number; failure: string | undefined } | undefined> {
  const sql = sqlOf(join)
  const peer = await timed(theirs, sql)
  if (peer.rows === undefined) return undefined
  const peerMs = Math.min(peer.ms, (await timed(theirs, sql)).ms)
  await ours.rows(`set statement_timeout = ${Math.ceil(500 + 5 * factor * peerMs)}`)
  const runs = [Number.POSITIVE_INFINITY, Number.POSITIVE_INFINITY, Number.POSITIVE_INFINITY]
  const counted = (): number => (values.cached ? runs[2] : Math.max(...runs))
  const isAbove = (limit: number): boolean => counted() > Math.max(minMs, limit * peerMs)
  // The best of four attempts leaves out compilation and garbage collection. The comment makes the statement a new one.
  for (let attempt = 0; attempt < 4 && isAbove(Math.min(3, factor)); attempt++) {
    const fresh = `${sql} /* ${texts++} */`
    for (const i of runs.keys()) {
      const { ms, rows } = await timed(ours, fresh)
      if (rows === undefined) return { ms, peerMs, failure: `times out in run ${i + 1}` }
      if (!isDeepStrictEqual(rows, peer.rows)) return { ms, peerMs, failure: `gives ${rows} instead of ${peer.rows}` }
      runs[i] = Math.min(runs[i], ms)
    }
  }
  const slow = `takes ${runs.map((ms) => ms.toFixed(1)).join(', ')} ms against ${peerMs.toFixed(1)} ms`
  return { ms: counted(), peerMs, failure: isAbove(factor) ? slow : undefined }
}

const ratios: number[] = []
let [compared, failures] = [0, 0]
for (let seed = first; seed < first + schemas; seed++) {
  const schema = schemaOf(new Draw(seed), scale, seed % 2 === 0)
  await pair.load(schema)
  console.log(`schema ${seed} is loaded`)
  await theirs.rows(`set statement_timeout = ${peerTimeoutMs}`)
  // V8 compiles the planner and the operators during the first joins.
  for (let number = 1; seed === first && number <= warmUpJoins; number++) {
    const { members, result } = joinOf(new Draw(-number), schema)
    await ours.rows(`explain ${sqlOf({ members, result })}`)
    await ours.rows(sqlOf({ members: members.slice(0, 2), result }))
  }
  for (let number = Number(values.only ?? 0), done = 0; done < (values.only ? 1 : count); number++) {
    const join = joinOf(new Draw(seed * 1_000_003 + number), schema)
    const result = await compare(join)
    if (result === undefined) continue
    done++
    compared++
    if (result.ms > minMs) ratios.push(result.ms / result.peerMs)
    if (result.failure === undefined) continue
    failures++
    const sql = sqlOf(await shrink(join, async (smaller) => (await compare(smaller))?.failure !== undefined))
    console.log(`--seed ${seed} --schemas 1 --scale ${scale} --only ${number} ${result.failure}. Shrunk:\n  ${sql}`)
    for (const system of values.explain ? [ours, theirs] : [])
      console.log(await system.rows(`explain analyze ${sql}`).then((rows) => rows.join('\n'), String))
  }
}
ratios.sort((a, b) => a - b)
const at = (share: number): string => ratios[Math.floor(share * (ratios.length - 1))]?.toFixed(2)
console.log(`${compared} joins, ${failures} failed. CPU ÷ PostgreSQL's of the ${ratios.length} above ${minMs} ms:`)
console.log(
  `median ${at(0.5)}, p90 ${at(0.9)}, p99 ${at(0.99)}, most ${at(1)}; ${ratios.filter((r) => r > 3).length} above 3`,
)
process.exitCode = failures === 0 ? 0 : 1
