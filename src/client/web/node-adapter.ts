/** Serves a handler of web requests on `node:http`, Express and their like. */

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
  on(event: 'close' | 'drain', listener: () => void): unknown
}

export interface Served {
  readonly response: Response
  /** Resolves when the server has ended the body. */
  readonly ended?: Promise<void>
}

export async function serveNode(
  incoming: NodeRequest,
  out: NodeResponse,
  respond: (request: Request) => Promise<Served>,
): Promise<void> {
  const gone = new AbortController()
  let resume: (() => void) | undefined
  out.on('drain', () => resume?.())
  out.on('close', () => {
    gone.abort()
    resume?.()
  })
  if (out.destroyed) return
  const request = requestOf(incoming, gone.signal)
  const { response, ended }: Served = request
    ? await respond(request)
    : { response: new Response('bad request', { status: 400 }) }
  const headers = Object.fromEntries(response.headers)
  // A refused body may be unread, and a closed handler must not keep a browser from reaching its successor.
  if (!response.ok && incoming.httpVersionMajor === 1) headers.connection = 'close'
  // A stalled browser must not keep the server from closing.
  void ended?.then(() => resume && out.destroy())
  out.writeHead(response.status, headers)
  for await (const chunk of response.body!) {
    if (gone.signal.aborted) break
    if (!out.write(chunk)) await new Promise<void>((resolve) => (resume = resolve))
    resume = undefined
  }
  out.end()
}

/** Returns undefined for a method, URL or header that `Request` rejects. */
function requestOf(incoming: NodeRequest, signal: AbortSignal): Request | undefined {
  const { method, headers, socket, readableEnded, body: parsed } = incoming
  const isRaw = typeof parsed === 'string' || parsed instanceof Uint8Array
  const body = method !== 'POST' ? undefined : !readableEnded ? incoming : isRaw ? parsed : JSON.stringify(parsed)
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
