/** A live query's inputs other than scans. It records the clock and the catalog, and refuses state that no commit announces. */
import type { DbError } from '../../../base/index.ts'
import type { BindContext } from '../../bind/context.ts'
import type { RelationDescriptor } from '../../catalog/descriptors.ts'
import { systemRelation } from '../../catalog/system-schema.ts'
import { requireCapability } from '../../catalog/table-traits.ts'
import { notLive } from '../../execute/reads/read-recorder.ts'
import type { FunctionCode, FunctionRow } from '../../functions/function.ts'
import { mayInspectSession } from '../../functions/registry.ts'
import type { PlanBuilder } from '../scope.ts'

const clockFunctions = /^(now|age|timeofday|(transaction|statement|clock)_timestamp)$/
/** Exempts the common functions of policies, so that unrelated DDL does not rerun their queries. */
const identityFunctions = /^(current_(setting|user|database)|session_user|set_config|pg_sleep\w*)$/
/** Volatile functions that read no stored state. Policies and routines may call them. */
const generators = /random|uuid|^(ulid|array_s\w+|gen_salt|pgp_sym_encrypt\w*)$/
/** They are declared stable. */
const nodeState = /^(pg_stat_get_|pg_get_replication_slots|(pg|txid)_current_snapshot)/

export function unfollowedRelation(kind: string, name: string): DbError {
  return notLive(
    `cannot read the ${kind} "${name}"`,
    'Live queries follow consensus, stream and local tables, and views of them.',
  )
}

export function requireFollowed({ reads, types }: BindContext, table: RelationDescriptor): void {
  try {
    if (table.persistence === 't') throw unfollowedRelation('temporary relation', table.name)
    requireCapability(table, 'liveQueries', 'a live query')
  } catch (error) {
    reads!(types).refuse(error as DbError)
  }
}

/** For a system relation or a sequence. */
export function recordSystemRead({ context, resets }: PlanBuilder, oid: number): void {
  if (context.reads === undefined) return
  const system = systemRelation(oid)
  const { name } = system?.descriptor ?? context.names.catalog.relationOf(oid)
  if (system?.reader === undefined)
    context.reads(context.types).refuse(unfollowedRelation(system ? 'system relation' : 'sequence', name))
  resets.push((x) => {
    x.session.reads!.readsCatalog = true
  })
}

/** Returns the code of a built-in function, which in a live query also records the call. */
export function withRecordedCall({ reads, types }: BindContext, row: FunctionRow, code: FunctionCode): FunctionCode {
  const { name, volatility } = row
  if (reads === undefined || volatility === 'i' || identityFunctions.test(name)) return code
  const readsClock = clockFunctions.test(name) || (volatility === 'v' && generators.test(name))
  if (!readsClock && (volatility === 'v' || nodeState.test(name)))
    return () =>
      reads(types).refuse(notLive(`cannot call ${name}()`, 'No commit announces a change of its result. Use query().'))
  if (!readsClock && !mayInspectSession(row)) return code
  return (...args: unknown[]) => {
    reads(types)[readsClock ? 'readsClock' : 'readsCatalog'] = true
    return code(...args)
  }
}
