/**
 * Runs groups of test files, two at a time, and prints a line for each finished file. Tests that need absent software
 * are skipped by name. The full report is in .tmp/tests.log.
 *
 *   node test/run.ts            tidy, suites and unit
 *   node test/run.ts unit       the named groups or files
 *   node test/run.ts changed    the tests nearest to the uncommitted changes, or to those since the commit $BASE
 */
import { createWriteStream, globSync, mkdirSync } from 'node:fs'
import { join, resolve } from 'node:path'
import { run } from 'node:test'
import { spec } from 'node:test/reporters'
import { testsForChanges } from './nearest.ts'
import { allowedSkips, progress } from './progress.ts'

const root = resolve(import.meta.dirname, '..')

/** Files that would take `npm test` past ten minutes. CI runs them every time. */
const extended = [
  'test/sql/effort/effort.test.ts',
  'test/sql/differential/differential.test.ts',
  'test/sim/swarm.test.ts',
  'test/sql/batch.test.ts',
  'test/formats/migration.test.ts',
  'test/sql/distributed/failures.test.ts',
  'test/sql/gateway/round-trips.test.ts',
  'test/sql/distributed/differential.test.ts',
  'src/testing/staleness.test.ts',
  'src/storage/lsm/lsm-engine.test.ts',
  'test/sql/gateway/bulk.test.ts',
  'test/sql/spill.test.ts',
  'test/sql/oracle.test.ts',
  'test/sql/long-statements.test.ts',
  'test/sim/quorum/quorum.test.ts',
  'test/sql/long-calls.test.ts',
  'src/sql/indexes/vector/vector-index.test.ts',
  'test/events/node.test.ts',
  'src/replication/partitions/full-disk.test.ts',
  'test/sql/quorum/mixed.test.ts',
  'test/sql/quorum/no-majority.test.ts',
  'test/sql/local/transactions.test.ts',
  'test/sql/slow-functions.test.ts',
  'test/sql/analytical.test.ts',
  'src/transaction/partitions/large-commits.test.ts',
  'test/sim/stream/stream.test.ts',
  'src/testing/one-way-cut.test.ts',
  'test/clients/other-languages.test.ts',
  'test/sql/quorum/semantics.test.ts',
  'test/conformance/http-broker.test.ts',
  'src/storage/lsm/differential.test.ts',
  'src/events/store/sync.test.ts',
  'src/node/pool/controller.test.ts',
  'src/testing/cluster.test.ts',
  'test/sql/local/bridge.test.ts',
  'test/sql/catalog/catalog.test.ts',
  'test/events/directory.test.ts',
  'test/bad-input/sql-fuzz.test.ts',
  'src/events/store/views/views-random.test.ts',
  'test/sql/gateway/speculation.test.ts',
  'src/transaction/partitions/old-snapshots.test.ts',
  'src/sql/session/statements/parse-queue.test.ts',
]

/** Long files that CI runs in rotation. */
const slow = [
  'test/torture/storage.test.ts',
  'test/sql/scripts/gateway.test.ts',
  'test/bad-input/disk.test.ts',
  'test/clients/migrate.test.ts',
  'test/conformance/sqllogictest.test.ts',
  'test/bad-input/sessions.test.ts',
  'test/events/bridge.test.ts',
  'test/sim/events/events.test.ts',
  'src/events/store/views/views-planted.test.ts',
  'test/sim/jobs.test.ts',
  'test/torture/parts.test.ts',
  'test/sql/quorum/availability.test.ts',
  'test/sql/interleaved/interleaved.test.ts',
  'src/testing/remote-program.test.ts',
  'src/cluster/members.test.ts',
]

/** In starting order: long files first, so that no core is idle at the end. */
const groups: Record<string, readonly string[]> = {
  tidy: ['test/tidy/*.test.ts'],
  suites: ['test/{torture,sim,golden,conformance,sql,clients,bad-input,formats,events}/**/*.test.ts'],
  unit: ['src/**/*.test.ts', 'test/*.test.ts'],
  extended,
  slow,
  cluster: ['test/cluster/*.test.ts'],
  pool: ['test/pool/*.test.ts'],
  engines: ['test/engines/*.test.ts'],
  brokers: ['test/brokers/*.test.ts'],
  recovery: ['test/recovery/*.test.ts'],
  models: ['test/models/*.test.ts'],
  pack: ['test/pack/pack.test.ts'],
  runners: ['test/pack/runners.test.ts'],
}

function filesOf(group: string): string[] {
  if (group === 'changed') return testsForChanges(root, process.env.BASE ?? 'HEAD')
  if (group.endsWith('.test.ts')) return [group]
  const patterns = groups[group]
  if (patterns === undefined) throw new Error(`unknown group '${group}': choose from ${Object.keys(groups).join(', ')}`)
  return patterns.flatMap((pattern) => {
    const files = globSync(pattern, { cwd: root, exclude: ['**/node_modules/**'] })
    if (files.length === 0) throw new Error(`no test matches ${pattern}`)
    return files.filter((file) => file === pattern || !(extended.includes(file) || slow.includes(file))).sort()
  })
}

const asked = process.argv.length > 2 ? process.argv.slice(2) : ['tidy', 'suites', 'unit']
const files = asked.flatMap(filesOf)
console.log(`${asked.join(', ')}: ${files.length} files`)
if (files.length === 0) process.exit(0)
mkdirSync(join(root, '.tmp'), { recursive: true })
process.env.NODE_NO_WARNINGS = '1'
// An S3 location without credentials must not reach a metadata service.
process.env.AWS_EC2_METADATA_DISABLED = 'true'
for (const kind of ['RELATIVE', 'FULL']) delete process.env[`AWS_CONTAINER_CREDENTIALS_${kind}_URI`]
// Most files load most of the sources: half a second less for each.
process.env.NODE_COMPILE_CACHE = join(root, '.tmp', 'compile-cache')

// The timeout makes a hanging test fail by name.
const events = run({ files, cwd: root, concurrency: 2, timeout: 300_000 })
// Against PostgreSQL itself, the tests of our own features skip themselves.
events.compose(progress(root, files, process.env.PGURL === undefined ? allowedSkips() : undefined)).pipe(process.stdout)
events.compose(spec).pipe(createWriteStream(join(root, '.tmp', 'tests.log')))
let succeeded = false
events.on('test:summary', ({ file, success }) => {
  if (file === undefined) succeeded = success
})
process.on('exit', () => {
  if (!succeeded) process.exitCode = 1
})
