/** The rows of quorum tables as entries: the row's key, the time of its newest write, and its record. */
import { DbError, knobs, storageIds, type Timestamp } from '../../base/index.ts'
import {
  afterRanges,
  decodeRecord,
  type Entry,
  encodeRecord,
  firstUnmet,
  insertsOf,
  isPartitionKey,
  newestOf,
  partitionKeyOf,
  type Ring,
  replicasOf,
  requestChanges,
  requirementsOf,
  rowSpace,
  tableOf,
  tableSpan,
  unmetLevel,
} from '../../replication/quorum/index.ts'
import { storageEnd } from '../../transaction/index.ts'
import { type Batch, BatchBuilder, EntryReader } from './entries.ts'
import type { NodeStores, Positions, QuorumTables } from './source.ts'

const positionOf = (node: number): string => `quorum ${node}`
/** The wall time of the last read that reached a quorum of every range. */
const lastCompleteRead = 'quorum time'
/** A replica that reports a write this late may have missed later ones too. */
const lateMicros = 1_000_000

async function loadRings({ store, quorum }: NodeStores): Promise<Ring[]> {
  const counts: number[] = []
  const span = { start: storageEnd(storageIds.rings - 1), end: storageEnd(storageIds.rings) }
  if (quorum !== undefined) await store.scan(span, (key) => counts.push(key[4]))
  // A fork has no count in its key, and comes with its parent.
  for (const replicas of counts) if (replicas > 0) await quorum!.loadRing(replicas)
  return counts.length === 0 ? [] : quorum!.node.rings
}

function liveNodes({ node }: QuorumTables, rings: readonly Ring[]): number[] {
  const ids = new Set(rings.flatMap(({ state }) => state.nodes.map(({ id }) => id)))
  const live = [...ids].filter((id) => node.peers.isUp(id))
  // A node that has just started has no heartbeats from its peers yet, and would miss acknowledged writes.
  if (live.length * 2 >= ids.size) return live
  const down = [...ids].filter((id) => !live.includes(id)).join(', ')
  const message = `only ${live.length} of ${ids.size} nodes with quorum tables are reachable (unreachable nodes: ${down})`
  throw new DbError('connection_failure', message)
}

/** Returns the error of a read at QUORUM, if some range has too few live replicas. */
function missingQuorum({ node }: QuorumTables, rings: readonly Ring[], live: readonly number[]): DbError | undefined {
  const isLive = (id: number) => live.includes(id)
  for (const ring of rings) {
    const unmet = firstUnmet(requirementsOf(ring, ring.placements, 'quorum', node.peers.self), isLive)
    if (unmet !== undefined) return unmetLevel('quorum', unmet, isLive, 'read')
  }
  return undefined
}

/** Returns the time after which replicas that were out of reach may hold unread tombstones, or Infinity. */
export function quorumReadUntil(positions: Positions): Timestamp {
  return positions[lastCompleteRead] ?? Number.POSITIVE_INFINITY
}

function addEntries({ store }: NodeStores, builder: BatchBuilder, entries: readonly Entry[]): void {
  // An open counter shard ends in the future.
  const now = store.wallMicros()
  for (const { key, record } of entries)
    if (record.length > 0) builder.add(key, Math.min(now, newestOf(decodeRecord(record))), record)
}

/**
 * Returns the ids of the rings that lack a quorum. A ring outlives its tables, so this throws
 * connection_failure only if a table uses one, and snapshot_too_old if one did at the backup's timestamp.
 */
async function skippedRings(
  stores: NodeStores,
  rings: readonly Ring[],
  live: readonly number[],
  at: Timestamp,
): Promise<number[]> {
  const unavailable = rings.filter((ring) => missingQuorum(stores.quorum!, [ring], live) !== undefined)
  if (unavailable.length === 0) return []
  // A table stays on a shared ring until its fork exists.
  const mayUse = (ids: ReadonlySet<number>, id: number): boolean =>
    ids.has(id) || [...ids].some((other) => !rings.some(({ replicas }) => replicas === other))
  const used = await stores.quorumReplicaCounts(await stores.store.feed.now())
  const error = missingQuorum(
    stores.quorum!,
    unavailable.filter(({ state }) => mayUse(used, state.replicas)),
    live,
  )
  if (error !== undefined) throw error
  const skipped = unavailable.map(({ state }) => state.replicas)
  const usedThen = await stores.quorumReplicaCounts(at)
  if (skipped.some((replicas) => mayUse(usedThen, replicas)))
    throw new DbError('snapshot_too_old', 'a quorum table was dropped while its replicas were down')
  return skipped
}

/**
 * Reads all rows and tombstones at QUORUM, in key order. Throws connection_failure if a table has too few live replicas.
 * @param at the timestamp of the backup's catalog
 */
export async function* readQuorumTables(
  stores: NodeStores,
  at: Timestamp,
  positions: Positions,
  pace: () => Promise<void>,
): AsyncGenerator<Batch> {
  const rings = await loadRings(stores)
  if (rings.length === 0) return
  const { peers, reads } = stores.quorum!.node
  const live = liveNodes(stores.quorum!, rings)
  positions[lastCompleteRead] = stores.store.wallMicros()
  const tables = new Map<number, number>()
  for (const node of live) {
    const page = await requestChanges(peers, node, Number.MAX_SAFE_INTEGER)
    positions[positionOf(node)] = page.index
    for (const { id, replicas } of page.tables) tables.set(id, replicas)
  }
  // A table that is created after this check has all its rows after the positions.
  const skipped = await skippedRings(stores, rings, live, at)
  const builder = new BatchBuilder('quorum', stores.batchBytes)
  for (const [id, replicas] of [...tables].sort((a, b) => a[1] - b[1] || a[0] - b[0])) {
    if (skipped.includes(rings.some((ring) => ring.replicas === id) ? id : replicas)) continue
    await stores.quorum!.loadRing(replicas)
    let rest: { start: Uint8Array; end: Uint8Array } | undefined = tableSpan(rowSpace, replicas, id)
    let partition: Uint8Array | undefined
    while (rest !== undefined) {
      const page = await reads.scan({ ...rest, partition, reverse: false, limit: knobs.backupQuorumPageRows }, 'quorum')
      // The previous page may have come from replicas that had already purged these range tombstones.
      const { parts: ranges } = decodeRecord(page.partition)
      const applied = ({ key, record }: Entry): Entry => ({
        key,
        record: encodeRecord(afterRanges(ranges, key, decodeRecord(record))),
      })
      addEntries(stores, builder, ranges.length === 0 ? page.entries : page.entries.map(applied))
      if (builder.isFull) yield* builder.take()
      rest = page.rest
      partition = rest && partitionKeyOf(page.entries.at(-1)!.key)
      await pace()
    }
  }
  yield* builder.take()
}

/**
 * Replaces late records by a read at QUORUM. A replica that returns may report a row whose tombstone was read long ago,
 * and is purged before the next backup. A restore from that backup would bring the row back.
 */
async function reconcileLate({ store, quorum }: NodeStores, entries: readonly Entry[]): Promise<Entry[]> {
  const lateBefore = store.wallMicros() - lateMicros
  const isLate = ({ record }: Entry): boolean =>
    insertsOf(decodeRecord(record)).some(({ timestamp }) => timestamp < lateBefore)
  const { late = [], fresh = [] } = Object.groupBy(entries, (entry) => (isLate(entry) ? 'late' : 'fresh'))
  for (const group of Map.groupBy(late, ({ key }) => tableOf(key)).values()) {
    for (let at = 0; at < group.length;) {
      const rows = group.slice(at, at + knobs.backupQuorumPageRows)
      // A partition's record precedes its rows, because range tombstones are purged last.
      const keys = rows.flatMap(({ key }) => [partitionKeyOf(key), key].filter((k) => k !== undefined))
      const records = await quorum!.node.reads.get(keys, 'quorum')
      for (const [i, record] of records.entries()) {
        fresh.push({ key: keys[i], record })
        if (!isPartitionKey(keys[i])) at++
      }
    }
  }
  return fresh
}

/** Reads the changed rows of each live replica. A replica that is down keeps its position and is read when it returns. */
export async function* readQuorumChanges(stores: NodeStores, positions: Positions): AsyncGenerator<Batch> {
  const rings = await loadRings(stores)
  if (rings.length === 0) return
  const { peers } = stores.quorum!.node
  const builder = new BatchBuilder('quorum', stores.batchBytes)
  const started = stores.store.wallMicros()
  const live = liveNodes(stores.quorum!, rings)
  const isComplete = missingQuorum(stores.quorum!, rings, live) === undefined
  for (const node of live) {
    const after = positions[positionOf(node)] ?? 0
    let page = await requestChanges(peers, node, after)
    const { index } = page
    for (; ; page = await requestChanges(peers, node, after, page.next)) {
      addEntries(stores, builder, isComplete ? await reconcileLate(stores, page.entries) : page.entries)
      if (builder.isFull) yield* builder.take()
      if (page.next === undefined) break
    }
    positions[positionOf(node)] = index
  }
  if (isComplete || positions[lastCompleteRead] === undefined) positions[lastCompleteRead] = started
  yield* builder.take()
}

/** Merges the entries at or below `until` into this node's replica. */
export async function applyQuorumEntries(quorum: QuorumTables, bytes: Uint8Array, until: number): Promise<void> {
  const entries: Entry[] = []
  for (const entry = new EntryReader(bytes); entry.next();)
    if (entry.timestamp <= until) entries.push({ key: entry.key, record: entry.value! })
  for (const replicas of new Set(entries.map(({ key }) => replicasOf(key)))) await quorum.loadRing(replicas)
  for (let from = 0; from < entries.length; from += knobs.backupQuorumPageRows)
    await quorum.node.replica.merge(undefined, 'repair', entries.slice(from, from + knobs.backupQuorumPageRows))
}
