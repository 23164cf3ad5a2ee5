/**
 * Foreign keys from a regional table to a reference table's primary key, without a request to another region.
 *
 * Each parent row has a guard in each child table: a key that is locked, but never written. A child's writer locks its own
 * table's guard FOR KEY SHARE, and then reads the parent under a read lease. Whoever deletes the parent, changes its key or
 * selects it FOR UPDATE locks all its guards too. A lock on the parent itself therefore stays just as good.
 */
import { knobs, probe, ROW, requireOrderingThread, WAIT } from '../../../base/index.ts'
import { forKeyShare, forUpdate, rowExclusive } from '../../../transaction/index.ts'
import { guardKey } from '../../../transaction/partitions/locks/guard-keys.ts'
import { existsNow } from '../../../transaction/transact.ts'
import type { Constraint, RelationDescriptor } from '../../catalog/descriptors.ts'
import { isReferenceTable, namesRegions } from '../../catalog/regional-tables.ts'
import type { Execution } from '../execution.ts'
import { lock } from '../modify/row-locks.ts'
import type { Writing } from '../modify/row-writer.ts'
import { isDry, requireFinalRun } from '../speculation.ts'
import type { TableAccess } from '../tables.ts'

export function isGuarded(x: Execution, parent: TableAccess, child: RelationDescriptor, c: Constraint): boolean {
  const { descriptor, primary, tableLayout } = parent
  if (!isReferenceTable(descriptor) || !namesRegions(child) || !x.tx.store.shared || c.period) return false
  const isPlain = !(tableLayout ?? descriptor.partitioning ?? descriptor.partitionOf ?? child.partitioning)
  return isPlain && primary?.descriptor.oid === c.index
}

/** Returns true if the parent exists, and stays until the transaction ends. Otherwise the caller checks it under its own lock. */
export function* holdParent(
  x: Execution,
  parent: number,
  child: RelationDescriptor,
  row: Uint8Array,
): Writing<boolean> {
  const { tx } = x
  requireOrderingThread()
  const mayHaveWritten = tx.store.tables.modesOf(x.session.owner, String(parent)) >= 1 << rowExclusive
  if (mayHaveWritten || !knobs.referenceGuards) return false
  // An optimistic run would take the lock only after the read.
  if (!isDry(x)) requireFinalRun(tx)
  yield* lock(x, guardKey(child.storage, row), forKeyShare)
  if (isDry(x)) return true
  probe('referenceGuards')
  let exists: boolean | undefined
  const read = x.session.owner.interruptible(existsNow(tx.store, row, x.session.owner.id), false)
  const ended = read.catch(() => false).then((found) => void (exists = found))
  for (x.blocker = { ready: () => ended }; exists === undefined;) yield WAIT
  return exists
}

/** Locks a parent row's guard against the child's writers. Returns false if the policy skips it. */
export function* excludeChildren(
  x: Execution,
  child: RelationDescriptor,
  row: Uint8Array,
  policy: 'wait' | 'nowait' | 'skip' = 'wait',
): Writing<boolean> {
  if (!isDry(x)) requireFinalRun(x.tx)
  for (const guard = guardKey(child.storage, row); ; yield WAIT) {
    const step = x.tx.lockRow(guard, forUpdate, policy)
    if (step !== WAIT) return step === ROW
    x.blocker = x.tx.blocker
  }
}
