/** Table locks, read-only checks and schema fences for a plan that is about to run. */

import { DbError, type Step, WAIT } from '../../../base/index.ts'
import { accessShare, rowExclusive } from '../../../transaction/index.ts'
import { readOnlyStandby } from '../../../transaction/store.ts'
import { isRegional } from '../../catalog/regional-tables.ts'
import { admitStatement } from '../../execute/participant.ts'
import { locksFor } from '../../plan/partition-reach.ts'
import type { Plan } from '../../plan/plan.ts'
import type { Value } from '../../types/type.ts'
import type { StatementContext } from '../contexts.ts'
import { rebuildWait } from '../transaction/outdated-keys.ts'
import { hasImportedSnapshot } from '../transaction/snapshot-import.ts'

/**
 * Plans a statement that has no portal, and locks its tables. After a wait it plans again, because DDL may have changed them.
 * @param values its parameters. Without them it locks every table partition
 */
export function* lockedPlan(
  session: StatementContext,
  make: () => Plan,
  values?: readonly Value[],
): Generator<Step, Plan, void> {
  for (let earlier: number | undefined; ;) {
    const plan = make()
    const tx = session.transaction()
    requireWritable(session, plan)
    requirePresentPolicies(session, plan)
    let waited = false
    const locks = values === undefined ? plan.locks : locksFor(session, tx, plan, values)
    const { tx: owned } = session.block
    owned!.unlockOutdated((earlier ??= owned!.lockedTables.length), locks)
    if (awaitsRebuild(session, plan, locks)) {
      yield WAIT
      continue
    }
    for (let i = 0; i < locks.length; i++) {
      while (tx.lockTable(locks[i].key, locks[i].mode) === WAIT) {
        waited = true
        session.blocker = tx.blocker
        yield WAIT
      }
    }
    if (waited) continue
    while (admitStatement(session, tx, locks) === WAIT) yield WAIT
    relyOnWritten(session, plan, locks)
    return plan
  }
}

/** Whether a write must wait for an outdated index. It then sets the session's blocker. */
export function awaitsRebuild(session: StatementContext, plan: Plan, locks: Plan['locks']): boolean {
  const wait = plan.writes && rebuildWait(session, locks, onlyDeletes(plan))
  if (wait) session.blocker = wait
  return Boolean(wait)
}

function onlyDeletes({ query }: Plan): boolean {
  return query.command === 'delete' && query.ctes.length === 0 && query.rewritten === undefined
}

/** Raises read_only_sql_transaction, but for temporary tables. */
export function requireWritable(session: StatementContext, plan: Plan): void {
  session.asOf.enter(session.block.tx!)
  if (!session.block.tx!.readOnly) return
  session.asOf.requireHistory(plan.locks)
  for (const { key, mode } of plan.locks)
    if (mode >= rowExclusive) session.requireWritable(plan.command.toUpperCase(), session.catalog.relation(Number(key)))
  if (session.block.tx!.store.standby && plan.locks.some(({ mode }) => mode > accessShare))
    throw readOnlyStandby('SELECT with a locking clause')
}

/** Throws if a policy would read past rows, which would still admit a member who has been removed. */
export function requirePresentPolicies(session: StatementContext, plan: Plan): void {
  requirePresent(session, plan.builder.policyReadsRows)
}

export function readsPast(session: StatementContext): boolean {
  const tx = session.block.tx!
  return tx.snapshotKind === 'stale' || hasImportedSnapshot(tx) || session.asOf.catalog !== undefined
}

export function requirePresent(session: StatementContext, filter: string | undefined): void {
  if (filter !== undefined && readsPast(session))
    throw new DbError('feature_not_supported', `${filter} cannot be checked in the past`, {
      detail: 'It has a subquery or a join, or calls a function, which would read past rows.',
      hint: 'Read the table in a transaction without SET TRANSACTION SNAPSHOT, lattice.as_of and lattice.max_staleness, or as a role with BYPASSRLS.',
    })
}

/** The transaction's work relies on the definitions of the tables that the plan writes to, as they are known now. */
export function relyOnWritten(session: StatementContext, plan: Plan, locks = plan.locks): void {
  for (const { key, mode } of locks)
    if (mode >= rowExclusive && !reliesLate(plan, Number(key))) session.relyOn(Number(key), onlyDeletes(plan))
}

/** An INSERT relies on a regional partition once a row reaches it (execute/modify/partition-targets.ts). */
function reliesLate({ query, prunable, catalog }: Plan, table: number): boolean {
  const isInsert = query.command === 'insert' && query.ctes.length === 0 && query.rewritten === undefined
  return isInsert && prunable.has(table) && isRegional(catalog, catalog.relationOf(table))
}
