/**
 * What the node's HTTP port answers, but for the probes.
 *
 *   GET  /metrics        Prometheus metrics
 *   GET  /status         Node and cluster status, as JSON
 *   POST /decommission   Decommissions the node in the body, {"node": 3}; 202 once it has started
 *
 *   /sql, /v2                                      SQL over HTTP and WebSocket (wire/http/sql)
 *   /, /_console/…                                 the web console (wire/http/console)
 *   /db, /db/…, /{name}/{view}, /openapi.json      event databases (wire/http)
 *   /broker/v1/topics/…                            broker topics (wire/http)
 *
 * Not here: /healthz and /readyz, the port (http-server.ts); what the answers hold.
 */

import { type FastifyInstance, type FastifyReply, fastify, type RouteShorthandOptions } from 'fastify'
import { DbError } from '../../base/index.ts'
import { MemoryAccount } from '../../base/memory-account.ts'
import { TopicStore } from '../../events/topics/topic-store.ts'
import { consoleAssets } from '../../io/node/console-assets.ts'
import type { TransactionStore } from '../../transaction/index.ts'
import { checkToken, type Scope } from '../../wire/http/access.ts'
import { apiRoutes } from '../../wire/http/console/api-routes.ts'
import { isLocalRequest } from '../../wire/http/console/authentication.ts'
import { pageRoutes } from '../../wire/http/console/page-routes.ts'
import type { ConsolePort } from '../../wire/http/console/port.ts'
import { BrowserSessions } from '../../wire/http/console/sessions.ts'
import { type EventPort, eventPort } from '../../wire/http/index.ts'
import { sendError } from '../../wire/http/reply.ts'
import { queryRoutes } from '../../wire/http/sql/query-routes.ts'
import { type Upgrade, websocketTunnel } from '../../wire/http/sql/websocket-tunnel.ts'
import { topicRoutes } from '../../wire/http/topic-routes.ts'
import type { PgServer } from '../../wire/index.ts'
import { tokenOf } from '../../wire/sync/bearer-token.ts'
import { operatorFileHeader } from '../operator-file.ts'

export interface HttpPages {
  /** Why the node does not serve, undefined when it does. */
  unready(): string | undefined
  /** The kinds of this node's open problems. They do not keep it from serving. */
  failing(): readonly string[]
  metrics(): Promise<{ text: string; contentType: string }>
  status(): Promise<Record<string, unknown>>
  /** Raises when the node cannot go, or when there is no cluster. */
  decommission(node: number): Promise<void>
  /** Throws cannot_connect_now while the node is starting or stopping. */
  store(): TransactionStore
  readonly console: ConsolePort
  readonly sql: PgServer
}

/** Limit: the memory of SQL requests, results and WebSocket messages that are held whole. */
const maxHeldSqlBytes = 256 * 1024 * 1024

declare module 'fastify' {
  interface FastifyInstance {
    readonly consoleSessions: BrowserSessions
    readonly sqlTunnel: Upgrade
  }
}

/** No page has a JSON Schema: without these its compilers are loaded at every start for nothing. */
const noSchemas = {
  compilersFactory: { buildValidator: () => refuseSchema, buildSerializer: () => refuseSchema },
}

function refuseSchema(): never {
  throw new Error('a route with a JSON Schema requires the schema compilers')
}

export function emptyApp(): FastifyInstance {
  return fastify({
    logger: false,
    schemaController: noSchemas,
    frameworkErrors: (error, _request, reply) => {
      refuse(reply, new DbError('protocol_violation', error.message), error.statusCode)
    },
  })
}

/** Ready for requests, and listening nowhere. */
export async function openPages(pages: HttpPages, events: EventPort): Promise<FastifyInstance> {
  const app = emptyApp()
  app.setNotFoundHandler(({ method, url }, reply) =>
    refuse(
      reply,
      new DbError('undefined_object', `no route for ${method} ${url.slice(0, 200)}`, {
        hint: 'GET /openapi.json describes the event API. Other routes are /healthz, /readyz, /metrics and /status. Browsers get the console at /.',
      }),
    ),
  )
  const { access } = events
  const needs = (isNeeded: () => boolean, ...scopes: Scope[]): RouteShorthandOptions => ({
    onRequest: async ({ headers }) => {
      if (isNeeded()) checkToken(access, tokenOf(headers.authorization), ...scopes)
    },
    errorHandler: (error, { socket, headers }, reply) => {
      const file = pages.console.policy.operator?.file
      if (file !== undefined && isLocalRequest(socket.remoteAddress ?? '?', headers))
        reply.header(operatorFileHeader, encodeURI(file))
      sendError(error, reply, events.log)
    },
  })
  const monitoring = needs(() => access.requiresCredential?.() === true, 'read', 'monitor', 'admin')
  app.get('/metrics', monitoring, async (_request, reply) => {
    const { text, contentType } = await pages.metrics()
    return reply.header('content-type', contentType).send(text)
  })
  app.get('/status', monitoring, async () => pages.status())
  // Only JSON is taken: a form of some web page in a browser on this host must not be able to say it.
  app.removeContentTypeParser('text/plain')
  app.post(
    '/decommission',
    needs(() => true, 'admin'),
    async (request, reply) => {
      const node = (request.body as { node?: unknown } | null | undefined)?.node
      if (!Number.isSafeInteger(node)) return reply.code(400).send({ error: 'the body must name a node: {"node": 3}' })
      await pages.decommission(node as number)
      return reply.code(202).send({ node })
    },
  )
  const sessions = new BrowserSessions(pages.console.io)
  app.decorate('consoleSessions', sessions)
  await app.register(apiRoutes, { port: pages.console, sessions, events })
  await app.register(pageRoutes, { io: pages.console.io, assets: consoleAssets })
  await app.register(eventPort, events)
  const sql = {
    server: pages.sql,
    log: events.log,
    origins: events.origins,
    memory: new MemoryAccount(maxHeldSqlBytes),
  }
  await app.register(queryRoutes, sql)
  app.decorate('sqlTunnel', websocketTunnel(sql))
  let topicStore: TopicStore | undefined
  const topics = () => {
    const store = pages.store()
    topicStore ??= new TopicStore(store)
    return topicStore
  }
  await app.register(topicRoutes, { access, log: events.log, topics })
  await app.ready()
  return app
}

function refuse(reply: FastifyReply, error: DbError, status = error.httpStatus): FastifyReply {
  const { code, sqlstate, message, detail, hint, retryable } = error
  return reply.code(status).send({ code, sqlstate, error: message, detail, hint, retry: retryable })
}
