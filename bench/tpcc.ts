/**
 * `npm run bench:tpcc`: TPC-C by go-tpc, without think times, and then its consistency check. It needs Go.
 *
 *   node bench/run.ts tpcc [--only standalone,cluster] [--warehouses 2] [--threads 8] [--seconds 20] [--json]
 */
import assert from 'node:assert/strict'
import { goTool } from './go-tool.ts'
import { compareSystems, figure, runTool } from './outside-tool.ts'
import { Options } from './report.ts'
import { psql } from './systems.ts'

const options = new Options(process.argv.slice(2))
const seconds = options.number('seconds', 20)
const warehouses = options.number('warehouses', 2)
const { program } = goTool('go-tpc', 'v1.0.12')

await compareSystems('tpcc', options, async ({ url }) => {
  const { hostname, port, username, pathname } = new URL(url)
  const tpcc = async (...args: string[]): Promise<string> => {
    const output = await runTool(program, [
      ...['tpcc', '-d', 'postgres', '-H', hostname, '-P', port, '-U', username, '-D', pathname.slice(1)],
      ...[
        '--conn-params',
        'sslmode=disable',
        `--warehouses=${warehouses}`,
        `--threads=${options.number('threads', 8)}`,
      ],
      ...args,
    ])
    // The tool exits with status 0 after an error.
    assert.equal(/^.*(failed|_ERR).*$/im.exec(output)?.[0], undefined, `go-tpc ${args[0]} failed`)
    return output
  }
  await tpcc('prepare', '--no-check', '--retry-count=0')
  await psql(url, ['analyze'])
  await tpcc('run', `--time=${Math.ceil(seconds / 3)}s`)
  const output = await tpcc('run', `--time=${seconds}s`)
  assert.match(await tpcc('check'), new RegExp(`check warehouse ${warehouses} `))
  const p99Ms = figure(output, /\[Summary\] NEW_ORDER .* 99th\(ms\): ([\d.]+)/)
  return [{ workload: 'new orders', perSecond: figure(output, /tpmC: ([\d.]+)/) / 60, p99Ms }]
})
