/** NATS JetStream 2.9 and later: a file-backed stream with one subject, read by ephemeral pull consumers. */
import { readFile } from 'node:fs/promises'
import {
  AckPolicy,
  DeliverPolicy,
  JetStreamApiError,
  type JetStreamManager,
  jetstreamManager,
  StorageType,
  type StreamInfo,
} from '@nats-io/jetstream'
import {
  AuthorizationError,
  connect,
  createInbox,
  credsAuthenticator,
  type Msg,
  type NatsConnection,
  nanos,
  PermissionViolationError,
} from '@nats-io/transport-node'
import { sleep } from '../../timers.ts'
import { BatchSize } from '../../transfer.ts'
import { monotonicMs, realTimers } from '../real-timers.ts'
import { formatHost } from './broker-url.ts'
import type { CallScope } from './call-scope.ts'
import { type Driver, type DriverTopic, startOffset } from './driver.ts'
import { type ReadAhead, readAheadBytes } from './read-ahead.ts'

const streamNotFound = 10_059
const streamNameInUse = 10_058
/** max_payload covers headers too. */
const headerBytes = 256
/** The server's limit on nanosecond durations is about 292 years. */
const maxAgeMs = 100 * 365 * 86_400_000
const pullMessages = 4096
/** Messages are delivered as they arrive, so this only paces idle subscriptions. */
const pullWaitMs = 1000
/** The server removes a consumer that has not pulled for this long, such as that of a crashed peer. */
const inactiveMs = 30_000

const hasCode = (error: unknown, code: number) => error instanceof JetStreamApiError && error.code === code

export const driver: Driver = {
  classify(error) {
    if (error instanceof AuthorizationError) return 'invalid_password'
    return error instanceof PermissionViolationError ? 'insufficient_privilege' : undefined
  },
  async connect(scope, host, tls) {
    const { user, password: pass, token, creds, timeoutMs: timeout } = scope.url
    const authenticator = creds === undefined ? undefined : credsAuthenticator(await readFile(creds))
    const options = { servers: formatHost(host), name: 'latticedb', user, pass, token, authenticator, tls, timeout }
    const connection = await scope.call(async () => {
      const opened = await connect({ ...options, reconnect: false, ignoreClusterUpdates: true })
      scope.onEnd(() => void disconnect(opened))
      void opened.closed().then((error) => scope.end(error ?? 'the broker closed the connection'))
      return opened
    })
    const manager = await scope.call(() => managerOf(connection, timeout))
    const client = manager.jetstream()
    return async (name, retentionMs): Promise<DriverTopic> => {
      const { max_msg_size: streamLimit } = (await declare(manager, name, retentionMs, scope)).config
      const serverLimit = connection.info!.max_payload
      return {
        maxMessageBytes: Math.min(serverLimit, streamLimit > 0 ? streamLimit : serverLimit) - headerBytes,
        async append(batch) {
          await scope.call(() => Promise.all(batch.map((bytes) => client.publish(name, bytes, { timeout }))))
        },
        async read(after, buffer, reading) {
          const { state } = await reading.call(() => manager.streams.info(name))
          const from = startOffset(after, Math.max(1, state.first_seq), state.last_seq + 1)
          await new PullConsumer(connection, manager, name, buffer, reading).start(from)
        },
      }
    }
  },
}

/** The two packages may resolve different minor versions of their shared core, whose types differ. */
export function managerOf(connection: NatsConnection, timeout = 5000): Promise<JetStreamManager> {
  return jetstreamManager(connection as unknown as Parameters<typeof jetstreamManager>[0], { timeout })
}

/** Sends the pending consumer deletions. `close` would wait forever for an unresponsive server; `reconnect` drops it. */
async function disconnect(connection: NatsConnection): Promise<void> {
  try {
    const flushed = await Promise.race([connection.flush().then(() => true), sleep(realTimers, 1000, { unref: true })])
    await (flushed ? connection.close() : connection.reconnect())
  } catch {
    // The connection is already closed.
  }
}

async function declare(manager: JetStreamManager, name: string, retentionMs: number, scope: CallScope) {
  const info = (): Promise<StreamInfo> => scope.call(() => manager.streams.info(name))
  try {
    return await info()
  } catch (error) {
    if (!hasCode(error, streamNotFound)) throw error
  }
  const config = {
    name,
    subjects: [name],
    storage: StorageType.File,
    max_age: nanos(Math.min(Math.ceil(retentionMs), maxAgeMs)),
    max_bytes: scope.url.retentionBytes ?? -1,
    num_replicas: scope.url.replicas ?? 1,
  }
  try {
    return await scope.call(() => manager.streams.add(config))
  } catch (error) {
    if (!hasCode(error, streamNameInUse)) throw error
    return info()
  }
}

/** Issues pull requests itself: the client's iterators buffer without regard to the subscriber, or retry silently. */
class PullConsumer {
  readonly #connection: NatsConnection
  readonly #manager: JetStreamManager
  readonly #stream: string
  readonly #buffer: ReadAhead
  readonly #scope: CallScope
  readonly #inbox = createInbox()
  #name: string | undefined
  #from = 0
  #lastPullMs = 0
  /** All topics share the connection, so a pull must not occupy it for long. */
  readonly #size = new BatchSize(readAheadBytes)
  /** Whether the next message alone exceeds the byte limit of a pull request, as a foreign one may. */
  #oversized = false
  /** The remainder of the pull request in flight. */
  #pull = { messages: 0, bytes: 0, finish: () => {} }

  constructor(
    connection: NatsConnection,
    manager: JetStreamManager,
    stream: string,
    buffer: ReadAhead,
    scope: CallScope,
  ) {
    this.#connection = connection
    this.#manager = manager
    this.#stream = stream
    this.#buffer = buffer
    this.#scope = scope
  }

  async start(from: number): Promise<void> {
    this.#from = from
    const inbox = this.#connection.subscribe(this.#inbox, {
      callback: (error, message) => void (error ? this.#scope.end(error) : this.#receive(message)),
    })
    this.#scope.onEnd(() => {
      inbox.unsubscribe()
      this.#delete()
    })
    await this.#create()
    this.#buffer.fill(() => this.#fetch())
  }

  async #create(): Promise<void> {
    const config = {
      ack_policy: AckPolicy.None,
      deliver_policy: DeliverPolicy.StartSequence,
      opt_start_seq: this.#from,
      inactive_threshold: nanos(inactiveMs),
      mem_storage: true,
      num_replicas: 1,
    }
    this.#name = (await this.#scope.call(() => this.#manager.consumers.add(this.#stream, config))).name
    this.#lastPullMs = monotonicMs()
  }

  #delete(): void {
    // If this fails, the consumer expires.
    if (this.#name !== undefined) this.#manager.consumers.delete(this.#stream, this.#name).catch(() => {})
  }

  async #fetch(): Promise<void> {
    if (monotonicMs() - this.#lastPullMs > inactiveMs / 2) {
      this.#delete()
      await this.#create()
    }
    this.#lastPullMs = monotonicMs()
    const { bytes } = this.#size
    const limits = this.#oversized ? { batch: 1 } : { batch: pullMessages, max_bytes: bytes }
    const request = JSON.stringify({ ...limits, expires: nanos(pullWaitMs) })
    this.#oversized = false
    const pull = () =>
      new Promise<void>((finish) => {
        this.#pull = { messages: limits.batch, bytes, finish }
        const subject = `$JS.API.CONSUMER.MSG.NEXT.${this.#stream}.${this.#name}`
        this.#connection.publish(subject, request, { reply: this.#inbox })
      })
    await this.#scope.call(pull, this.#scope.url.timeoutMs + pullWaitMs)
    this.#size.note(bytes - this.#pull.bytes, monotonicMs() - this.#lastPullMs)
  }

  #receive({ subject, reply = '', headers, data }: Msg): void {
    const pull = this.#pull
    this.#scope.progress()
    if (subject === this.#inbox) {
      const { code = 0, description = '' } = headers ?? {}
      this.#oversized = /MaxBytes/i.test(description) && pull.messages === pullMessages
      if (code === 404 || code === 408 || /MaxBytes|Batch Completed/i.test(description)) pull.finish()
      else this.#scope.end(`the consumer of stream ${this.#stream} failed: ${code} ${description}`)
      return
    }
    // $JS.ACK.[domain.account.]stream.consumer.deliveries.sequence.…
    const tokens = reply.split('.')
    const sequence = Number(tokens[tokens.length === 9 ? 5 : 7])
    if (sequence >= this.#from) {
      this.#buffer.push(sequence, data)
      this.#from = sequence + 1
    }
    // The server sends no status for a request that it filled exactly.
    pull.bytes -= subject.length + reply.length + data.length
    if (--pull.messages === 0 || pull.bytes <= 0) pull.finish()
  }
}
