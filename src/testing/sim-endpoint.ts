/** The shipped failover client on a simulated network. */
import type { Duplex } from 'node:stream'
import type { Login } from '../client/connection/balancer.ts'
import { NodeMonitor, type Watch } from '../client/connection/node-monitor.ts'
import { RemoteChannel } from '../client/connection/remote-channel.ts'
import { connectWithFailover } from '../client/failover/index.ts'
import type { PgEndpoint } from '../client/open/pg-endpoint.ts'
import { RemoteEndpoint } from '../client/open/remote-endpoint.ts'
import type { Socket } from '../io/index.ts'
import { parseConnectionString, type RemoteAddress } from '../wire/pg-client/connection-string.ts'
import type { Pump } from './pump.ts'
import type { SimIo } from './sim-io.ts'
import { pgPort } from './sim-node.ts'
import { SimStream } from './sim-stream.ts'

export class SimEndpoint implements PgEndpoint {
  readonly user = 'lattice'
  readonly database = 'lattice'
  readonly #io: SimIo
  readonly #pump: Pump
  readonly #nextHost: () => string
  readonly #address: RemoteAddress
  readonly #monitor: NodeMonitor
  readonly #watch: Watch
  /** The host of each session's connection. */
  readonly #hostOf = new WeakMap<RemoteChannel, string>()
  readonly #remote: RemoteEndpoint
  /** By the stream that a driver has. */
  readonly #inner = new WeakMap<Duplex, Duplex>()

  constructor(io: SimIo, pump: Pump, nextHost: () => string, hosts: () => string[]) {
    this.#monitor = new NodeMonitor(io)
    this.#watch = this.#monitor.among(() => hosts().map((host) => ({ host, port: pgPort })))
    this.#io = io
    this.#pump = pump
    this.#nextHost = nextHost
    this.#address = parseConnectionString('postgres://lattice@localhost/lattice?sslmode=disable')
    const completed = ({ connection }: RemoteChannel): boolean =>
      !this.isWell(this.#hostOf.get(connection)!) && this.isWell(nextHost())
    this.#remote = new RemoteEndpoint(this.#address, { completed, refresh: async () => {} }, (login) =>
      this.open(login),
    )
  }

  open(login: () => Promise<Login> = async () => ({})): Promise<RemoteChannel> {
    return connectWithFailover(this.#io, async (added) => {
      const given = await login()
      const parameters = new Map([...added, ...(given.parameters ?? [])])
      return this.openPlain({ ...given, parameters })
    })
  }

  /** Opens a session that ends with its node. */
  async openPlain(login: Login = {}): Promise<RemoteChannel> {
    const connect = async (host: string): Promise<RemoteChannel> => {
      const hosts = [{ host, port: pgPort }]
      const channel = await RemoteChannel.connect(this.#io, { ...this.#address, ...login, hosts }, this.#watch)
      this.#hostOf.set(channel, host)
      return channel
    }
    const first = this.#nextHost()
    return connect(first).catch((error) => (this.isWell(first) ? Promise.reject(error) : connect(this.#nextHost())))
  }

  isWell(host: string): boolean {
    return this.#monitor.sickness({ host, port: pgPort }) === 0
  }

  /** The outer stream lets simulated time pass while the driver waits. */
  connect(): Duplex {
    const inner = this.#remote.connect()
    const connected = new Promise<Socket>((resolve, reject) => {
      inner.on('error', reject).once('connect', () => resolve(socketOver(inner)))
    })
    inner.connect()
    const stream = new SimStream(connected, this.#pump, 'any node', 'on any node')
    this.#inner.set(stream, inner)
    return stream
  }

  released(stream: Duplex): boolean {
    return this.#remote.released(this.#inner.get(stream)!)
  }

  close(): void {
    this.#remote.close()
    this.#monitor.close()
  }
}

function socketOver(stream: Duplex): Socket {
  return {
    remoteAddress: '',
    write: (bytes) => stream.write(bytes),
    onData: (handler) => void stream.on('data', handler),
    onDrain: (handler) => void stream.on('drain', handler),
    onClose: (handler) => void stream.once('close', () => handler(undefined)),
    pause: () => void stream.pause(),
    resume: () => void stream.resume(),
    end: () => void stream.end(),
    destroy: () => void stream.destroy(),
  }
}
