/** A standalone node on simulated time and disk, with a machine whose usage the test controls. */

import { EmbeddedChannel } from '../../../src/client/connection/embedded-channel.ts'
import { SessionClient } from '../../../src/client/session/session-client.ts'
import type { LogLine, Machine } from '../../../src/io/index.ts'
import { type OpenedDatabase, openDatabase } from '../../../src/node/database.ts'
import type { SimIo } from '../../../src/testing/sim-io.ts'
import { sizes } from '../../../src/testing/sim-node.ts'
import { SimWorld } from '../../../src/testing/sim-world.ts'

export class ObservedNode {
  readonly world = new SimWorld(1)
  readonly disk = this.world.disk()
  readonly log: LogLine[] = []
  readonly warnings: string[] = []
  residentBytes = 100
  io!: SimIo
  opened!: OpenedDatabase
  #client!: SessionClient

  async start(): Promise<void> {
    const machine: Machine = {
      usage: () => ({ cpuMicros: this.world.nowMicros / 2, receivedBytes: this.world.nowMicros, sentBytes: 0 }),
      memory: () => ({ residentBytes: this.residentBytes, memoryLimitBytes: 1000, heapBytes: 1 }),
      recentLog: async (from) => this.log.filter(({ wallMicros }) => wallMicros >= from),
      profileCpu: (wait) => wait().then(() => '{}'),
    }
    const io = Object.assign(this.world.node(this.disk), { machine })
    io.onLog = (level, event) => void (level === 'warn' && this.warnings.push(event))
    this.io = io
    this.opened = await openDatabase({ ...sizes, io, directory: '/data' })
    const connect = async () => new EmbeddedChannel(io, this.opened.database, 'lattice', 'lattice', '')
    this.#client = new SessionClient({ io, connect, maxSessions: 1, onClose: async () => {} })
  }

  async stop(): Promise<void> {
    await this.#client.close()
    await this.opened.close()
    this.io.kill()
  }

  async rows(sql: string, values: unknown[] = []): Promise<any[]> {
    return (await this.#client.query(sql, values)).rows
  }

  async run(...statements: string[]): Promise<void> {
    for (const sql of statements) await this.rows(sql)
  }

  advance(seconds: number): Promise<void> {
    return new Promise((done) => this.world.schedule(seconds * 1e6, done))
  }
}

export function observed(body: (node: ObservedNode) => Promise<void>): () => Promise<void> {
  return async () => {
    const node = new ObservedNode()
    await node.world.run(async () => {
      await node.start()
      await body(node)
      await node.stop()
    })
  }
}

/** Simulated time stands still while a statement computes, so every statement counts as slow. */
export const orders = [
  'create table orders (id int primary key, customer int, placed int, note text)',
  "insert into orders select g, g % 500, g, 'n' || g from generate_series(1, 5000) g",
  'analyze orders',
  'set lattice.slow_query_threshold = 0',
]
