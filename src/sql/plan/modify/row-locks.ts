/** FOR UPDATE and the weaker forms: which rows of which entries are locked as they pass. */

import { rowKey } from '../../bind/scope.ts'
import { checkLocking } from '../../bind/select.ts'
import { systemRelation } from '../../catalog/system-schema.ts'
import { requireCapability } from '../../catalog/table-traits.ts'
import type { Operator } from '../../execute/execution.ts'
import { LockRows, type RowLock, refreshOnly } from '../../execute/modify/lock-rows.ts'
import type { Query } from '../../query.ts'
import type { PlanScope } from '../scope.ts'
import { viewQuery } from '../view.ts'
import { type LockedEntry, planJoinRecheck } from './join-recheck.ts'
import { recheckOf } from './plan-modify.ts'

/** The query of an entry, with the locks that the query around asks for as its own. */
export function withLocks(scope: PlanScope, index: number, query: Query): Query {
  const asked = scope.query.marks.filter((m) => m.entries.includes(index))
  if (asked.length === 0) return query
  const entries = query.entries.flatMap((e, i) => (e.kind === 'relation' || e.kind === 'subquery' ? [i] : []))
  // PostgreSQL passes over a view without tables in its own FROM, where it refuses such a sub-query.
  if (scope.entry(index).kind === 'relation' && (entries.length === 0 || query.setOperation !== undefined)) return query
  const locked = { ...query, marks: [...asked.map((m) => ({ ...m, entries })), ...query.marks] }
  checkLocking(locked)
  return locked
}

/** Must run after the joins are planned but before they are opened: it asks the scans for row keys. */
export function planRowLocks(scope: PlanScope, input: Operator): Operator {
  scope.builder.unsteady++
  const locks: (RowLock & LockedEntry)[] = []
  for (const mark of scope.query.marks) {
    for (const entry of mark.entries) addLock(scope, entry, mark, locks)
  }
  scope.builder.hasLockingClause ||= locks.length > 0
  if (locks.length === 0) return input
  const join = locks.every(({ recheck }) => recheck.single) ? undefined : planJoinRecheck(scope, locks)
  const own = locks.map(({ key, mode, policy, recheck }) => ({
    key,
    mode,
    policy,
    recheck: join ? refreshOnly(recheck) : recheck,
  }))
  return new LockRows(input, own, join, scope.builder.clustered)
}

function addLock(
  scope: PlanScope,
  index: number,
  mark: { readonly strength: number; readonly policy: RowLock['policy'] },
  locks: (RowLock & LockedEntry)[],
): void {
  const entry = scope.entry(index)
  const source = scope.source(index)
  if (source.kind === 'inlined') {
    // A sub-query or view that was opened up: its own tables are locked.
    source.scope.query.entries.forEach((e, i) => {
      if (e.kind === 'relation' || e.kind === 'subquery') addLock(source.scope, i, mark, locks)
    })
    return
  }
  if (entry.kind !== 'relation' || systemRelation(entry.relation) !== undefined) return
  // A view that was not opened up locks for itself.
  if (viewQuery(scope, entry.relation) !== undefined) return
  const access = scope.builder.tableAccess(entry.relation)
  requireCapability(access.descriptor, 'rowLocks', 'SELECT … FOR UPDATE')
  // After its lock was waited for, every column the plan reads must be fresh.
  locks.push({
    scope,
    entry: index,
    key: scope.register(index, rowKey),
    mode: mark.strength,
    policy: mark.policy,
    recheck: recheckOf(scope, index, access),
  })
}
