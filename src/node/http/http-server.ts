/**
 * The node's HTTP port.
 *
 *   GET  /healthz        200 while the process runs
 *   GET  /readyz         200 when the node serves clients, otherwise 503 with the reason
 *
 *   all else ─► http-pages.ts, which is loaded for the first who asks
 *
 * The web server and what hangs on it take a quarter of a start; a node serves SQL that much sooner without them, and
 * a probe never waits for them.
 */

import type { IncomingMessage, Server, ServerResponse } from 'node:http'
import type { FastifyInstance } from 'fastify'
import { DbError } from '../../base/index.ts'
import type { TlsPolicy } from '../../io/index.ts'
import { isAllowedHost } from '../../wire/http/access.ts'
import { errorBody } from '../../wire/http/reply.ts'
import type { EventPort } from '../../wire/index.ts'
import { formatAddress, type ListenAddress } from '../config/address.ts'
import type { HttpPages } from './http-pages.ts'

/** An import would read every export of the module, one of which loads a whole HTTP client. */
const { createServer } = process.getBuiltinModule('node:http')
/** Load balancers keep idle connections for a minute: who closes first must not be us. */
const keepAliveMs = 72_000

/** Fits a URL with 1,000 event keys and escaped commas. */
const maxHeaderBytes = 64 * 1024

interface HttpTls extends TlsPolicy {
  readonly certificate: string
  readonly key: string
}

export interface HttpListener extends ListenAddress {
  /** PEM texts. Absent: plain HTTP. */
  readonly tls?: HttpTls
  /** Accepted names in the Host header; see `isAllowedHost`. */
  readonly hosts: readonly string[]
}

export type Probes = Pick<HttpPages, 'unready' | 'failing'> & Partial<Pick<HttpPages, 'sql'>>

export class HttpServer {
  readonly #server: Server
  /** Includes sockets in a TLS handshake and upgraded ones, which `closeAllConnections` misses. */
  readonly #sockets = new Set<{ destroy(): void }>()
  readonly #load: () => Promise<FastifyInstance>
  #pages: Promise<FastifyInstance> | undefined

  private constructor({ tls, hosts }: HttpListener, pages: Probes, load: () => Promise<FastifyInstance>) {
    const isSqlTunnel = (url: string): boolean => pages.sql !== undefined && /^\/v2($|\?)/.test(url)
    const options = {
      keepAliveTimeout: keepAliveMs,
      // TCP keepalive frees the WebSockets of clients that vanished.
      keepAlive: true,
      keepAliveInitialDelay: keepAliveMs,
      maxHeaderSize: maxHeaderBytes,
      // Other requests are served as HTTP/1.1, which clients that offer h2c expect.
      shouldUpgradeCallback: ({ method, url, headers }: IncomingMessage) =>
        method === 'GET' &&
        (url!.startsWith('/db/') || isSqlTunnel(url!)) &&
        headers.upgrade?.toLowerCase() === 'websocket' &&
        isAllowedHost(hosts, headers.host),
    }
    this.#server =
      tls === undefined ? createServer(options) : https().createServer({ ...options, ...secureContext(tls) })
    this.#server.on('connection', (socket) => {
      this.#sockets.add(socket)
      socket.once('close', () => this.#sockets.delete(socket))
    })
    this.#server.on('request', (request, response) => {
      const path = request.method === 'GET' || request.method === 'HEAD' ? request.url!.split('?', 1)[0] : ''
      if (path === '/healthz') return answer(response, 200, { alive: true })
      if (path === '/readyz') {
        const reason = pages.unready()
        const failing = reason === undefined ? pages.failing() : []
        const body = { ready: reason === undefined, reason, failing: failing.length > 0 ? failing : undefined }
        return answer(response, reason === undefined ? 200 : 503, body)
      }
      const { host } = request.headers
      if (!isAllowedHost(hosts, host)) return answer(response, 403, errorBody(foreignHost(host!)))
      void this.#opened().then((app) => app.routing(request, response))
    })
    this.#server.on('upgrade', (request: IncomingMessage, socket, head) => {
      // Node has removed its own listener: a reset while the pages load would be an uncaught error.
      socket.on('error', () => socket.destroy())
      void this.#opened().then((app) =>
        isSqlTunnel(request.url!)
          ? app.sqlTunnel(request, socket, head)
          : app.server.emit('upgrade', request, socket, head),
      )
    })
    this.#load = load
  }

  /** Raises object_in_use when the port is taken. */
  static start(address: HttpListener, pages: HttpPages, events: EventPort): Promise<HttpServer> {
    return HttpServer.serve(address, pages, async () => (await import('./http-pages.ts')).openPages(pages, events))
  }

  /** As `start`, with other routes. */
  static async serve(address: HttpListener, probes: Probes, load: () => Promise<FastifyInstance>): Promise<HttpServer> {
    const http = new HttpServer(address, probes, load)
    await new Promise<void>((listening, fail) => {
      http.#server.once('error', (error) => fail(listenError(error, address)))
      http.#server.listen(address.port, address.host, listening)
    })
    return http
  }

  /** Applies to new connections of an HTTPS port. */
  setCertificate(tls: HttpTls): void {
    if ('setSecureContext' in this.#server) (this.#server as HttpsServer).setSecureContext(secureContext(tls))
  }

  get port(): number {
    return (this.#server.address() as { port: number }).port
  }

  /** Loads the pages, which otherwise block the event loop at their first request. */
  async preload(): Promise<void> {
    await this.#opened()
  }

  /** Rolls back the console's transactions. Call it before the database closes. */
  async endConsoleSessions(): Promise<void> {
    await (await this.#pages)?.consoleSessions.close()
  }

  async close(): Promise<void> {
    const closed = new Promise((done) => this.#server.close(done))
    // It says goodbye to WebSockets.
    await (await this.#pages)?.close()
    for (const socket of this.#sockets) socket.destroy()
    await closed
  }

  #opened(): Promise<FastifyInstance> {
    this.#pages ??= this.#load()
    return this.#pages
  }
}

type HttpsServer = ReturnType<ReturnType<typeof https>['createServer']>
const https = () => process.getBuiltinModule('node:https')

function secureContext({ certificate, key, minVersion = 'TLSv1.2', maxVersion, ciphers }: HttpTls) {
  return { cert: certificate, key, minVersion, maxVersion, ciphers }
}

function answer(response: ServerResponse, status: number, body: object): void {
  response.writeHead(status, { 'content-type': 'application/json; charset=utf-8' }).end(JSON.stringify(body))
}

function foreignHost(host: string): DbError {
  return new DbError('insufficient_privilege', `the host name in "Host: ${host.slice(0, 200)}" is not allowed`, {
    hint: 'List the name in the setting "httpHosts", or configure "tokens".',
  })
}

function listenError(error: unknown, address: ListenAddress): DbError {
  const { code, message } = error as NodeJS.ErrnoException
  const taken = code === 'EADDRINUSE'
  return new DbError(
    taken ? 'object_in_use' : 'io_error',
    `could not listen on ${formatAddress(address)} for HTTP: ${taken ? 'the port is taken' : message}`,
    { cause: error, hint: taken ? 'Choose another with --http HOST:PORT.' : undefined },
  )
}
