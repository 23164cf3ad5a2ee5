/**
 * `npm run bench:sysbench`: four OLTP workloads of Debian's sysbench, with 16 threads on two tables of 100,000 rows.
 *
 *   node bench/run.ts sysbench [--only standalone,cluster] [--seconds 10] [--json]
 */
import assert from 'node:assert/strict'
import { sysbench, sysbenchRows } from './oltp-tools.ts'
import { compareSystems, figure, type Result } from './outside-tool.ts'
import { Options } from './report.ts'
import { psql } from './systems.ts'

const options = new Options(process.argv.slice(2))
const seconds = options.number('seconds', 10)
const bothTables = '(select * from sbtest1 union all select * from sbtest2) t'

await compareSystems('sysbench', options, async ({ url }) => {
  await sysbench(url, 'oltp_read_write', 'prepare')
  await psql(url, ['analyze'])
  const results: Result[] = []
  let rows = 2 * sysbenchRows
  for (const workload of ['point_select', 'read_only', 'read_write', 'insert']) {
    let output = ''
    // The first run warms up.
    for (const time of [Math.ceil(seconds / 3), seconds]) {
      output = await sysbench(url, `oltp_${workload}`, '--threads=16', `--time=${time}`, 'run')
      if (workload === 'insert') rows += figure(output, /transactions:\s+(\d+)/)
    }
    const perSecond = figure(output, /transactions:\s+\d+\s+\(([\d.]+)/)
    results.push({
      workload: workload.replace('_', ' '),
      perSecond,
      p99Ms: figure(output, /99th percentile:\s+([\d.]+)/),
    })
  }
  const counts = await psql(url, [
    `select count(*) from ${bothTables}`,
    'set enable_seqscan = off',
    `select count(*) from ${bothTables} where k >= 0`,
  ])
  assert.deepEqual(counts.output.split('\n'), [`${rows}`, 'SET', `${rows}`], 'rows were lost or doubled')
  return results
})
