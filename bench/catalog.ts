/** Every benchmark of `npm run bench`: the default suites in the order in which they run, and the named options. */
import type { Suite } from './suite.ts'

export interface Entry {
  readonly about: string
  /** About how long it takes on two cores, or one run of a program. Its deadline is derived from this. */
  readonly seconds: number
  readonly isDefault?: true
  readonly suite?: () => Promise<Suite>
  /** Instead of a suite: a file of this folder that records whole figures, with its flags. */
  readonly program?: string
  /** How often the program runs. The default is 3. */
  readonly runs?: number
  /** The packages of bench/package.json that the program loads. */
  readonly packages?: readonly string[]
  /** The rows of its table in the manual, matched as `row; unit; peer`. The default is every figure outside a group. */
  readonly shown?: RegExp
  /** Its table has only the ratios. */
  readonly isBrief?: true
}

/** The deadlines of the default run end by this time. */
export const maxDefaultSeconds = 27.5 * 60

const applications = () => import('./suites/applications.ts')
const oltp = () => import('./suites/oltp.ts')
const goals = () => import('./suites/goals.ts')
const imports = () => import('./suites/imports.ts')
const tpch = () => import('./suites/tpch.ts')
const traffic = () => import('./suites/traffic.ts')

type Suites = Record<string, readonly [seconds: number, about: string, suite: () => Promise<Suite>, shown?: RegExp]>

/** Breadth comes last, where it can use all the time that is left. */
const defaultSuites: Suites = {
  start: [25, 'Start, recovery and idle size', async () => (await import('./suites/start.ts')).start],
  embedded: [10, 'One caller beside node:sqlite', async () => (await import('./suites/embedded.ts')).embedded],
  goals: [60, 'The goals for one node', async () => (await goals()).goalsOn(['embedded', 'standalone'], 1, 1)],
  pgbench: [110, 'Point selects, TPC-B and commits', async () => (await oltp()).pgbenchSuite],
  tpcc: [90, 'TPC-C with one warehouse', async () => (await oltp()).tpccAt(1, 4, 2)],
  ycsb: [55, 'YCSB A to F', async () => (await oltp()).ycsbAt(50_000, 0.5, 1)],
  traffic: [50, 'The requests of two web applications', async () => (await traffic()).traffic],
  modes: [80, 'Each table mode, through SQL and the client', async () => (await import('./suites/modes.ts')).modes],
  models: [60, 'Each data model, through SQL and the client', async () => (await import('./suites/models.ts')).models],
  live: [25, 'Live queries', async () => (await import('./suites/live.ts')).live],
  imports: [75, 'COPY and lattice import', async () => (await imports()).importsAt(100_000)],
  backups: [30, 'Backup and restore', async () => (await import('./suites/backups.ts')).backups],
  failover: [35, 'The pause when a node fails', async () => (await import('./suites/failover.ts')).failover],
  tpch: [85, 'TPC-H at scale 0.1', async () => (await tpch()).tpchAt(0.1, ['standalone'])],
  functions: [140, 'Each built-in function', async () => (await import('./suites/functions.ts')).functions],
  breadth: [475, 'Everyday SQL on 100,000 rows', async () => (await applications()).breadthAt(100_000)],
}

const optionalSuites: Suites = {
  'breadth-million': [3500, 'Everyday SQL on 1,000,000 rows', async () => (await applications()).breadthAt(1_000_000)],
  'tpch-1': [600, 'TPC-H at scale 1', async () => (await tpch()).tpchAt(1, ['standalone'])],
  'tpch-cluster': [180, 'TPC-H at scale 0.1 on three nodes', async () => (await tpch()).tpchAt(0.1, ['three-nodes'])],
  'ycsb-long': [1000, 'YCSB on 100,000 rows, also on three nodes', async () => (await oltp()).ycsbAt(100_000, 5, 2)],
  'tpcc-long': [500, 'TPC-C with two warehouses', async () => (await oltp()).tpccAt(2, 8, 20)],
  sysbench: [
    400,
    "Four workloads of Debian's sysbench",
    async () => (await oltp()).sysbenchSuite,
    /(point select|read write|memory);/,
  ],
  diagnostics: [150, 'The cost of the default diagnostics', async () => (await oltp()).diagnosticsSuite],
  'goals-threads': [
    120,
    'The goals with two worker threads',
    async () => (await goals()).goalsOn(['standalone'], 2, 5),
  ],
  'first-requests': [200, "A new server's first five seconds of requests", async () => (await traffic()).firstRequests],
  apps: [
    1500,
    'The statements of four applications',
    async () => (await applications()).applications,
    /geometric mean/,
  ],
  'large-changes': [900, 'Index builds, UPDATE and DELETE', async () => (await applications()).largeChanges],
  'large-table': [
    1200,
    '5,000,000 rows, also with a small cache',
    async () => (await applications()).largeTable,
    /geometric mean|MiB: 50,000 rows by an index(: warm)?;/,
  ],
  'cache-misses': [
    240,
    'Point reads of narrow and wide rows that miss the cache',
    async () => (await applications()).pointReads,
  ],
  'imports-large': [
    1500,
    'COPY and lattice import of 5,000,000 rows',
    async () => (await imports()).importsAt(5_000_000),
  ],
}

const costs = '--costs 30,19,50,39,111'

const programs: Record<string, Omit<Entry, 'suite' | 'isDefault'>> = {
  neighbours: {
    about: 'Requests beside long work',
    program: 'traffic.ts --only tracker,invoicing --systems standalone',
    seconds: 600,
    shown: /^tracker: (p99|the report beside|median beside a large|completed)/,
  },
  'neighbours-cluster': {
    about: 'The same on three nodes',
    program: 'traffic.ts --only tracker,invoicing --systems three-nodes',
    seconds: 600,
  },
  'main-thread': { about: "The main thread's CPU for a request", program: 'traffic.ts --only cpu', seconds: 400 },
  memory: {
    about: 'Many connections, and every kind of work at once',
    program: 'traffic.ts --only heap,memory --seed 2',
    seconds: 200,
  },
  'small-heap': { about: 'Whole-table changes in a heap of 512 MiB', program: 'small-heap.ts', seconds: 600 },
  growth: {
    about: '50,000,000 rows within 1 GiB',
    program: 'histories.ts --only growth',
    seconds: 1200,
    shown: /load|by user|memory/,
  },
  grown: {
    about: 'Migrations of 10,000,000 rows within 1 GiB',
    program: 'grown.ts --systems standalone',
    seconds: 1200,
    shown: /insert|backfill|memory/,
  },
  catalog: {
    about: 'DDL beside 20,000 tables',
    program: 'histories.ts --only catalog,catalog-cluster',
    seconds: 600,
    shown: /drop a table/,
  },
  queue: { about: 'A job queue for ten minutes', program: 'histories.ts --only queue --rounds 1', seconds: 1300 },
  'pg-boss': { about: 'The queue of pg-boss', program: 'histories.ts --only pg-boss --seconds 110', seconds: 700 },
  'model-peers': {
    about: 'Data models beside MongoDB, Valkey, Kuzu, PostGIS and DuckDB',
    program: 'models.ts',
    seconds: 600,
    shown: /^(document|key-value|graph three|radius.*8 clients)|^time series: (ingest|aggregate by hour;|size).*DuckDB/,
  },
  'tpch-writes': { about: 'TPC-H at scale 0.1 beside writes', program: 'tpch-writes.ts', seconds: 90, runs: 1 },
  search: {
    about: 'Filtered vector search beside pgvector, and ranked text search',
    program: 'search.ts',
    seconds: 400,
    runs: 1,
    packages: ['@huggingface/transformers'],
    shown: /tenant of (50|2|0.1|20) %|^ts_rank/,
  },
  'live-users': {
    about: 'Live queries for 5,000 users, and beside PGlite',
    program: 'live.ts',
    seconds: 400,
    shown: /delivery|memory|^top 10/,
  },
  offline: {
    about: 'Offline devices: resuming, the first render, and 2,000 that reconnect',
    program: 'offline.ts',
    seconds: 90,
  },
  cluster: {
    about: 'Three nodes beside etcd, and their CPU',
    program: 'cluster.ts',
    seconds: 2000,
    packages: ['@grpc/grpc-js'],
    shown: /^(Update|Linearizable|(read-write|tpcc): CPU)/,
  },
  restarts: {
    about: 'An application through rolling restarts',
    program: 'availability.ts --only restarts',
    seconds: 200,
    shown: /^restarts: (longest request|other errors)/,
  },
  kills: {
    about: 'An application through 20 kills',
    program: 'availability.ts --only kills',
    seconds: 300,
    shown: /longest request|other errors/,
  },
  'silent-hosts': {
    about: 'Silent hosts and overload. Needs root, nftables and a C compiler',
    program: 'availability.ts --only silent,overload',
    seconds: 400,
    shown: /(disk|frozen|unreachable): longest request/,
  },
  soak: {
    about: 'A fault every two minutes',
    program: 'availability.ts --only soak',
    seconds: 3000,
    runs: 1,
    shown: /: (requests|errors;|longest|payments)/,
  },
  threads: {
    about: 'Two worker threads beside one',
    program: 'scale.ts --only tpch,sysbench,gateway',
    seconds: 1200,
    shown: /scale 1: geometric mean|standalone, read_only;|insert;/,
  },
  pool: {
    about: '3 to 100 simulated nodes',
    program: `scale.ts --only growth ${costs}`,
    seconds: 900,
    runs: 1,
    shown: /^(3|100) nodes.*statements\/s/,
  },
  'pool-directory': {
    about: 'The route directory, and 10,000 connections',
    program: 'scale.ts --only directory,connections',
    seconds: 300,
    shown: /100000 partitions.*heap|connections/,
  },
  'pool-scenarios': {
    about: 'Simulated balancing, regions and joins',
    program: `scale.ts --only hot,disks,regions,joins ${costs}`,
    seconds: 900,
    runs: 1,
    shown: /hot table|region 3|join/,
  },
  quorum: {
    about: 'Quorum tables beside Cassandra, and their repair',
    program: 'quorum.ts',
    seconds: 900,
    packages: ['cassandra-driver'],
    shown: /(QUORUM|entropy);/,
  },
  stream: { about: 'Stream tables through NATS', program: 'stream.ts', seconds: 300, shown: /^(?!peak)/ },
  'backup-load': {
    about: 'Backups of 1 GB under load, archives, standbys and encryption',
    program: 'backup.ts',
    seconds: 400,
    shown: /lag|encrypted|^updates|^full/,
  },
  storage: {
    about: 'The storage engine beside LMDB, LevelDB and RocksDB',
    program: 'storage.ts',
    seconds: 900,
    packages: ['@nxtedition/rocksdb', 'classic-level', 'lmdb'],
    shown: /^(Puts, 64|Gets|Scans)/,
  },
  engines: {
    about: 'The four storage engines under SQL',
    program: 'engines.ts',
    seconds: 120,
    shown: /updates|point reads/,
  },
  compaction: {
    about: 'Size-tiered beside leveled compaction',
    program: 'compaction.ts',
    seconds: 60,
    runs: 1,
    shown: /amplification/,
  },
  'block-index': {
    about: 'The learned index beside binary search',
    program: 'block-index.ts',
    seconds: 30,
    shown: /sequential|clustered/,
  },
  events: {
    about: 'Event stores beside SQLite and PouchDB',
    program: 'events.ts',
    seconds: 300,
    packages: ['better-sqlite3', 'pouchdb'],
    shown: /one writer.*SQLite|push|Exchange.*; s;/,
  },
  package: { about: "The installed package's size and start", program: 'package.ts', seconds: 120 },
  testing: {
    about: 'Simulated clusters and forks, beside PGlite',
    program: 'testing.ts',
    seconds: 120,
    shown: /^(A failover test;|Fork|Open)/,
  },
  'fast-paths': { about: 'Each fast path on and off', program: 'fast-paths.ts', isBrief: true, seconds: 1200, runs: 1 },
  'fast-path-counts': {
    about: 'The round trips that each fast path saves',
    program: 'fast-paths.ts --counts',
    isBrief: true,
    seconds: 300,
    runs: 1,
  },
}

const entriesOf = (suites: Suites, isDefault?: true): Record<string, Entry> =>
  Object.fromEntries(
    Object.entries(suites).map(([name, [seconds, about, suite, shown]]) => [
      name,
      { seconds, about, suite, shown, isDefault },
    ]),
  )

export const catalog: Readonly<Record<string, Entry>> = {
  ...entriesOf(defaultSuites, true),
  ...entriesOf(optionalSuites),
  ...programs,
}

/** The suites of docs/benchmarks.md, whose results all come from one commit and machine. */
export const pageSuites: readonly string[] = [...Object.keys(defaultSuites), 'breadth-million']
