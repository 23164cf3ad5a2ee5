/**
 * POST /sql: one query, or a batch in one transaction, in the format of Neon's serverless driver
 * (docs/reference/edge-functions.md).
 */
import type { IncomingHttpHeaders } from 'node:http'
import type { Readable } from 'node:stream'
import type { FastifyInstance, FastifyReply } from 'fastify'
import { DbError } from '../../../base/index.ts'
import { checkOrigin } from '../access.ts'
import { sendError } from '../reply.ts'
import { type Query, Reported, RequestSession, type Result } from './request-session.ts'
import { addressOf, connect, type SqlPort } from './sql-port.ts'

/** Limit: a request's body. */
const maxBodyBytes = 16 * 1024 * 1024
/** Format: the protocol counts parameters in 16 bits. */
const maxParameters = 65_535

const isolationLevels = new Map([
  ['ReadUncommitted', 'READ UNCOMMITTED'],
  ['ReadCommitted', 'READ COMMITTED'],
  ['RepeatableRead', 'REPEATABLE READ'],
  ['Serializable', 'SERIALIZABLE'],
])

const malformed = (message: string, hint?: string): DbError => new DbError('protocol_violation', message, { hint })

export async function queryRoutes(app: FastifyInstance, port: SqlPort): Promise<void> {
  app.removeAllContentTypeParsers()
  app.addContentTypeParser('*', (_request, payload, done) => done(null, payload))
  app.setErrorHandler((error, _request, reply) =>
    error instanceof DbError || error instanceof Reported
      ? refuse(reply, error)
      : sendError(error as Error, reply, port.log),
  )
  app.addHook('onRequest', async ({ headers: { origin, host } }, reply) => {
    checkOrigin(port.origins, origin, host)
    if (origin !== undefined) reply.headers({ 'access-control-allow-origin': origin, vary: 'origin' })
  })
  // The event routes have the port's CORS plugin, whose preflight would not allow the driver's headers.
  app.options('/sql', ({ headers }, reply) => {
    const allowed = headers['access-control-request-headers'] ?? ''
    return reply.code(204).headers({ 'access-control-allow-headers': allowed, 'access-control-max-age': 600 }).send()
  })
  app.post('/sql', async ({ headers, raw, body }, reply) => {
    const { parameters, password } = loginOf(headers['neon-connection-string'])
    const session = new RequestSession(addressOf(raw), port.memory)
    reply.header('cache-control', 'no-store').raw.once('close', () => session.close())
    try {
      connect(port, raw, session.socket)
      // The body is read only for a client that has logged in.
      await session.login(parameters, password)
      const json = await readJson(body as Readable | undefined, session)
      const isBatch = json?.queries !== undefined
      if (isBatch && !Array.isArray(json.queries)) throw malformed('"queries" must be an array')
      const queries = (isBatch ? (json.queries as unknown[]) : [json]).map(queryOf)
      const results = await session.run(queries, isBatch ? beginStatement(headers) : undefined)
      const shaped = results.map((result) => shape(result, headers['neon-array-mode'] === 'true'))
      return isBatch ? { results: shaped } : shaped[0]
    } catch (error) {
      session.close()
      // A client may send its whole body before it reads the response.
      raw.resume()
      throw error
    }
  })
}

/** The string's host is ignored: the client has already chosen the node. */
function loginOf(header: unknown): { parameters: Map<string, string>; password: string } {
  try {
    const url = new URL(header as string)
    const [user, password, database] = [url.username, url.password, url.pathname.slice(1)].map(decodeURIComponent)
    const parameters = new Map([
      ['user', user],
      ['database', database || user],
    ])
    for (const [name, value] of url.searchParams)
      if (name === 'options' || name === 'application_name') parameters.set(name, value)
    const isClean = ![password, ...parameters.values()].some((value) => value.includes('\0'))
    if (/^postgres(ql)?:$/.test(url.protocol) && user !== '' && isClean) return { parameters, password }
  } catch {
    // Refused below.
  }
  throw new DbError('invalid_authorization_specification', 'the header Neon-Connection-String is missing or invalid', {
    hint: 'Send postgres://ROLE:PASSWORD@HOST/DATABASE.',
  })
}

async function readJson(body: Readable | undefined, session: RequestSession): Promise<{ queries?: unknown } | null> {
  const chunks: Buffer[] = []
  let bytes = 0
  for await (const chunk of body?.iterator({ destroyOnReturn: false }) ?? []) {
    if ((bytes += chunk.length) > maxBodyBytes)
      throw new DbError('request_too_large', `the request exceeds ${maxBodyBytes / 2 ** 20} MiB`, {
        hint: 'Send smaller batches, or use a WebSocket.',
      })
    session.charge(chunk.length)
    chunks.push(chunk)
  }
  try {
    return JSON.parse(Buffer.concat(chunks).toString())
  } catch {
    throw malformed('the body is not JSON')
  }
}

function queryOf(given: unknown): Query {
  const { query: text, params = [] } = (given ?? {}) as { query?: unknown; params?: unknown }
  if (typeof text !== 'string' || !Array.isArray(params))
    throw malformed(
      'a query needs its text and an array of parameters',
      'Send { "query": "select $1", "params": ["a"] }.',
    )
  if (text.includes('\0')) throw malformed('the query contains a NUL character')
  if (params.length > maxParameters) throw malformed(`a query takes at most ${maxParameters} parameters`)
  return {
    text,
    values: params.map((value) => (value === null || typeof value === 'string' ? value : JSON.stringify(value))),
  }
}

function beginStatement(headers: IncomingHttpHeaders): string {
  const modes = ['BEGIN']
  const choose = (name: string, choices: ReadonlyMap<string, string>, prefix = ''): void => {
    const given = headers[name] as string | undefined
    if (given === undefined) return
    if (!choices.has(given)) throw malformed(`the header ${name} is invalid`, `Use ${[...choices.keys()].join(', ')}.`)
    modes.push(prefix + choices.get(given))
  }
  const flag = (yes: string, no: string): Map<string, string> =>
    new Map([
      ['true', yes],
      ['false', no],
    ])
  choose('neon-batch-isolation-level', isolationLevels, 'ISOLATION LEVEL ')
  choose('neon-batch-read-only', flag('READ ONLY', 'READ WRITE'))
  choose('neon-batch-deferrable', flag('DEFERRABLE', 'NOT DEFERRABLE'))
  return modes.join(' ')
}

function shape({ fields, rows, tag }: Result, rowAsArray: boolean): object {
  const count = / (\d+)$/.exec(tag)?.[1]
  return {
    command: tag.split(' ')[0],
    rowCount: count === undefined ? null : Number(count),
    fields,
    rows: rowAsArray ? rows : rows.map((row) => Object.fromEntries(fields.map(({ name }, i) => [name, row[i]]))),
    rowAsArray,
  }
}

/** The driver reads an error's fields only from a response with status 400. */
function refuse(reply: FastifyReply, failure: DbError | Reported): FastifyReply {
  const { severity, sqlstate, error } =
    failure instanceof Reported ? failure.report : { severity: 'ERROR', sqlstate: failure.sqlstate, error: failure }
  const { message, detail, hint, internalQuery, where, schema, table, column, dataType, constraint } = error
  const [position, internalPosition] = [error.position?.toString(), error.internalPosition?.toString()]
  const fields = {
    detail,
    hint,
    position,
    internalPosition,
    internalQuery,
    where,
    schema,
    table,
    column,
    dataType,
    constraint,
  }
  return reply.code(400).send({ message, severity, code: sqlstate, ...fields })
}
