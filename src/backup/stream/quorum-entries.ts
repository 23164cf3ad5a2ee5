/** The rows of quorum tables as entries: the row's key, the time of its newest write, and its record. */
import { DbError, storageIds } from '../../base/index.ts'
import {
  decodeRecord,
  type Entry,
  firstUnmet,
  newestOf,
  type Ring,
  replicasOf,
  requestChanges,
  requirementsOf,
  rowSpace,
  tableSpan,
  unmetLevel,
} from '../../replication/quorum/index.ts'
import { storageEnd } from '../../transaction/index.ts'
import { type Batch, BatchBuilder, EntryReader } from './entries.ts'
import type { NodeStores, Positions, QuorumTables } from './source.ts'

const pageRows = 1_000
const positionOf = (node: number): string => `quorum ${node}`

async function loadRings({ store, quorum }: NodeStores): Promise<Ring[]> {
  const counts: number[] = []
  const span = { start: storageEnd(storageIds.rings - 1), end: storageEnd(storageIds.rings) }
  if (quorum !== undefined) await store.scan(span, (key) => counts.push(key[4]))
  return Promise.all(counts.map((replicas) => quorum!.loadRing(replicas)))
}

function liveNodes({ node }: QuorumTables, rings: readonly Ring[]): number[] {
  const ids = new Set(rings.flatMap(({ state }) => state.nodes.map(({ id }) => id)))
  const live = [...ids].filter((id) => node.peers.isUp(id))
  // A node that has just started hears nobody yet, and would miss acknowledged writes.
  if (live.length * 2 < ids.size)
    throw new DbError('connection_failure', `only ${live.length} of ${ids.size} nodes with quorum tables are reachable`)
  return live
}

function addEntries({ store }: NodeStores, builder: BatchBuilder, entries: readonly Entry[]): void {
  // An open counter shard ends in the future.
  const now = store.wallMicros()
  for (const { key, record } of entries)
    if (record.length > 0) builder.add(key, Math.min(now, newestOf(decodeRecord(record))), record)
}

/** Reads all rows and tombstones at QUORUM. Throws connection_failure if a range has too few live replicas. */
export async function* readQuorumTables(
  stores: NodeStores,
  positions: Positions,
  pace: () => Promise<void>,
): AsyncGenerator<Batch> {
  const rings = await loadRings(stores)
  if (rings.length === 0) return
  const { peers, reads } = stores.quorum!.node
  const live = liveNodes(stores.quorum!, rings)
  for (const ring of rings) {
    const isLive = (node: number) => live.includes(node)
    const unmet = firstUnmet(requirementsOf(ring, ring.placements, 'quorum', peers.self), isLive)
    if (unmet !== undefined) throw unmetLevel('quorum', unmet, isLive, 'read')
  }
  const tables = new Map<number, number>()
  for (const node of live) {
    const page = await requestChanges(peers, node, Number.MAX_SAFE_INTEGER)
    positions[positionOf(node)] = page.index
    for (const { id, replicas } of page.tables) tables.set(id, replicas)
  }
  const builder = new BatchBuilder('quorum', stores.batchBytes)
  for (const [id, replicas] of tables) {
    await stores.quorum!.loadRing(replicas)
    let rest: { start: Uint8Array; end: Uint8Array } | undefined = tableSpan(rowSpace, replicas, id)
    while (rest !== undefined) {
      const page = await reads.scan({ ...rest, partition: undefined, reverse: false, limit: pageRows }, 'quorum')
      addEntries(stores, builder, page.entries)
      if (builder.isFull) yield* builder.take()
      rest = page.rest
      await pace()
    }
  }
  yield* builder.take()
}

/** Reads the changed rows of each live replica. A replica that is down keeps its position and is read when it returns. */
export async function* readQuorumChanges(stores: NodeStores, positions: Positions): AsyncGenerator<Batch> {
  const rings = await loadRings(stores)
  if (rings.length === 0) return
  const { peers } = stores.quorum!.node
  const builder = new BatchBuilder('quorum', stores.batchBytes)
  for (const node of liveNodes(stores.quorum!, rings)) {
    const after = positions[positionOf(node)] ?? 0
    let page = await requestChanges(peers, node, after)
    const { index } = page
    for (; ; page = await requestChanges(peers, node, after, page.next)) {
      addEntries(stores, builder, page.entries)
      if (builder.isFull) yield* builder.take()
      if (page.next === undefined) break
    }
    positions[positionOf(node)] = index
  }
  yield* builder.take()
}

/** Merges the entries at or below `until` into this node's replica. */
export async function applyQuorumEntries(quorum: QuorumTables, bytes: Uint8Array, until: number): Promise<void> {
  const entries: Entry[] = []
  for (const entry = new EntryReader(bytes); entry.next(); )
    if (entry.timestamp <= until) entries.push({ key: entry.key, record: entry.value! })
  for (const replicas of new Set(entries.map(({ key }) => replicasOf(key)))) await quorum.loadRing(replicas)
  for (let from = 0; from < entries.length; from += pageRows)
    await quorum.node.replica.merge(undefined, 'repair', entries.slice(from, from + pageRows))
}
