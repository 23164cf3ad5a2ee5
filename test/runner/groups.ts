/** The groups of test files, and their division into batches. */

import { globSync, readFileSync } from 'node:fs'
import { resolve } from 'node:path'
import { scaled } from '../scale.ts'

/** Files that are too long for `npm test`. */
const extended = [
  'test/sim/regions.test.ts',
  'test/sim/sick-nodes.test.ts',
  'test/sim/sessions/regions.test.ts',
  'test/sql/migrations/migrations.test.ts',
  'test/sql/publications/publications.test.ts',
  'test/sql/effort/effort.test.ts',
  'test/sql/functions/functions.test.ts',
  'test/sql/differential/differential.test.ts',
  'test/sql/differential/batch-writes.test.ts',
  'test/sql/differential/extremes.test.ts',
  'test/sql/forms/forms.test.ts',
  'test/sim/swarm.test.ts',
  'test/sim/live/generated.test.ts',
  'test/sim/operations/everything.test.ts',
  'test/sql/batch.test.ts',
  'test/sql/index-searches.test.ts',
  'test/formats/migration.test.ts',
  'test/sql/distributed/failures.test.ts',
  'test/sql/gateway/round-trips.test.ts',
  'test/sql/distributed/differential.test.ts',
  'test/sql/threads/cluster-threads.test.ts',
  'test/sql/threads/cluster-sessions.test.ts',
  'src/testing/staleness.test.ts',
  'src/storage/lsm/lsm-engine.test.ts',
  'test/sql/gateway/bulk.test.ts',
  'test/sql/spill.test.ts',
  'test/torture/load.test.ts',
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
  'src/transaction/partitions/commit/large-commits.test.ts',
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
  'src/transaction/partitions/reads/old-snapshots.test.ts',
  'src/sql/session/statements/parse-queue.test.ts',
]

/** The longest files. */
const slow = [
  'test/sim/sessions/generator.test.ts',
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

/** The SQL, isolation and privilege suites that run again with THREADS=2, on a standalone node and at a follower. */
export const onThreads = [
  'test/sql/scripts/scripts.test.ts',
  'test/sql/interleaved/interleaved.test.ts',
  'test/sql/rights.test.ts',
  'test/sql/lock-timeout.test.ts',
  'test/sql/portal-rows.test.ts',
  ...scaled([], ['test/sql/tenants.test.ts', 'test/sql/concurrent-bookings.test.ts']),
  'test/sql/deferrable-unique.test.ts',
  'test/clients/node-postgres.test.ts',
  'test/clients/postgres-js.test.ts',
]

/** Files that change their process for good, as a native addon does, or need one in which nothing has run. */
const alone = [
  'src/events/store/sync-conflicts.test.ts',
  'src/io/node/brokers/broker-url.test.ts',
  'src/io/node/cpu-worker.test.ts',
  'src/sql/ddl/storage-parameters.test.ts',
  'src/sql/functions/registry.test.ts',
  'src/sql/methods/index-method.test.ts',
  'src/sql/methods/table-method.test.ts',
  'src/testing/sim-test.test.ts',
  'test/models/graph-kuzu.test.ts',
  'test/models/graph-traversal.test.ts',
  'test/sql/reference/reference.test.ts',
]

/** A helper module is evaluated once in a process, so the hooks that it declares would serve only the first test file. */
const helpersWithHooks = /\/(at-rest-helpers|held-workers\.fixture|open-engine)\.ts'/

const textOf = (file: string): string => readFileSync(resolve(import.meta.dirname, '../..', file), 'utf8')

/** Returns the text of a test file, and of the test files that it runs in a browser or on another engine. */
export function testSources(file: string): string {
  const named = textOf(file).match(/(?<=')[\w/-]+\.test\.ts(?=')/g) ?? []
  const patterns = named.flatMap((name) => [`./${name}`, `test/${name}`])
  const others = globSync(patterns, { cwd: resolve(import.meta.dirname, '../..') }).sort()
  return [file, ...others].map(textOf).join('')
}

function runsAlone(file: string): boolean {
  // queryObjects walks the whole heap, including the leftovers of earlier files.
  return alone.includes(file) || helpersWithHooks.test(textOf(file)) || /\bqueryObjects\(/.test(textOf(file))
}

/** Only files of one kind share a process. A fork takes time in proportion to the heap, which simulations enlarge. */
function kindOf(file: string): string {
  return startsServers(file) ? 'servers' : textOf(file).includes("'node:child_process'") ? 'programs' : 'in process'
}

/** Whether the file starts server processes. Their timeouts run in real time, so they never share the cores with simulations. */
export function startsServers(file: string): boolean {
  const launchers = /\/(node-process|process-cluster|runbook|seaweedfs|postgres-source|debezium)\.ts'/
  return /^test\/(apps|brokers|browser|cluster|pack|sdk)\//.test(file) || launchers.test(textOf(file))
}

/** Whether the file runs while no other does. Its five clients expect an even spread, and a starved node sheds them. */
export const fillsMachine = (file: string): boolean => file === 'test/sdk/sdk.test.ts'

interface Group {
  readonly patterns: readonly string[]
  /** The most files that share a process. */
  readonly batch: number
}

const groups: Record<string, Group> = {
  suites: {
    patterns: ['test/{torture,sim,golden,conformance,sql,clients,bad-input,formats,events}/**/*.test.ts'],
    batch: 45,
  },
  unit: { patterns: ['src/**/*.test.ts', 'test/*.test.ts', 'test/runner/*.test.ts'], batch: 45 },
  tidy: { patterns: ['test/tidy/*.test.ts'], batch: 45 },
  extended: { patterns: extended, batch: 11 },
  slow: { patterns: slow, batch: 4 },
  knobs: { patterns: ['test/knobs/*.test.ts'], batch: 2 },
  pool: { patterns: ['test/pool/*.test.ts'], batch: 4 },
  models: { patterns: ['test/models/*.test.ts'], batch: 7 },
  engines: { patterns: ['test/engines/*.test.ts'], batch: 1 },
  cluster: { patterns: ['test/cluster/*.test.ts'], batch: 1 },
  recovery: { patterns: ['test/recovery/*.test.ts'], batch: 3 },
  apps: { patterns: ['test/apps/*.test.ts'], batch: 1 },
  brokers: { patterns: ['test/brokers/*.test.ts'], batch: 1 },
  browser: { patterns: ['test/browser/*.test.ts'], batch: 1 },
  sdk: { patterns: ['test/sdk/*.test.ts'], batch: 1 },
  pack: { patterns: ['test/pack/*.test.ts'], batch: 2 },
}

export const groupNames = Object.keys(groups)
/** The groups of `npm test`. */
export const defaultGroups = ['suites', 'unit', 'tidy']

export function filesOf(root: string, group: string): string[] {
  if (!groupNames.includes(group)) throw new Error(`unknown group '${group}': choose from ${groupNames.join(', ')}`)
  return groups[group].patterns.flatMap((pattern) => {
    const files = globSync(pattern, { cwd: root, exclude: ['**/node_modules/**'] })
    if (files.length === 0) throw new Error(`no test matches ${pattern}`)
    return files.filter((file) => file === pattern || !(extended.includes(file) || slow.includes(file))).sort()
  })
}

/** Splits the files into batches of about equal length. The same files give the same batches, so a run can be repeated. */
export function batchesOf(files: readonly string[], group?: string): string[][] {
  const shared = files.filter((file) => !runsAlone(file))
  const batches = [...Map.groupBy(shared, kindOf).values()].flatMap((alike) => {
    // These run in a phase of their own, in which a single batch would leave a lane idle.
    const most = startsServers(alike[0]) ? 4 : Number.POSITIVE_INFINITY
    const count = group === undefined ? 1 : Math.ceil(alike.length / Math.min(most, groups[group].batch))
    const bound = (i: number): number => Math.floor((i * alike.length) / count)
    return Array.from({ length: count }, (_, i) => alike.slice(bound(i), bound(i + 1)))
  })
  return [...batches, ...files.filter(runsAlone).map((file) => [file])]
}

/** Rough durations in seconds. The first match counts. */
const estimates: readonly [files: RegExp, seconds: number][] = [
  ...scaled<[RegExp, number][]>(
    [],
    [
      [/\/(knobs\/cached-plans|modes\/histories)\.test/, 3000],
      [
        /\/(knobs\/scripts|pack\/pack|recovery\/mode-changes|migrations\/migrations|publications\/publications)\.test/,
        1000,
      ],
      [/\/(knobs\/fuzzer|engines\/scripts|import-large|import-random|applications)\.test/, 400],
    ],
  ),
  [/^test\/pack\//, 100],
  [/\/(sdk|console|sql\/scripts\/scripts)\.test/, 60],
  [/\/(kafka|rabbitmq|applications|form|faults|processes|quorum-disks|diagnostics|balancing|tiers)\.test/, 35],
  [/^test\/(cluster|brokers|browser|recovery|engines|knobs|models|pool)\//, 15],
  [/^test\//, 4],
  [/^/, 1.5],
]

/** Orders batches so that a phase ends with short ones, and no lane stays idle for long. */
export function longestFirst(batches: readonly string[][]): string[][] {
  const secondsOf = (file: string): number =>
    Math.max(extended.includes(file) || slow.includes(file) ? 10 : 0, estimates.find(([files]) => files.test(file))![1])
  const total = (batch: string[]): number => batch.reduce((sum, file) => sum + secondsOf(file), 0)
  return batches.toSorted((a, b) => total(b) - total(a))
}
