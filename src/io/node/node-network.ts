/**
 * TCP and Unix domain sockets. Nagle's delay is off: callers write whole answers.
 *
 * Not here: protocols, TLS handshakes (tls.ts, loaded when first needed).
 */
import { createServer, Socket as NetSocket, connect as netConnect } from 'node:net'
import { basename, dirname } from 'node:path'
import { assert, DbError } from '../../base/index.ts'
import type {
  ConnectOptions,
  Listener,
  Network,
  SecureSocket,
  Socket,
  TlsClientOptions,
  TlsServerOptions,
} from '../ports.ts'
import { noteInput } from './input-watchers.ts'
import { systemError } from './system-error.ts'
import { listenAtName } from './unix-socket.ts'

/** A peer that vanished without a word is found out after this long without traffic, then some probes. */
const keepAliveMs = 60_000
/** The kernel's addresses of Unix domain sockets hold so many bytes on Linux; others have a few less. */
const longestPath = 103

export class NodeNetwork implements Network {
  readonly #pauseOnConnect: boolean

  /** @param options `pauseOnConnect` leaves accepted sockets unread, so that another process can take them over. */
  constructor(options: { readonly pauseOnConnect?: boolean } = {}) {
    this.#pauseOnConnect = options.pauseOnConnect === true
  }

  listen(host: string, port: number, accept: (socket: Socket) => void, { paused = false } = {}): Promise<Listener> {
    if (host.startsWith('/')) return listenLocally(host, this.#pauseOnConnect, accept)
    const pauseOnConnect = this.#pauseOnConnect || paused
    return new Promise((done, fail) => {
      const options = { noDelay: true, keepAlive: true, keepAliveInitialDelay: keepAliveMs, pauseOnConnect }
      const server = createServer(options, (socket) => accept(new TcpSocket(socket)))
      const failed = (error: Error) => fail(systemError(error, `listen on ${host}:${port}`))
      server.once('error', failed)
      server.listen({ port, host, exclusive: true }, () => {
        server.off('error', failed)
        const address = server.address()
        done({
          port: typeof address === 'object' && address ? address.port : port,
          close: () => new Promise((closed) => server.close(() => closed())),
        })
      })
    })
  }

  connect(host: string, port: number, options: ConnectOptions = {}): Promise<Socket> {
    return new Promise((done, fail) => {
      const local = host.startsWith('/')
      const { signal, keepAliveMs: idleMs } = options
      const probes = { keepAlive: idleMs !== undefined, keepAliveInitialDelay: idleMs }
      const socket = netConnect(local ? { path: host, signal } : { host, port, signal, noDelay: true, ...probes })
      const where = local ? host : `${host}:${port}`
      const failed = (error: Error) => fail(systemError(error, `connect to ${where}`, 'connection_failure'))
      socket.once('error', failed)
      socket.once('connect', () => {
        socket.off('error', failed)
        done(new TcpSocket(socket, local))
      })
    })
  }

  async secure(
    socket: Socket,
    options: TlsServerOptions | TlsClientOptions,
    begun?: Uint8Array,
  ): Promise<SecureSocket> {
    assert(socket instanceof TcpSocket, 'a socket of this network')
    const stream = socket.release()
    if (begun !== undefined) stream.unshift(begun)
    const { secureSocket } = await import('./tls.ts')
    return secureSocket(stream, options)
  }

  async checkTls(options: TlsServerOptions, setting: string): Promise<void> {
    await (await import('./tls.ts')).checkTls(options, setting)
  }
}

async function listenLocally(
  path: string,
  pauseOnConnect: boolean,
  accept: (socket: Socket) => void,
): Promise<Listener> {
  if (process.platform === 'win32')
    throw new DbError('feature_not_supported', 'Unix domain sockets are not available on this system')
  if (Buffer.byteLength(path) > longestPath)
    throw new DbError('invalid_parameter_value', `the path of a Unix domain socket is too long: ${path}`, {
      hint: `It may have ${longestPath} bytes. Choose a directory with a shorter path.`,
    })
  const server = createServer({ pauseOnConnect }, (socket) => accept(new TcpSocket(socket, true)))
  const taken = () =>
    new DbError('lock_file_exists', `could not listen on ${path}: another process listens there`, {
      hint: 'Stop that process, or choose another directory or another port.',
    })
  let release: () => void
  try {
    release = await listenAtName(server, dirname(path), basename(path), 0o700, taken)
  } catch (error) {
    throw systemError(error, `listen on ${path}`)
  }
  return {
    port: 0,
    close: () => {
      release()
      return new Promise((closed) => server.close(() => closed()))
    },
  }
}

/** The payload of all sockets of this process. */
export const traffic = { receivedBytes: 0, sentBytes: 0 }

/**
 * Node hands a chunk to `push`, which emits it and then looks, in a tick of its own, whether there is more to be read. A
 * socket that flows is being read anyway.
 */
function pushAtOnce(this: NetSocket, chunk: Uint8Array | null): boolean {
  if (chunk !== null) traffic.receivedBytes += chunk.length
  noteInput()
  const flows = chunk !== null && this.readableFlowing === true && this.readableLength === 0
  return (flows && this.emit('data', chunk)) || NetSocket.prototype.push.call(this, chunk)
}

export class TcpSocket implements Socket {
  readonly #socket: NetSocket
  readonly #local: boolean
  #error: Error | undefined

  constructor(socket: NetSocket, local = false) {
    this.#socket = socket
    this.#local = local
    socket.on('error', (error) => {
      this.#error = error
    })
    socket.push = pushAtOnce
  }

  /** The stream below, for a layer that takes over; what comes in before it listens is held back. */
  release(): NetSocket {
    this.#socket.pause()
    this.#socket.removeAllListeners('data')
    return this.#socket
  }

  /** The stream below, which must not have been read, for another thread. */
  get stream(): NetSocket {
    return this.#socket
  }

  get isWritable(): boolean {
    return this.#socket.writable
  }

  get ownAddress(): string | undefined {
    const { localAddress: host, localPort } = this.#socket
    return localPort === undefined ? undefined : `${host}:${localPort}`
  }

  get remoteAddress(): string {
    if (this.#local) return '[local]'
    return `${this.#socket.remoteAddress ?? ''}:${this.#socket.remotePort ?? 0}`
  }

  write(bytes: Uint8Array): boolean {
    traffic.sentBytes += bytes.length
    return this.#socket.write(bytes)
  }

  onData(handler: (chunk: Uint8Array) => void): void {
    this.#socket.on('data', handler)
  }

  onDrain(handler: () => void): void {
    this.#socket.on('drain', handler)
  }

  onClose(handler: (error: Error | undefined) => void): void {
    this.#socket.once('close', () => handler(this.#error))
  }

  pause(): void {
    this.#socket.pause()
  }

  resume(): void {
    this.#socket.resume()
  }

  end(): void {
    this.#socket.end()
  }

  destroy(): void {
    this.#socket.destroy()
  }

  unref(): void {
    this.#socket.unref()
  }
}
