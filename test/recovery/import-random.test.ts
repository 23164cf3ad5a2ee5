/** Random schemas, writes, DDL and lost connections during an import into three real nodes. SEED replays the statements of a run. */
import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { mkdtempSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { type TestContext, test } from 'node:test'
import { SimRandom } from '../../src/testing/sim-random.ts'
import { ProcessCluster } from '../cluster/process-cluster.ts'
import { releaseTest, sampled } from '../scale.ts'
import { until } from '../wait.ts'
import { importOutput, onPath } from './import-pairs.ts'
import { Workload } from './import-workload.ts'
import { needsPostgres, needsPostgres18, rowsAt, startSource } from './postgres-source.ts'

type Source = Awaited<ReturnType<typeof startSource>>
const knobs =
  'wholeCopyBytes=2000,copyPieceRows=60,publisherSliceBytes=2000,copyRepairBytes=8000,heldCommitBytes=3000,subscriptionPollMs=100,subscriptionStatusMs=100'

/** Restores a dump into PostgreSQL and dumps that, so that one server spells both sides. */
async function normalDump(source: Source, url: string): Promise<string[]> {
  const dump = (from: string): string => execFileSync('pg_dump', [from], { encoding: 'utf8', maxBuffer: 1 << 28 })
  await rowsAt(source.url(), 'create database restored')
  execFileSync('psql', ['-X1q', '-v', 'ON_ERROR_STOP=1', source.url('restored')], { input: dump(url), stdio: 'pipe' })
  // A dump of a server that reports version 15 has no names for NOT NULL constraints.
  const text = dump(source.url('restored')).replace(/^\\(un)?restrict .*| CONSTRAINT \w+(?= NOT NULL)/gm, '')
  await rowsAt(source.url(), 'drop database restored')
  return text.split('\n\n').flatMap((block) => block.split('\n').sort())
}

/** The role `mover` is no superuser, so it may not create event triggers. */
async function run(seed: number, role: string, source: Source, cluster: ProcessCluster): Promise<void> {
  using _path = onPath(source.bin)
  const random = new SimRandom(seed)
  const workload = new Workload(random)
  const name = `seed_${seed}`
  const gateway = cluster.node(1 + (seed % 3)).url
  const [from, url] = [source.url(name), gateway.replace(/\w+$/, name)]
  for (const server of [source.url(), gateway]) await rowsAt(server, `create database ${name}`)
  await rowsAt(
    from,
    `${workload.schema.join(';')}; grant select on root to reader, writer; grant create on database ${name} to mover`,
  )
  const login = from.replace('//postgres', `//${role}`)
  const changes: string[] = []
  // The import's checks make a temporary slot, before it has read the schema.
  const slots = `select from pg_replication_slots where database = '${name}' and not temporary`
  let hasEnded = false
  const started = importOutput(login, { url }).finally(() => (hasEnded = true))
  for (let step = 0; step < 80; step++) {
    if (step === 10) await until('the slot', 60_000, async () => hasEnded || (await rowsAt(from, slots)).length > 0)
    if (step > 10 && step % 20 === 0) changes.push(workload.change())
    // A statement that fails on the source fails the test.
    await rowsAt(from, step > 10 && step % 20 === 0 ? changes.at(-1)! : workload.write())
    if (step === 30 || step === 70) {
      const { change, write } = workload.loseIdentity()
      changes.push(change)
      await rowsAt(from, `${change}; ${write}`)
    }
    if (step % 25 === 0)
      await rowsAt(from, `select pg_terminate_backend(active_pid) from pg_replication_slots where database = '${name}'`)
  }
  assert.match(await started, /status 0$|status .*\bt\d+/)
  const finish = (recopy?: string[]) => importOutput(login, { url, verify: true, cutOver: true, recopy })
  let report = await finish()
  if (!report.endsWith('status 0')) {
    assert.match(report, /(DIFFERS|status).*\bt\d+/)
    // The remedies: repeat the DDL, and copy the tables again that the command names.
    for (const change of changes) await rowsAt(url, `set role postgres; ${change}`)
    for (const [remedy] of report.matchAll(/ALTER TABLE \S+ REPLICA IDENTITY FULL/g))
      for (const side of [from, url]) await rowsAt(side, remedy)
    report = await finish()
    const stale = Array.from(report.matchAll(/--recopy (public\.\w+)/g), ([, table]) => table)
    if (stale.length > 0) report = await finish(stale)
  }
  assert.match(report, /The import is complete/, `${changes.join('\n')}\n${report}`)
  assert.deepEqual(await normalDump(source, url), await normalDump(source, from))
}

async function runSeeds(t: TestContext, seeds: readonly number[]): Promise<void> {
  using old = await startSource(15)
  using current = await startSource(18)
  const cluster = new ProcessCluster(mkdtempSync(join(tmpdir(), 'lattice-import-')))
  t.after(() => cluster.close())
  await cluster.form(3, () => ({ under: ['env', `LATTICE_KNOBS=${knobs}`] }))
  for (const source of [old, current])
    await rowsAt(
      source.url(),
      'create role reader; create role writer; create role mover login replication bypassrls in role postgres, reader, writer',
    )
  for (const seed of seeds) {
    const role = Math.ceil(seed / 2) % 2 === 0 ? 'mover' : 'postgres'
    await t.test(`SEED=${seed}, as ${role}`, () => run(seed, role, seed % 2 === 0 ? current : old, cluster))
  }
}

const needsBoth = { skip: needsPostgres.skip || needsPostgres18.skip }

test('an import under random writes and DDL ends equal, or stops with the cause', needsBoth, (t) =>
  runSeeds(t, process.env.SEED?.split(',').map(Number) ?? sampled([1, 2, 3, 4], 2)),
)

releaseTest('the same with twelve more seeds', needsBoth, (t) =>
  runSeeds(t, [5, 6, 7, 8, 9, 10, 11, 12, 13, 14, 15, 16]),
)
