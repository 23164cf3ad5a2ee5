/**
 * One seed of the backup simulation. Three nodes archive and take backups while nodes crash and S3 fails. Restores to
 * random times are then compared with the cluster's own MVCC history, commit timestamps included.
 */

import { copiedSpans, listBackups, parseTime, Repository, verifyBackups } from '../../../src/backup/index.ts'
import { DbError, storageIds } from '../../../src/base/index.ts'
import { writeText } from '../../../src/io/index.ts'
import { restoreDirectory } from '../../../src/node/recovery/restore.ts'
import { backupServiceOf } from '../../../src/operations/backup/backup-service.ts'
import { visitAll } from '../../../src/storage/index.ts'
import type { SimCluster } from '../../../src/testing/index.ts'
import type { SimIo } from '../../../src/testing/sim-io.ts'
import { LockOwner, type TransactionStore } from '../../../src/transaction/index.ts'
import { withFeatureKnobs } from '../../knobs/configurations.ts'
import { runScenario, type Scenario } from '../operations/scenario.ts'
import { openSimulated } from './standalone.ts'

const [archive, backups, keyFile] = ['s3://sim/archive', 's3://sim/backups', '/backup.key']
const accounts = 60
const restores = 4

const ignore = (error: unknown): undefined => {
  if (!(error instanceof DbError)) throw error
}

/** Simulated time passes only inside the cluster's own calls. */
async function drive<T>(cluster: SimCluster, work: Promise<T>): Promise<T> {
  let done = false
  const end = () => (done = true)
  work.then(end, end)
  await cluster.until(() => done, '300s')
  return work
}

/** The catalog and all tables at a time, with commit timestamps. */
async function contents(store: TransactionStore, at: number): Promise<string[]> {
  const lines: string[] = []
  const transaction = store.beginAt(new LockOwner(0), at)
  for (const span of copiedSpans)
    await visitAll(transaction.cursor(span), (key, value, timestamp) => {
      if (Buffer.from(key).readUint32BE() !== storageIds.sequences)
        lines.push(`${Buffer.from(key).toString('hex')} ${timestamp} ${Buffer.from(value).toString('hex')}`)
    })
  transaction.rollback()
  return lines
}

class BackupSimulation {
  readonly #scenario: Scenario
  readonly #cluster: SimCluster
  /** For each key of the quorum table: when its insert was acknowledged, and when its delete began and ended. */
  readonly #quorumRows = new Map<number, { inserted: number; deleting?: number; deleted?: number }>()
  #stopped = false
  #restored = 0

  /** Whether nodes are encrypted and have a cold tier. */
  readonly #atRest: boolean

  constructor(scenario: Scenario, atRest: boolean) {
    this.#atRest = atRest
    this.#scenario = scenario
    this.#cluster = scenario.cluster
  }

  #fail(message: string): void {
    this.#scenario.expect(false, 'backup', message)
  }

  get #now(): number {
    return this.#cluster.world.epochMicros + this.#cluster.world.nowMicros
  }

  async #query(text: string, values: unknown[] = []) {
    const client = this.#cluster.connect(this.#cluster.random.pick(this.#cluster.alive))
    const result = await client.query(text, values).catch(ignore)
    if (result !== undefined) this.#scenario.counts.committed++
    return result
  }

  async #startArchiver(node: number): Promise<void> {
    const { database, opened } = this.#cluster.opened(node)
    await drive(this.#cluster, writeText(opened.store.io, keyFile, 'k'.repeat(32)))
    backupServiceOf(database).stores.batchBytes = 256
    backupServiceOf(database).archive({ location: archive, keyFile })
  }

  async run(seconds: number): Promise<string> {
    const { cluster, counts } = this.#scenario
    await cluster.connect(1).script(`
      select lattice_keep_history(3600);
      create table account (id int primary key, balance int); create index on account (balance);
      insert into account select generate_series(1, ${accounts}), 100;
      create table log (n serial, note text);
      create table q (id int primary key) with (replication = quorum)`)
    await cluster.splitAt('account', accounts / 2)
    for (const node of cluster.nodes) await this.#startArchiver(node)
    cluster.world.s3.onRequest = () =>
      cluster.random.chance(0.01) ? cluster.random.pick(['unavailable', 'lost-response'] as const) : undefined
    const workers = [this.#write(), this.#writeQuorum(), this.#backUp()]
    for (const end = this.#now + seconds * 1e6; this.#now < end; counts.faults++) await this.#injectFault()
    this.#stopped = true
    cluster.world.s3.onRequest = undefined
    await drive(cluster, Promise.all(workers))
    const rotating = () => cluster.nodes.some((node) => cluster.opened(node).opened.encryption?.keys.rotating)
    if (this.#atRest) await cluster.until(() => !rotating(), '60s')
    await cluster.connect(1).query('select lattice_backup($1, \'{"keep": 3}\')', [backups])
    const end = this.#now
    const caughtUp = 'select from lattice_archives where extract(epoch from archived_until) * 1e6 > $1'
    while ((await this.#query(caughtUp, [end]))?.rows.length !== 1 && this.#now < end + 60e6) {
      await this.#query("insert into log (note) values ('end')")
      await cluster.advance('1s')
    }
    if (this.#now >= end + 60e6) this.#fail('the archive did not catch up')
    // Jobs of crashed nodes may still be running, and would expire backups during the checks.
    while (
      (await this.#query("select from lattice_jobs where kind = 'backup' and state = 'running'"))?.rows.length !== 0
    ) {
      if (this.#now > end + 180e6) throw new Error('a backup job did not finish')
      await cluster.advance('1s')
    }
    await drive(cluster, this.#checkAll())
    return `${counts.faults} faults, ${this.#restored} restores${this.#atRest ? ', encrypted with a cold tier' : ''}`
  }

  async #write(): Promise<void> {
    const { random } = this.#cluster
    while (!this.#stopped) {
      const [a, b] = [1 + random.below(accounts / 2), accounts - random.below(accounts / 2)]
      const transfer = `update account set balance = balance + (case id when ${a} then 7 else -7 end) where id in (${a}, ${b})`
      const others = ["insert into log (note) values ('x')", 'delete from log where n % 3 = 0', 'truncate log']
      await this.#query(random.chance(0.7) ? transfer : random.pick([others[0], ...others]))
      await this.#cluster.advance(`${random.below(200)}ms`)
    }
  }

  async #writeQuorum(): Promise<void> {
    for (let id = 0; !this.#stopped; id++) {
      if (await this.#query(`insert into q values (${id})`)) this.#quorumRows.set(id, { inserted: this.#now })
      const old = this.#quorumRows.get(id - 5)
      if (old !== undefined && id % 2 === 0) {
        old.deleting = this.#now
        if (await this.#query(`delete from q where id = ${id - 5}`)) old.deleted = this.#now
      }
      await this.#cluster.advance('300ms')
    }
  }

  async #backUp(): Promise<void> {
    const { random } = this.#cluster
    while (!this.#stopped) {
      const options = { keep: 3, fullEvery: 3, bytesPerSecond: 8000 }
      const [to, extra] = random.chance(0.3) ? [archive, { keyFile }] : [backups, {}]
      await this.#query('select lattice_backup($1, $2)', [to, JSON.stringify({ ...options, ...extra })])
      await this.#cluster.advance(`${random.below(1500)}ms`)
    }
  }

  async #injectFault(): Promise<void> {
    const cluster = this.#cluster
    const { random } = cluster
    const node = random.pick(cluster.nodes)
    const kind = random.below(4)
    if (this.#atRest) {
      // The fault interrupts a key rotation, and a flush gives the cold tier something to move.
      await drive(cluster, cluster.opened(node).opened.engine.flush())
      await cluster.connect(node).query('select lattice_rotate_data_key()').catch(ignore)
      await cluster.advance(`${random.below(60)}ms`)
    }
    if (kind <= 1) await cluster.crash(node)
    else if (kind === 2)
      cluster.partition(
        [node],
        cluster.nodes.filter((other) => other !== node),
      )
    else await cluster.splitAt('account', random.below(accounts)).catch(ignore)
    await cluster.advance(`${500 + random.below(3000)}ms`)
    cluster.heal()
    if (kind <= 1) await cluster.restart(node).then(() => this.#startArchiver(node))
    await cluster.advance(`${random.below(2000)}ms`)
  }

  async #checkAll(): Promise<void> {
    const { world, random } = this.#cluster
    for (const [from, key] of [
      [archive, keyFile],
      [backups, undefined],
    ] as const) {
      const io = world.node(world.disk('restore'), 'restore')
      await writeText(io, keyFile, 'k'.repeat(32))
      const repository = await Repository.open(io, from, { keyFile: key })
      for (const problem of (await verifyBackups(repository)).problems) this.#fail(problem)
      const listing = await listBackups(repository)
      const times = listing.backups.slice(-2).map(({ time }) => parseTime(time))
      if (from === archive && listing.archive.length !== 1) this.#fail(`${listing.archive.length} archive ranges`)
      for (const range of listing.archive) {
        const [start, end] = [parseTime(range.from), parseTime(range.to)]
        for (let i = 0; i < restores; i++) times.push(start + random.below(end - start))
      }
      for (const at of times)
        await this.#check(io, from, key, at).catch((error) => this.#fail(`restore of ${from} at ${at}: ${error}`))
    }
  }

  async #check(io: SimIo, from: string, key: string | undefined, at: number): Promise<void> {
    const directory = `/restore-${this.#restored++}`
    await restoreDirectory(io, { from, directory, at, keyFile: key })
    const { db: client, store } = await openSimulated(io, directory)
    const [found, wanted] = [
      await contents(store, store.visible),
      await contents(this.#cluster.opened(1).opened.store, at),
    ]
    const only = (a: string[], b: Set<string>) => a.filter((line) => !b.has(line))
    const differing = [...only(found, new Set(wanted)), ...only(wanted, new Set(found))]
    if (differing.length > 0) throw new Error(`${differing.length} keys differ, such as ${differing[0].slice(0, 80)}`)
    const [{ total }] = (await client.query('select sum(balance)::int as total from account')).rows
    if (total !== accounts * 100) throw new Error(`the balances sum to ${total}`)
    const ids = new Set((await client.query('select id from q')).rows.map(({ id }) => id))
    for (const [id, { inserted, deleting, deleted }] of this.#quorumRows) {
      if (inserted < at && deleting === undefined && !ids.has(id)) throw new Error(`quorum row ${id} is lost`)
      if (deleted !== undefined && deleted < at && ids.has(id)) throw new Error(`deleted quorum row ${id} is back`)
    }
    await client.close()
  }
}

export function runBackupSeed({ seed, seconds }: { seed: string; seconds: number }) {
  const atRest = /[258]$/.test(seed)
  const storage = atRest ? { encrypted: true, coldAfterSeconds: 2 } : {}
  return withFeatureKnobs(seed, () =>
    runScenario({ nodes: 3, seed, callTimeout: '300s', ...storage }, async (scenario) => {
      await scenario.cluster.boot()
      scenario.events.push(await new BackupSimulation(scenario, atRest).run(seconds))
    }),
  )
}
