/**
 * RabbitMQ streams over AMQP 0-9-1. Publishers and consumers use separate connections, because a resource alarm blocks a
 * publishing connection, acknowledgements included.
 */
import { type Channel, type ChannelModel, type ConfirmChannel, type ConsumeMessage, connect } from 'amqplib'
import { repeat } from '../../timers.ts'
import { realTimers } from '../real-timers.ts'
import type { BrokerHost } from './broker-url.ts'
import type { CallScope } from './call-scope.ts'
import { type Driver, type DriverTopic, messageBytesCeiling, type TlsFiles } from './driver.ts'
import type { ReadAhead } from './read-ahead.ts'

/** Unacknowledged messages per subscription. AMQP has no limit in bytes. */
const prefetch = 16
/** The type of the empty messages that locate the end of a stream. Subscriptions skip them. */
const markerType = 'lattice.marker'
const notFound = 404
const preconditionFailed = 406

const replyCode = (error: unknown) => (error as { code?: unknown }).code
const offsetOf = ({ properties }: ConsumeMessage) => Number(properties.headers?.['x-stream-offset'])

export const driver: Driver = {
  classify({ message }) {
    if (/Handshake terminated by server: 403/.test(message)) return 'invalid_password'
    return /ACCESS.REFUSED|NOT.ALLOWED|Expected ConnectionOpenOk/.test(message) ? 'insufficient_privilege' : undefined
  },
  async connect(scope, host, tls) {
    const consuming = await dial(scope, host, tls)
    const publisher = new Publisher(await dial(scope, host, tls), scope)
    let limit: Promise<number> | undefined
    return async (name, retentionMs): Promise<DriverTopic> => {
      await declare(consuming, name, retentionMs, scope)
      limit ??= publisher.probeLimit()
      const maxMessageBytes = await limit
      const channel = await publisher.openChannel()
      const mark = () => publisher.send(channel, name, [Buffer.alloc(0)], markerType)
      return {
        maxMessageBytes,
        append: (batch) => publisher.send(channel, name, batch),
        async read(after, buffer, reading) {
          if (typeof after !== 'number') return read(consuming, name, after, buffer, reading)
          const end = await findEnd(consuming, name, mark, reading)
          return read(consuming, name, after < end ? after + 1 : 'first', buffer, reading)
        },
      }
    }
  },
}

async function dial(scope: CallScope, { host, port }: BrokerHost, tls: TlsFiles | undefined): Promise<ChannelModel> {
  const { user: username, password, path, timeoutMs } = scope.url
  const abort = new AbortController()
  scope.onEnd(() => abort.abort())
  const target = {
    protocol: tls ? 'amqps' : 'amqp',
    hostname: host,
    port,
    username,
    password,
    vhost: encodeURIComponent(path || '/'),
    // The client gives up after two silent intervals.
    heartbeat: Math.ceil(timeoutMs / 2000),
  }
  const socketOptions = { ...tls, noDelay: true, signal: abort.signal }
  return scope.call(async () => {
    const connection = await connect(target, socketOptions)
    connection.on('error', (error) => scope.end(error))
    connection.on('close', (error) => scope.end(error ?? 'the broker closed the connection'))
    return connection
  })
}

/** Runs calls on a channel of their own, since an error closes the channel. */
async function withChannel<C extends Channel, T>(opening: Promise<C>, use: (channel: C) => Promise<T>): Promise<T> {
  const channel = await opening
  let failure: Error | undefined
  channel.on('error', (error) => {
    failure = error
  })
  try {
    return await use(channel)
  } catch (error) {
    throw failure ?? error
  } finally {
    await channel.close().catch(() => {})
  }
}

async function declare(connection: ChannelModel, name: string, retentionMs: number, scope: CallScope): Promise<void> {
  const { replicas, retentionBytes } = scope.url
  const attempt = (use: (channel: Channel) => Promise<unknown>, tolerated: number) =>
    scope
      .call(() => withChannel(connection.createChannel(), use))
      .catch((error) => {
        if (replyCode(error) !== tolerated) throw error
      })
  if (await attempt((channel) => channel.checkQueue(name), notFound)) return
  const settings = {
    'x-queue-type': 'stream',
    'x-max-age': `${Math.ceil(retentionMs / 1000)}s`,
    // Retention removes whole segments, which default to 500 MB.
    'x-stream-max-segment-size-bytes': 32 << 20,
    ...(retentionBytes && { 'x-max-length-bytes': retentionBytes }),
    ...(replicas && { 'x-initial-cluster-size': replicas }),
  }
  // Another peer may have declared it with other settings since the check.
  await attempt((channel) => channel.assertQueue(name, { durable: true, arguments: settings }), preconditionFailed)
}

class Publisher {
  readonly #connection: ChannelModel
  readonly #scope: CallScope
  #blocked = false

  constructor(connection: ChannelModel, scope: CallScope) {
    this.#connection = connection
    this.#scope = scope
    connection.on('blocked', () => (this.#blocked = true))
    connection.on('unblocked', () => (this.#blocked = false))
  }

  /** The broker does not announce max_message_size, but names it when it rejects this unroutable message. */
  async probeLimit(): Promise<number> {
    const probe = (channel: ConfirmChannel) => {
      channel.sendToQueue('lattice.unroutable', Buffer.alloc(messageBytesCeiling))
      return channel.waitForConfirms()
    }
    try {
      await this.#confirmed(() => withChannel(this.#connection.createConfirmChannel(), probe))
      return messageBytesCeiling
    } catch (error) {
      const limit = /larger than (?:configured )?max size (\d+)/.exec((error as Error).message)
      if (limit === null) throw error
      return Number(limit[1])
    }
  }

  async openChannel(): Promise<ConfirmChannel> {
    const channel = await this.#confirmed(() => this.#connection.createConfirmChannel())
    channel.on('error', (error) => this.#scope.end(error))
    // The broker confirms an unroutable message too, but returns it first.
    channel.on('return', ({ fields }) => this.#scope.end(`stream ${fields.routingKey} was deleted`))
    return channel
  }

  send(channel: ConfirmChannel, name: string, batch: readonly Buffer[], type?: string): Promise<void> {
    return this.#confirmed(async () => {
      for (const bytes of batch) channel.sendToQueue(name, bytes, { persistent: true, mandatory: true, type })
      await channel.waitForConfirms()
    })
  }

  /** The timeout is suspended under a resource alarm, when heartbeats still detect a dead broker. */
  async #confirmed<T>(start: () => Promise<T>): Promise<T> {
    const { timeoutMs } = this.#scope.url
    const timer = repeat(
      realTimers,
      timeoutMs,
      () => this.#blocked || this.#scope.end(`no response within ${timeoutMs / 1000} s`),
    )
    try {
      return await this.#scope.wait(start)
    } finally {
      timer.cancel()
    }
  }
}

async function consume(
  connection: ChannelModel,
  name: string,
  from: number | 'first' | 'next',
  scope: CallScope,
  receive: (message: ConsumeMessage) => void,
): Promise<Channel> {
  return scope.call(async () => {
    const channel = await connection.createChannel()
    channel.on('error', (error) => scope.end(error))
    scope.onEnd(() => void channel.close().catch(() => {}))
    await channel.prefetch(prefetch)
    const offset = typeof from === 'number' ? { '!': 'int64', value: from } : from
    await channel.consume(name, (message) => (message ? receive(message) : scope.end(`stream ${name} was deleted`)), {
      arguments: { 'x-stream-offset': offset },
    })
    return channel
  })
}

/**
 * Returns the offset of the next message. AMQP cannot query it, and a consumer that starts beyond it would silently skip
 * messages, so this appends a marker and reads the first new offset.
 */
async function findEnd(connection: ChannelModel, name: string, mark: () => Promise<void>, parent: CallScope) {
  const scope = parent.child()
  const end = Promise.withResolvers<number>()
  await consume(connection, name, 'next', scope, (message) => end.resolve(offsetOf(message)))
  await mark()
  const offset = await scope.call(() => end.promise)
  scope.end('the end is known')
  return offset
}

async function read(
  connection: ChannelModel,
  name: string,
  from: number | 'first' | 'next',
  buffer: ReadAhead,
  scope: CallScope,
): Promise<void> {
  let unacknowledged: ConsumeMessage | undefined
  let wake: (() => void) | undefined
  const channel = await consume(connection, name, from, scope, (message) => {
    if (message.properties.type !== markerType) buffer.push(offsetOf(message), message.content)
    unacknowledged = message
    wake?.()
  })
  // An acknowledgement only grants credit: it removes nothing from a stream.
  buffer.fill(async () => {
    if (unacknowledged === undefined) return scope.wait(() => new Promise<void>((resolve) => (wake = resolve)))
    channel.ack(unacknowledged, true)
    unacknowledged = undefined
  })
}
