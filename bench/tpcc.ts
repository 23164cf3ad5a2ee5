/**
 * `npm run bench:tpcc`: TPC-C by go-tpc, without think times, and then its consistency check of LatticeDB. It needs Go.
 *
 *   node bench/run.ts tpcc [--only standalone,cluster] [--warehouses 2] [--threads 8] [--seconds 20] [--json]
 */
import assert from 'node:assert/strict'
import { tpcc } from './oltp-tools.ts'
import { compareSystems, figure } from './outside-tool.ts'
import { Options } from './report.ts'
import { psql } from './systems.ts'

const options = new Options(process.argv.slice(2))
const seconds = options.number('seconds', 20)
const warehouses = options.number('warehouses', 2)

await compareSystems('tpcc', options, async ({ name, url, cpuSeconds }) => {
  const run = (...args: string[]): Promise<string> => tpcc(url, warehouses, options.number('threads', 8), ...args)
  await run('prepare', '--no-check', '--retry-count=0')
  await psql(url, ['analyze'])
  await run('run', `--time=${Math.ceil(seconds / 3)}s`)
  const before = cpuSeconds()
  const output = await run('run', `--time=${seconds}s`)
  const usedSeconds = cpuSeconds() - before
  const counts = [...output.matchAll(/\[Summary\] .* Count: (\d+)/g)].map(([, count]) => Number(count))
  const perCpuSecond = counts.reduce((sum, count) => sum + count, 0) / usedSeconds
  // On PostgreSQL the check takes minutes.
  if (!name.startsWith('postgresql')) assert.match(await run('check'), new RegExp(`check warehouse ${warehouses} `))
  const p99Ms = figure(output, /\[Summary\] NEW_ORDER .* 99th\(ms\): ([\d.]+)/)
  return [{ workload: 'new orders', perSecond: figure(output, /tpmC: ([\d.]+)/) / 60, p99Ms, perCpuSecond }]
})
