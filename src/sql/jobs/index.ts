/** The service for the statements of several transactions: the CONCURRENTLY forms and VALIDATE CONSTRAINT. */

import type { AlterTableCmd, DropStmt, RangeVar, ReindexStmt } from '@pgsql/types'
import { WAIT } from '../../base/index.ts'
import { accessExclusive } from '../../transaction/index.ts'
import { nameParts } from '../bind/type-name.ts'
import type { RelationDescriptor } from '../catalog/descriptors.ts'
import { findRelation } from '../catalog/names.ts'
import { withClaims } from '../ddl/object-locks.ts'
import { isOn } from '../ddl/storage-parameters.ts'
import { alterRelation } from '../ddl/table/alter-table.ts'
import type { CatalogAccess, WorkerContext } from '../session/contexts.ts'
import type { Database } from '../session/database/database.ts'
import type { DatabaseService } from '../session/modules.ts'
import type { Command } from '../session/portals/utility-portal.ts'
import { lockTable } from '../session/transaction/table-locks.ts'
import { constraintValidation, validateAsJob, validationKind } from './constraint-validation.ts'
import { serveDrains } from './drain.ts'
import { indexBuild, indexDrop } from './index-build.ts'
import {
  createIndexConcurrently,
  dropIndexConcurrently,
  dropsConcurrently,
  indexBuildKind,
  indexDropKind,
  reindexConcurrently,
} from './index-statements.ts'

/** The fields of IndexStmt and AlterTableStmt that decide whether a job runs them. */
interface Statement {
  readonly relation: { readonly schemaname?: string; readonly relname: string; readonly inh?: boolean }
  readonly concurrent?: boolean
  readonly cmds?: readonly { readonly AlterTableCmd: AlterTableCmd }[]
}

/** A temporary table has no other writers, and ends with its session. */
function sharedTable(session: CatalogAccess, { relation }: Statement): RelationDescriptor | undefined {
  const table = findRelation(session.names, relation.schemaname, relation.relname)
  return table?.persistence === 't' ? undefined : table
}

/** After the commit, new statements on the parent no longer lock the partition, so waiting for older ones blocks none. */
function* detachConcurrently(session: WorkerContext, node: Statement, { schemaname, relname }: RangeVar): Command {
  const wasPartition = findRelation(session.names, schemaname, relname!)?.partitionOf !== undefined
  const result = yield* withClaims(session, () => alterRelation(session, node))
  const part = findRelation(session.names, schemaname, relname!)
  if (!wasPartition || part === undefined || part.partitionOf !== undefined) return result
  session.repetition.forbid()
  while (session.block.commit() === WAIT) yield WAIT
  yield* lockTable(session, part.oid, accessExclusive)
  return result
}

function dropIndex(session: WorkerContext, { concurrent, objects = [] }: DropStmt): Command | undefined {
  if (!concurrent || objects.length !== 1 || !('List' in objects[0])) return undefined
  const parts = nameParts(objects[0].List.items!)
  const index = findRelation(session.names, parts.at(-2), parts.at(-1)!)
  return index && dropsConcurrently(session, index) ? dropIndexConcurrently(session, index) : undefined
}

function alterTable(session: WorkerContext, node: Statement): Command | undefined {
  const commands = node.cmds!.map((command) => command.AlterTableCmd)
  const { def } = commands[0]
  if (def && 'PartitionCmd' in def && def.PartitionCmd.concurrent)
    return detachConcurrently(session, node, def.PartitionCmd.name!)
  if (commands.some(({ subtype }) => subtype !== 'AT_ValidateConstraint')) return undefined
  const table = sharedTable(session, node)
  const names = commands.map(({ name }) => name!)
  const pending = table?.constraints.filter(({ name, validated }) => !validated && names.includes(name)) ?? []
  if (pending.length === 0) return undefined
  return validateAsJob(session, table!, names, node.relation.inh !== true)
}

export function schemaJobs(database: Database): DatabaseService {
  serveDrains(database)
  database.autocommitCommands.set('AlterTableStmt', (session, node) => alterTable(session, node as Statement))
  database.autocommitCommands.set('IndexStmt', (session, node) =>
    (node as Statement).concurrent && sharedTable(session, node as Statement)
      ? createIndexConcurrently(session, node)
      : undefined,
  )
  database.autocommitCommands.set('DropStmt', (session, node) => dropIndex(session, node as DropStmt))
  database.autocommitCommands.set('ReindexStmt', (session, node) =>
    isOn((node as ReindexStmt).params, 'concurrently') ? reindexConcurrently(session, node as ReindexStmt) : undefined,
  )
  return {
    jobKinds: {
      [indexDropKind]: indexDrop(database),
      [indexBuildKind]: indexBuild(database),
      [validationKind]: constraintValidation(database),
    },
  }
}
