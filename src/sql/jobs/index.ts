/** The service for the statements that run as jobs: CREATE INDEX CONCURRENTLY and VALIDATE CONSTRAINT. */

import type { RelationDescriptor } from '../catalog/descriptors.ts'
import { findRelation } from '../catalog/names.ts'
import type { CatalogAccess, WorkerContext } from '../session/contexts.ts'
import type { Database } from '../session/database/database.ts'
import type { DatabaseService } from '../session/modules.ts'
import type { Command } from '../session/portals/utility-portal.ts'
import { constraintValidation, validateAsJob, validationKind } from './constraint-validation.ts'
import { serveDrains } from './drain.ts'
import { createIndexConcurrently, indexBuild, indexBuildKind } from './index-build.ts'

/** The fields of IndexStmt and AlterTableStmt that decide whether a job runs them. */
interface Statement {
  readonly relation: { readonly schemaname?: string; readonly relname: string; readonly inh?: boolean }
  readonly concurrent?: boolean
  readonly cmds?: readonly { readonly AlterTableCmd: { readonly subtype: string; readonly name: string } }[]
}

/** A temporary table has no other writers, and ends with its session. */
function sharedTable(session: CatalogAccess, { relation }: Statement): RelationDescriptor | undefined {
  const table = findRelation(session.names, relation.schemaname, relation.relname)
  return table?.persistence === 't' ? undefined : table
}

function alterTable(session: WorkerContext, node: Statement): Command | undefined {
  const commands = node.cmds!.map((command) => command.AlterTableCmd)
  if (commands.some(({ subtype }) => subtype !== 'AT_ValidateConstraint')) return undefined
  const table = sharedTable(session, node)
  const names = commands.map(({ name }) => name)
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
  return { jobKinds: { [indexBuildKind]: indexBuild(database), [validationKind]: constraintValidation(database) } }
}
