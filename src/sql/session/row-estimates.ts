/** Table sizes for the planner. */

import { knobs } from '../../base/index.ts'
import type { RelationDescriptor } from '../catalog/descriptors.ts'
import { storageSpan } from '../execute/tables.ts'
import { tablePlanners } from '../plan/table-planner.ts'
import type { CallContext } from './contexts.ts'

/** Returns a function that asks a table's method for its approximate row count. */
export function rowEstimator(session: CallContext): (oid: number) => number | undefined {
  const sizes = new Map<number, { readonly entries: number; readonly at: number }>()
  /** Uses the engine's metadata, or ANALYZE's count if this node lacks a replica. */
  const storedRows = (relation: RelationDescriptor): number | undefined => {
    const now = session.clock.monotonicMicros()
    const known = sizes.get(relation.storage)
    if (known !== undefined && now - known.at < knobs.tableSizeCacheMicros) return known.entries
    // Storages come and go.
    if (sizes.size >= knobs.maxCachedTableSizes) sizes.clear()
    const span = storageSpan(relation.storage)
    if (session.database.hosts?.holds(span) === false) return session.catalog.statistics(relation.oid)?.rows
    const entries = session.database.store.engine.liveKeys(span)
    sizes.set(relation.storage, { entries, at: now })
    return entries
  }
  return (oid) => {
    const { catalog, participants } = session
    const relation = catalog.relation(oid)
    if (relation === undefined || relation.storage === 0) return undefined
    return tablePlanners.of(relation).estimateRows({ catalog, participants, storedRows }, relation)
  }
}
