/**
 * `npm run bench:ycsb`: YCSB A to F by go-ycsb, with 16 threads on rows of 1 KB. It needs Go. The tool checks every row it reads.
 *
 *   node bench/run.ts ycsb [--only standalone,cluster] [--records 100000] [--operations 100000] [--workloads abcfde] [--json]
 */
import assert from 'node:assert/strict'
import { join } from 'node:path'
import { goTool } from './go-tool.ts'
import { compareSystems, figure, type Result, runTool } from './outside-tool.ts'
import { Options } from './report.ts'
import { psql } from './systems.ts'

const options = new Options(process.argv.slice(2))
const operations = options.number('operations', 100_000)
const { program, source } = goTool('go-ycsb', 'v1.0.3', /^\t_ ".*\/db\/(?!pg").*$/gm)

await compareSystems('ycsb', options, async ({ url }) => {
  const { hostname, port, username, pathname } = new URL(url)
  let records = options.number('records', 100_000)
  const ycsb = async (action: string, workload: string): Promise<Result> => {
    const properties = {
      'pg.host': hostname,
      'pg.port': port,
      'pg.user': username,
      'pg.db': pathname.slice(1),
      'debug.pprof': '127.0.0.1:0',
      threadcount: 16,
      recordcount: records,
      operationcount: workload === 'e' ? operations / 5 : operations,
      dataintegrity: true,
      // YCSB's own values. The files of go-ycsb have uniform keys and scans of one row.
      requestdistribution: workload === 'd' ? 'latest' : 'zipfian',
      maxscanlength: 100,
    }
    const output = await runTool(program, [
      ...[action, 'pg', '-P', join(source, `workloads/workload${workload}`)],
      ...Object.entries(properties).flatMap(([name, value]) => ['-p', `${name}=${value}`]),
    ])
    const summary = output.slice(output.indexOf('Run finished'))
    assert.doesNotMatch(summary, /_ERROR/)
    if (action === 'run') records += Number(/^INSERT .*?Count: (\d+)/m.exec(summary)?.[1] ?? 0)
    const p99Ms = figure(summary, /^TOTAL .* 99th\(us\): (\d+)/m) / 1000
    return { workload: `YCSB ${workload.toUpperCase()}`, perSecond: figure(summary, /^TOTAL .*?OPS: ([\d.]+)/m), p99Ms }
  }
  await ycsb('load', 'a')
  await psql(url, ['analyze'])
  const results: Result[] = []
  // The workloads that insert come last.
  for (const workload of options.text('workloads') ?? 'abcfde') results.push(await ycsb('run', workload))
  assert.equal(Number((await psql(url, ['select count(*) from usertable'])).output), records)
  return results
})
