/** Upgrades the disks of a previous release's cluster, tries the new features, and finalizes while a node crashes. */
import { formats, previousRelease } from '../../../src/base/index.ts'
import { TopicStore } from '../../../src/model/topics/topic-store.ts'
import { type Files, loadFixture, readSimDisk, writeSimDisk } from '../../formats/archive.ts'
import { outcomeOf, runScenario, type Scenario } from './scenario.ts'

const statements = [
  'create publication p',
  "select pg_create_logical_replication_slot('s', 'pgoutput')",
  "select count(*) from lattice_changes('plain')",
  'create table streamed (id int primary key) with (replication = stream)',
  "create table packed (id int) with (compression = 'snappy')",
  "alter system set work_mem = '8MB'",
  "create table expiring (id int primary key) with (ttl = '1 day')",
  "create index on plain (lattice_document_key(id::text::jsonb, 'a'))",
  "create table checked (doc jsonb check (lattice_document_valid(doc, '{}')))",
  "create view reached as select * from graph_reachable('plain', 'V', '1')",
]
const finalize = 'select lattice_finalize_upgrade()'

export function runVersionGateSeed({ seed }: { readonly seed: string }) {
  const disks = loadFixture<Record<string, Files>>('next', 'quorum')
  return runScenario(
    {
      seed,
      broker: true,
      onWorld: (world) => (world.nowMicros = 3_600_000_000),
      prepare: (disk) => writeSimDisk(disk, disks[disk.name] ?? {}),
    },
    play,
  )
}

async function play(scenario: Scenario): Promise<void> {
  const { cluster, diskOf, expect, counts, events } = scenario
  const { random, nodes } = cluster
  const isRaised = (node: number): boolean =>
    readSimDisk(diskOf(node)).VERSIONS.latin1 !== `${JSON.stringify(previousRelease.diskFormats)}\n`
  await Promise.all(nodes.map((node) => cluster.restart(node)))
  await cluster.advance('10s')
  await cluster.connect(1).query('create table plain (id int primary key)')
  for (const [feature, outcome] of await tryFeatures(scenario))
    expect(/until the upgrade is finalized/.test(outcome), 'gate-open', `${feature}: ${outcome}`)

  const down = random.pick([2, 3])
  await cluster.crash(down)
  const early = await outcomeOf(cluster.connect(1).query(finalize))
  expect(early.includes(`node ${down} did not respond`), 'gate-finalized-early', early)
  await cluster.restart(down)
  await cluster.advance('10s')
  expect(!nodes.some(isRaised), 'gate-versions', 'a directory refuses the previous release before finalizing')

  const victim = random.pick(nodes)
  const finalizing = outcomeOf(cluster.connect(1).query(finalize))
  await cluster.advance(`${random.below(12_000)}us`)
  await cluster.crash(victim)
  counts.faults += 2
  events.push(`node ${victim} crashed while finalizing: ${await finalizing}`)
  await cluster.advance('10s')
  if (cluster.alive.some((node) => cluster.opened(node).opened.version.gate.finalized))
    expect(
      nodes.every(isRaised),
      'gate-unprepared',
      'new formats are in use, but the previous release opens a directory',
    )
  await cluster.restart(victim)
  await cluster.advance('10s')
  const [{ version }] = (await cluster.connect(2).query(`${finalize} as version`)).rows
  expect(version === formats.cluster.current && nodes.every(isRaised), 'gate-not-finalized', `version ${version}`)
  await cluster.restart(random.pick(nodes))
  await cluster.advance('5s')
  for (const [feature, outcome] of await tryFeatures(scenario))
    expect(outcome === 'succeeded', 'gate-closed', `${feature}: ${outcome}`)
}

async function tryFeatures({ cluster, counts }: Scenario): Promise<Map<string, string>> {
  const outcomes = new Map<string, string>()
  const anyNode = (): number => cluster.random.pick(cluster.nodes)
  for (const sql of statements) outcomes.set(sql, await outcomeOf(cluster.connect(anyNode()).query(sql)))
  const topics = new TopicStore(cluster.opened(anyNode()).opened.store)
  void outcomeOf(topics.open('t', 1000, 1000)).then((outcome) => outcomes.set('a topic', outcome))
  await cluster.until(() => outcomes.has('a topic'))
  counts.committed += outcomes.size
  return outcomes
}
