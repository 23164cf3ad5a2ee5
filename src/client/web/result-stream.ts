/**
 * The server-sent events of one browser. It keeps two results of each query, the newest and the browser's, and encodes
 * their difference only when the browser reads. So a stalled browser skips results instead of queueing them.
 */
import { hash } from 'node:crypto'
import { realImmediate } from '../../io/node/real-timers.ts'
import type { LiveQuery } from '../client.ts'
import type { Edit } from '../live/edits.ts'
import { encode, type QueryRequest, type Refusal, type StreamEvent } from './protocol.ts'

/** The most that one read hands to the HTTP server, which keeps it until the browser takes it. */
const chunkBytes = 64 * 1024

/** A query as it was built for a user. */
export interface Source {
  /** Equal for equal text and parameters. */
  readonly digest: string
  open(onStale?: (isStale: boolean) => void): LiveQuery<object>
}

interface Slot {
  readonly index: number
  /** Identifies the rows that the browser had when it asked. */
  readonly known: string | undefined
  source?: string
  live?: LiveQuery<object>
  /** The newest rows, and the browser's. */
  rows?: readonly object[]
  sent?: readonly object[]
  /** Of the rows in `sent`. */
  rowDigests?: string
  isStale?: boolean
  /** It ends the query for this stream. */
  refusal?: Refusal
}

/** Format: the characters of a digest. */
const digestLength = 12
export const shortHash = (text: string): string => hash('sha256', text, 'base64url').slice(0, digestLength)

/** Returns the digests of a result's rows as one string, from those of the previous result. */
function rowDigests(edits: readonly Edit<object>[], old = ''): string {
  const ofRun = ([start, count]: number[]): string => old.slice(start * digestLength, (start + count) * digestLength)
  return edits.map((edit) => (Array.isArray(edit) ? ofRun(edit) : shortHash(encode(edit)))).join('')
}

export const digestOf = (rows: readonly object[]): string => shortHash(rowDigests(rows))

export class ResultStream {
  readonly body: ReadableStream<Uint8Array>
  /** Resolves when the response may begin, or with its refusal. In version 1 that waits for every query's result. */
  readonly started: Promise<Refusal | undefined>
  readonly ended: Promise<void>
  readonly size: number
  readonly #started = Promise.withResolvers<Refusal | undefined>()
  readonly #ended = Promise.withResolvers<void>()
  readonly #version: number
  readonly #refusalOf: (error: unknown, query: number) => Refusal
  readonly #slots: readonly Slot[]
  /** The queries whose state the browser lacks. */
  readonly #unsent = new Set<Slot>()
  /** The rest of the events that are being sent. */
  #rest: Uint8Array | undefined
  /** Undefined once the stream has ended. */
  #controller: ReadableStreamDefaultController<Uint8Array> | undefined
  #isReading = false
  /** The results of one commit arrive within a turn of the event loop. Nothing is sent until it is over. */
  #isGathering = false

  constructor(
    queries: readonly QueryRequest[],
    version: number,
    refusalOf: (error: unknown, query: number) => Refusal,
  ) {
    this.#slots = queries.map(({ digest }, index) => ({ index, known: digest }))
    this.#version = version
    this.#refusalOf = refusalOf
    this.size = queries.length
    this.started = this.#started.promise
    this.ended = this.#ended.promise
    this.body = new ReadableStream(
      {
        start: (controller) => void (this.#controller = controller),
        pull: () => {
          this.#isReading = true
          this.#flush()
        },
        cancel: () => void this.#release(),
      },
      { highWaterMark: 0 },
    )
    if (version === 1) return
    this.#write(Buffer.from(`: version ${version}\n\n`))
    this.#started.resolve(undefined)
  }

  get isOpen(): boolean {
    return this.#controller !== undefined
  }

  /** Starts the queries, or replaces those that have changed. The former ones send nothing more. */
  follow(sources: readonly PromiseSettledResult<Source>[]): void {
    for (const slot of this.#slots) {
      const built = sources[slot.index]
      if (!this.isOpen || slot.refusal !== undefined) continue
      if (built.status === 'rejected') this.#fail(slot, built.reason)
      else if (built.value.digest !== slot.source) this.#start(slot, built.value)
    }
  }

  /** Keeps proxies from closing an idle stream, and tells the browser that it is alive. */
  heartbeat(): void {
    if (this.#isReading) this.#write(Buffer.from(':\n\n'))
  }

  /** Without a refusal the browser reconnects. Resolves when the queries are closed. */
  end(error?: Refusal): Promise<void> {
    if (error !== undefined && this.#rest === undefined) this.#controller?.enqueue(Buffer.from(eventText({ error })))
    this.#controller?.close()
    return this.#release(error)
  }

  async #release(error: Refusal = { status: 503, message: 'the stream has ended' }): Promise<void> {
    this.#controller = this.#rest = undefined
    this.#isReading = false
    this.#started.resolve(error)
    this.#ended.resolve()
    await Promise.all(this.#slots.map((slot) => this.#stop(slot)))
  }

  #stop(slot: Slot): Promise<void> | undefined {
    const { live } = slot
    slot.live = slot.rows = slot.isStale = undefined
    this.#unsent.delete(slot)
    return live?.close()
  }

  #start(slot: Slot, source: Source): void {
    void this.#stop(slot)
    slot.source = source.digest
    try {
      slot.live = source.open((isStale) => {
        slot.isStale = isStale
        if (slot.rows !== undefined) this.#changed(slot)
      })
      void this.#read(slot, slot.live)
    } catch (error) {
      this.#fail(slot, error)
    }
  }

  async #read(slot: Slot, live: LiveQuery<object>): Promise<void> {
    try {
      for await (const { rows } of live) {
        if (slot.live !== live) return
        slot.rows = rows
        this.#changed(slot)
        if (this.#unsent.size === this.size) this.#started.resolve(undefined)
      }
      if (slot.live === live) void this.end()
    } catch (error) {
      if (slot.live === live) this.#fail(slot, error)
    }
  }

  #fail(slot: Slot, error: unknown): void {
    const refusal = this.#refusalOf(error, slot.index)
    // A browser of version 1 retries only the errors of a whole stream.
    if (this.#version === 1 || refusal.query === undefined)
      return void this.end(refusal.status === 503 ? { ...refusal, query: undefined } : refusal)
    void this.#stop(slot)
    slot.refusal = refusal
    this.#changed(slot)
  }

  #changed(slot: Slot): void {
    this.#unsent.add(slot)
    if (this.#isGathering) return
    this.#isGathering = true
    realImmediate(() => {
      this.#isGathering = false
      this.#flush()
    })
  }

  #flush(): void {
    if (!this.#isReading) return
    if (this.#rest !== undefined) return this.#write(this.#rest)
    if (this.#isGathering || this.#unsent.size === 0) return
    const slots = [...this.#unsent]
    this.#unsent.clear()
    this.#write(Buffer.from(slots.map((slot, i) => this.#encode(slot, i < slots.length - 1 || undefined)).join('')))
  }

  #encode(slot: Slot, more: true | undefined): string {
    const { index, refusal, sent, rows = [] } = slot
    if (refusal !== undefined) return eventText({ error: refusal, more })
    try {
      const edits = sent === rows ? undefined : editsBetween(sent ?? [], rows)
      if (edits !== undefined) slot.rowDigests = rowDigests(edits, slot.rowDigests)
      const digest = shortHash(slot.rowDigests!)
      const isKnown = sent === undefined && digest === slot.known
      slot.sent = rows
      return eventText({
        query: index,
        digest,
        stale: slot.isStale || undefined,
        more,
        rows: isKnown ? undefined : edits,
      })
    } catch (error) {
      // An ORM's custom type may have no JSON form.
      void this.#stop(slot)
      return eventText({ error: (slot.refusal = this.#refusalOf(error, index)), more })
    }
  }

  #write(bytes: Uint8Array): void {
    this.#isReading = false
    this.#rest = bytes.length > chunkBytes ? bytes.subarray(chunkBytes) : undefined
    // A copy, so that the chunk does not keep the whole event in memory.
    this.#controller!.enqueue(new Uint8Array(bytes.subarray(0, chunkBytes)))
  }
}

const eventText = (event: StreamEvent): string => `data: ${encode(event)}\n\n`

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
