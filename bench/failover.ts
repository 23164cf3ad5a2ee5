/**
 * `npm run bench:failover`: how long no write is acknowledged when one of three real nodes fails. The node is the leader
 * or a follower that holds a read lease, and it is killed with kill -9 or frozen with SIGSTOP. Writers use the other two.
 *
 *   node bench/run.ts failover [--kills 20] [--writers 8] [--only leader-killed,leader-frozen,holder-killed,holder-frozen] [--json]
 *
 * Every row has a number of its own. What was acknowledged has to be there at the end, what was refused must not.
 */

import { mkdtempSync } from 'node:fs'
import { connect, ProcessCluster, signal } from '../test/cluster/process-cluster.ts'
import { type Outcome, Writers } from '../test/cluster/writers.ts'
import { until } from '../test/wait.ts'
import { Options } from './report.ts'
import { record } from './results.ts'

const options = new Options(process.argv.slice(2))
const json = options.has('json')
const kills = options.number('kills', 20)
const scenarios = ['leader-killed', 'leader-frozen', 'holder-killed', 'holder-frozen']
const all = [1, 2, 3]

const say = (text: string) => void (json || console.log(text))

async function grow(writers: Writers, by: number): Promise<void> {
  const due = writers.acknowledged + by
  await until(`${by} more acknowledged rows`, 60_000, async () => {
    if (writers.failures.length > 0) throw writers.failures[0]
    return writers.acknowledged >= due
  })
}

async function takeReadLease(cluster: ProcessCluster, follower: number): Promise<void> {
  const client = await connect(cluster.node(follower))
  const read = 'select n from written where n = 0'
  await until(`a read lease at node ${follower}`, 20_000, async () => {
    await client.query(read)
    const { rows } = await client.query(`explain (consistency) ${read}`)
    return JSON.stringify(rows).includes('Read Path: read lease')
  }).finally(() => client.end())
}

const titleOf = (scenario: string): string =>
  scenario.replace('leader-', 'The leader ').replace('holder-', 'A holder of a read lease ')

async function run(scenario: string): Promise<void> {
  const cluster = new ProcessCluster(mkdtempSync('/tmp/bench-failover-'))
  try {
    await cluster.form()
    const first = await connect(cluster.node(1))
    await first.query('create table written (n int primary key)')
    await first.end()
    let usable = all
    const writers = new Writers('written', () => usable.map((n) => cluster.node(n).url))
    writers.start(options.number('writers', 8))
    const [isHolder, isFrozen] = [scenario.startsWith('holder'), scenario.endsWith('frozen')]
    const gaps: number[] = []
    for (let kill = 1; kill <= kills; kill++) {
      const leader = await cluster.leader(usable[0])
      const victim = isHolder ? (leader % 3) + 1 : leader
      usable = all.filter((n) => n !== victim)
      await grow(writers, 500)
      if (isHolder) await takeReadLease(cluster, victim)
      const errors = writers.errors.length
      const failed = performance.now()
      if (isFrozen) signal(cluster.node(victim), 'SIGSTOP')
      else await cluster.node(victim).end('SIGKILL')
      await grow(writers, 500)
      const gap = writers.longestGap(failed, performance.now())
      gaps.push(gap)
      const came = writers.errors.slice(errors)
      const count = (outcome: Outcome) => came.filter((e) => e.outcome === outcome).length
      say(
        `${scenario} ${String(kill).padStart(2)}  node ${victim}  gap ${gap.toFixed(0).padStart(5)} ms  ` +
          `errors: ${count('refused')} not applied, ${count('unknown')} unknown`,
      )
      if (isFrozen) signal(cluster.node(victim), 'SIGCONT')
      else await cluster.start(victim)
      await cluster.replicated(3)
    }
    await writers.stop()
    const client = await connect(cluster.node(usable[0]))
    await writers.check(client)
    await client.end()
    gaps.sort((a, b) => a - b)
    const [median, worst] = [gaps[gaps.length >> 1], gaps[gaps.length - 1]]
    const rows = writers.acknowledged
    for (const [name, ours] of Object.entries({ median, worst }))
      record({ row: `${titleOf(scenario)}: ${name}`, ours, unit: 'ms' })
    if (json) console.log(JSON.stringify({ bench: 'failover', scenario, kills, median, worst, lost: 0, rows }))
    say(
      `${scenario}: median ${median.toFixed(0)} ms, worst ${worst.toFixed(0)} ms, lost 0 of ${rows} acknowledged rows`,
    )
  } finally {
    await cluster.close()
  }
}

const chosen = options.text('only')?.split(',') ?? scenarios
if (chosen.some((name) => !scenarios.includes(name))) throw new Error(`--only takes ${scenarios.join(', ')}`)
for (const scenario of chosen) await run(scenario)
