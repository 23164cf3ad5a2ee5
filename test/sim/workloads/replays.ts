/**
 * Writes that are not idempotent, through sessions with failover and without retries. The client has a host of its own, so it
 * outlives its gateways, and it also resets its own connections. Each entry records a counter that the others keep raising,
 * so a replay usually has the chance to commit a value that the client never saw.
 */
import { DbError } from '../../../src/base/index.ts'
import { RemoteChannel } from '../../../src/client/connection/remote-channel.ts'
import { connectWithFailover } from '../../../src/client/failover/index.ts'
import type { Io, Network, Socket } from '../../../src/io/index.ts'
import { PgServer } from '../../../src/wire/index.ts'
import { parseConnectionString } from '../../../src/wire/pg-client/connection-string.ts'
import { checkEntries, type Entry } from '../checkers/entries.ts'
import type { Violation } from '../history.ts'
import { replacePorts } from '../swarm/sim-threads.ts'
import type { Bench, Turn, Workload } from './workload.ts'

interface Application {
  channel?: RemoteChannel
  socket?: Socket
}

const port = 7433
const record = 'insert into replay_entry select $1, $2, n from replay_counter returning seen'

export class Replays implements Workload {
  readonly name = 'replays'
  readonly weight = 2
  readonly setup = `create table replay_entry (id int, step int, seen int);
    create table replay_counter (id int primary key, n int); insert into replay_counter values (1, 0);`
  readonly #bench: Bench
  readonly #entries: Entry[] = []
  readonly #violations: Violation[] = []
  readonly #applications = new Map<number, Application>()
  readonly #servers = new WeakMap<Io, Promise<PgServer>>()
  #io: Io | undefined

  constructor(bench: Bench) {
    this.#bench = bench
  }

  async #connect(application: Application, parameters: ReadonlyMap<string, string>): Promise<RemoteChannel> {
    const { io, host, opened, died } = await this.#bench.gateway()
    const { database, workers } = opened!
    if (!this.#servers.has(io))
      this.#servers.set(
        io,
        PgServer.start({ io, database, host, port, insecure: true, workers: workers && (() => workers) }),
      )
    await Promise.race([this.#servers.get(io), died.catch(() => {})])
    const own = this.#io!.network
    const network: Network = { ...own, connect: async (...to) => (application.socket = await own.connect(...to)) }
    const address = parseConnectionString(
      `postgres://lattice@${host}:${port}/lattice?sslmode=disable&connect_timeout=0`,
    )
    return RemoteChannel.connect(replacePorts(this.#io!, { network }), { ...address, parameters })
  }

  async step({ client, node, random }: Turn): Promise<void> {
    const { nodes } = this.#bench
    const io = (this.#io ??= nodes.world.node(nodes.world.disk('application'), 'application'))
    const application = this.#applications.get(client) ?? {}
    this.#applications.set(client, application)
    if (random.chance(0.2)) {
      const raise = () => node.client!.query('update replay_counter set n = n + 1')
      return void (await this.#bench.operate('replays-raise', node, raise, this.#bench.conflicts))
    }
    const [id, steps] = [this.#bench.value(), random.between(1, 3)]
    const seen: number[] = []
    const write = async (): Promise<void> => {
      if (application.channel?.broken !== false)
        application.channel = await connectWithFailover(io, (added) => this.#connect(application, added), {
          timeoutMs: 600_000,
        })
      const { channel } = application
      if (random.chance(0.4)) nodes.world.schedule(random.below(8_000 * steps), () => application.socket?.destroy())
      try {
        if (steps > 1) await channel.script('begin')
        for (let step = 0; step < steps; step++) {
          seen.push((await channel.query(record, [id, step], true)).rows[0][0])
          if (steps > 1) await nodes.sleep(random.below(10))
        }
        if (steps > 1) await channel.query('commit', [], true)
      } finally {
        if (channel.status !== 'I' && !channel.broken) await channel.script('rollback').catch(() => {})
      }
    }
    // A replay that reads another counter fails with 40001.
    const { times, error } = await this.#bench.operate(this.name, { ...node, died: Promise.race([]) }, write, ['40001'])
    this.#entries.push({ client, ...times, id, seen })
    if (error instanceof DbError && error.sqlstate === '40003' && !/quorum or local/.test(error.detail ?? ''))
      this.#violations.push({
        kind: 'unknown-outcome',
        message: `${error.message}: ${error.detail}`,
        operations: [times.index],
      })
  }

  async judge(): Promise<Violation[]> {
    for (const { channel } of this.#applications.values()) channel?.abort()
    const rows = await this.#bench.read<{ id: number; seen: number[] }>(
      'select id, array_agg(seen order by step) as seen from replay_entry group by id',
    )
    return [...this.#violations, ...checkEntries(this.#entries, rows)]
  }
}
