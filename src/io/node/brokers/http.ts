/** A LatticeDB node as the broker: the client of wire/http/topic-routes.ts, with long polling. */
import * as http from 'node:http'
import * as https from 'node:https'
import { decodeFrames, encodeFrames, framesType, offsetHeader, topicsPath } from '../../topic-frames.ts'
import type { CallScope } from './call-scope.ts'
import { type Driver, type DriverTopic, startOffset } from './driver.ts'

/** A poll returns as soon as there is a message, so this only paces idle subscriptions. */
const pollSeconds = 5
const maxResponseBytes = 4 << 20
/** Shorter than the keep-alive of nodes and load balancers, so that no request races with their close. */
const idleSocketMs = 30_000

interface TopicDescription {
  readonly id: number
  readonly first: number
  readonly next: number
  readonly maxMessageBytes: number
}

interface Response {
  readonly headers: http.IncomingHttpHeaders
  readonly body: Buffer
}

class StatusError extends Error {
  readonly status: number

  constructor(status: number, body: Buffer) {
    const explanation = /"error":"((?:[^"\\]|\\.){0,300})/.exec(body.toString())?.[1].replaceAll('\\"', '"')
    super(`HTTP ${status}: ${explanation ?? 'the server is not a LatticeDB node'}`)
    this.status = status
  }
}

export const driver: Driver = {
  classify(error) {
    if (!(error instanceof StatusError)) return undefined
    if (error.status === 401) return 'invalid_password'
    return error.status === 403 ? 'insufficient_privilege' : undefined
  },
  async connect(scope, { host, port }, tls) {
    const { path, password, token = password, retentionBytes, timeoutMs } = scope.url
    const agent = new (tls ? https : http).Agent({ ...tls, keepAlive: true, timeout: idleSocketMs })
    scope.onEnd(() => agent.destroy())
    const headers = token ? { authorization: `Bearer ${token}` } : {}
    const server = { protocol: tls ? 'https:' : 'http:', host, port, agent, headers }
    const send = (within: CallScope, method: string, route: string, body?: Uint8Array, waitMs = 0) => {
      const options = { ...server, method, path: `${path && `/${path}`}${topicsPath}${route}` }
      return within.call(() => exchange(options, body, within), timeoutMs + waitMs)
    }
    const describe = async (within: CallScope, method: string, route: string): Promise<TopicDescription> =>
      JSON.parse((await send(within, method, route)).body.toString())
    await send(scope, 'GET', '')
    return async (name, retentionMs): Promise<DriverTopic> => {
      const cap = retentionBytes === undefined ? '' : `&retentionBytes=${retentionBytes}`
      const { id, maxMessageBytes } = await describe(
        scope,
        'PUT',
        `/${name}?retentionMs=${Math.ceil(retentionMs)}${cap}`,
      )
      const messages = `/${name}/messages?id=${id}`
      return {
        maxMessageBytes,
        append: async (batch) => void (await send(scope, 'POST', messages, encodeFrames(batch))),
        async read(after, buffer, reading) {
          const { first, next } = await describe(reading, 'GET', `/${name}`)
          let from = startOffset(after, first, next)
          buffer.fill(async () => {
            const route = `${messages}&from=${from}&wait=${pollSeconds}`
            const response = await send(reading, 'GET', route, undefined, pollSeconds * 1000)
            from = Number(response.headers[offsetHeader])
            for (const bytes of decodeFrames(response.body)) buffer.push(from++, bytes)
          })
        },
      }
    }
  },
}

function exchange(options: http.RequestOptions, body: Uint8Array | undefined, scope: CallScope): Promise<Response> {
  return new Promise((resolve, reject) => {
    const request = http.request(options, (response) => {
      const chunks: Buffer[] = []
      let size = 0
      response.on('data', (chunk: Buffer) => {
        chunks.push(chunk)
        size += chunk.length
        if (options.method === 'GET') scope.progress()
        if (size > maxResponseBytes) request.destroy(new Error('the response is too large'))
      })
      response.on('error', reject)
      response.on('end', () => {
        const { statusCode = 0, headers } = response
        if (statusCode === 200) resolve({ headers, body: Buffer.concat(chunks) })
        else reject(new StatusError(statusCode, Buffer.concat(chunks)))
      })
    })
    request.on('error', reject)
    request.once(
      'close',
      scope.onEnd(() => request.destroy()),
    )
    if (body !== undefined) request.setHeader('content-type', framesType)
    request.end(body)
  })
}
