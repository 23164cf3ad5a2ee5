/**
 * The server-sent events of one browser. It merges each query's changes until the browser reads, so a stalled browser skips
 * results instead of queueing them.
 */
import { realImmediate } from '../../io/node/real-timers.ts'
import type { LiveQuery } from '../client.ts'
import type { ResultSink } from '../live/forwarded-query.ts'
import type { LiveResults } from '../live/live-query.ts'
import { BrowserRows } from './browser-rows.ts'
import type { Acknowledgement, DeviceEvent } from './device-protocol.ts'
import { encode, type QueryRequest, type Refusal, version } from './protocol.ts'
import { resumeFrom } from './row-sketch.ts'

/** The most that one read hands to the HTTP server, which keeps it until the browser takes it. */
const chunkBytes = 64 * 1024

/** no-transform and x-accel-buffering keep compressors and proxies from holding events back. */
export const streamHeaders = {
  'content-type': 'text/event-stream',
  'cache-control': 'no-store, no-transform',
  'x-accel-buffering': 'no',
}

/** A query as it was built for a user. */
export interface Source {
  /** Equal for equal text and parameters. */
  readonly digest: string
  open(onStale?: (isStale: boolean) => void): LiveQuery<object>
}

/** The body of a response. */
export interface Outlet {
  enqueue(chunk: Uint8Array): void
  close(): void
}

/** The part of a response that only an offline device gets. */
export interface DeviceResponse {
  readonly acknowledgement: Acknowledgement
  readonly seed: number
  /** The number of its queries that fit the user's quota. */
  readonly admitted: number
}

const greeting = `: version ${version}\n\n`

/** A response that ends after these events. */
export const finiteResponse = (events: readonly DeviceEvent[]): Response =>
  new Response(greeting + events.map((event) => eventText(event)).join(''), { headers: streamHeaders })

interface Slot {
  readonly index: number
  /** Identifies the rows that the browser had when it asked. */
  readonly known: string | undefined
  /** Of a device's rows, until the first result. */
  sketch: Uint8Array | undefined
  /** The device has been asked for a larger sketch. */
  isAbandoned?: boolean
  source?: string
  /** The running query. The sinks of earlier ones are ignored. */
  sink?: ResultSink
  live?: Pick<LiveQuery<object>, 'close'>
  readonly rows: BrowserRows
  isStale?: boolean
  isShownStale?: boolean
  /** It ends the query for this stream. */
  refusal?: Refusal
}

export class ResultStream {
  readonly ended: Promise<void>
  readonly size: number
  readonly #ended = Promise.withResolvers<void>()
  readonly #refusalOf: (error: unknown, query: number) => Refusal
  readonly #slots: readonly Slot[]
  /** The queries whose state the browser lacks. */
  readonly #unsent = new Set<Slot>()
  /** The rest of the events that are being sent. */
  #rest: Uint8Array | undefined
  #outlet: Outlet | undefined
  /** The output from before `connect`. */
  #prelude = greeting
  readonly #seed: number
  #isOpen = true
  #isReading = false
  /** The results of one commit arrive within a turn of the event loop. Nothing is sent until it is over. */
  #isGathering = false

  constructor(
    queries: readonly QueryRequest[],
    refusalOf: (error: unknown, query: number) => Refusal,
    device?: DeviceResponse,
  ) {
    this.#slots = queries.map(({ digest, sketch }, index) => ({
      index,
      known: digest,
      sketch: device && sketch,
      rows: new BrowserRows(),
    }))
    this.#seed = device?.seed ?? 0
    if (device !== undefined) this.#prelude += eventText({ device: device.acknowledgement })
    this.#refusalOf = refusalOf
    this.size = device?.admitted ?? queries.length
    this.ended = this.#ended.promise
  }

  get isOpen(): boolean {
    return this.#isOpen
  }

  connect(outlet: Outlet): void {
    if (this.#isOpen) this.#outlet = outlet
    outlet.enqueue(Buffer.from(this.#prelude))
    if (!this.#isOpen) outlet.close()
  }

  /** The outlet can take another chunk. */
  pull(): void {
    this.#isReading = this.#isOpen
    this.#flush()
  }

  /** Connects a web stream. */
  body(): ReadableStream<Uint8Array> {
    return new ReadableStream(
      { start: (outlet) => this.connect(outlet), pull: () => this.pull(), cancel: () => void this.#release() },
      { highWaterMark: 0 },
    )
  }

  /** Starts the queries, or replaces those that have changed. The former ones send nothing more. */
  follow(sources: readonly PromiseSettledResult<Source>[]): void {
    for (const slot of this.#slots) {
      const built = sources[slot.index]
      if (!this.isOpen || slot.refusal !== undefined || slot.isAbandoned) continue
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
    const last = error !== undefined && this.#rest === undefined && this.#isOpen ? eventText({ error }) : ''
    if (this.#outlet === undefined) this.#prelude += last
    else if (last !== '') this.#outlet.enqueue(Buffer.from(last))
    this.#outlet?.close()
    return this.#release()
  }

  async #release(): Promise<void> {
    this.#outlet = this.#rest = undefined
    this.#isOpen = this.#isReading = false
    this.#ended.resolve()
    await Promise.all(this.#slots.map((slot) => this.#stop(slot)))
  }

  #stop(slot: Slot): Promise<void> | undefined {
    const { live } = slot
    slot.live = slot.sink = undefined
    slot.rows.discardUnsent()
    this.#unsent.delete(slot)
    return live?.close()
  }

  #start(slot: Slot, source: Source): void {
    void this.#stop(slot)
    slot.source = source.digest
    const sink: ResultSink = {
      show: (rows, isStale) => slot.sink === sink && this.#show(slot, rows, isStale),
      fail: (error) => slot.sink === sink && this.#fail(slot, error),
      end: () => slot.sink === sink && this.end(),
    }
    slot.sink = sink
    try {
      slot.live = forward(source, sink)
    } catch (error) {
      this.#fail(slot, error)
    }
  }

  #show(slot: Slot, rows: readonly (object | number)[], isStale: boolean): void {
    slot.rows.update(rows)
    slot.isStale = isStale
    this.#changed(slot)
  }

  #fail(slot: Slot, error: unknown): void {
    const refusal = this.#refusalOf(error, slot.index)
    if (refusal.query === undefined) return void this.end(refusal)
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
    const events = [...this.#unsent].flatMap((slot) => nextEvent(slot, this.#seed))
    for (const slot of this.#unsent) if (slot.isAbandoned) void this.#stop(slot)
    this.#unsent.clear()
    const texts = events.map(({ event, edits, field }, i) =>
      eventText({ ...event, more: i < events.length - 1 || undefined }, edits, field),
    )
    if (texts.length > 0) this.#write(Buffer.from(texts.join('')))
  }

  #write(bytes: Uint8Array): void {
    this.#isReading = false
    this.#rest = bytes.length > chunkBytes ? bytes.subarray(chunkBytes) : undefined
    // A copy, so that the chunk does not keep the whole event in memory.
    this.#outlet!.enqueue(new Uint8Array(bytes.subarray(0, chunkBytes)))
  }
}

/** @param edits the event's rows, as JSON */
function eventText(event: DeviceEvent & { more?: true }, edits?: string, field = 'rows'): string {
  return `data: ${edits === undefined ? encode(event) : `${encode(event).slice(0, -1)},"${field}":${edits}}`}\n\n`
}

/** Returns no event if the browser already has the query's state. */
function nextEvent(slot: Slot, seed: number): { event: DeviceEvent; edits?: string; field?: string }[] {
  const { index, refusal, rows, isStale, isShownStale, sketch } = slot
  if (refusal !== undefined) return [{ event: { error: refusal } }]
  const { firstResult } = rows
  slot.sketch = undefined
  const edits = rows.takeEdits()
  if (edits === undefined && isStale === isShownStale) return []
  slot.isShownStale = isStale
  const digest = rows.digest!
  const isKnown = isShownStale === undefined && digest === slot.known
  const event = { query: index, digest, stale: isStale || undefined } as const
  if (isKnown || !sketch || !firstResult) return [{ event, edits: isKnown ? undefined : edits }]
  const resumed = resumeFrom(sketch, seed, firstResult)
  if (typeof resumed === 'string') return [{ event, edits: resumed, field: 'resumed' }]
  slot.isAbandoned = true
  return [{ event: { query: index, cells: resumed } }]
}

function forward(source: Source, sink: ResultSink): Slot['live'] {
  let shown: readonly object[] | undefined
  let isStale = false
  const live = source.open((value) => {
    isStale = value
    if (shown !== undefined) sink.show(shown, isStale)
  })
  if ('forwardTo' in live) return (live as LiveResults<object>).forwardTo(sink)
  // An application's wrapper around the client may return a plain iterator.
  const read = async (): Promise<void> => {
    for await (const { rows } of live) sink.show((shown = rows), isStale)
  }
  read().then(sink.end, sink.fail)
  return live
}
