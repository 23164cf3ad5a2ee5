/** A simulated cluster whose connections with failover can be broken at a chosen message. */
import type { TestContext } from 'node:test'
import pg from 'pg'
import { createPool, type PoolOptions } from '../../../src/client/pg.ts'
import { slotOfProcess } from '../../../src/cluster/index.ts'
import type { Io, Socket } from '../../../src/io/index.ts'
import { protocolParameter } from '../../../src/sql/ports/failover-protocol.ts'
import { type SimCluster, type SimClusterOptions, simCluster } from '../../../src/testing/index.ts'

export interface Cut {
  /** Sees each message after the login. The first for which it returns true is lost with its connection. */
  at(message: Buffer, isRequest: boolean): boolean
  /** The server keeps the connection, and gets the lost request when `deliverLate` is called. */
  readonly isHalfOpen?: boolean
  /** Runs before the client can connect again. */
  gap?(): Promise<unknown>
}

export class Links {
  cut: Cut | undefined
  gap: Promise<unknown> | undefined
  readonly #open = new Set<() => void>()
  readonly #late: (() => void)[] = []

  /** Loses the next request or response with this text. */
  lose(part: 'request' | 'response', text: string, more: Omit<Cut, 'at'> = {}): void {
    this.cut = { ...more, at: (message, isRequest) => isRequest === (part === 'request') && message.includes(text) }
  }

  breakAll(): void {
    for (const close of [...this.#open]) close()
  }

  deliverLate(): void {
    for (const deliver of this.#late.splice(0)) deliver()
  }

  attach({ network }: Io): void {
    const connect = network.connect.bind(network)
    network.connect = async (...to) => {
      await this.gap
      return this.#wrap(await connect(...to))
    }
  }

  #wrap(socket: Socket): Socket {
    let phase: 'new' | 'plain' | 'login' | 'session' | 'broken' = 'new'
    let partial: Buffer = Buffer.alloc(0)
    const closers: ((error: undefined) => void)[] = []
    const closed = (): void => {
      this.#open.delete(reset)
      for (const close of closers.splice(0)) close(undefined)
    }
    const reset = (): void => {
      phase = 'broken'
      socket.destroy()
      closed()
    }
    /** Passes whole messages on, up to the cut. Returns the rest. */
    const pass = (bytes: Buffer, isRequest: boolean, send: (bytes: Buffer) => unknown): Buffer => {
      let [at, cut] = [0, undefined as Cut | undefined]
      while (cut === undefined && at + 5 <= bytes.length && at + bytes.readUInt32BE(at + 1) < bytes.length) {
        const message = bytes.subarray(at, at + 1 + bytes.readUInt32BE(at + 1))
        if (phase === 'session' && this.cut?.at(message, isRequest)) cut = this.cut
        else at += message.length
        if (message[0] === 0x5a && phase === 'login') phase = 'session'
      }
      if (cut !== undefined) [this.cut, phase] = [undefined, 'broken']
      if (at > 0) send(bytes.subarray(0, at))
      if (cut === undefined) return bytes.subarray(at)
      if (!cut.isHalfOpen) socket.end()
      else
        this.#late.push(() => {
          if (isRequest) socket.write(bytes.subarray(at))
          socket.end()
        })
      this.gap = cut.gap?.()
      queueMicrotask(closed)
      return Buffer.alloc(0)
    }
    socket.onClose(closed)
    return {
      remoteAddress: socket.remoteAddress,
      write: (bytes) => {
        if (phase === 'session') pass(Buffer.from(bytes), true, (part) => socket.write(part))
        else if (phase !== 'broken') socket.write(bytes)
        if (phase === 'new') phase = Buffer.from(bytes).includes(protocolParameter) ? 'login' : 'plain'
        if (phase === 'login') this.#open.add(reset)
        return true
      },
      onData: (handler) =>
        socket.onData((chunk) => {
          if (phase === 'plain') handler(chunk)
          else if (phase !== 'broken') partial = pass(Buffer.concat([partial, chunk]), false, handler)
        }),
      onDrain: (handler) => socket.onDrain(handler),
      onClose: (handler) => void closers.push(handler),
      pause: () => socket.pause(),
      resume: () => socket.resume(),
      end: () => void (phase === 'broken' || socket.end()),
      destroy: () => void (phase === 'broken' || socket.destroy()),
    }
  }
}

export interface Site {
  readonly cluster: SimCluster
  readonly links: Links
  /** A superuser without failover, at node 1. */
  readonly admin: pg.Client
  plain(node: number, user?: string): Promise<pg.Client>
  /** Of the ordinary role `app`. */
  pool(options?: PoolOptions): pg.Pool
  /** A session of such a pool, at one of these nodes. */
  session(nodes?: readonly number[], options?: PoolOptions): Promise<pg.PoolClient>
}

export const nodeOf = (client: object): number => slotOfProcess((client as { processID: number }).processID)

export async function value(client: Pick<pg.Client, 'query'>, text: string, values?: unknown[]): Promise<unknown> {
  return (await client.query({ text, values, rowMode: 'array' })).rows[0]?.[0]
}

/** Everybody may use the objects of `schema`. The cluster ends with the test. */
export async function startSite(t: TestContext, schema: string, options: SimClusterOptions = {}): Promise<Site> {
  const links = new Links()
  const cluster = await simCluster({
    seed: Number(process.env.SEED ?? 1),
    callTimeout: '2m',
    ...options,
    onWorld: (world) => {
      options.onWorld?.(world)
      const make = world.node.bind(world)
      world.node = (disk, host, ...more) => {
        const io = make(disk, host, ...more)
        if (host === 'clients') links.attach(io)
        return io
      }
    },
  })
  t.after(() => cluster[Symbol.asyncDispose]())
  const plain = async (node: number, user = 'lattice'): Promise<pg.Client> => {
    const client = new pg.Client({ stream: () => cluster.socket(node), user, database: 'lattice' })
    await client.on('error', () => {}).connect()
    return client
  }
  const admin = await plain(1)
  await admin.query(`create role app login; grant all on schema public to public;
    alter default privileges grant all on tables to public; alter default privileges grant all on sequences to public`)
  await admin.query(schema)
  const pool: Site['pool'] = (given) => createPool(cluster.connect(), { user: 'app', ...given })
  const session: Site['session'] = async (nodes = [2, 3], given = {}) => {
    for (;;) {
      const one = await pool(given).connect()
      if (nodes.includes(nodeOf(one))) return one
      one.release(true)
    }
  }
  return { cluster, links, admin, plain, pool, session }
}
