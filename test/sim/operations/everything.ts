/**
 * Every table kind, TTL, a continuous view, a change feed, backups and DDL together, under operator faults.
 *
 *   rounds of: writes and DDL during one fault ─► a backup ─► all tables agree ─► the backup restores to the same rows
 */
import { removeTree } from './quorum-loss.ts'
import { outcomeOf, runScenario, type Scenario } from './scenario.ts'

const schema = `create table ledger (id int primary key, n int);
  create table shared (id int primary key) with (replication = stream);
  create table hit (id int primary key) with (replication = quorum);
  create table note (id int) with (replication = local);
  create table token (id int primary key) with (ttl = '2 seconds');
  create table reading (ts timestamptz, id int) with (time_column = 'ts');
  create materialized view hourly with (continuous) as
    select time_bucket('1 hour', ts) as hour, count(*) as points from reading group by 1`
const tables = ['ledger', 'shared', 'hit', 'note', 'reading']
const rounds = 3
const backup = "select lattice_backup('s3://sim/everything')"

export function runEverythingSeed({ seed }: { readonly seed: string }) {
  return runScenario({ seed, encrypted: true, callTimeout: '180s' }, (scenario) => new Run(scenario).play())
}

class Run {
  readonly #scenario: Scenario
  readonly #acknowledged: number[] = []
  /** The ids that the change feed of `ledger` has delivered, and its position. */
  readonly #fed = new Set<number>()
  #position: unknown
  #next = 1

  constructor(scenario: Scenario) {
    this.#scenario = scenario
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
    bitFlip: async (node) => {
      const { cluster } = this.#scenario
      await cluster.connect(node).query('checkpoint')
      cluster.disk(node).corrupt(/\.table$/)
      await outcomeOf(this.#rows('select lattice_scrub()'))
      await cluster.advance('3s')
      // The runbook's remedy, for damage in event stores and outside of blocks.
      const restarted = await outcomeOf(cluster.restart(node))
      const scrubbed =
        restarted === 'succeeded' && (await outcomeOf(this.#rows('select lattice_scrub()'))) === 'succeeded'
      const isSound =
        scrubbed && cluster.alive.includes(node) && cluster.opened(node).opened.engine.integrity!.damaged().length === 0
      if (!isSound) await this.#replace(node)
    },
  }

  async play(): Promise<void> {
    const { cluster, counts, events } = this.#scenario
    await cluster.boot()
    await cluster.connect(1).script(schema)
    await this.#follow()
    await this.#write()
    for (let round = 0; round < rounds; round++) {
      const [fault, node] = [cluster.random.pick(Object.keys(this.#faults)), cluster.random.pick(cluster.alive)]
      events.push(`${fault} ${node}`)
      await Promise.all([this.#write(), this.#alter(round), this.#faults[fault](node)])
      counts.faults++
      await this.#rows(backup)
      await this.#follow()
    }
    await this.#check()
  }

  async #replace(node: number): Promise<void> {
    const { cluster } = this.#scenario
    if (cluster.alive.includes(node)) await cluster.crash(node)
    await cluster.advance('8s')
    await cluster.add()
    await cluster.decommission(node)
  }

  async #rows(text: string, values?: unknown[]): Promise<Record<string, any>[]> {
    const { cluster } = this.#scenario
    return (await cluster.connect(cluster.alive.at(-1)!).query<Record<string, any>>(text, values)).rows
  }

  async #write(): Promise<void> {
    const { cluster, counts } = this.#scenario
    for (let i = 0; i < 8; i++) {
      const id = this.#next++
      const inserts = ['ledger', 'shared', 'hit', 'note', 'token'].map(
        (table) => `insert into ${table} (id) values (${id});`,
      )
      const script = `${inserts.join(' ')} insert into reading values (now(), ${id})`
      if ((await outcomeOf(cluster.connect(cluster.random.pick(cluster.alive)).script(script))) === 'succeeded') {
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

  async #follow(): Promise<void> {
    const call =
      this.#position === undefined ? "lattice_changes('ledger')" : `lattice_changes('ledger', '${this.#position}')`
    for (const { change } of await this.#rows(`select to_jsonb(c) as change from ${call} c`)) {
      if (change.operation === 'resolved') this.#position = change.position
      else this.#fed.add(Number(Object.values<any>(change).find((value) => value?.id !== undefined).id))
    }
  }

  async #check(): Promise<void> {
    const { cluster, expect } = this.#scenario
    const idsOf = (table: string): string => `select id from ${table} order by id`
    const listed = (rows: readonly Record<string, any>[]): string => rows.map(({ id }) => id).join()
    await cluster.advance('15s')
    const committed = (await this.#rows(idsOf('ledger'))).map(({ id }) => id as number)
    const lost = this.#acknowledged.filter((id) => !committed.includes(id))
    expect(lost.length === 0, 'lost-write', `ledger lacks ${lost}`)
    for (const node of cluster.alive)
      for (const table of tables) {
        const found = listed((await cluster.connect(node).query<Record<string, any>>(idsOf(table))).rows)
        expect(found === committed.join(), 'not-atomic', `${table} on node ${node} has ${found}, not ${committed}`)
      }
    expect((await this.#rows(idsOf('token'))).length === 0, 'not-expired', 'expired rows are visible')
    const [{ points }] = await this.#rows('select sum(points)::int as points from hourly')
    expect(points === committed.length, 'view-differs', `the view counts ${points} of ${committed.length} rows`)
    await this.#follow()
    const fed = [...this.#fed].sort((a, b) => a - b).join()
    expect(fed === committed.join(), 'feed-differs', `the feed delivered ${fed}, not ${committed}`)
    await this.#rows(backup)
    for (const table of tables) {
      await this.#rows(`select lattice_restore('s3://sim/everything', '{"table": "${table}", "as": "${table}_copy"}')`)
      const found = listed(await this.#rows(idsOf(`${table}_copy`)))
      expect(found === committed.join(), 'restore-differs', `${table} is restored as ${found}, not ${committed}`)
    }
  }
}
