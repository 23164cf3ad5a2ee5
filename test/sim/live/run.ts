/**
 * Live queries under concurrent writes, DDL and faults. Each delivered result must equal the query at its position, read
 * afterwards with `lattice.as_of`. Positions must not fall, and the last result must be the final state.
 */

import { formatTime } from '../../../src/backup/time-text.ts'
import type { LiveResult } from '../../../src/client/index.ts'
import { parseLsn } from '../../../src/sql/types/commit-lsn.ts'
import { withFeatureKnobs } from '../../knobs/configurations.ts'
import { outcomeOf, runScenario, type Scenario } from '../operations/scenario.ts'
import { asReader, type Case, canonical, cases, explains, items, randomWrite, schema } from './workload.ts'

const subscriptions = 9
const rounds = 4

interface Follower {
  readonly query: Case
  readonly results: LiveResult[]
  error?: unknown
}

export function runLiveSeed({ seed }: { readonly seed: string }) {
  return withFeatureKnobs(seed, () => runScenario({ seed, callTimeout: '10m' }, play))
}

async function play(scenario: Scenario): Promise<void> {
  const { cluster, counts, expect, events } = scenario
  const { random } = cluster
  await cluster.boot()
  const db = cluster.connect()
  await db.script(schema)
  await cluster.splitAt('item')
  await cluster.splitAt('item', random.below(items))
  for (const node of cluster.nodes) cluster.skew(node, `${random.below(100)}ms`)

  let isWriting = true
  const writers = [1, 2].map(async () => {
    while (isWriting) {
      if ((await outcomeOf(db.script(randomWrite(random)))) === 'succeeded') counts.committed++
      await cluster.advance(`${random.pick([0, 1, 5, 200])}ms`)
    }
  })
  const followers: Follower[] = []
  for (let round = 0; round < rounds; round++) {
    // Later subscriptions join a feed that is running.
    while (followers.length < Math.min(subscriptions, 3 * (round + 1))) followers.push(await follow(scenario))
    await cluster.advance('300ms')
    await disturb(scenario, 'item', ['create index on item (score)', `alter table item add c${round} int default 1`])
  }
  isWriting = false
  await Promise.all(writers)
  await cluster.advance('12s')

  for (const { query, results, error } of followers) {
    const { text, values, unsecured = text } = query
    const current = canonical(text, (await db.query(unsecured, values)).rows)
    expect(error === undefined, 'live-ended', `${text}: ${error}`)
    expect(current === canonical(text, results.at(-1)?.rows ?? [{}]), 'live-behind', `${text} lacks the last commits`)
  }
  for (const follower of followers) await check(scenario, follower)
  events.push(`${followers.flatMap(({ results }) => results).length} results`)
}

async function follow({ cluster }: Scenario): Promise<Follower> {
  const { random } = cluster
  const query = random.pick(cases)
  const db = cluster.connect(random.pick([undefined, ...cluster.nodes]))
  if (query.unsecured !== undefined) await db.script(asReader)
  const follower: Follower = { query, results: [] }
  const isSlow = random.chance(0.2)
  const read = async (): Promise<void> => {
    for await (const result of db.live(query.text, query.values)) {
      follower.results.push(result)
      if (isSlow) await cluster.advance('150ms')
    }
  }
  read().catch((error) => (follower.error = error))
  return follower
}

export async function disturb(
  { cluster, counts, events }: Scenario,
  table: string,
  ddl = [`analyze ${table}`],
): Promise<void> {
  const node = cluster.random.pick(cluster.nodes)
  const fault = cluster.random.pick(['crash', 'stop', 'isolate', 'pause', 'transfer', 'ddl'])
  events.push(`${fault} ${node}`)
  counts.faults++
  if (fault === 'transfer') return void (await outcomeOf(cluster.transferLeader(table, node)))
  if (fault === 'ddl') {
    return void (await outcomeOf(cluster.connect(node).query(cluster.random.pick(ddl))))
  }
  if (fault === 'crash' || fault === 'stop') await cluster[fault](node)
  else if (fault === 'pause') cluster.pause(node)
  else
    cluster.partition(
      [node],
      cluster.nodes.filter((other) => other !== node),
    )
  await cluster.advance(`${cluster.random.between(100, 2000)}ms`)
  cluster.heal()
  if (!cluster.alive.includes(node)) await cluster.restart(node)
}

async function check({ cluster, expect }: Scenario, { query, results }: Follower): Promise<void> {
  const { text, values, unsecured = text } = query
  const past = cluster.connect(await cluster.leaderOf('item'))
  let previous = 0
  for (const [i, { rows, changes, position }] of results.entries()) {
    const at = parseLsn(position, 'position')
    await past.query(`set lattice.as_of = '${formatTime(at)}'`)
    const [got, wanted] = [rows, (await past.query(unsecured, values)).rows].map((some) => canonical(text, some))
    expect(got === wanted, 'live-differs', `${text} at ${position} gave\n${got}\ninstead of\n${wanted}`)
    expect(at >= previous, 'live-position', `${text} went back to ${position}`)
    expect(explains(results[i - 1]?.rows ?? [], changes, rows), 'live-changes', `${text} at ${position}`)
    previous = at
  }
}
