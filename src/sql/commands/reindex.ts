/** REINDEX in one transaction. jobs/index-statements.ts has the concurrent form. */

import type { ReindexStmt } from '@pgsql/types'
import type { Step } from '../../base/index.ts'
import { sameBytes, since } from '../../base/index.ts'
import { share } from '../../transaction/index.ts'
import { hasOutdatedKeys } from '../bind/context.ts'
import { lookUpRelation } from '../bind/from.ts'
import type { RelationDescriptor } from '../catalog/descriptors.ts'
import { leavesOf, withParts } from '../catalog/partitions.ts'
import { supports } from '../catalog/table-traits.ts'
import { requireMaintain } from '../ddl/access/privileges.ts'
import { contextOf, lockRelation, refuseInBlock } from '../ddl/context.ts'
import { indexDefiners } from '../ddl/index/index-definer.ts'
import { fillIndex, forEachRow, writerFor } from '../ddl/index/indexes.ts'
import { requireUnwritten } from '../ddl/relation-in-use.ts'
import { isOn } from '../ddl/storage-parameters.ts'
import { checkPartitionRows } from '../ddl/table/partitions.ts'
import { rewriteWith } from '../ddl/table/table-rewrite.ts'
import { storageReplaced } from '../ddl/table-hooks.ts'
import type { DdlContext } from '../session/contexts.ts'
import type { Command } from '../session/portals/utility-portal.ts'
import { asOwner } from '../session/restricted.ts'

export function* reindex(session: DdlContext, node: ReindexStmt): Command {
  const isConcurrent = isOn(node.params, 'concurrently')
  if (isConcurrent) refuseInBlock(session, 'REINDEX CONCURRENTLY')
  const { catalog } = session
  for (const oid of indexesToRebuild(session, node)) yield* rebuildIndex(session, oid, isConcurrent, catalog)
  return { tag: 'REINDEX' }
}

/** Checks the privileges. An outdated primary key or partitioned table is among the results. */
export function indexesToRebuild(session: DdlContext, node: ReindexStmt): number[] {
  const { catalog } = session
  const isOutdated = (relation: RelationDescriptor): boolean =>
    hasOutdatedKeys(contextOf(session), relation) && session.database.store.versionGate.allows(since.newDefinitions)
  let named: RelationDescriptor[]
  if (node.relation !== undefined) {
    named = [lookUpRelation(contextOf(session), node.relation)]
    requireMaintain(session, named[0])
  } else {
    const schema = node.kind === 'REINDEX_OBJECT_SCHEMA' ? catalog.schemaNamed(node.name!)?.oid : undefined
    const isMeant = (r: RelationDescriptor): boolean => node.kind === 'REINDEX_OBJECT_DATABASE' || r.schema === schema
    named = [...catalog.relations()].filter(
      (r) => isMeant(r) && r.persistence !== 't' && session.rights.mayWith(r, 'm'),
    )
  }
  const oids = new Set(named.flatMap((relation) => (relation.index === undefined ? relation.indexes : [relation.oid])))
  const chosen = named.filter((relation) => relation.partitioning && isOutdated(relation)).map(({ oid }) => oid)
  for (const oid of oids) {
    const index = catalog.relationOf(oid)
    const table = catalog.relationOf(index.index!.table)
    if (table.partitioning !== undefined) {
      for (const part of catalog.mentioning('relation', oid)) if (part.index?.partOf === oid) oids.add(part.oid)
      continue
    }
    // A primary key is the table's own storage, and the replicas of a quorum table repair their indexes themselves.
    const isFilled = (index.index!.build ?? 'filled') === 'filled'
    const isOrdinary = index.storage !== table.storage && supports(table, 'rewrite')
    if (isFilled && (isOrdinary || isOutdated(index))) chosen.push(oid)
  }
  return chosen
}

/** @param isConcurrent writes are blocked only for an index that degrades with use */
export function* rebuildIndex(
  session: DdlContext,
  oid: number,
  isConcurrent: boolean,
  catalog = session.catalog,
): Generator<Step, void, void> {
  const index = catalog.relationOf(oid)
  const table = catalog.relationOf(index.index?.table ?? oid)
  if (isConcurrent && index.index && !indexDefiners.of(index.index!).degrades)
    return session.notice(`index "${index.name}" is skipped, because it cannot be rebuilt concurrently`, 'NOTICE', {
      hint: 'Run REINDEX without CONCURRENTLY, which blocks writes.',
    })
  yield* lockRelation(session, table.oid, share, catalog)
  if (index.index === undefined) return yield* checkPartitioning(session, table)
  requireUnwritten(session, index, 'REINDEX INDEX')
  if (index.storage === table.storage) return yield* refreshPrimaryKey(session, table, index)
  session.catalogWriter.dropStorage(index.storage)
  session.change('relation', oid, { ...index, storage: session.newOid() })
  // Each replica of a quorum or local table fills a new storage itself.
  if (!supports(table, 'rewrite')) return session.change('relation', table.oid, { ...table })
  yield* storageReplaced(session, [table])
  yield* fillIndex(session, table, table, oid)
}

/** The rows are stored by this key, so they are rewritten only if one of their keys has changed. */
function* refreshPrimaryKey(
  session: DdlContext,
  table: RelationDescriptor,
  key: RelationDescriptor,
): Generator<Step, void, void> {
  let isSame = true
  yield* asOwner(session, table.owner, function* () {
    const { writer, x } = writerFor(session, table)
    yield* forEachRow(session, writer.options.access, (stored, values) => {
      isSame &&= sameBytes(stored, writer.keyOf(x, values))
      return undefined
    })
  })
  if (isSame) return restamp(session, table, key)
  yield* lockRelation(session, table.oid)
  yield* rewriteWith(session, table, table)
}

/** Throws check_violation for a row that now belongs in another partition. */
function* checkPartitioning(session: DdlContext, table: RelationDescriptor): Generator<Step, void, void> {
  for (const part of leavesOf(session.catalog, table)) {
    yield* lockRelation(session, part.oid, share)
    yield* checkPartitionRows(session, part, `a row of "${part.name}" now belongs in another partition`)
  }
  restamp(session, table, table)
  for (const part of withParts(session.catalog, table.oid).slice(1)) session.change('relation', part.oid, { ...part })
}

function restamp(session: DdlContext, table: RelationDescriptor, keyed: RelationDescriptor): void {
  const { catalogWriter, databaseOid } = session
  if (keyed !== table) session.change('relation', table.oid, { ...table })
  catalogWriter.changeIn(databaseOid, 'relation', keyed.oid, catalogWriter.stamped(keyed, true))
}
