/**
 * One seed of the standby simulation. Three nodes archive transfers and DDL while they, the standby and S3 fail. Every
 * read on the standby must hold the invariants, and after a promotion it must equal the primary.
 */

import { DbError } from '../../../src/base/index.ts'
import type { SimCluster } from '../../../src/testing/index.ts'
import { withFeatureKnobs } from '../../knobs/configurations.ts'
import { runScenario, type Scenario } from '../operations/scenario.ts'
import { StandbySite, startArchiver } from './site.ts'

const accounts = 40
const roundsPerSecond = 20
/** `rewritten` is truncated and refilled in one transaction, so a stale catalog finds an old row or none. */
const invariants = `select (select sum(balance)::int from account), (select count(*)::int from rewritten, epoch where a = b) as matches,
  (select count(*)::int from transfer)`
const contents = ['account', 'transfer', 'rewritten', 'q', 'notes'].map(
  (name) => `select t::text from ${name} t order by 1`,
)

async function write(cluster: SimCluster, id: number): Promise<void> {
  const { random } = cluster
  const [a, b] = [1 + random.below(accounts / 2), accounts - random.below(accounts / 2)]
  const transfer = `update account set balance = balance - 7 where id = ${a};
    update account set balance = balance + 7 where id = ${b}; insert into transfer values (${id})`
  const others = [
    `truncate rewritten; insert into rewritten values (${id}); update epoch set b = ${id}`,
    `insert into q values (${id})`,
    `insert into notes (v) values (${id})`,
  ]
  const client = cluster.connect(random.pick(cluster.alive))
  await client.script(random.chance(0.6) ? transfer : random.pick(others)).catch((error) => {
    if (!(error instanceof DbError)) throw error
  })
}

export function runStandbySeed({ seed, seconds }: { readonly seed: string; readonly seconds: number }) {
  return withFeatureKnobs(seed, () =>
    runScenario({ nodes: 3, seed }, (scenario) => play(scenario, seconds * roundsPerSecond)),
  )
}

async function play({ cluster, expect, counts, events }: Scenario, rounds: number): Promise<void> {
  await cluster.boot()
  const { random, world } = cluster
  const site = new StandbySite(cluster)
  await cluster.connect(1).script(`
    create table account (id int primary key, balance int); insert into account select generate_series(1, ${accounts}), 100;
    create table transfer (id int); create table rewritten as select 0 a; create table epoch as select 0 b;
    create table q (id int primary key) with (replication = quorum);
    create table notes (v int) with (replication = local)`)
  await cluster.splitAt('account', accounts / 2)
  for (const node of cluster.nodes) startArchiver(cluster, node)
  await cluster.advance('3s')
  void site.boot()
  await cluster.advance(`${random.below(150)}ms`)
  await site.start()
  world.s3.onRequest = () => (random.chance(0.02) ? random.pick(['unavailable', 'lost-response'] as const) : undefined)

  let newest = 0
  const check = async () => {
    const [[total, matches, transfers]] = await site.rows(invariants)
    expect(total === accounts * 100, 'standby', `the sum is ${total}`)
    expect(matches === 1, 'standby', 'the catalog does not match the rows')
    expect(Number(transfers) >= newest, 'standby', `reads went back from ${newest} to ${transfers} transfers`)
    counts.committed = newest = Number(transfers)
  }
  for (let round = 1; round <= rounds; round++) {
    await write(cluster, round)
    await cluster.advance(`${random.below(100)}ms`)
    if (random.chance(0.08)) {
      counts.faults++
      await site.start()
    }
    if (random.chance(0.02)) {
      const node = random.pick(cluster.nodes)
      counts.faults++
      await cluster.crash(node)
      await cluster.restart(node)
      startArchiver(cluster, node)
    }
    await check()
  }

  world.s3.onRequest = undefined
  await cluster.advance('15s')
  await site.caughtUp()
  void site.opened.standby!.promote()
  await cluster.advance(`${random.below(60)}ms`)
  // The power fails before, during or after the promotion.
  await site
    .start()
    .catch((error) => (/is not a standby/.test(error.message) ? site.start(null) : Promise.reject(error)))
  await site.rows('select case when pg_is_in_recovery() then pg_promote() end')
  await check()
  for (const query of contents) {
    const wanted = (await cluster.connect(1).query(query)).rows.map((row) => Object.values(row))
    expect(JSON.stringify(await site.rows(query)) === JSON.stringify(wanted), 'standby', `rows differ: ${query}`)
  }
  events.push(`${counts.faults} crashes, promoted with ${newest} transfers`)
  await site.rows('insert into transfer values (0)')
  const [[, , transfers]] = await site.rows(invariants)
  expect(transfers === newest + 1, 'standby', 'a row id was reused')
}
