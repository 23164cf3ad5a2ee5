/** Table sizes for the planner. */

import { knobs, probe } from '../../base/index.ts'
import type { RelationDescriptor } from '../catalog/descriptors.ts'
import { storageSpan } from '../execute/tables.ts'
import type { RowEstimator } from '../plan/cost/observed-rows.ts'
import { tablePlanners } from '../plan/table-planner.ts'
import type { CallContext } from './contexts.ts'

/** The time in which a load could double a table. A new plan must not use an older estimate. */
function freshMicros(entries: number): number {
  return entries * knobs.minRowWriteMicros
}

/** Returns a function that asks a table's method for its approximate row count, with the transaction's own rows. */
export function rowEstimator(session: CallContext): RowEstimator {
  const sizes = new Map<number, { readonly entries: number; readonly at: number }>()
  /** Uses the engine's metadata, or ANALYZE's count if this node lacks a replica. */
  const storedRows = (relation: RelationDescriptor, mayLag: boolean): number | undefined => {
    const now = session.clock.monotonicMicros()
    const known = sizes.get(relation.storage)
    if (known !== undefined && now - known.at < knobs.tableSizeCacheMicros) {
      if (mayLag || now - known.at < freshMicros(known.entries)) return known.entries
      probe('tableSizeRefreshed')
    }
    // Storages come and go.
    if (sizes.size >= knobs.maxCachedTableSizes) sizes.clear()
    const span = storageSpan(relation.storage)
    if (session.database.hosts?.holds(span) === false) return session.catalog.statistics(relation.oid)?.rows
    const entries = session.database.store.engine.liveKeys(span)
    sizes.set(relation.storage, { entries, at: now })
    return entries
  }
  const withOwnRows = (relation: RelationDescriptor, mayLag: boolean): number | undefined => {
    const [stored, own] = [storedRows(relation, mayLag), session.block.tx?.overlay.growth(relation.storage) ?? 0]
    return stored === undefined && own <= 0 ? undefined : Math.max(0, (stored ?? 0) + own)
  }
  return (oid, mayLag = false) => {
    const { catalog, participants } = session
    const relation = catalog.relation(oid)
    if (relation === undefined || relation.storage === 0) return undefined
    return tablePlanners
      .of(relation)
      .estimateRows({ catalog, participants, storedRows: (stored) => withOwnRows(stored, mayLag) }, relation)
  }
}
