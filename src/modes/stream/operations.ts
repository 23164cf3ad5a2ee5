/** The operations that sessions ask of the replicator, from any node of the peer. Arguments and results are JSON. */
import { DbError, type Timestamp } from '../../base/index.ts'
import type { Consistency } from '../../replication/quorum/index.ts'
import {
  entryOf,
  join,
  type Link,
  liveMs,
  mergeStates,
  otherTables,
  type Peer,
  parseHeader,
  peerIdText,
  type Row,
  type RowState,
  StateReader,
  sameVersion,
  schemaMismatch,
  type Vector,
} from '../../replication/stream/index.ts'
import type { PeerStatus, StreamStatus, TableStatus } from '../../sql/ports/stream.ts'
import { hasChanges, positionOf, type RowRequest, type RowResponse, type SyncRequest } from './peer-requests.ts'
import type { Replicator } from './replicator.ts'
import { readRow } from './table-ranges.ts'
import { receivedState, rowsToMerge } from './version-fitting.ts'

export interface BarrierRequest {
  readonly level: Consistency
  readonly tables: readonly string[]
  readonly timeoutMs: number
}

/** The row according to this peer and the live ones together. */
export type PeerRow =
  | { readonly outcome: 'local' | 'absent' }
  /** The live versions to show, which a merge function may have to combine. */
  | { readonly outcome: 'remote'; readonly rows: readonly Row[] }

export const operations = {
  status,
  peersAmend,
  position,
  waitFor,
  readBarrier,
  writeBarrier,
  readFromPeers,
  awaitRecovery,
  check,
  remove,
  leave,
  rejoin,
}

export function status(replicator: Replicator): StreamStatus {
  const { replica, registry } = replicator
  const { progress, log } = replica
  const { clock } = replica.database.io
  const head = log.head.timestamp
  const other = ({ id, name, seenAt, heartbeat }: Peer): PeerStatus => {
    const applied = progress.position(id).timestamp
    const behindMicros = clock.monotonicMicros() - (replicator.caughtUpMicros.get(id) ?? Number.NEGATIVE_INFINITY)
    return {
      id: peerIdText(id),
      name,
      self: false,
      state: registry.isLive(id) ? heartbeat!.state : 'offline',
      seenAt,
      applied,
      acknowledged: entryOf(heartbeat?.positions ?? [], log.id),
      lagMicros: Math.max(0, Math.min((heartbeat?.head ?? 0) - applied, behindMicros, clock.wallMicros() - applied)),
      problem: heartbeat?.problem,
    }
  }
  const peers = registry.peers.map(other)
  const { name, state, problem } = replicator.heartbeat()
  const lagMicros = Math.max(0, ...peers.map((peer) => peer.lagMicros))
  const self = { id: peerIdText(log.id), name, self: true, state, seenAt: clock.wallMicros(), lagMicros, problem }
  const tables = [...progress.tables].flatMap(([name, { oid, holes, problem }]): TableStatus[] => {
    if (name === otherTables) return []
    const state = oid === 0 ? 'missing' : problem !== undefined ? 'paused' : holes.length > 0 ? 'recovery' : 'online'
    return [{ name, state, problem }]
  })
  return {
    peers: [{ ...self, applied: head, acknowledged: log.published.timestamp }, ...peers],
    tables,
    logBytes: log.bytes,
  }
}

/** False if a peer is known to run a release that would ignore a backfill. */
function peersAmend({ registry }: Replicator): boolean {
  return registry.peers.every(({ heartbeat }) => heartbeat === undefined || heartbeat.amends === true)
}

function position({ replica }: Replicator): Promise<Vector> {
  return positionOf(replica)
}

/** Throws connection_failure if the tables, by default all, do not have the changes in time. */
async function waitFor(
  { replica, scope }: Replicator,
  request: { readonly vector: Vector; readonly tables?: readonly string[]; readonly timeoutMs: number },
): Promise<null> {
  const names = (): string[] => [...(request.tables ?? replica.tables.keys())]
  const behind = (): string | undefined => names().find((name) => !hasChanges(replica, [name], request.vector))
  if (await scope.until(() => !replica.outdated && behind() === undefined, request.timeoutMs)) return null
  const problem = replica.progress.table(behind() ?? otherTables).problem
  throw new DbError(
    'connection_failure',
    `stream table "${behind()}" did not catch up within ${Math.round(request.timeoutMs)} ms`,
    {
      detail: problem && 'It is paused. Its owner sees the cause in lattice_stream_tables.',
      hint: 'Check lattice_peers, or raise lattice.peer_timeout.',
    },
  )
}

/** Waits until the tables have every change that enough peers have. */
async function readBarrier(replicator: Replicator, request: BarrierRequest): Promise<null> {
  const { clock } = replicator.scope.io
  const deadline = clock.monotonicMicros() + request.timeoutMs * 1000
  const vectors = await askEnough(replicator, request, { tables: [], wait: [] })
  const timeoutMs = Math.max(0, (deadline - clock.monotonicMicros()) / 1000)
  return waitFor(replicator, { vector: vectors.reduce(join, []), tables: request.tables, timeoutMs })
}

/** Waits until enough peers have applied this peer's commit. */
async function writeBarrier(
  replicator: Replicator,
  request: BarrierRequest & { readonly commit: Timestamp },
): Promise<null> {
  await askEnough(replicator, request, { tables: request.tables, wait: [replicator.replica.log.id, request.commit] })
  return null
}

/** Returns how many of the registered peers a level needs, this one included. */
export function neededPeers(level: Consistency, registered: number): number {
  if (level === 'one') return 1
  if (level === 'two') return 2
  return level === 'all' ? registered : (registered >> 1) + 1
}

/** Returns the positions of as many other peers as the level needs. Throws connection_failure. */
async function askEnough(
  replicator: Replicator,
  { level, timeoutMs }: BarrierRequest,
  sync: SyncRequest,
): Promise<Vector[]> {
  const { registry, scope } = replicator
  const link = await linkOf(replicator, timeoutMs)
  const registered = registry.peers.length + 1
  const needed = neededPeers(level, registered)
  const vectors: Vector[] = []
  const { live } = registry
  let asking = live.length + 1 >= needed
  const ask = async ({ id }: Peer): Promise<void> => {
    while (asking) {
      const response = await link.request<Vector>(id, 'sync', sync, Math.min(timeoutMs, liveMs) / 2)
      if (response === undefined) continue
      vectors.push(response.body)
      return scope.notify()
    }
  }
  if (asking && needed > 1) {
    for (const peer of live) link.scope.spawn(() => ask(peer))
    await scope.until(() => vectors.length + 1 >= needed, timeoutMs).finally(() => (asking = false))
  }
  if (vectors.length + 1 >= needed) return vectors
  throw new DbError('connection_failure', `consistency level ${level} needs ${needed} of ${registered} peers`, {
    detail:
      live.length + 1 < needed
        ? `Live peers: ${live.length + 1}.`
        : `Peers that responded in time: ${vectors.length + 1}.`,
    hint: 'Retry when the peers are back, or RESET lattice.consistency to use this peer alone.',
  })
}

/** Waits for a connection that is being set up. Throws connection_failure. */
async function linkOf(replicator: Replicator, timeoutMs: number): Promise<Link> {
  const failed = (): boolean => replicator.left || replicator.problem !== undefined
  await replicator.scope.until(() => replicator.connection?.joined === true || failed(), timeoutMs)
  if (replicator.connection?.joined && !replicator.yields) return replicator.connection.link
  throw new DbError('connection_failure', 'this peer is not connected to the other peers', {
    detail: replicator.problem && `Reason: ${replicator.problem}.`,
    hint: 'Check lattice_peers. Without lattice.consistency, stream tables need no broker.',
  })
}

/** Returns whether a table misses changes that other peers can supply. */
function isRecovering({ state, replica, registry }: Replicator, name: string): boolean {
  if (registry.live.length === 0 || ['offline', 'duplicate', 'left'].includes(state)) return state === 'recovery'
  return state !== 'online' || replica.progress.table(name).holes.length > 0
}

/** Returns whether it had to wait. Throws connection_failure. */
async function awaitRecovery(
  replicator: Replicator,
  { name, timeoutMs }: { readonly name: string; readonly timeoutMs: number },
): Promise<boolean> {
  if (!isRecovering(replicator, name)) return false
  if (await replicator.scope.until(() => !isRecovering(replicator, name), timeoutMs)) return true
  throw new DbError('connection_failure', `stream table "${name}" is still recovering on this peer`, {
    hint: 'Look rows up by primary key, which other peers can serve, or RESET lattice.consistency to read the local rows.',
  })
}

/** Without a connection the local row stands. */
async function readFromPeers(
  replicator: Replicator,
  request: RowRequest & { readonly timeoutMs: number; readonly found: boolean },
): Promise<PeerRow> {
  const { replica, registry } = replicator
  const { name, key, timeoutMs, found } = request
  const link =
    found && !isRecovering(replicator, name) ? undefined : await linkOf(replicator, timeoutMs).catch(() => undefined)
  const ask = async ({ id }: Peer) => ({
    id,
    response: await link?.request<RowResponse | null>(id, 'row', { name, key }, timeoutMs),
  })
  const responses = link === undefined ? [] : await Promise.all(registry.live.map(ask))
  const { floor } = replica.progress.table(name)
  const merged = await replica.read(name, async (tx, table): Promise<PeerRow> => {
    let { state } = await readRow(tx, table, replica.log.id, Buffer.from(key, 'base64'))
    const local = state.siblings
    let seen = floor
    for (const { id, response } of responses) {
      const header = response?.body && parseHeader(response.body.header)
      if (!header || schemaMismatch(table.header, header) !== undefined) continue
      const sent = new StateReader(response.payload!, id, header.columns).state(0)
      let received: RowState
      try {
        received = receivedState(table, sent, header)
      } catch (error) {
        if (error instanceof DbError) continue
        throw error
      }
      state = mergeStates(state, seen, received, response.body!.floor)
      seen = join(seen, response.body!.floor)
    }
    const visible = table.visible(state)
    const unchanged = state.siblings.length === local.length && local.every((v, i) => sameVersion(v, state.siblings[i]))
    if (visible === undefined) return { outcome: 'absent' }
    if (unchanged && found) return { outcome: 'local' }
    const shown = table.mergesRows ? state.siblings.filter(({ deleted }) => !deleted) : [visible]
    return { outcome: 'remote', rows: rowsToMerge(table, shown) }
  })
  return responses.length === 0 || merged === undefined ? { outcome: 'local' } : merged
}

async function check(replicator: Replicator): Promise<number> {
  await linkOf(replicator, liveMs)
  return replicator.connection!.recovery.check()
}

/** Removes the offline peers with a name or id. Returns false if there is none. */
async function remove(replicator: Replicator, name: string): Promise<boolean> {
  const { registry } = replicator
  const peers = registry.peers.filter((peer) => peer.name === name || peerIdText(peer.id) === name)
  if (name === replicator.name || peers.some(({ id }) => registry.isLive(id)))
    throw new DbError('object_in_use', `peer "${name}" is running`, {
      hint: 'Call lattice_stream_leave() on that peer.',
    })
  for (const { id } of peers) registry.remove(id)
  await replicator.saveMembers()
  replicator.connection?.announce()
  return peers.length > 0
}

/** Leaves once the live peers have this peer's changes. Returns false if it has already left. */
async function leave(replicator: Replicator, timeoutMs: number): Promise<boolean> {
  if (replicator.left) return false
  const { replica, registry, scope } = replicator
  const link = await linkOf(replicator, timeoutMs)
  const head = await replica.log.flush()
  const delivered = (): boolean =>
    registry.live.every(({ heartbeat }) => entryOf(heartbeat!.positions, replica.log.id) >= head)
  if (!(await replicator.drain(timeoutMs)) || !(await scope.until(delivered, timeoutMs)))
    throw new DbError('connection_failure', "the other peers have not yet applied this peer's changes", {
      hint: 'Stop writing to stream tables and retry, or raise lattice.peer_timeout.',
    })
  replicator.left = true
  await replicator.saveMembers()
  await link.sendHeartbeat(replicator.heartbeat()).finally(() => link.scope.end())
  return true
}

async function rejoin(replicator: Replicator): Promise<boolean> {
  if (!replicator.left) return false
  replicator.left = false
  replicator.brokerProblem = undefined
  await replicator.saveMembers()
  replicator.scope.notify()
  return true
}
