/** The interface of a broker driver, and the part of `Broker` that all drivers share. */
import { readFile } from 'node:fs/promises'
import { DbError } from '../../../base/index.ts'
import type { Broker, Topic } from '../../broker.ts'
import type { BrokerHost } from './broker-url.ts'
import type { CallScope, Classifier } from './call-scope.ts'
import { ReadAhead } from './read-ahead.ts'

/** Larger messages would break the memory bound of subscriptions. */
export const messageBytesCeiling = 1 << 20
const maxBatchMessages = 1000
/** An upper bound on any broker's framing of one message in a batch. */
const framingBytes = 32

export interface TlsFiles {
  readonly ca?: string
  readonly cert?: string
  readonly key?: string
}

/** A driver throws its library's errors, and releases its sockets when the scope ends. */
export interface Driver {
  readonly classify: Classifier
  connect(scope: CallScope, host: BrokerHost, tls: TlsFiles | undefined): Promise<OpenTopic>
}

export type OpenTopic = (name: string, retentionMs: number) => Promise<DriverTopic>

export interface DriverTopic {
  /** The broker's limit. A batch stays within it too, framing included, unless it is one message. */
  readonly maxMessageBytes: number
  append(batch: readonly Buffer[]): Promise<void>
  /** Resolves once the start position is fixed, and fills the buffer until the subscription's scope ends. */
  read(after: number | 'first' | 'next', buffer: ReadAhead, scope: CallScope): Promise<void>
}

/** The index of the host that a connector tries first. */
export interface HostRotation {
  next: number
}

/**
 * Connects to the first host that accepts the connection, starting after the one that was used last. A host may accept
 * connections and yet not serve the topic, as a RabbitMQ node without a replica of the stream does.
 */
export async function openBroker(driver: Driver, root: CallScope, rotation: HostRotation): Promise<Broker> {
  const { hosts, group, tls: paths } = root.url
  const read = async (path: string | undefined) => (path === undefined ? undefined : readFile(path, 'utf8'))
  const tls = await root.run(
    async () => paths && { ca: await read(paths.ca), cert: await read(paths.cert), key: await read(paths.key) },
  )
  for (let at = 0, first = rotation.next; ; at++) {
    const index = (first + at) % hosts.length
    const scope = root.child()
    try {
      const open = await scope.run(() => driver.connect(scope, hosts[index], tls))
      rotation.next = index + 1
      return {
        topic: (name, retentionMs) =>
          scope.run(async () => topicOf(await open(`${group}-${name}`, retentionMs), scope)),
        close: async () => void scope.end('the connection is closed'),
      }
    } catch (error) {
      if (at === hosts.length - 1 || (error as DbError).code !== 'connection_failure') throw error
    }
  }
}

/** Returns the first offset to read from a log that holds the offsets from `first` up to, but excluding, `next`. */
export function startOffset(after: number | 'first' | 'next', first: number, next: number): number {
  if (after === 'next') return next
  return after === 'first' || after < first || after >= next ? first : after + 1
}

function topicOf(topic: DriverTopic, scope: CallScope): Topic {
  const maxMessageBytes = Math.min(topic.maxMessageBytes, messageBytesCeiling)
  let previous = Promise.resolve()
  return {
    maxMessageBytes,
    async publish(messages) {
      const batches = splitIntoBatches(messages, maxMessageBytes)
      // Concurrent calls append in call order. After a failure the scope has ended, so later calls fail too.
      previous = previous.then(() =>
        scope.run(async () => {
          for (const batch of batches) await topic.append(batch)
        }),
      )
      await previous
    },
    async subscribe(after) {
      const child = scope.child()
      const buffer = new ReadAhead(child)
      await child.run(() => topic.read(after, buffer, child))
      return buffer
    },
  }
}

function splitIntoBatches(messages: readonly Uint8Array[], maxBytes: number): Buffer[][] {
  const batches: Buffer[][] = []
  let size = Number.POSITIVE_INFINITY
  for (const { buffer, byteOffset, length } of messages) {
    if (length > maxBytes)
      throw new DbError('program_limit_exceeded', `a message of ${length} bytes exceeds ${maxBytes} bytes`)
    if (size + length + framingBytes > maxBytes || batches[batches.length - 1].length === maxBatchMessages) {
      batches.push([])
      size = 0
    }
    batches[batches.length - 1].push(Buffer.from(buffer, byteOffset, length))
    size += length + framingBytes
  }
  return batches
}
