/**
 * A message broker on the simulator's clock and seed, with injectable faults.
 *
 *   const broker = new SimulatedBroker(world)
 *   const connection = await broker.connector(io).connect()
 *   broker.duplicate = 0.1
 *   broker.stop()
 */
import { DbError } from '../base/index.ts'
import type { Broker, BrokerConnector, BrokerMessage, Subscription, Topic } from '../io/index.ts'
import type { SimIo } from './sim-io.ts'
import type { SimRandom } from './sim-random.ts'
import type { SimWorld } from './sim-world.ts'
import { SimulatedTopic } from './simulated-topic.ts'

const address = 'simulated://broker'
/** A reordered message is appended up to this much later than its acknowledgement. */
const reorderMicros = 50_000

export class SimulatedBroker {
  maxMessageBytes = 1 << 20
  /** The bounds of the one-way delay between a client and the broker. */
  latencyMicros: readonly [low: number, high: number] = [100, 1_000]
  /** Each topic retains at most this many messages. Appends enforce it, and the topic's maximum age. */
  retainedMessages = Number.POSITIVE_INFINITY
  /** The probability that a message is appended twice. */
  duplicate = 0
  /** The probability that a message is appended after later ones. */
  reorder = 0
  /** The probability that an acknowledged message is not appended, and that a subscriber misses an appended one. */
  loss = 0
  /** The probability that a publish is appended but its connection fails before the acknowledgement. */
  lostAcknowledgement = 0
  /** @internal */
  readonly random: SimRandom
  readonly #world: SimWorld
  readonly #topics = new Map<string, SimulatedTopic>()
  readonly #connections = new Set<SimulatedConnection>()
  /** Publishes held by back-pressure. Undefined while the broker accepts them. */
  #blocked: (() => void)[] | undefined
  #running = true

  constructor(world: SimWorld) {
    this.#world = world
    this.random = world.random.fork('broker')
  }

  /** Returns a connector for one incarnation of a node. Once the incarnation ends, none of its calls settles. */
  connector(io: SimIo): BrokerConnector {
    return {
      address,
      connect: () => {
        const connection = new SimulatedConnection(this, io)
        this.#connections.add(connection)
        return connection.request((respond) => (this.#running ? respond(connection) : connection.fail('is down')))
      },
    }
  }

  /** Fails all connections and refuses new ones. Messages survive. */
  stop(): void {
    this.#running = false
    this.#disconnect('is down')
  }

  start(): void {
    this.#running = true
  }

  /** Drops all messages. Offsets continue and connections stay open. */
  purge(): void {
    for (const topic of this.#topics.values()) topic.messages.length = 0
  }

  /**
   * Crashes and recovers without the last `count` messages of each topic, and reuses their offsets. Connections fail.
   * `Infinity` empties the topics.
   */
  loseTail(count: number): void {
    for (const topic of this.#topics.values()) topic.loseTail(count)
    this.#disconnect('restarted')
  }

  /** Applies back-pressure: publishes stay pending until `unblock`. */
  block(): void {
    this.#blocked ??= []
  }

  unblock(): void {
    const blocked = this.#blocked ?? []
    this.#blocked = undefined
    for (const resume of blocked) resume()
  }

  /** Appends a foreign message, free of faults. Creates the topic if it is absent. */
  inject(topic: string, bytes: Uint8Array): void {
    this.#store(this.open(topic, Number.POSITIVE_INFINITY), new Uint8Array(bytes))
  }

  /** Returns a topic's retained messages. */
  messages(topic: string): readonly BrokerMessage[] {
    return [...(this.#topics.get(topic)?.messages ?? [])]
  }

  /** @internal */
  open(name: string, retentionMs: number): SimulatedTopic {
    const topic = this.#topics.get(name) ?? new SimulatedTopic(retentionMs)
    this.#topics.set(name, topic)
    return topic
  }

  /** @internal Runs `accept` once there is no back-pressure. */
  admit(accept: () => void): void {
    if (this.#blocked === undefined) accept()
    else this.#blocked.push(accept)
  }

  /** @internal */
  append(topic: SimulatedTopic, bytes: Uint8Array): void {
    const { random } = this
    if (random.chance(this.loss)) return
    for (let copies = random.chance(this.duplicate) ? 2 : 1; copies > 0; copies--) {
      if (!random.chance(this.reorder)) this.#store(topic, bytes)
      else this.#world.schedule(random.between(1, reorderMicros), () => this.#store(topic, bytes))
    }
  }

  /** @internal */
  forget(connection: SimulatedConnection): void {
    this.#connections.delete(connection)
  }

  #store(topic: SimulatedTopic, bytes: Uint8Array): void {
    this.#world.trace.noteBytes('broker-append', address, topic.nextOffset, bytes)
    topic.append(bytes, this.#world.nowMicros, this.retainedMessages)
  }

  #disconnect(reason: string): void {
    for (const connection of [...this.#connections]) connection.fail(reason)
  }
}

type Reject = (error: DbError) => void

class SimulatedConnection implements Broker {
  readonly #broker: SimulatedBroker
  readonly #io: SimIo
  readonly #pending = new Set<Reject>()
  #failure: DbError | undefined
  /** Requests arrive in the order in which they were sent. */
  #lastArrivalMicros = 0

  constructor(broker: SimulatedBroker, io: SimIo) {
    this.#broker = broker
    this.#io = io
  }

  topic(name: string, retentionMs: number): Promise<Topic> {
    return this.request((respond) => {
      const topic = this.#broker.open(name, retentionMs)
      const { maxMessageBytes } = this.#broker
      respond({
        maxMessageBytes,
        publish: (messages) => this.#publish(topic, messages, maxMessageBytes),
        subscribe: (after) => this.request((opened) => opened(this.#subscription(topic, topic.startOf(after)))),
      })
    })
  }

  async close(): Promise<void> {
    this.fail('connection is closed')
  }

  fail(reason: string): void {
    const failure = this.#failure ?? new DbError('connection_failure', `broker ${address} ${reason}`)
    this.#failure = failure
    this.#broker.forget(this)
    for (const reject of this.#pending) this.#io.later(0, () => reject(failure))
    this.#pending.clear()
  }

  /** Runs `serve` at the broker after one delay, and delivers its response after another. */
  request<T>(serve: (respond: (response: T) => void, reject: Reject) => void): Promise<T> {
    return new Promise((resolve, reject) => {
      if (this.#io.dead) return
      if (this.#failure !== undefined) return reject(this.#failure)
      this.#pending.add(reject)
      const settle = (action: () => void) =>
        this.#io.later(this.#delay(), () => this.#pending.delete(reject) && action())
      const { world } = this.#io
      this.#lastArrivalMicros = Math.max(this.#lastArrivalMicros, world.nowMicros + this.#delay())
      world.schedule(this.#lastArrivalMicros - world.nowMicros, () => {
        if (this.#failure !== undefined) return
        serve(
          (response) => settle(() => resolve(response)),
          (error) => settle(() => reject(error)),
        )
      })
    })
  }

  async #publish(topic: SimulatedTopic, messages: readonly Uint8Array[], maxBytes: number): Promise<void> {
    const broker = this.#broker
    const oversized = messages.find((bytes) => bytes.length > maxBytes)
    if (oversized !== undefined)
      throw new DbError('program_limit_exceeded', `a message of ${oversized.length} bytes exceeds ${maxBytes} bytes`)
    const copies = messages.map((bytes) => new Uint8Array(bytes))
    await this.request<void>((respond) =>
      broker.admit(() => {
        if (this.#failure !== undefined) return
        for (const bytes of copies) broker.append(topic, bytes)
        if (broker.random.chance(broker.lostAcknowledgement)) this.fail('reset the connection')
        else respond()
      }),
    )
  }

  #subscription(topic: SimulatedTopic, start: number): Subscription {
    const broker = this.#broker
    const closedError = () => new DbError('connection_failure', 'the subscription is closed')
    let from = start
    let closed = false
    let wake: (() => void) | undefined
    return {
      next: () =>
        this.request((respond, reject) => {
          const poll = () => {
            wake = undefined
            if (this.#failure !== undefined || this.#io.dead) return
            if (closed) return reject(closedError())
            while (Math.max(from, topic.firstOffset) < topic.nextOffset) {
              const batch = topic.read(from)
              from = batch[batch.length - 1].offset + 1
              const delivered = batch.filter(() => !broker.random.chance(broker.loss))
              if (delivered.length > 0) return respond(delivered)
            }
            wake = poll
            topic.waiters.add(poll)
          }
          poll()
        }),
      close: () => {
        closed = true
        if (wake !== undefined && topic.waiters.delete(wake)) wake()
      },
    }
  }

  #delay(): number {
    return this.#broker.random.between(...this.#broker.latencyMicros)
  }
}
