/** ALTER TABLE … ALTER CONSTRAINT. */

import type { ATAlterConstraint } from '@pgsql/types'
import { DbError, type Step } from '../../../base/index.ts'
import { shareRowExclusive } from '../../../transaction/index.ts'
import type { Catalog } from '../../catalog/catalog.ts'
import type { Constraint, RelationDescriptor } from '../../catalog/descriptors.ts'
import { withParts } from '../../catalog/partitions.ts'
import { type DdlContext, lockRelation } from '../context.ts'
import { saved } from './constraints.ts'
import { checkRows } from './validate-constraint.ts'

/** @param type as pg_constraint.contype */
export function requireAlterable(table: RelationDescriptor, change: ATAlterConstraint, type: string): void {
  const subject = `constraint "${change.conname}" of relation "${table.name}"`
  if (change.alterInheritability) {
    if (type !== 'n') throw new DbError('wrong_object_type', `${subject} is not a not-null constraint`)
    if (!change.alterDeferrability && !change.alterEnforceability) return
  }
  if (type === 'f') return
  throw new DbError(
    'wrong_object_type',
    change.alterEnforceability && !change.alterDeferrability
      ? `cannot alter enforceability of ${subject}`
      : `${subject} is not a foreign key constraint`,
  )
}

/** Throws if a partition has the foreign key from an ancestor. */
export function refuseDerived(catalog: Catalog, table: RelationDescriptor, name: string): void {
  let [root, key] = [table, table.constraints.find((c) => c.name === name && c.type === 'f')]
  while (key?.partOf !== undefined && root.partitionOf !== undefined) {
    const { partOf } = key
    root = catalog.relationOf(root.partitionOf.parent)
    key = root.constraints.find((c) => c.oid === partOf)
  }
  if (root === table || key === undefined) return
  throw new DbError(
    'object_not_in_prerequisite_state',
    `cannot alter constraint "${name}" on relation "${table.name}"`,
    {
      detail: `Constraint "${name}" is derived from constraint "${key.name}" of relation "${root.name}".`,
      hint: 'You may alter the constraint it derives from instead.',
    },
  )
}

export function* alterConstraint(
  session: DdlContext,
  table: RelationDescriptor,
  before: Constraint,
  change: ATAlterConstraint,
): Generator<Step, void, void> {
  requireAlterable(table, change, before.type)
  let after = before
  if (change.alterDeferrability || !change.alterEnforceability)
    after = { ...after, deferrable: change.deferrable === true, deferred: change.initdeferred === true }
  const enforced = change.is_enforced === true
  if (change.alterEnforceability && enforced === (before.notEnforced === true)) {
    after = { ...after, notEnforced: !enforced || undefined, validated: enforced }
    // Writers of the referenced table must start or stop looking for referencing rows.
    for (const { oid } of withParts(session.catalog, before.foreign!.table)) {
      yield* lockRelation(session, oid, shareRowExclusive)
      saved(session, { ...session.catalog.relationOf(oid) })
    }
  }
  const next = saved(session, { ...table, constraints: table.constraints.map((c) => (c === before ? after : c)) })
  if (after.validated && !before.validated) yield* checkRows(session, next, after)
}
