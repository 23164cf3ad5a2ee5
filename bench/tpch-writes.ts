/**
 * TPC-H beside writes. Each round times the queries on quiet tables, and again after an update of 1 % of the rows, while a
 * second client commits up to 200 changes a second. `--scale` and `--rounds` change the size.
 */
import { setTimeout } from 'node:timers/promises'
import { geometricMean, percentile } from './figures.ts'
import { Options } from './report.ts'
import { record } from './results.ts'
import { millis } from './suite.ts'
import { type Connection, connectServer } from './suites/statements.ts'
import { psql, startSystem } from './systems.ts'
import { generateTpch } from './tpch-data.ts'

const options = new Options(process.argv.slice(2))
const scale = options.number('scale', 0.1)
const { createTables, copy, indexAndAnalyze, queries } = generateTpch(scale)
const writeIntervalMs = 5
const warmingRuns = 3

/** By table: its key, and a column that the queries read. */
const changed: Readonly<Record<string, readonly [key: string, column: string]>> = {
  lineitem: ['l_orderkey * 8 + l_linenumber', 'l_extendedprice'],
  orders: ['o_orderkey', 'o_totalprice'],
  partsupp: ['ps_partkey * 7 + ps_suppkey', 'ps_supplycost'],
  customer: ['c_custkey', 'c_acctbal'],
  part: ['p_partkey', 'p_retailprice'],
  supplier: ['s_suppkey', 's_acctbal'],
}

async function timeQueries(connection: Connection): Promise<number[]> {
  const times: number[] = []
  for (const text of queries) times.push(await millis(() => connection.query(text)))
  return times
}

/** Returns the result of `work`, which runs while the connection updates orders and their lines. */
async function whileWriting<T>(connection: Connection, work: () => Promise<T>): Promise<T> {
  let isRunning = true
  const writing = (async () => {
    for (let n = 1; isRunning; n++) {
      const order = 32 * ((n * 7919) % Math.floor(187_500 * scale)) + 1
      const table =
        n % 2 === 0 ? 'orders set o_totalprice = o_totalprice + 1 where o' : 'lineitem set l_tax = 0 where l'
      await Promise.all([connection.query(`update ${table}_orderkey = $1`, [order]), setTimeout(writeIntervalMs)])
    }
  })()
  return (await Promise.all([work().finally(() => (isRunning = false)), writing]))[0]
}

const [quiet, first, busy]: number[][][] = [[], [], []]
for (let round = 0; round < options.number('rounds', 3); round++) {
  await using system = await startSystem('standalone')
  await psql(system.url, [...createTables, ...copy('sorted'), ...indexAndAnalyze])
  await using reader = await connectServer(system, 300)
  await using writer = await connectServer(system, 300)
  for (let run = 0; run < warmingRuns; run++) await timeQueries(reader)
  quiet.push(await timeQueries(reader))
  // The session has one thread, so the queries share the main thread with the writer.
  first.push(await whileWriting(writer, () => timeQueries(reader)))
  for (let run = 1; run < warmingRuns; run++) await whileWriting(writer, () => timeQueries(reader))
  for (const [table, [key, column]] of Object.entries(changed))
    await writer.query(`update ${table} set ${column} = ${column} + 1 where hashint8(${key}) % 100 = 0`)
  busy.push(await whileWriting(writer, () => timeQueries(reader)))
  console.log(queries.map((_, i) => `Q${i + 1} ${quiet[round][i].toFixed(0)}/${busy[round][i].toFixed(0)}`).join(', '))
}
const peer = percentile(quiet.map(geometricMean), 0.5)
for (const [name, times] of Object.entries({
  'first runs beside a writer': first,
  '1 % updated, beside a writer': busy,
})) {
  const rounds = times.map(geometricMean)
  const [row, ours] = [`TPC-H at scale ${scale}: ${name}`, percentile(rounds, 0.5)]
  record({ row, ours, rounds, unit: 'ms', peerName: 'Quiet', peer, ratio: peer / ours })
  console.log(`${row}: ${ours.toFixed(1)} ms, and ${peer.toFixed(1)} ms on quiet tables`)
}
