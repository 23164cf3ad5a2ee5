/** The `lattice_*` views of quorum tables, and `lattice_drop_hints()`. They describe the node that the session is connected to. */

import { DbError } from '../../base/index.ts'
import { formatLocality } from '../../cluster/index.ts'
import { type QuorumNode, type ReplicaSets, type Ring, repairStatus } from '../../replication/quorum/index.ts'
import { readsAllStats } from '../../sql/catalog/privileges.ts'
import { suspendFor } from '../../sql/execute/awaited.ts'
import type { CallContext, CatalogAccess, TransactionAccess } from '../../sql/session/contexts.ts'
import { storeCommand } from '../../sql/session/database/store-commands.ts'
import { microsTo2000 } from '../../sql/session/type-context.ts'
import { sessionFunction } from '../../sql/system/functions/session-functions.ts'
import { type Cells, define } from '../../sql/system/views/relation.ts'
import { QuorumService } from './quorum-service.ts'
import { quorumSession } from './quorum-session.ts'
import { isQuorumTable } from './quorum-table.ts'

const nodeOf = (session: TransactionAccess & CatalogAccess): QuorumNode => quorumSession(session).quorum.node

/** Lists the shared rings, and the forks of existing tables with their names. */
function namedRings({ quorum, tables }: QuorumService): [Ring, string | undefined][] {
  return quorum.node.rings.flatMap((one) => {
    const table = tables.find(({ storage }) => storage === one.replicas)
    return one.state.fork && !table ? [] : [[one, table?.name]]
  })
}

function ring(node: QuorumNode, service: QuorumService): Cells[] {
  return namedRings(service).flatMap(([{ count, epoch, state }, relname]) =>
    state.nodes.map(({ id, locality, weight }) => {
      const share = (sets: ReplicaSets | undefined): number | undefined =>
        sets?.filter((set) => set.includes(id)).length
      return {
        replicas: count,
        relname,
        epoch,
        node: id,
        locality: formatLocality(locality),
        capacity: weight,
        up: node.peers.isUp(id),
        ranges: share(state.owners),
        next_ranges: share(state.next),
      }
    }),
  )
}

function hints(node: QuorumNode): Cells[] {
  return [...node.hints.backlog].map(([target, backlog]) => ({ node: target, ...backlog }))
}

function repairs(node: QuorumNode, service: QuorumService): Cells[] {
  return namedRings(service).map(([one, relname]) => {
    const { ranges, unrepaired, streaming, repairedUntil } = repairStatus(node, one)
    return {
      replicas: one.count,
      relname,
      ranges,
      unrepaired_ranges: unrepaired,
      streaming_ranges: streaming,
      repaired_until: repairedUntil ? repairedUntil - microsTo2000 : null,
    }
  })
}

function tombstones(session: TransactionAccess & CatalogAccess): Cells[] {
  const { tables } = nodeOf(session).replica
  return [...session.catalog.relations()]
    .filter((table) => isQuorumTable(table) && (readsAllStats(session) || session.rights.owns(table.owner)))
    .map(({ oid, name, storage }) => {
      const { surveyed = true, rows = 0, tombstones = 0 } = tables.get(storage) ?? {}
      return { relid: oid, relname: name, live_rows: surveyed ? rows : null, tombstones: surveyed ? tombstones : null }
    })
}

const dropAllHints = storeCommand('lattice_drop_hints', async (database) => {
  const { hints: store, stats } = database.service(QuorumService).quorum.node
  const before = stats.hintsDropped
  await store.discard()
  return stats.hintsDropped - before
})

/** Returns the number of hints deleted. */
function dropHints(session: CallContext): number {
  if (!session.rights.superuser) throw new DbError('insufficient_privilege', 'must be superuser to drop hints')
  const counts = suspendFor(session.running!, dropHints, () => dropAllHints(session.database))
  return counts.reduce((sum, count) => sum + count)
}

export function registerAdministration(): void {
  for (const [name, rows] of Object.entries({ lattice_ring: ring, lattice_hints: hints, lattice_repairs: repairs }))
    define(
      name,
      (session) => (readsAllStats(session) ? rows(nodeOf(session), session.database.service(QuorumService)) : []),
      'live',
    )
  define('lattice_tombstones', tombstones, 'live')
  sessionFunction('lattice_drop_hints', dropHints)
}
