/** A browser's request for a stream, and the parser of its server-sent events. */
import { webTasks } from '../../io/browser/web-io.ts'
import { decode, heartbeatMs, type Refusal, type StreamEvent } from './protocol.ts'

/** Deadline: for a response. */
const responseMs = 45_000

/**
 * Passes on the events, in the groups that belong together, until the stream ends. Returns the refusal of the request, if the
 * page should show it. Throws if the network fails or falls silent.
 */
export async function readEvents(
  response: Promise<Response>,
  receive: (events: StreamEvent[]) => void,
): Promise<Refusal | undefined> {
  let silenceMs = responseMs
  const watched = <T>(work: Promise<T>): Promise<T> =>
    new Promise((resolve, reject) => {
      const timer = webTasks.after(silenceMs, reject)
      work.then(resolve, reject).finally(() => timer.cancel())
    })
  const head = await watched(response)
  if (!head.ok) return watched(refusalOf(head))
  // A middleware or a captive portal has redirected to its sign-in page.
  if (!/^text\/event-stream/i.test(head.headers.get('content-type') ?? ''))
    return { status: 502, message: 'the response is not an event stream' }
  silenceMs = 1.5 * heartbeatMs
  const [reader, decoder] = [head.body!.getReader(), new TextDecoder()]
  const group: StreamEvent[] = []
  for (let rest = ''; ;) {
    const { done, value } = await watched(reader.read())
    if (done) return undefined
    const lines = decoder.decode(value, { stream: true }).split('\n')
    lines[0] = rest + lines[0]
    rest = lines.pop()!
    for (const line of lines) {
      if (!line.startsWith('data: ')) continue
      const event = decode<StreamEvent>(line.slice(6))
      group.push(event)
      if (!event.more) receive(group.splice(0))
    }
  }
}

/** The response may be a proxy's. */
async function refusalOf(response: Response): Promise<Refusal | undefined> {
  const { status, statusText } = response
  const error = ((await response.json().catch(() => undefined)) as { error?: Refusal } | undefined)?.error
  if (error?.query !== undefined) return error
  return status >= 500 || status === 408 || status === 429
    ? undefined
    : { status, message: error?.message ?? statusText }
}
