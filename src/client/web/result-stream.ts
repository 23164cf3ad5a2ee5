/**
 * The server-sent events of one browser. It keeps two results of each query, the newest and the browser's, and encodes
 * their difference only when the browser reads. So a stalled browser skips results instead of queueing them.
 */
import { hash } from 'node:crypto'
import type { LiveQuery } from '../client.ts'
import type { Edit } from '../live/edits.ts'
import { encode, type Refusal, type StreamEvent } from './protocol.ts'

/** The most that one read hands to the HTTP server, which keeps it until the browser takes it. */
const chunkBytes = 64 * 1024

export interface Source {
  readonly live: LiveQuery<object>
  /** Identifies the rows that the browser had when it asked. */
  readonly digest: string | undefined
}

const rowDigests = new WeakMap<object, string>()
const shortHash = (text: string): string => hash('sha256', text, 'base64url').slice(0, 12)

export function digestOf(rows: readonly object[]): string {
  for (const row of rows) if (!rowDigests.has(row)) rowDigests.set(row, shortHash(encode(row)))
  return shortHash(rows.map((row) => rowDigests.get(row)).join(''))
}

export class ResultStream {
  readonly body: ReadableStream<Uint8Array>
  /** Resolves when every query has a result, or with the refusal that came first. */
  readonly started: Promise<Refusal | undefined>
  readonly ended: Promise<void>
  readonly size: number
  readonly #started = Promise.withResolvers<Refusal | undefined>()
  readonly #ended = Promise.withResolvers<void>()
  readonly #sources: readonly Source[]
  /** By query: the browser's rows, and the newer ones that it lacks, longest waiting first. */
  readonly #sent = new Map<number, readonly object[]>()
  readonly #unsent = new Map<number, readonly object[]>()
  /** The rest of an event that is being sent. */
  #rest: Uint8Array | undefined
  /** Undefined once the stream has ended. */
  #controller: ReadableStreamDefaultController<Uint8Array> | undefined
  #isReading = false

  /** @param refusalOf translates the error of a query, which ends the stream */
  constructor(sources: readonly Source[], refusalOf: (error: unknown, query: number) => Refusal) {
    this.#sources = sources
    this.size = sources.length
    this.started = this.#started.promise
    this.ended = this.#ended.promise
    this.body = new ReadableStream(
      {
        start: (controller) => void (this.#controller = controller),
        pull: () => {
          this.#isReading = true
          this.#flush()
        },
        cancel: () => this.#release(),
      },
      { highWaterMark: 0 },
    )
    for (const query of sources.keys())
      this.#follow(query).then(
        () => this.end(),
        (error: unknown) => this.#controller && this.end(refusalOf(error, query)),
      )
  }

  /** Keeps proxies from closing an idle stream, and tells the browser that it is alive. */
  heartbeat(): void {
    if (this.#isReading) this.#write(Buffer.from(':\n\n'))
  }

  /** Without a refusal the browser reconnects. */
  end(error?: Refusal): void {
    if (error !== undefined && this.#rest === undefined) this.#controller?.enqueue(eventBytes({ error }))
    this.#controller?.close()
    this.#release(error)
  }

  #release(error: Refusal = { status: 503, message: 'the stream has ended' }): void {
    this.#controller = this.#rest = undefined
    this.#isReading = false
    this.#sent.clear()
    this.#unsent.clear()
    for (const { live } of this.#sources) void live.close()
    this.#started.resolve(error)
    this.#ended.resolve()
  }

  async #follow(query: number): Promise<void> {
    for await (const { rows } of this.#sources[query].live) {
      if (this.#unsent.set(query, rows).size === this.size) this.#started.resolve(undefined)
      this.#flush()
    }
  }

  #flush(): void {
    if (!this.#isReading) return
    if (this.#rest !== undefined) return this.#write(this.#rest)
    if (this.#unsent.size === 0) return
    const [[query, rows]] = this.#unsent
    const [sent, digest] = [this.#sent.get(query), digestOf(rows)]
    const isKnown = sent === undefined && digest === this.#sources[query].digest
    this.#unsent.delete(query)
    this.#sent.set(query, rows)
    this.#write(eventBytes({ query, digest, rows: isKnown ? undefined : editsBetween(sent ?? [], rows) }))
  }

  #write(bytes: Uint8Array): void {
    this.#isReading = false
    this.#rest = bytes.length > chunkBytes ? bytes.subarray(chunkBytes) : undefined
    // A copy, so that the chunk does not keep the whole event in memory.
    this.#controller!.enqueue(new Uint8Array(bytes.subarray(0, chunkBytes)))
  }
}

const eventBytes = (event: StreamEvent): Uint8Array => Buffer.from(`data: ${encode(event)}\n\n`)

/** An unchanged row is the same object in both results. */
function editsBetween(old: readonly object[], rows: readonly object[]): Edit<object>[] {
  const indexes = new Map<object, number>()
  for (let i = 0; i < old.length; i++) indexes.set(old[i], i)
  const edits: Edit<object>[] = []
  for (const row of rows) {
    const index = indexes.get(row)
    const last = edits.at(-1)
    if (Array.isArray(last) && last[0] + last[1] === index) last[1]++
    else edits.push(index === undefined ? row : [index, 1])
  }
  return edits
}
