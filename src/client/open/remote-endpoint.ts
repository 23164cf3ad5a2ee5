/**
 * Gives node-postgres sessions that this client has opened. The client chooses the node, sets up TLS and authenticates, as
 * for its own sessions. The driver is told that its login succeeded, and then talks to the server through that session.
 */
import type { Duplex } from 'node:stream'
import { asDbError, DbError } from '../../base/index.ts'
import { ByteWriter } from '../../encoding/index.ts'
import type { Socket } from '../../io/index.ts'
import { FrameReader } from '../../wire/index.ts'
import { writeError } from '../../wire/pg/server-messages.ts'
import { readFirstMessage, type StartupMessage } from '../../wire/pg/startup.ts'
import type { RemoteAddress } from '../../wire/pg-client/connection-string.ts'
import type { Login } from '../connection/balancer.ts'
import { closed } from '../connection/pool.ts'
import type { RemoteChannel } from '../connection/remote-channel.ts'
import { DriverStream } from './driver-stream.ts'
import type { DriverOptions, PgEndpoint } from './pg-endpoint.ts'

/** Waits for a driver's startup message and passes it on, with its bytes. The driver receives any error of `relay`. */
export function relayStartup(
  driver: Socket,
  relay: (startup: StartupMessage, received: Uint8Array) => Promise<void>,
): void {
  const frames = new FrameReader()
  const chunks: Uint8Array[] = []
  driver.onData(async (chunk) => {
    try {
      chunks.push(chunk)
      frames.feed(chunk)
      if (!frames.next()) return
      driver.onData(() => {})
      const startup = readFirstMessage(frames)
      if (startup.kind !== 'startup' || startup.replication)
        throw new DbError('feature_not_supported', 'the pool opens only ordinary sessions')
      await relay(startup, Buffer.concat(chunks))
    } catch (error) {
      const out = new ByteWriter(256)
      writeError(out, 'FATAL', asDbError(error))
      driver.write(out.copy())
      driver.end()
    }
  })
}

/** Opens a session. It asks for the login again whenever it reconnects. */
type Open = (login: () => Promise<Login>) => Promise<RemoteChannel>

/** The part of `Balancer` that a pool needs. */
export interface SessionBalancer {
  completed(channel: RemoteChannel): boolean
  refresh(): Promise<void>
}

export class RemoteEndpoint implements PgEndpoint {
  readonly user: string
  readonly database: string
  readonly isRemote = true
  readonly #open: Open
  readonly #address: RemoteAddress
  readonly #balancer: SessionBalancer | undefined
  readonly #streams = new Map<Duplex, RemoteChannel | undefined>()
  #closed = false

  constructor(address: RemoteAddress, balancer: SessionBalancer | undefined, open: Open) {
    this.user = address.user
    this.database = address.database
    this.#open = open
    this.#address = address
    this.#balancer = balancer
  }

  connect(options: DriverOptions = {}): DriverStream {
    const stream = new DriverStream(async (driver) => {
      if (this.#closed) throw closed()
      this.#streams.set(stream, undefined)
      driver.onClose(() => this.#streams.delete(stream))
      relayStartup(driver, (startup) => this.#relay(stream, driver, startup, options))
    })
    return stream
  }

  released(stream: Duplex): boolean {
    const channel = this.#streams.get(stream)
    return channel !== undefined && (channel.isEnding || this.#balancer?.completed(channel) === true)
  }

  close(): void {
    this.#closed = true
    for (const stream of this.#streams.keys()) stream.destroy()
  }

  async #relay(
    stream: Duplex,
    driver: Socket,
    startup: StartupMessage,
    { password, keepAlive, keepAliveInitialDelayMillis }: DriverOptions,
  ): Promise<void> {
    const { user, database } = startup
    const address = this.#address
    const delayMs = keepAliveInitialDelayMillis ?? address.keepAliveMs ?? 0
    const login = async (): Promise<Login> => ({
      user,
      database,
      password: (await password?.({ ...address.hosts[0], user, database })) ?? address.password,
      parameters: new Map([...address.parameters, ...startup.parameters]),
      keepAliveMs: (keepAlive ?? address.keepAliveMs !== undefined) ? delayMs : undefined,
    })
    // Only the first session waits for the node list, whose node may be silent.
    const refreshed = this.#balancer?.refresh().catch(() => {})
    if (this.#streams.size === 1) await refreshed
    const channel = await this.#open(login)
    if (stream.destroyed) return channel.close()
    this.#streams.set(stream, channel)
    channel.handOver(driver)
  }
}
