/**
 * Every table kind, TTL, a continuous view, a change feed, bulk loads, backups and DDL together, under operator faults.
 *
 *   rounds of: writes and DDL during one fault, then a backup ─► all tables agree
 *     ─► perhaps `lattice recover` or a promotion, more writes, and all tables agree ─► the backup restores to the same rows
 */
import { type DbError, nodeLocalSpaces, setKnobs } from '../../../src/base/index.ts'
import { fencePrimary } from '../../../src/node/identity/fencing.ts'
import { backupServiceOf } from '../../../src/operations/backup/backup-service.ts'
import type { Database } from '../../../src/sql/session/database/database.ts'
import { difference, type Span } from '../../../src/storage/index.ts'
import { SimRandom } from '../../../src/testing/sim-random.ts'
import { defaultKnobs, formatKnobs } from '../../knobs/configurations.ts'
import { archive, StandbySite } from '../standby/site.ts'
import { drawClusterKnobs, type Wishes } from '../swarm/draw.ts'
import { LargeData } from './large-data.ts'
import { copyTree, recover, removeTree } from './quorum-loss.ts'
import { outcomeOf, runScenario, type Scenario } from './scenario.ts'

const schema = `create table ledger (id int primary key, n int);
  create table shared (id int primary key) with (replication = stream);
  create table hit (id int primary key) with (replication = quorum);
  create table note (id int) with (replication = local);
  create table token (id int primary key) with (ttl = '2 seconds');
  create table reading (ts timestamptz, id int) with (time_column = 'ts');
  create materialized view hourly with (continuous) as
    select time_bucket('1 hour', ts) as hour, count(*) as points from reading group by 1;
  ${LargeData.schema}`
const tables = ['ledger', 'shared', 'hit', 'note', 'reading']
const rounds = 3
/** Their test values would cut the megabytes of bulk loads into thousands of pieces. Other tests cover them. */
const { largeCommitBytes, backupPartBytes, scanResponseBytes } = defaultKnobs
const bulkSizes = { largeCommitBytes, backupPartBytes, scanResponseBytes }
/** Damage in event stores is only reported. */
const eventSpace = {
  start: Uint8Array.of(0, 0, 0, 0, nodeLocalSpaces.events),
  end: Uint8Array.of(0, 0, 0, 0, nodeLocalSpaces.events + 1),
}

type Row = Record<string, any>

const idsOf = (table: string): string => `select id from ${table} order by id`
const listed = (rows: readonly Row[]): string => rows.map(({ id }) => id).join()

export async function runEverythingSeed({ seed, wishes }: { readonly seed: string; readonly wishes?: Wishes }) {
  const knobs = wishes?.knobs ?? { ...drawClusterKnobs(new SimRandom(`${seed}/knobs`)), ...bulkSizes }
  setKnobs(knobs)
  try {
    const result = await runScenario({ seed, encrypted: true, callTimeout: '180s' }, (scenario) =>
      new Run(scenario).play(),
    )
    return { ...result, events: [`knobs ${formatKnobs(knobs)}`, ...result.events] }
  } finally {
    setKnobs()
  }
}

class Run {
  readonly #scenario: Scenario
  readonly #large: LargeData
  readonly #acknowledged: number[] = []
  /** The ids that the change feed of `ledger` has delivered, and its position. */
  readonly #fed = new Set<number>()
  #position: unknown
  #next = 1
  #destination = 's3://sim/everything'
  /** The databases that run an archiver, one for each incarnation of a node. */
  readonly #archiving = new WeakSet<object>()
  #standby: StandbySite | undefined
  /** Once set, it runs all statements. */
  #promoted: StandbySite | undefined

  constructor(scenario: Scenario) {
    this.#scenario = scenario
    this.#large = new LargeData(scenario, (text) => this.#rows(text))
  }

  /** By name. Each ends with three healthy nodes. */
  readonly #faults: Record<string, (node: number) => Promise<void>> = {
    crash: async (node) => {
      const { cluster } = this.#scenario
      await cluster.crash(node)
      await cluster.advance('1s')
      await cluster.restart(node)
    },
    fullDisk: async (node) => {
      const { cluster } = this.#scenario
      cluster.disk(node).fill(0)
      await cluster.advance('2s')
      cluster.disk(node).heal()
      // A node looks for free space periodically.
      await cluster.until(() => !cluster.opened(node).opened.store.full, '5s')
    },
    clockSkew: async (node) => {
      const { cluster } = this.#scenario
      cluster.skew(node, '400ms')
      await cluster.advance('1s')
      cluster.skew(node, 0)
    },
    rotateKey: async (node) =>
      void (await this.#scenario.cluster.connect(node).query('select lattice_rotate_data_key()')),
    deadNode: (node) => this.#replace(node),
    emptiedDirectory: async (node) => {
      await this.#scenario.cluster.crash(node)
      removeTree(this.#scenario.diskOf(node), '/data')
      await this.#replace(node)
    },
    oldCopy: async (node) => {
      const { cluster, diskOf, expect } = this.#scenario
      const disk = diskOf(node)
      await cluster.crash(node)
      copyTree(disk, '/data', disk, '/copy')
      await cluster.restart(node)
      await cluster.advance('2s')
      await cluster.crash(node)
      removeTree(disk, '/data')
      copyTree(disk, '/copy', disk, '/data')
      await outcomeOf(cluster.restart(node))
      await cluster.advance('5s')
      const outcome = cluster.alive.includes(node) ? 'it runs' : await outcomeOf(cluster.restart(node))
      expect(/this node is fenced/.test(outcome), 'unfenced-copy', `node ${node} on an old copy: ${outcome}`)
      await this.#replace(node)
    },
    bitFlip: async (node) => {
      const { cluster, events, expect } = this.#scenario
      await cluster.connect(node).query('checkpoint')
      const { path } = cluster.disk(node).corrupt(/\.table$/)
      // An event store is not rebuilt if the block holds events that it has not sent yet. The remedy is to replace the node.
      if (!(await this.#selfRepair(node))) return this.#replace(node)
      const refusal = await cluster.restart(node).catch((error: DbError) => error)
      if (!refusal && (await this.#selfRepair(node))) return
      if (refusal) {
        const cause = `${refusal.message} ${refusal.detail}`
        events.push(`restart refused: ${cause}`)
        expect(refusal.code === 'data_corrupted' && cause.includes(path), 'not-restarted', `node ${node}: ${cause}`)
      }
      await this.#replace(node)
    },
  }

  /** By name. Each follows a quiet period, so it may lose no write. */
  readonly #endings: Record<string, () => Promise<void>> = {
    recover: async () => {
      const { cluster, expect } = this.#scenario
      const survivor = cluster.random.pick(cluster.alive)
      for (const node of cluster.alive) await cluster.crash(node)
      const { inconsistency } = await recover(this.#scenario, [survivor], [new Uint8Array(32).fill(survivor)])
      expect(inconsistency === undefined, 'recovery-inconsistent', String(inconsistency))
      await cluster.restart(survivor)
      await cluster.add()
      await cluster.add()
    },
    promote: async () => {
      const { cluster, expect } = this.#scenario
      const site = this.#standby!
      await site.caughtUp()
      await site.rows('select pg_promote()')
      expect(cluster.alive.length === 0, 'unfenced-primary', `nodes ${cluster.alive} run after the promotion`)
      this.#promoted = site
    },
  }

  async play(): Promise<void> {
    const { cluster, counts, events } = this.#scenario
    const ending = cluster.random.pick([undefined, ...Object.keys(this.#endings)])
    await cluster.boot()
    await cluster.connect(1).script(schema)
    // Each write then spans partitions, and commits in parallel on one leaseholder or several.
    await cluster.splitAt('token')
    await cluster.transferPartition(1, cluster.random.pick(cluster.alive))
    if (ending === 'promote') this.#standby = new StandbySite(cluster)
    this.#archive()
    await this.#standby?.start()
    await this.#follow()
    await this.#write()
    for (let round = 0; round < rounds; round++) {
      const [fault, node] = [cluster.random.pick(Object.keys(this.#faults)), cluster.random.pick(cluster.alive)]
      events.push(`${fault} ${node}`)
      await Promise.all([this.#write(), this.#large.write(), this.#alter(round), this.#faults[fault](node)])
      counts.faults++
      this.#archive()
      await this.#backUp()
      await this.#follow()
    }
    let committed = await this.#checkTables()
    await this.#checkFeed(committed)
    if (ending !== undefined) {
      events.push(ending)
      await this.#endings[ending]()
      counts.faults++
      this.#destination = 's3://sim/successor'
      await this.#backUp()
      const before = this.#acknowledged.length
      await this.#write()
      this.#scenario.expect(this.#acknowledged.length > before, 'unavailable', `no write succeeds after ${ending}`)
      committed = await this.#checkTables()
    }
    await this.#checkRestore(committed)
  }

  /** If there is a standby, starts an archiver on each node that has none. */
  #archive(): void {
    const { cluster } = this.#scenario
    for (const node of this.#standby ? cluster.alive : []) {
      const database = cluster.opened(node).database as Database
      if (this.#archiving.has(database)) continue
      this.#archiving.add(database)
      const fence = fencePrimary(database.io, '/data', database.cluster)
      backupServiceOf(database).archive({ location: archive, fence })
    }
  }

  /** Scrubs, and expects the node to repair all damage outside its event stores. Returns whether none is left at all. */
  async #selfRepair(node: number): Promise<boolean> {
    const { cluster, events, expect } = this.#scenario
    const damaged = (): Span[] => cluster.opened(node).opened.engine.integrity!.damaged()
    const repairable = (): Span[] => damaged().flatMap((span) => difference(span, [eventSpace]))
    await this.#rows('select lattice_scrub()')
    events.push(`${damaged().length} damaged spans`)
    for (let seconds = 0; seconds < 30 && repairable().length > 0; seconds++) await cluster.advance('1s')
    const left = repairable().map(({ start }) => Buffer.from(start).toString('hex'))
    expect(left.length === 0, 'not-repaired', `node ${node} still has damage at keys ${left}`)
    return damaged().length === 0
  }

  async #replace(node: number): Promise<void> {
    const { cluster } = this.#scenario
    if (cluster.alive.includes(node)) await cluster.crash(node)
    await cluster.advance('8s')
    await cluster.add()
    await cluster.decommission(node)
  }

  /** Runs a statement on a node of the cluster, or on the promoted standby. */
  async #rows(text: string, node = this.#scenario.cluster.alive.at(-1)!): Promise<Row[]> {
    const site = this.#promoted
    const result = site ? site.drive(site.db.query<Row>(text)) : this.#scenario.cluster.connect(node).query<Row>(text)
    return (await result).rows
  }

  async #backUp(): Promise<void> {
    await this.#rows(`select lattice_backup('${this.#destination}')`)
  }

  async #write(): Promise<void> {
    const { cluster, counts } = this.#scenario
    for (let i = 0; i < 8; i++) {
      const id = this.#next++
      const inserts = ['ledger', 'shared', 'hit', 'note', 'token'].map(
        (table) => `insert into ${table} (id) values (${id});`,
      )
      const script = `${inserts.join(' ')} insert into reading values (now(), ${id})`
      const site = this.#promoted
      const writing = site
        ? site.drive(site.db.script(script))
        : cluster.connect(cluster.random.pick(cluster.alive)).script(script)
      if ((await outcomeOf(writing)) === 'succeeded') {
        this.#acknowledged.push(id)
        counts.committed++
      }
      await cluster.advance(`${cluster.random.below(200)}ms`)
    }
  }

  /** It may fail during a fault. */
  async #alter(round: number): Promise<void> {
    const statements = [
      `alter table ledger add c${round} int default 1`,
      'create index on ledger (n)',
      `create table extra${round} (id int primary key)`,
    ]
    await outcomeOf(this.#rows(this.#scenario.cluster.random.pick(statements)))
  }

  /** Reads batches until one brings nothing new. */
  async #follow(): Promise<void> {
    const before = this.#fed.size
    const call =
      this.#position === undefined ? "lattice_changes('ledger')" : `lattice_changes('ledger', '${this.#position}')`
    for (const { change } of await this.#rows(`select to_jsonb(c) as change from ${call} c`)) {
      if (change.operation === 'resolved') this.#position = change.position
      else this.#fed.add(Number(Object.values<any>(change).find((value) => value?.id !== undefined).id))
    }
    if (this.#fed.size > before) await this.#follow()
  }

  /** Returns the committed ids, joined by commas. */
  async #checkTables(): Promise<string> {
    const { cluster, expect } = this.#scenario
    await cluster.advance('15s')
    const committed = (await this.#rows(idsOf('ledger'))).map(({ id }) => id as number)
    const lost = this.#acknowledged.filter((id) => !committed.includes(id))
    expect(lost.length === 0, 'lost-write', `ledger lacks ${lost}`)
    for (const node of this.#promoted ? [0] : cluster.alive)
      for (const table of tables) {
        const found = listed(await this.#rows(idsOf(table), node))
        expect(found === committed.join(), 'not-atomic', `${table} on node ${node} has ${found}, not ${committed}`)
      }
    expect((await this.#rows(idsOf('token'))).length === 0, 'not-expired', 'expired rows are visible')
    const [{ points }] = await this.#rows('select sum(points)::int as points from hourly')
    expect(points === committed.length, 'view-differs', `the view counts ${points} of ${committed.length} rows`)
    await this.#large.check()
    return committed.join()
  }

  async #checkFeed(committed: string): Promise<void> {
    await this.#follow()
    const fed = [...this.#fed].sort((a, b) => a - b).join()
    this.#scenario.expect(fed === committed, 'feed-differs', `the feed delivered ${fed}, not ${committed}`)
  }

  async #checkRestore(committed: string): Promise<void> {
    await this.#backUp()
    for (const table of [...tables, ...LargeData.tables])
      await this.#rows(`select lattice_restore('${this.#destination}', '{"table": "${table}", "as": "${table}_copy"}')`)
    await this.#large.check('_copy')
    for (const table of tables) {
      const found = listed(await this.#rows(idsOf(`${table}_copy`)))
      this.#scenario.expect(
        found === committed,
        'restore-differs',
        `${table} is restored as ${found}, not ${committed}`,
      )
    }
  }
}
