/**
 * Writes that are not idempotent, through plain connections whose sessions are relayed, without retries. Each entry records a
 * counter that all of them raise, and each session keeps a mark in a setting. Sessions are also sent to random nodes,
 * and their streams are cut.
 */
import { DbError } from '../../../src/base/index.ts'
import { RemoteChannel } from '../../../src/client/connection/remote-channel.ts'
import { channelSessions } from '../../../src/cluster/index.ts'
import type { Io } from '../../../src/io/index.ts'
import { SessionRelays } from '../../../src/node/relay/session-relays.ts'
import type { Database } from '../../../src/sql/session/database/database.ts'
import { SimInternet } from '../../../src/testing/sim-network.ts'
import { PgServer } from '../../../src/wire/index.ts'
import { parseConnectionString } from '../../../src/wire/pg-client/connection-string.ts'
import { checkEntries, type Entry } from '../checkers/entries.ts'
import type { Violation } from '../history.ts'
import type { SimNode } from '../swarm/sim-nodes.ts'
import { replacePorts } from '../swarm/sim-threads.ts'
import type { Bench, Turn, Workload } from './workload.ts'

interface Application {
  readonly node: SimNode
  readonly io: Io
  readonly channel: RemoteChannel
  /** Its value of the setting app.mark. */
  mark: string
}

const port = 7434
const record = `with raised as (update relay_counter set n = n + 1 returning n)
  insert into relay_entry select $1, $2, n from raised returning seen, current_setting('app.mark'), pg_backend_pid()`

export class Relays implements Workload {
  readonly name = 'relays'
  readonly weight = 2
  readonly setup = `create table relay_entry (id int, step int, seen int);
    create table relay_counter (id int primary key, n int); insert into relay_counter values (1, 0);`
  readonly #bench: Bench
  readonly #entries: Entry[] = []
  readonly #violations: Violation[] = []
  readonly #applications = new Map<number, Application>()
  /** For each incarnation of a node: the ports through which clients reach its server. No fault touches their network. */
  readonly #servers = new WeakMap<Io, Promise<Io>>()
  /** The nodes that lose their next message of a stream. */
  readonly #dropping = new WeakSet<Io>()

  constructor(bench: Bench) {
    this.#bench = bench
  }

  async #serve({ io: own, host, opened }: SimNode): Promise<Io> {
    const { database, workers, opened: cluster } = opened!
    const loopback = new SimInternet(own.world)
    loopback.delayMicros = [10, 50]
    const io = replacePorts(own, { network: loopback.attach(own) })
    const server = await PgServer.start({
      io,
      database,
      host,
      port,
      insecure: true,
      workers: workers && (() => workers),
    })
    SessionRelays.start(opened!, server)
    const { transport } = cluster
    const send = transport.send.bind(transport)
    transport.send = (to, channel, bytes, withinMs) => {
      if (channel !== channelSessions || !this.#dropping.delete(own)) send(to, channel, bytes, withinMs)
    }
    return io
  }

  async #connect(node: SimNode): Promise<Application> {
    const { io, host } = node
    const address = parseConnectionString(
      `postgres://lattice@${host}:${port}/lattice?sslmode=disable&connect_timeout=0`,
    )
    const parameters = new Map([['app.mark', '']])
    return {
      node,
      io,
      channel: await RemoteChannel.connect(await this.#servers.get(io)!, { ...address, parameters }),
      mark: '',
    }
  }

  async step({ client, node: offered, random }: Turn): Promise<void> {
    const { nodes } = this.#bench
    const alive = nodes.alive()
    for (const one of alive) if (!this.#servers.has(one.io)) this.#servers.set(one.io, this.#serve(one))
    let application = this.#applications.get(client)
    if (application?.channel.broken || application?.io.dead) application = undefined
    const node = application?.node ?? offered
    if (node.stalled || !alive.includes(node)) return
    const [id, steps] = [this.#bench.value(), random.between(1, 3)]
    const seen: number[] = []
    const isCut = random.chance(0.03)
    const write = async (): Promise<void> => {
      this.#applications.set(client, (application ??= await this.#connect(node)))
      const { channel } = application
      const session = (node.opened!.database as unknown as Database).sessions.get(channel.processId)
      if (session !== undefined && random.chance(0.3)) session.lockAffinity.node = random.pick(alive).id
      if (random.chance(0.2)) {
        // The setting is unknown if this fails.
        this.#applications.delete(client)
        await channel.script(`set app.mark = '${(application.mark = `${id}`)}'`)
        this.#applications.set(client, application)
      }
      if (isCut) nodes.world.schedule(random.below(3_000 * steps), () => this.#dropping.add(random.pick(alive).io))
      await this.#transact(application, id, steps, seen)
    }
    // A replay that reads another counter fails with 40001, also in the sessions of other steps.
    const { times, error } = await this.#bench.operate(this.name, node, write, ['40001'])
    this.#entries.push({ client, ...times, id, seen })
    // A worker thread that is killed takes its sockets along.
    if (error instanceof DbError && application?.channel.broken && node.opened?.workers === undefined)
      this.#violations.push({ kind: 'session-lost', message: error.message, operations: [times.index] })
  }

  async #transact({ channel, mark }: Application, id: number, steps: number, seen: number[]): Promise<void> {
    try {
      if (steps > 1) await channel.script('begin')
      for (let step = 0; step < steps; step++) {
        const [[counter, ...state]] = (await channel.query(record, [id, step], true)).rows
        seen.push(counter)
        if (`${state}` !== `${[mark, channel.processId]}`)
          this.#violations.push({ kind: 'wrong-value', message: `entry ${id} ran with ${state}`, operations: [] })
      }
      if (steps > 1) await channel.query('commit', [], true)
    } finally {
      if (channel.status !== 'I' && !channel.broken) await channel.script('rollback').catch(() => {})
    }
  }

  async judge(): Promise<Violation[]> {
    const rows = await this.#bench.read<{ id: number; seen: number[] }>(
      'select id, array_agg(seen order by step) as seen from relay_entry group by id',
    )
    const counters = rows.flatMap(({ seen }) => seen)
    if (new Set(counters).size < counters.length)
      this.#violations.push({ kind: 'lost-write', message: 'two entries have the same counter', operations: [] })
    return [...this.#violations, ...checkEntries(this.#entries, rows)]
  }
}
