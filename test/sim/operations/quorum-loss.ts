/** Loses a majority during bank transfers and splits, recovers with power cuts, and lets the lost nodes return. */
import { dirname } from 'node:path'
import type { LossReport } from '../../../src/node/recovery/loss-report.ts'
import { recoverCluster } from '../../../src/node/recovery/recover.ts'
import type { SimDisk } from '../../../src/testing/sim-disk.ts'
import { outcomeOf, runScenario, type Scenario } from './scenario.ts'

const accounts = 30
const schema = `create table account (id int primary key, balance int);
  insert into account select generate_series(1, ${accounts}), 100;
  create table mark (id serial primary key);
  create table hit (id int primary key, v int) with (replication = quorum, replicas = 2); create index on hit (v);
  alter table hit set (replicas = 3);
  create table note (key text primary key default ulid(), body text) with (replication = local)`
const state = `select (select sum(balance)::int from account) as total, (select count(*)::int from mark) as marks,
  (select count(*)::int from hit where v = 7) as hits, (select count(*)::int from note) as notes`
const expected = JSON.stringify({ total: accounts * 100, marks: 1, hits: 20, notes: 1 })

export function runQuorumLossSeed({ seed }: { readonly seed: string }) {
  return runScenario({ seed }, async (scenario) => {
    const { cluster, expect } = scenario
    await cluster.boot()
    const survivors = cluster.random.chance(0.3) ? [1, 2] : [1]
    const staysUp = await loseQuorum(scenario, survivors)
    const report = await recover(scenario, survivors)
    expect(report.inconsistency === undefined, 'recovery-inconsistent', String(report.inconsistency))
    await cluster.restart(1)
    const check = async (node: number): Promise<void> => {
      const found = JSON.stringify((await cluster.connect(node).query(state)).rows[0])
      expect(found === expected, 'recovery-state', `node ${node} has ${found}, not ${expected}`)
    }
    await cluster.advance('2s')
    await check(1)
    if (staysUp) {
      cluster.heal()
      await cluster.advance('20s')
      expect(String(cluster.alive) === '1', 'unfenced-running', `nodes ${cluster.alive} are up`)
    }
    if (!staysUp) {
      const outcome = await outcomeOf(cluster.restart(3))
      expect(/this node is fenced/.test(outcome), 'unfenced-start', `the start of node 3: ${outcome}`)
    }
    for (const node of cluster.alive) await cluster.crash(node)
    for (const node of new Set([3, survivors.at(-1)! === 1 ? 3 : 2])) {
      const outcome = await outcomeOf(cluster.restart(node))
      expect(/this node is fenced/.test(outcome), 'unfenced-restart', `node ${node} alone: ${outcome}`)
    }
    for (const node of cluster.alive) await cluster.crash(node)
    await cluster.restart(1)
    const added = [await cluster.add(), await cluster.add()]
    await cluster.advance('20s')
    await check(added[1])
    await cluster.connect(added[0]).script('insert into mark default values; create table later (id int)')
  })
}

/** Returns whether the lost nodes keep running behind a partition. */
async function loseQuorum({ cluster, counts, events }: Scenario, survivors: readonly number[]): Promise<boolean> {
  const { random } = cluster
  const db = cluster.connect(1)
  await db.script(schema)
  await db.query('insert into mark default values')
  await db.query('insert into hit select generate_series(1, 10), 7')
  await db.query('insert into hit select generate_series(8, 20), 7 on conflict (id) do update set v = 7')
  await db.query(`insert into note (body) values ('kept')`)
  for (const id of [10, 20]) await cluster.splitAt('account', id)
  for (const position of [0, 1, 2]) await cluster.transferPartition(position, 2 + (position % 2))
  await cluster.advance('7s')
  let stopped = false
  const writers = [2, 3, 2, 3].map(async (node) => {
    while (!stopped) {
      const [a, b] = [1 + random.below(9), 10 + random.below(accounts - 9)]
      const transfer = `update account set balance = balance + (case id when ${a} then 7 else -7 end) where id in (${a}, ${b})`
      if ((await outcomeOf(cluster.connect(node).query(transfer))) === 'succeeded') counts.committed++
    }
  })
  await cluster.advance('200ms')
  // The survivors fall behind in the partitions of one leader.
  cluster.slow(survivors, 3, `${1 + random.below(150)}ms`)
  const splitting = random.chance(0.5) && outcomeOf(cluster.splitAt('account', random.pick([5, 15, 25])))
  await cluster.advance(`${20 + random.below(200)}ms`)
  stopped = true
  const staysUp = random.chance(0.4)
  for (const node of staysUp ? survivors : cluster.nodes) await cluster.crash(node)
  cluster.heal()
  if (staysUp) cluster.partition([1], [2, 3])
  await Promise.all([...writers, splitting])
  counts.faults++
  events.push(`survivors ${survivors}, the others ${staysUp ? 'are cut off' : 'crashed'}`)
  return staysUp
}

/** Recovers on the disk of the first survivor, which ends with the result in /data. */
export async function recover(
  { cluster, diskOf, counts, events }: Scenario,
  survivors: readonly number[],
  masterKeys: readonly Uint8Array[] = [],
): Promise<LossReport> {
  const [first] = survivors
  const disk = diskOf(first)
  for (const node of survivors) copyTree(diskOf(node), '/data', disk, `/old${node}`)
  let report!: LossReport
  for (let cuts = 2, outcome = ''; outcome === ''; cuts--) {
    const io = cluster.world.node(disk, `node${first}`)
    const recovering = recoverCluster({
      io,
      survivors: survivors.map((node) => `/old${node}`),
      target: '/new',
      masterKeys,
      trees: {
        copy: async (from, to) => copyTree(disk, from, disk, to),
        remove: async (path) => removeTree(disk, path),
      },
      confirm: async (found) => (report = found) !== undefined,
    })
    void outcomeOf(recovering).then((result) => (outcome = io.dead ? outcome : result))
    if (cuts > 0) await cluster.advance(`${cluster.random.below(120)}ms`)
    else await cluster.until(() => outcome !== '')
    if (outcome === '') counts.faults++
    else await recovering
    io.crash()
  }
  events.push(`cut ${report.cut ?? 'none'}, unresolved ${JSON.stringify(report.unresolved)}`)
  for (const node of survivors) {
    removeTree(diskOf(node), '/data')
    copyTree(disk, node === first ? '/new' : `/old${node}`, diskOf(node), '/data')
  }
  return report
}

const pathsUnder = (disk: SimDisk, root: string): string[] =>
  disk.paths().filter((path) => `${path}/`.startsWith(`${root}/`))

export function copyTree(from: SimDisk, source: string, to: SimDisk, target: string): void {
  for (const path of pathsUnder(from, source).filter((one) => !one.endsWith('/BALLAST'))) {
    const copy = target + path.slice(source.length)
    const bytes = Buffer.alloc(from.file(path).length)
    from.file(path).read(bytes, 0, bytes.length, 0)
    to.addDirectory(dirname(copy))
    const file = to.open(copy, true, false)
    file.write(bytes, 0)
    file.sync()
    to.syncDirectory(dirname(copy))
  }
}

export function removeTree(disk: SimDisk, root: string): void {
  for (const path of pathsUnder(disk, root)) {
    disk.remove(path)
    disk.syncDirectory(dirname(path))
  }
}
