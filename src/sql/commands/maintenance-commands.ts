/** VACUUM, ANALYZE, CHECKPOINT, REINDEX: work on tables that changes no rows. */

import { DbError, type Step } from '../../base/index.ts'
import { sleep, waitAtMost } from '../../io/index.ts'
import { diskFull } from '../../storage/index.ts'
import { accessExclusive, shareUpdateExclusive } from '../../transaction/index.ts'
import { lookUpRelation } from '../bind/from.ts'
import type { RelationDescriptor } from '../catalog/descriptors.ts'
import { tablesNamed } from '../catalog/inheritance.ts'
import { withParts } from '../catalog/partitions.ts'
import { supports } from '../catalog/table-traits.ts'
import { contextOf, refuseInBlock } from '../ddl/context.ts'
import { maintainIndexes } from '../ddl/index/index-definer.ts'
import { withClaims } from '../ddl/object-locks.ts'
import { isOn } from '../ddl/storage-parameters.ts'
import { rewriteWith } from '../ddl/table/table-rewrite.ts'
import { hooksOf } from '../ddl/table-hooks.ts'
import { awaited } from '../execute/awaited.ts'
import type { CallContext, CatalogAccess, DdlContext, Notices, WorkerContext } from '../session/contexts.ts'
import { vacuumEverywhere } from '../session/database/vacuum.ts'
import type { Command, CommandTable } from '../session/portals/utility-portal.ts'
import { lockTable } from '../session/transaction/table-locks.ts'
import { analyzeTable } from './analyze.ts'
import { reindex } from './reindex.ts'

export const maintenanceCommands: CommandTable = {
  VacuumStmt: { transactional: 'inside', writes: false, run: vacuum },
  CheckPointStmt: { transactional: 'inside', writes: false, run: checkpoint },
  ReindexStmt: { transactional: 'inside', writes: false, run: (s, node) => withClaims(s, () => reindex(s, node)) },
}

/** pg_checkpoint. */
const checkpointRole = 4544
/** How often CHECKPOINT looks whether the disk has run full, and VACUUM FULL whether a table is free. */
const lookMs = 100
/** Deadline: VACUUM FULL looks this long for a moment when no transaction uses a table. It never queues for the lock. */
const rewriteWaitMs = 2_000

export function hasStatistics(r: RelationDescriptor): boolean {
  return 'rm'.includes(r.relkind) && r.partitioning === undefined && r.oid >= 16384 && supports(r, 'statistics')
}

function* vacuum(session: WorkerContext, node: any): Command {
  const isVacuum = node.is_vacuumcmd === true
  if (isVacuum) refuseInBlock(session, 'VACUUM')
  const analyze = !isVacuum || isOn(node.options, 'analyze')
  const skipsLocked = isOn(node.options, 'skip_locked')
  const isFull = isVacuum && isOn(node.options, 'full')
  const verb = isVacuum ? 'vacuum' : 'analyze'
  const named = ((node.rels ?? []) as any[]).map((r) => lookUpRelation(contextOf(session), r.VacuumRelation.relation))
  const isOurs = (r: RelationDescriptor) => r.persistence !== 't' || r.schema === session.temporarySchema
  const relations = named.length > 0 ? named : [...session.catalog.relations()].filter(hasStatistics).filter(isOurs)
  const owned = relations
    .filter((r) => mayMaintain(session, r, verb))
    .flatMap((r) => {
      if (named.length === 0) return [r]
      // A parent's statistics are merged from those of its children.
      return r.partitioning === undefined ? tablesNamed(session.names, r, !analyze) : withParts(session.catalog, r.oid)
    })
  // As in PostgreSQL, each table gets its own transaction, so the command never waits while it holds another table's lock.
  const commitsEach = !session.block.outlastsCommand && session.transaction().statement === 1
  for (const [i, table] of owned.entries()) {
    if (i > 0 && commitsEach) {
      yield* session.endWithin(false, { commit: true, chain: false })
      session.startStatement()
    }
    const warn = (reason: string, code: 'lock_not_available' | 'undefined_table'): void => {
      if (named.includes(table))
        session.notice(`skipping ${verb} of "${table.name}" --- ${reason}`, 'WARNING', { code })
    }
    if (!(yield* lockForMaintenance(session, table.oid, shareUpdateExclusive, skipsLocked))) {
      warn('lock not available', 'lock_not_available')
      continue
    }
    if (isFull) yield* purgeDroppedColumns(session, table.oid)
    // It may have been changed or dropped meanwhile.
    const now = table.oid < 16384 ? table : session.catalog.relation(table.oid)
    if (now === undefined) warn('relation no longer exists', 'undefined_table')
    else yield* maintainTable(session, now, analyze, isVacuum)
  }
  const { database } = session
  if (isVacuum) database.store.collect()
  const storages = owned
    .flatMap((r) => [r.oid, ...r.indexes])
    .flatMap((oid) => session.catalog.relation(oid)?.storage || [])
  if (isVacuum) database.store.engine.mergeDeletions?.(storages)
  if (isFull && storages.length > 0) yield* awaited(session, vacuumEverywhere(database, storages))
  return { tag: isVacuum ? 'VACUUM' : 'ANALYZE' }
}

/** Rewrites a table that has dropped columns, or warns that their values stay. */
function* purgeDroppedColumns(session: WorkerContext, oid: number): Generator<Step, void, void> {
  const table = session.catalog.relation(oid)
  if (table?.relkind !== 'r' || table.partitioning !== undefined || !table.columns.some(({ dropped }) => dropped))
    return
  const warn = (hint: string): void =>
    session.notice(`"${table.name}" is not rewritten, so it keeps the values of its dropped columns`, 'WARNING', {
      hint,
    })
  const isBridged = hooksOf(table).some((hooks) => hooks.pinsStorage?.(table))
  if (!supports(table, 'rewrite') || isBridged || session.transaction().readOnly)
    return warn('A rewrite needs a read-write transaction, and a consensus or stream table without a bridge.')
  for (let waited = 0; !(yield* lockForMaintenance(session, oid, accessExclusive, true)); waited += lookMs) {
    if (waited >= rewriteWaitMs)
      return warn('Other transactions use the table. Repeat the command when they have ended.')
    yield* awaited(session, sleep(session.database.io.tasks, lookMs))
  }
  yield* withClaims(session, function* () {
    const locked = session.catalog.relationOf(oid)
    yield* rewriteWith(session, locked, locked)
    return { tag: 'VACUUM' }
  })
}

/** Returns false if it skips the table instead of waiting. */
function* lockForMaintenance(
  session: WorkerContext,
  oid: number,
  mode: number,
  skipsLocked: boolean,
): Generator<Step, boolean, void> {
  const tx = session.block.open()
  const before = tx.savepoint()
  try {
    yield* lockTable(session, oid, mode, !skipsLocked)
    return true
  } catch (error) {
    if (!skipsLocked || !(error instanceof DbError) || error.code !== 'lock_not_available') throw error
    // Some nodes may have granted it.
    tx.rollbackTo(before)
    return false
  }
}

function* maintainTable(
  session: DdlContext,
  table: RelationDescriptor,
  analyze: boolean,
  isVacuum: boolean,
): Generator<Step, void, void> {
  if (analyze && hasStatistics(table)) yield* analyzeTable(session, table)
  const { database, databaseOid } = session
  let isOver = false
  const background = { database, databaseOid, name: 'maintenance command', stopped: () => isOver || database.io.dead }
  try {
    if (table.oid >= 16384) yield* awaited(session, maintainIndexes(background, table, isVacuum))
  } finally {
    isOver = true
  }
}

/** Warns if the role may not maintain the table. */
function mayMaintain(session: CatalogAccess & Notices, relation: RelationDescriptor, doing: string): boolean {
  const database = session.catalog.database(session.databaseOid)
  if (
    (relation.relkind !== 'r' && relation.relkind !== 'm' && session.rights.owns(relation.owner)) ||
    session.rights.mayWith(relation, 'm') ||
    session.rights.owns(database?.owner ?? 0)
  )
    return true
  session.notice(
    session.rights.owns(relation.owner)
      ? `permission denied to ${doing} "${relation.name}", skipping it`
      : `skipping "${relation.name}" --- only table or database owner can ${doing} it`,
    'WARNING',
  )
  return false
}

function* checkpoint(session: CallContext): Command {
  if (!session.rights.superuser && !session.rights.roles.has(checkpointRole))
    throw new DbError(
      'insufficient_privilege',
      'must be superuser or have privileges of pg_checkpoint to do CHECKPOINT',
    )
  const { store, io } = session.database
  let flushed: Promise<true> | undefined
  // A flush waits for room for as long as it takes; a client is not to.
  while (!store.full) {
    flushed ??= store.engine.flush().then(() => true)
    if (yield* awaited(session, waitAtMost(io.tasks, lookMs, flushed))) return { tag: 'CHECKPOINT' }
  }
  throw diskFull()
}
