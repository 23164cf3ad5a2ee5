/**
 * One connection to the broker. The topic `changes` carries all peers' logs. The topic `control` carries heartbeats and
 * requests between peers, so that they never queue behind a backlog; peers need no other route to each other.
 */
import { DbError, knobs, probe } from '../../base/index.ts'
import { ByteReader, ByteWriter } from '../../encoding/index.ts'
import type { BrokerConnector, BrokerMessage, Topic } from '../../io/index.ts'
import { BatchSize } from '../../io/transfer.ts'
import { framesOf, Reassembler } from './frames.ts'
import { decodeMessage, type LogMessage } from './log-message.ts'
import { type Heartbeat, liveMs } from './registry.ts'
import type { Scope } from './scope.ts'

export interface Delivery {
  readonly origin: number
  readonly message: LogMessage
  /** Undefined if it came from log sync. */
  readonly offset?: number | undefined
}

export interface ChangeReader {
  /** Returns other peers' messages, and the offset of the last broker message that was read. */
  next(): Promise<{ deliveries: Delivery[]; offset: number }>
  close(): void
}

export interface Response<T> {
  readonly body: T
  readonly payload?: Uint8Array | undefined
  /** The requester waits this long before it goes on, which enforces the responder's rate limit. */
  readonly restMs?: number | undefined
}

export interface LinkHandlers {
  heartbeat(sender: number, heartbeat: Heartbeat): void
  /** Reports the sender of a log message. */
  origin(sender: number, name: string): void
  /** Resolves to undefined to leave the request unanswered. */
  request(kind: string, body: unknown): Promise<Response<unknown> | undefined>
  /** Reports a message that cannot be read. */
  unreadable(topic: string, message: BrokerMessage, reason: string): Promise<void>
}

type Envelope =
  | { readonly type: 'heartbeat'; readonly body: Heartbeat }
  | {
      readonly type: 'request'
      readonly to: number
      readonly id: number
      readonly kind: string
      readonly body: unknown
    }
  | {
      readonly type: 'response'
      readonly to: number
      readonly id: number
      readonly body: unknown
      readonly restMs?: number | undefined
    }

/** Limit: a frame is the unit of progress on a slow link. */
const maxFrameBytes = { changes: 64 * 1024, control: 16 * 1024 }
/** The requests that wait for as long as a long response is arriving. */
const transfers = ['log', 'page']
/** Limit: of one call to the broker. */
const maxBatchBytes = 8 * 1024 * 1024

export class Link {
  /** It ends when the connection fails. */
  readonly scope: Scope
  /** When the last control message arrived. A peer receives its own heartbeats, so silence means a broken connection. */
  heardMicros: number
  readonly openedMicros: number
  readonly #self: number
  readonly #changes: Topic
  readonly #control: Topic
  readonly #handlers: LinkHandlers
  readonly #pending = new Map<number, { response?: Response<unknown> }>()
  readonly #batch = new BatchSize(maxBatchBytes)
  /** Counts the control frames that are only a part of their message. */
  #parts = 0
  #nextId: number
  #serving = 0

  static async open(scope: Scope, connector: BrokerConnector, self: number, handlers: LinkHandlers): Promise<Link> {
    const connecting = connector.connect()
    const disconnect = async (): Promise<void> => (await connecting.catch(() => undefined))?.close()
    scope.onEnd(() => void disconnect())
    const broker = await scope.race(connecting)
    const changes = await scope.race(broker.topic('changes', knobs.streamChangesRetentionMs))
    const control = await scope.race(broker.topic('control', knobs.streamControlRetentionMs))
    const subscription = await scope.race(control.subscribe('next'))
    const link = new Link(scope, self, changes, control, handlers)
    const frames = new Reassembler()
    scope.loop(async () => {
      for (const message of await scope.race(subscription.next())) await link.#receive(frames, message)
    })
    return link
  }

  private constructor(scope: Scope, self: number, changes: Topic, control: Topic, handlers: LinkHandlers) {
    this.scope = scope
    this.#self = self
    this.#changes = changes
    this.#control = control
    this.#handlers = handlers
    this.#nextId = scope.io.random.below(2 ** 32)
    this.openedMicros = this.heardMicros = scope.io.clock.monotonicMicros()
  }

  /** Publishes encoded log messages. They carry the peer's name, because a reader may never hear its heartbeats. */
  publish(name: string, messages: readonly Uint8Array[]): Promise<void> {
    return this.#publish(
      this.#changes,
      messages.map((message) => labelled(name, message)),
    )
  }

  async readChanges(after: number | undefined): Promise<ChangeReader> {
    const subscription = await this.scope.race(this.#changes.subscribe(after ?? 'first'))
    const frames = new Reassembler()
    const next: ChangeReader['next'] = async () => {
      const batch = await this.scope.race(subscription.next())
      const deliveries: Delivery[] = []
      for (const raw of batch) {
        try {
          const whole = frames.add(raw.bytes)
          if (whole === undefined || whole.sender === this.#self) continue
          const reader = new ByteReader(whole.bytes)
          const name = reader.text()
          deliveries.push({ origin: whole.sender, message: decodeMessage(reader.rest()), offset: raw.offset })
          this.#handlers.origin(whole.sender, name)
        } catch (error) {
          if (!(error instanceof DbError)) throw error
          await this.#handlers.unreadable('changes', raw, error.message)
        }
      }
      return { deliveries, offset: batch[batch.length - 1].offset }
    }
    return { next, close: () => subscription.close() }
  }

  sendHeartbeat(body: Heartbeat): Promise<void> {
    return this.#send({ type: 'heartbeat', body })
  }

  /** Resolves to undefined if the peer does not respond in time. */
  async request<T>(to: number, kind: string, body: unknown, timeoutMs = liveMs): Promise<Response<T> | undefined> {
    const id = this.#newId()
    const slot: { response?: Response<unknown> } = {}
    this.#pending.set(id, slot)
    this.scope.spawn(() => this.#send({ type: 'request', to, id, kind, body }))
    try {
      for (let parts = -1; slot.response === undefined && parts !== this.#parts;) {
        parts = this.#parts
        await this.scope.until(() => slot.response !== undefined, timeoutMs)
        if (!transfers.includes(kind)) break
      }
    } finally {
      this.#pending.delete(id)
    }
    if (slot.response === undefined) probe('streamRequestTimedOut')
    else if (slot.response.restMs) await this.scope.sleep(slot.response.restMs)
    return slot.response as Response<T> | undefined
  }

  async #receive(frames: Reassembler, raw: BrokerMessage): Promise<void> {
    this.heardMicros = this.scope.io.clock.monotonicMicros()
    try {
      const whole = frames.add(raw.bytes)
      if (whole === undefined) return void this.#parts++
      const reader = new ByteReader(whole.bytes)
      this.#dispatch(whole.sender, JSON.parse(reader.text()), reader.rest())
    } catch (error) {
      await this.#handlers.unreadable('control', raw, error instanceof DbError ? error.message : 'malformed message')
    }
    this.scope.notify()
  }

  #dispatch(sender: number, envelope: Envelope, payload: Uint8Array): void {
    if (envelope.type === 'heartbeat') this.#handlers.heartbeat(sender, envelope.body)
    else if (envelope.to !== this.#self) return
    else if (envelope.type === 'response') {
      const slot = this.#pending.get(envelope.id)
      if (slot !== undefined) slot.response = { body: envelope.body, restMs: envelope.restMs, payload }
    } else if (this.#serving < knobs.maxServedStreamRequests) this.scope.spawn(() => this.#serve(sender, envelope))
  }

  async #serve(to: number, { id, kind, body }: Envelope & { type: 'request' }): Promise<void> {
    this.#serving++
    const response = await this.#handlers.request(kind, body).finally(() => this.#serving--)
    if (response === undefined) return
    const { payload, ...fields } = response
    await this.#send({ type: 'response', to, id, ...fields }, payload)
  }

  #send(envelope: Envelope, payload?: Uint8Array): Promise<void> {
    return this.#publish(this.#control, [labelled(JSON.stringify(envelope), payload)])
  }

  /** Sends batches that take about a second each, so that no call times out and heartbeats pass between them. */
  async #publish(topic: Topic, messages: readonly Uint8Array[]): Promise<void> {
    const { clock } = this.scope.io
    const frameBytes = Math.min(topic.maxMessageBytes, maxFrameBytes[topic === this.#control ? 'control' : 'changes'])
    const frames = messages.flatMap((message) => framesOf(this.#self, this.#newId(), message, frameBytes))
    for (let end = 0; end < frames.length;) {
      const [first, startMicros] = [end, clock.monotonicMicros()]
      let bytes = 0
      while (end < frames.length && bytes < this.#batch.bytes) bytes += frames[end++].length
      await this.scope.race(topic.publish(frames.slice(first, end)))
      this.#batch.note(bytes, (clock.monotonicMicros() - startMicros) / 1000)
    }
  }

  #newId(): number {
    this.#nextId = (this.#nextId + 1) >>> 0
    return this.#nextId
  }
}

function labelled(label: string, payload: Uint8Array = new Uint8Array(0)): Uint8Array {
  const out = new ByteWriter(16 + label.length + payload.length)
  out.text(label)
  out.raw(payload)
  return out.bytes
}
