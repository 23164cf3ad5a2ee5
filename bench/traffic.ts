/**
 * The latency of a web application's requests beside long work, at an eighth of PostgreSQL's capacity.
 *
 *   npm run bench -- --only neighbours -- [--only tracker,invoicing,cpu,heap,memory] [--systems standalone,three-nodes] [--beside REGEXP]
 *                             [--rounds 3] [--seconds 3] [--warm 12] [--without KNOB] [--stalls] [--seed 1] [--budget 512]
 */
import { mkdtempDisposableSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { tracker, type WebApplication } from './apps/tracker.ts'
import { percentile, type SystemName } from './figures.ts'
import { Options, Report } from './report.ts'
import { record } from './results.ts'
import { startSystem } from './systems.ts'
import { invoicing } from './traffic/invoicing.ts'
import { Load } from './traffic/load.ts'
import { connectionHeap, memoryMix } from './traffic/memory.ts'
import { neighbours } from './traffic/neighbours.ts'

const options = new Options(process.argv.slice(2))
const report = new Report()
const seconds = options.number('seconds', 3)
const chosen = new RegExp(options.text('beside') ?? '')
const applications: Record<string, WebApplication> = { tracker: tracker(), invoicing }
if (options.has('without')) process.env.LATTICE_KNOBS = `${options.text('without')}=false`
using scratch = mkdtempDisposableSync(join(tmpdir(), 'bench-traffic-'))

type Pair = [row: string, unit: 'ms' | 'µs' | '/s', ours: number, peerName: string, peer: number]

/** Reports the medians of the rounds. */
async function rounds(title: string, measure: () => Promise<Pair[]>): Promise<void> {
  const all: Pair[][] = []
  for (let round = 0; round < options.number('rounds', 3); round++) all.push(await measure())
  for (const [i, [row, unit, , peerName]] of all[0].entries()) {
    const [ours, peer] = ([2, 4] as const).map((at) =>
      percentile(
        all.map((pairs) => pairs[i][at]),
        0.5,
      ),
    )
    report.row({
      row: `${title}: ${row}`,
      ours,
      rounds: all.map((pairs) => pairs[i][2]),
      peer,
      peerName,
      unit,
      higherIsBetter: unit === '/s',
    })
  }
}

async function measure(name: string, kind: SystemName, postgres: Load, rate: number): Promise<void> {
  await using system = await startSystem(kind)
  const title = kind === 'standalone' ? name : `${name}, three nodes`
  const load = await Load.deploy(system, applications[name])
  const all = neighbours(applications[name].report, scratch.path)
  await load.saturate(options.number('warm', 12))
  await load.pace(seconds, rate, all['a report'])
  if (kind === 'standalone' && chosen.test('PostgreSQL'))
    await rounds(title, async () => {
      const [theirs, ours] = [await postgres.saturate(seconds), await load.saturate(seconds)]
      const pairs: Pair[] = [['requests', '/s', ours, 'PostgreSQL', theirs]]
      for (const neighbour of [undefined, all['a report']]) {
        const [peer, own] = [await postgres.pace(seconds, rate, neighbour), await load.pace(seconds, rate, neighbour)]
        pairs.push([neighbour ? 'p99 beside a report' : 'p99 alone', 'ms', own.p99, 'PostgreSQL', peer.p99])
        if (neighbour) pairs.push(['the report beside requests', 'ms', own.neighbourMs, 'PostgreSQL', peer.neighbourMs])
      }
      return pairs
    })
  await rounds(title, async () => {
    const alone = await load.pace(seconds, rate)
    const pairs: Pair[] = []
    for (const [work, neighbour] of Object.entries(all).filter(([work]) => chosen.test(work))) {
      const { median, p99, neighbourMs } = await load.pace(seconds, rate, neighbour)
      report.note(
        `${work} took ${neighbourMs.toFixed(0)} ms, and p99 was ${p99.toFixed(1)} ms (${alone.p99.toFixed(1)} alone)`,
      )
      pairs.push([`median beside ${work}`, 'ms', median, 'Alone', alone.median])
    }
    return pairs
  })
  const lostBefore = kind === 'standalone' ? 0 : await system.leasesLost!()
  if (chosen.test('overload'))
    await rounds(title, async () => {
      const peak = await load.saturate(seconds)
      return [
        [
          'completed at five times capacity',
          '/s',
          (await load.pace(seconds, 5 * peak, 'overload')).completed,
          'Peak',
          peak,
        ],
      ]
    })
  if (kind !== 'standalone' && chosen.test('overload')) {
    const ours = (await system.leasesLost!()) - lostBefore
    record({ row: `${title}: leases lost under overload`, ours })
    report.note(`${ours} leases lost under overload`)
  }
  const stalls =
    'select node_id, thread, left(cause, 60), stalls, total_ms::int, max_ms::int from lattice_stalls order by total_ms desc limit 25'
  if (options.has('stalls'))
    for (const row of (await load.admin.query(stalls)).rows) report.note(Object.values(row).join(' | '))
}

/** The main thread limits a node, so this ratio is the most that three machines can serve beyond one. */
async function compareMainThreads(name: string): Promise<void> {
  await using single = await startSystem('standalone')
  await using cluster = await startSystem('three-nodes')
  const loads = [await Load.deploy(single, applications[name]), await Load.deploy(cluster, applications[name])]
  const costs = async (load: Load): Promise<number[]> => {
    const { system } = load
    const before = system.urls.map((url) => system.mainThreadSeconds(url))
    const requests = seconds * (await load.saturate(seconds))
    return system.urls.map((url, i) => (1e6 * (system.mainThreadSeconds(url) - before[i])) / requests)
  }
  // Each node compiles its own code.
  for (const load of loads) await load.saturate(load.system.urls.length * options.number('warm', 12))
  await rounds(name, async () => {
    const [[alone], each] = [await costs(loads[0]), await costs(loads[1])]
    return [
      ['main thread of the busiest node', 'µs', Math.max(...each), 'Standalone', alone],
      ['main thread of the idlest node', 'µs', Math.min(...each), 'Standalone', alone],
    ]
  })
}

const parts = options.text('only')?.split(',') ?? [...Object.keys(applications), 'cpu', 'heap', 'memory']
for (const name of parts.filter((part) => part in applications)) {
  await using peer = await startSystem('postgresql')
  const postgres = await Load.deploy(peer, applications[name])
  const rate = (await postgres.saturate(seconds)) / 8
  report.note(`${name}: ${rate.toFixed(0)} requests a second`)
  for (const kind of (options.text('systems') ?? 'standalone,three-nodes').split(',').filter(Boolean))
    await measure(name, kind as SystemName, postgres, rate)
}
if (parts.includes('cpu')) for (const name of Object.keys(applications)) await compareMainThreads(name)
if (parts.includes('heap')) await connectionHeap(report, scratch.path)
if (parts.includes('memory'))
  await memoryMix(report, scratch.path, options.number('seed', 1), 10 * seconds, chosen, options.number('budget', 512))
