/** A simulated cluster whose rows are on node 2, and plain drivers on a host of their own. */
import assert from 'node:assert/strict'
import type { Probe } from '../../../src/base/knobs/probes.ts'
import { probeCounts } from '../../../src/base/knobs/probes.ts'
import { slotOfProcess } from '../../../src/cluster/index.ts'
import type { ClientSession } from '../../../src/sql/session/contexts.ts'
import type { Database } from '../../../src/sql/session/database/database.ts'
import { type SimCluster, simCluster } from '../../../src/testing/index.ts'
import * as wire from '../../../src/wire/index.ts'
import { RawClient } from '../../../src/wire/pg/raw-client.fixture.ts'

export const target = 2
export const reached = (name: Probe): number => probeCounts.get(name) ?? 0

export class Driver {
  readonly raw: RawClient
  readonly #site: Site

  constructor(site: Site, raw: RawClient) {
    this.#site = site
    this.raw = raw
  }

  get pid(): number {
    return this.raw.processId
  }

  /** Its session at the gateway. */
  get session(): ClientSession {
    return this.#site.database(slotOfProcess(this.pid)).sessions.get(this.pid) as ClientSession
  }

  get isRelayed(): boolean {
    return this.session.onNode !== undefined
  }

  /** Sends a query, or else the messages in `raw.out`. The caller lets simulated time pass. */
  async send(text?: string): Promise<string[]> {
    if (text !== undefined) wire.writeQuery(this.raw.out, text)
    return (await this.raw.roundTrip()).filter((line) => !line.startsWith('rowDescription'))
  }

  ask(text?: string): Promise<string[]> {
    return this.#site.run(this.send(text))
  }

  async value(text: string): Promise<string> {
    const lines = await this.ask(text)
    return lines.find((line) => line.startsWith('dataRow'))?.slice('dataRow '.length) ?? assert.fail(`${lines}`)
  }

  /** Writes Bind, Execute and Sync. */
  bind(statement: string, ...values: string[]): this {
    wire.writeBind(this.raw.out, '', statement, values, [])
    wire.writeExecute(this.raw.out, '', 0)
    wire.writeBare(this.raw.out, wire.frontend.sync)
    return this
  }

  parse(name: string, text: string): this {
    wire.writeParse(this.raw.out, name, text, [])
    return this
  }

  /** Pretends that its locks are contended. Returns whether it is relayed then. */
  async contend(): Promise<boolean> {
    this.session.lockAffinity.node = target
    wire.writeBare(this.raw.out, wire.frontend.sync)
    await this.ask()
    await this.#site.cluster.advance('20ms')
    return this.isRelayed
  }
}

export class Site {
  readonly cluster: SimCluster
  readonly #network

  private constructor(cluster: SimCluster) {
    this.cluster = cluster
    this.#network = cluster.world.node(cluster.world.disk('application'), 'application').network
  }

  static async start(): Promise<Site> {
    const cluster = await simCluster({ nodes: 3, seed: 1 })
    await cluster.connect(1).script(`create table account (id int primary key, n int);
      insert into account select i, 0 from generate_series(0, 99) i;
      create table history (id serial, note text, at timestamptz default now());
      create table secret (n int);
      create role app login; create role clerk; grant clerk to app;
      grant all on account, history, history_id_seq to app`)
    await cluster.connect(1).query('alter system set lattice.auto_rebalance = off')
    await cluster.transferPartition(0, target)
    await cluster.advance('2s')
    return new Site(cluster)
  }

  database(node: number): Database {
    return this.cluster.opened(node).database as unknown as Database
  }

  async run<T>(work: Promise<T>): Promise<T> {
    let isDone = false
    work.finally(() => (isDone = true)).catch(() => {})
    await this.cluster.until(() => isDone, '120s')
    return work
  }

  async socket(node: number): Promise<RawClient> {
    return new RawClient(await this.run(this.#network.connect(`node${node}`, 7432)))
  }

  /** The lines of its greeting stay in `raw.lines` if that is an error. */
  async connect(node = 1, user = 'app'): Promise<Driver> {
    const raw = await this.socket(node)
    wire.writeStartup(raw.out, new Map(Object.entries({ user, database: 'lattice', application_name: 'shop' })))
    const lines = await this.run(raw.roundTrip())
    raw.lines.push(...lines.filter((line) => line.startsWith('error')))
    return new Driver(this, raw)
  }

  async relayed(node = 1, user = 'app'): Promise<Driver> {
    const driver = await this.connect(node, user)
    assert.ok(await driver.contend())
    return driver
  }

  /** Returns the first value of a superuser's query. */
  async admin(text: string): Promise<unknown> {
    return Object.values((await this.cluster.connect(3).query(text)).rows[0] ?? {})[0]
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.cluster[Symbol.asyncDispose]()
  }
}
