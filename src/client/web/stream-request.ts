/** Reads and checks a browser's request for a stream. */
import { type DeviceReport, deviceType, maxBatchMutations, maxDeviceBodyBytes } from './device-protocol.ts'
import { decode, type Refusal, type StreamRequest, version } from './protocol.ts'
import { isSketch } from './row-sketch.ts'

/** Limit: the body of a request that is not a device's. */
const maxPageBodyBytes = 64 * 1024

/** Its message goes to the browser. */
export class Refused extends Error implements Refusal {
  readonly status: number
  readonly query: number | undefined

  constructor(status: number, message: string, query?: number, cause?: unknown) {
    super(message, { cause })
    this.status = status
    this.query = query
  }
}

export interface ReceivedRequest extends StreamRequest {
  readonly device?: DeviceReport
  /** The body. */
  readonly text: string
}

const isId = (value: unknown): boolean => typeof value === 'string' && /^[\w-]{1,64}$/.test(value)
const isCount = (value: number): boolean => Number.isInteger(value) && value >= 0 && value < 2 ** 44

const isReport = ({ id, user, acknowledged, queued, waitedMs, seed, mutations }: DeviceReport): boolean =>
  isId(id) &&
  typeof user === 'string' &&
  [acknowledged, queued, seed].every(isCount) &&
  isCount(waitedMs) &&
  Array.isArray(mutations) &&
  mutations.length <= maxBatchMutations &&
  mutations.every(({ id, name, args }) => isId(id) && typeof name === 'string' && typeof args === 'string')

/** Leaves the request unconsumed. */
export async function readStreamRequest(request: Request): Promise<ReceivedRequest> {
  if (request.method !== 'POST') throw new Refused(405, 'live queries are requested by POST')
  const type = request.headers.get('content-type') ?? ''
  const isDevice = type.startsWith(deviceType)
  const maxBodyBytes = isDevice ? maxDeviceBodyBytes : maxPageBodyBytes
  // Another site's page cannot send these types without a CORS preflight.
  if (!isDevice && !/^application\/json\s*(;|$)/i.test(type))
    throw new Refused(415, 'the content type must be application/json')
  const chunks: Uint8Array[] = []
  let bytes = 0
  try {
    // Cancelling a clone would wait for the original.
    for await (const chunk of request.clone().body?.values({ preventCancel: true }) ?? []) {
      if ((bytes += chunk.length) > maxBodyBytes) break
      chunks.push(chunk)
    }
    const text = Buffer.concat(chunks).toString()
    const body = decode<ReceivedRequest>(text)
    const { client, queries } = body
    const device = isDevice ? body.device! : undefined
    const isComplete = isDevice
      ? isReport(device!) && queries.every(({ sketch }) => sketch === undefined || isSketch(sketch))
      : queries.length > 0
    const isValid =
      typeof client === 'string' && Array.isArray(queries) && queries.every(({ name }) => typeof name === 'string')
    if (isValid && body.version >= version && isComplete && bytes <= maxBodyBytes)
      return { version, client, queries, device, text }
  } catch {
    // Refused below.
  }
  if (bytes > maxBodyBytes) throw new Refused(413, `the queries and their arguments exceed ${maxBodyBytes} bytes`)
  throw new Refused(
    400,
    `the body must be { "version": ${version}, "client": "…", "queries": [{ "name": "…", "args": … }] }`,
  )
}
