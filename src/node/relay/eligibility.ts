/** Decides which sessions and requests may run on another node. */
import { knobs, since } from '../../base/index.ts'
import type { Catalog } from '../../sql/catalog/catalog.ts'
import { replicationOf } from '../../sql/catalog/table-traits.ts'
import type { ClientSession } from '../../sql/session/contexts.ts'
import { pinnedToNode } from '../../sql/session/failover/state-reports.ts'
import { asOfSetting } from '../../sql/session/transaction/as-of.ts'

/** Matches SQL that may create state that cannot move, or may read or change the node that runs it. */
export const needsGateway =
  /\b(?:listen|temp|temporary|setseed|with\s+hold|alter\s+system|pg_(?:temp|(?:try_)?advisory_lock|stat|postmaster|\w*replication_slot|logical)\w*|inet_server_\w+|lattice_(?!id\b|document_|graph_)\w+|lattice\.commit_token)\b/i

const consensusOnly = new WeakMap<Catalog, boolean>()

/** Other tables differ from node to node, and their commits leave no record for a commit token. */
function hasOnlyConsensusTables(catalog: Catalog): boolean {
  if (!consensusOnly.has(catalog))
    consensusOnly.set(
      catalog,
      [...catalog.relations()].every((relation) => replicationOf(relation) === 'consensus'),
    )
  return consensusOnly.get(catalog)!
}

/** Whether a relayed session's next transaction may be relayed too. */
export function mayStayRelayed(session: ClientSession): boolean {
  const { relaysTransactions, tracksState, commitTokens, roleMemory, maxStaleness } = session.cachedSettings
  // A role's memory limit applies to each node, and stale reads are meant to be local.
  const hasLocalSettings = tracksState || commitTokens || Number.isFinite(roleMemory) || maxStaleness > 0
  return (
    relaysTransactions &&
    !hasLocalSettings &&
    session.temporarySchema === 0 &&
    session.notifications.channels.size === 0 &&
    session.reading.conforming &&
    hasOnlyConsensusTables(session.catalog)
  )
}

export function mayRelay(session: ClientSession, target: number): boolean {
  const { store, cluster, inRecovery } = session.database
  if (!knobs.relayedSessions || inRecovery || !store.versionGate.allows(since.relayedSessions)) return false
  if (!mayStayRelayed(session) || pinnedToNode(session) !== null) return false
  if (session.options.replication || session.settings.explicit(asOfSetting)) return false
  for (const { text } of session.statements.values()) if (needsGateway.test(text)) return false
  const nodes = cluster!.nodes()
  const [here, there] = [cluster!.nodeId, target].map((id) => nodes.find(({ nodeId }) => nodeId === id))
  // Every request would cross between the regions, and not only those that lock.
  return there?.liveness === 'alive' && there.region === here?.region
}
