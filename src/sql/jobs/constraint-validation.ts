/** VALIDATE CONSTRAINT as a job. The proof needs a single snapshot, so a resumed job scans from the start. */

import { DbError } from '../../base/index.ts'
import type { JobKind } from '../../jobs/index.ts'
import { shareUpdateExclusive } from '../../transaction/index.ts'
import type { RelationDescriptor } from '../catalog/descriptors.ts'
import { requireRelationOwner } from '../ddl/access/privileges.ts'
import { lockRelation } from '../ddl/context.ts'
import { withClaims } from '../ddl/object-locks.ts'
import { actionWithOthers } from '../ddl/table/alter-table.ts'
import type { DdlContext, WorkerContext } from '../session/contexts.ts'
import type { Database } from '../session/database/database.ts'
import type { Command } from '../session/portals/utility-portal.ts'
import { lockTable } from '../session/transaction/table-locks.ts'
import { jobTransaction, runAsJob } from './job-session.ts'

export const validationKind = 'validate constraint'
const tag = 'ALTER TABLE'

interface Payload {
  readonly table: number
  readonly names: readonly string[]
  readonly only: boolean
}

export function* validateAsJob(
  session: WorkerContext,
  table: RelationDescriptor,
  names: readonly string[],
  only: boolean,
): Command {
  requireRelationOwner(session, table)
  // Waiting here first applies the client's lock_timeout.
  yield* lockTable(session, table.oid, shareUpdateExclusive)
  const payload: Payload = { table: table.oid, names, only }
  yield* runAsJob(session, table, {
    kind: validationKind,
    description: `${names.join(', ')} on ${table.name}`,
    payload,
  })
  return { tag }
}

function* validate(session: DdlContext, { table, names, only }: Payload): Command {
  yield* lockRelation(session, table, shareUpdateExclusive)
  if (session.catalog.relation(table) === undefined)
    throw new DbError('undefined_table', 'the table was dropped before its constraint was validated')
  for (const name of names) yield* actionWithOthers(session, table, { subtype: 'AT_ValidateConstraint', name }, only)
  return { tag }
}

export function constraintValidation(database: Database): JobKind {
  return {
    async run(job) {
      await jobTransaction(database, job, (session) =>
        withClaims(session, () => validate(session, job.record.payload as Payload)),
      )
    },
  }
}
