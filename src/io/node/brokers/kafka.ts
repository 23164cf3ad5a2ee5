/**
 * Kafka 3.0 and later: partition 0 of a topic is the log. The driver uses the client's protocol requests instead of its
 * consumer, so that it joins no consumer group and the caller's retry is the only one.
 */
import {
  apiVersionsV3,
  ConfigResourceTypes,
  Connection,
  createTopicsV7,
  describeConfigsV4,
  fetchV12,
  listOffsetsV7,
  metadataV9,
  produceV7,
  produceV8,
  produceV9,
  produceV10,
  produceV11,
  type SASLOptions,
} from '@platformatic/kafka'
import { sendingMs } from '../../transfer.ts'
import { monotonicMs, realSleep } from '../real-timers.ts'
import type { BrokerHost } from './broker-url.ts'
import { type CallScope, nestedErrors } from './call-scope.ts'
import { type Driver, type DriverTopic, startOffset, type TlsFiles } from './driver.ts'
import { type ReadAhead, readAheadBytes } from './read-ahead.ts'

/** The header of a record batch and of its only record, rounded up. */
const batchOverheadBytes = 128
/** A fetch returns as soon as there is a record, so this only paces idle subscriptions. */
const fetchWaitMs = 1000
const allReplicas = -1
const controlBatchFlag = 0x20
const earliest = -2n
const latest = -1n
/** A new topic reports these until its leader is ready. */
const notReady = [
  'UNKNOWN_TOPIC_OR_PARTITION',
  'LEADER_NOT_AVAILABLE',
  'NOT_LEADER_OR_FOLLOWER',
  'OFFSET_NOT_AVAILABLE',
]

const errorId = (error: Error) => (error as { apiId?: string }).apiId ?? ''
const isAnyOf = (error: unknown, ...ids: string[]) => nestedErrors(error).some((one) => ids.includes(errorId(one)))

export const driver: Driver = {
  classify(error) {
    if ((error as NodeJS.ErrnoException).code === 'PLT_KFK_AUTHENTICATION') return 'invalid_password'
    return errorId(error).endsWith('AUTHORIZATION_FAILED') ? 'insufficient_privilege' : undefined
  },
  async connect(scope, host, tls) {
    const admin = await dial(scope, host, tls)
    await scope.call(() => metadataV9.api.async(admin, [], false))
    return (name, retentionMs) => openTopic(admin, name, retentionMs, scope, tls)
  },
}

async function dial(scope: CallScope, { host, port }: BrokerHost, tls: TlsFiles | undefined): Promise<Connection> {
  const { user: username, password, sasl = 'plain', timeoutMs } = scope.url
  const mechanism = sasl.toUpperCase() as SASLOptions['mechanism']
  const connection = new Connection('latticedb', {
    tls,
    sasl: username ? { mechanism, username, password } : undefined,
    connectTimeout: timeoutMs,
    // The scope ends a request that makes no progress.
    requestTimeout: timeoutMs + sendingMs(2 * readAheadBytes),
  })
  // Pending requests receive the error too, and later ones fail on the closed connection.
  connection.on('error', () => {})
  const connecting = scope.call(async () => connection.connect(host, port))
  scope.onEnd(() => {
    connection.socket?.destroy(new Error('the connection is closed'))
    connection.close(() => {})
  })
  await connecting
  return connection
}

async function openTopic(
  admin: Connection,
  name: string,
  retentionMs: number,
  scope: CallScope,
  tls: TlsFiles | undefined,
): Promise<DriverTopic> {
  const deadline = monotonicMs() + scope.url.timeoutMs
  for (let created = false; ;) {
    const attempt = scope.child()
    try {
      const leader = await findLeader(admin, name, scope)
      const producer = await dial(attempt, leader, tls)
      const produce = await negotiateProduce(producer, scope)
      await listOffset(producer, name, latest, scope)
      return {
        maxMessageBytes: (await batchLimit(producer, name, scope)) - batchOverheadBytes,
        async append(batch) {
          const records = batch.map((value) => ({ topic: name, partition: 0, value }))
          await scope.call(() => produce.async(producer, allReplicas, scope.url.timeoutMs, records, {}))
        },
        read: async (after, buffer, reading) => read(await dial(reading, leader, tls), name, after, buffer, reading),
      }
    } catch (error) {
      attempt.end(error)
      if (!isAnyOf(error, ...notReady) || monotonicMs() > deadline) throw error
      if (created) await realSleep(25)
      else await createTopic(admin, name, retentionMs, scope)
      created = true
    }
  }
}

/** Returns the newest version of Produce that both sides know. */
async function negotiateProduce(connection: Connection, scope: CallScope): Promise<typeof produceV9.api> {
  const { apiKeys } = await scope.call(() => apiVersionsV3.api.async(connection, 'latticedb', '1'))
  const { minVersion = 0, maxVersion = -1 } = apiKeys.find(({ apiKey }) => apiKey === produceV9.api.key) ?? {}
  const known = [produceV11, produceV10, produceV9, produceV8, produceV7].map(({ api }) => api)
  const api = known.find(({ version }) => version >= minVersion && version <= maxVersion)
  if (api !== undefined) return api as typeof produceV9.api
  throw new Error(`the broker supports Produce versions ${minVersion} to ${maxVersion}, and the client 7 to 11`)
}

async function findLeader(admin: Connection, name: string, scope: CallScope): Promise<BrokerHost> {
  const { brokers, topics } = await scope.call(() => metadataV9.api.async(admin, [name], false))
  const partition = topics[0].partitions.find(({ partitionIndex }) => partitionIndex === 0)
  const leader = brokers.find(({ nodeId }) => nodeId === partition?.leaderId)
  if (leader !== undefined) return leader
  throw Object.assign(new Error(`topic ${name} has no leader`), { apiId: 'LEADER_NOT_AVAILABLE' })
}

async function createTopic(admin: Connection, name: string, retentionMs: number, scope: CallScope): Promise<void> {
  const { replicas = -1, retentionBytes = -1, timeoutMs } = scope.url
  const configs = Object.entries({
    'cleanup.policy': 'delete',
    'retention.ms': Math.ceil(retentionMs),
    'retention.bytes': retentionBytes,
    // Retention must not depend on the publishers' clocks.
    'message.timestamp.type': 'LogAppendTime',
    ...(replicas > 0 && { 'min.insync.replicas': Math.floor(replicas / 2) + 1 }),
  }).map(([key, value]) => ({ name: key, value: String(value) }))
  const topic = { name, numPartitions: 1, replicationFactor: replicas, assignments: [], configs }
  try {
    await scope.call(() => createTopicsV7.api.async(admin, [topic], timeoutMs, false))
  } catch (error) {
    if (!isAnyOf(error, 'TOPIC_ALREADY_EXISTS')) throw error
  }
}

async function batchLimit(connection: Connection, name: string, scope: CallScope): Promise<number> {
  const resource = {
    resourceType: ConfigResourceTypes.TOPIC,
    resourceName: name,
    configurationKeys: ['max.message.bytes'],
  }
  const { results } = await scope.call(() => describeConfigsV4.api.async(connection, [resource], false, false))
  return Number(results[0].configs[0].value)
}

async function listOffset(leader: Connection, name: string, timestamp: bigint, scope: CallScope): Promise<number> {
  const partitions = [{ partitionIndex: 0, currentLeaderEpoch: -1, timestamp }]
  const { topics } = await scope.call(() => listOffsetsV7.api.async(leader, -1, 0, [{ name, partitions }]))
  return Number(topics[0].partitions[0].offset)
}

async function read(
  leader: Connection,
  name: string,
  after: number | 'first' | 'next',
  buffer: ReadAhead,
  scope: CallScope,
): Promise<void> {
  leader.socket?.on('data', () => scope.progress())
  const firstOffset = () => listOffset(leader, name, earliest, scope)
  let from = startOffset(after, await firstOffset(), await listOffset(leader, name, latest, scope))
  const fetch = async () => {
    const position = { partition: 0, currentLeaderEpoch: -1, fetchOffset: BigInt(from), lastFetchedEpoch: -1 }
    const topics = [{ topicId: name, partitions: [{ ...position, partitionMaxBytes: readAheadBytes }] }]
    const { responses } = await scope.call(
      () => fetchV12.api.async(leader, fetchWaitMs, 1, readAheadBytes, 0, 0, -1, topics, [], ''),
      scope.url.timeoutMs + fetchWaitMs,
    )
    for (const batch of responses[0]?.partitions[0].records ?? []) {
      const base = Number(batch.firstOffset)
      if ((batch.attributes & controlBatchFlag) === 0)
        for (const { offsetDelta, value } of batch.records)
          if (base + offsetDelta >= from) buffer.push(base + offsetDelta, value ?? new Uint8Array(0))
      from = base + batch.lastOffsetDelta + 1
    }
  }
  buffer.fill(() =>
    fetch().catch(async (error) => {
      // Retention overtook the subscription. A log that became shorter ends it instead.
      const first = isAnyOf(error, 'OFFSET_OUT_OF_RANGE') ? await firstOffset() : from
      if (first <= from) throw error
      from = first
    }),
  )
}
