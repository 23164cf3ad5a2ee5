/** Serves a handler of web requests on `node:http`, Express and their like. */
import { ResultStream, streamHeaders } from './result-stream.ts'

/** The parts of `IncomingMessage` that the handler uses. */
export interface NodeRequest extends AsyncIterable<Uint8Array> {
  readonly method?: string | undefined
  readonly url?: string | undefined
  readonly headers: Readonly<Record<string, string | string[] | undefined>>
  readonly httpVersionMajor: number
  readonly readableEnded: boolean
  readonly socket: object
  /** Set by Express and its body parsers. */
  readonly originalUrl?: string
  readonly body?: unknown
}

/** The parts of `ServerResponse` that it uses. */
export interface NodeResponse {
  readonly destroyed: boolean
  writeHead(status: number, headers: Record<string, string>): unknown
  write(chunk: Uint8Array): boolean
  end(): unknown
  destroy(): unknown
  off(event: 'close', listener: () => void): unknown
  on(event: 'close' | 'drain', listener: () => void): unknown
}

export async function serveNode(
  incoming: NodeRequest,
  out: NodeResponse,
  respond: (request: Request) => Promise<ResultStream | Response>,
): Promise<void> {
  if (out.destroyed) return
  const gone = new AbortController()
  const abort = (): void => gone.abort()
  out.on('close', abort)
  const request = requestOf(incoming, bodyOf(incoming), gone.signal)
  const response = request ? await respond(request) : new Response('bad request', { status: 400 })
  out.off('close', abort)
  if (response instanceof ResultStream) return gone.signal.aborted ? response.end() : pipe(response, out)
  const headers = Object.fromEntries(response.headers)
  // A refused body may be unread, and a closed handler must not keep a browser from reaching its successor.
  if (incoming.httpVersionMajor === 1) headers.connection = 'close'
  out.writeHead(response.status, headers)
  out.write(await response.bytes())
  out.end()
}

function pipe(stream: ResultStream, out: NodeResponse): Promise<void> {
  let isFull = false
  const pull = (): void => {
    if (!isFull) stream.pull()
  }
  out.on('close', () => void stream.end())
  out.on('drain', () => {
    isFull = false
    pull()
  })
  out.writeHead(200, streamHeaders)
  stream.connect({
    enqueue(chunk) {
      isFull = !out.write(chunk)
      void Promise.resolve().then(pull)
    },
    // A stalled browser must not keep the server from closing.
    close: () => (isFull ? out.destroy() : out.end()),
  })
  pull()
  return stream.ended
}

function bodyOf(incoming: NodeRequest): unknown {
  const { method, readableEnded, body: parsed } = incoming
  const isRaw = typeof parsed === 'string' || parsed instanceof Uint8Array
  return method !== 'POST' ? undefined : !readableEnded ? incoming : isRaw ? parsed : JSON.stringify(parsed)
}

/** Returns undefined for a method, URL or header that `Request` rejects. */
export function requestOf(incoming: NodeRequest, body: unknown, signal?: AbortSignal): Request | undefined {
  const { method, headers, socket } = incoming
  const origin = `${'encrypted' in socket ? 'https' : 'http'}://${headers.host ?? headers[':authority'] ?? 'localhost'}`
  const pairs = Object.entries(headers).flatMap(([name, value]) => (name[0] === ':' ? [] : [[name, String(value)]]))
  try {
    return new Request(origin + (incoming.originalUrl ?? incoming.url), {
      method,
      headers: pairs,
      body,
      signal,
      duplex: 'half',
    } as RequestInit)
  } catch {
    return undefined
  }
}
