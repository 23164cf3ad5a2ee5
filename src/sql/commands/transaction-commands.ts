/** BEGIN, COMMIT, ROLLBACK, savepoints, SET CONSTRAINTS, LOCK TABLE. */

import { DbError, END, requireOrderingThread, type Step, WAIT } from '../../base/index.ts'
import type { Isolation } from '../../transaction/index.ts'
import { readOnlyStandby } from '../../transaction/store.ts'
import { ParameterTypes } from '../bind/context.ts'
import { lookUpRelation } from '../bind/from.ts'
import type { Catalog } from '../catalog/catalog.ts'
import type { Constraint, Deferrable, RelationDescriptor } from '../catalog/descriptors.ts'
import { immediateKeyHint } from '../catalog/index-traits.ts'
import { withHeirs } from '../catalog/inheritance.ts'
import { effectivePath, requireSchema } from '../catalog/names.ts'
import { leavesOf, withParts } from '../catalog/partitions.ts'
import { Rights } from '../catalog/privileges.ts'
import { lockList } from '../plan/plan.ts'
import { denied } from '../plan/query-privileges.ts'
import { cannotReplay } from '../ports/failover-protocol.ts'
import type {
  CallContext,
  CatalogAccess,
  CommandContext,
  DdlContext,
  StatementContext,
  TransactionAccess,
  TransactionControl,
  WorkerContext,
} from '../session/contexts.ts'
import { Cursor } from '../session/portals/cursor.ts'
import type { Command, CommandTable } from '../session/portals/utility-portal.ts'
import { releaseSavepoint, undoInSlices } from '../session/transaction/savepoints.ts'
import { lockTable } from '../session/transaction/table-locks.ts'

export const transactionCommands: CommandTable = {
  TransactionStmt: { transactional: 'itself', writes: false, run: runTransaction },
  ConstraintsSetStmt: { transactional: 'inside', writes: false, run: setConstraints },
  // It takes no snapshot: that of the transaction shall show what the lock has waited for.
  LockStmt: { transactional: 'itself', writes: false, run: lockTables },
}

function* runTransaction(session: CommandContext, node: any): Command {
  if (session.replay.isStandIn && (node.chain || node.kind === 'TRANS_STMT_ROLLBACK_TO'))
    throw cannotReplay('Only ROLLBACK can end it.')
  switch (node.kind) {
    case 'TRANS_STMT_BEGIN':
    case 'TRANS_STMT_START':
      return begin(session, node)
    case 'TRANS_STMT_COMMIT':
      return yield* commit(session, node)
    case 'TRANS_STMT_ROLLBACK': {
      requireChain(session, node, 'ROLLBACK')
      if (!session.block.isExplicit)
        session.notice('there is no transaction in progress', 'WARNING', { code: 'no_active_sql_transaction' })
      const chain = node.chain ? modes(session) : undefined
      session.block.abort()
      if (chain !== undefined) again(session, chain)
      return { tag: 'ROLLBACK' }
    }
    case 'TRANS_STMT_SAVEPOINT':
      requireBlock(session, 'SAVEPOINT')
      session.block.requireLive()
      session.block.savepoint(node.savepoint_name)
      return { tag: 'SAVEPOINT' }
    case 'TRANS_STMT_RELEASE':
      requireBlock(session, 'RELEASE SAVEPOINT')
      session.block.requireLive()
      releaseSavepoint(session, node.savepoint_name)
      return { tag: 'RELEASE' }
    case 'TRANS_STMT_ROLLBACK_TO':
      requireBlock(session, 'ROLLBACK TO SAVEPOINT')
      yield* undoInSlices(session, node.savepoint_name)
      session.block.rollbackTo(node.savepoint_name)
      return { tag: 'ROLLBACK' }
    default:
      throw new DbError('feature_not_supported', 'two-phase commit commands are not supported', {
        hint: 'Transactions over several tables commit atomically without them.',
      })
  }
}

function requireBlock(session: TransactionAccess, what: string): void {
  if (!session.block.isExplicit)
    throw new DbError('no_active_sql_transaction', `${what} can only be used in transaction blocks`)
}

function begin(session: CommandContext, node: any): { tag: string } {
  session.block.requireLive()
  const tag = node.kind === 'TRANS_STMT_START' ? 'START TRANSACTION' : 'BEGIN'
  if (session.block.isExplicit) {
    session.notice('there is already a transaction in progress', 'WARNING', { code: 'active_sql_transaction' })
    return { tag }
  }
  // Only the ordering thread tells a client whether its block can be replayed.
  if (session.cachedSettings.tracksState) requireOrderingThread()
  applyModes(session, node.options)
  session.transaction()
  session.block.isExplicit = true
  return { tag }
}

function requireChain(session: TransactionAccess, node: any, what: string): void {
  if (node.chain) requireBlock(session, `${what} AND CHAIN`)
}

function* commit(session: CallContext & TransactionControl, node: any): Command {
  requireChain(session, node, 'COMMIT')
  if (!session.block.isExplicit) {
    session.notice('there is no transaction in progress', 'WARNING', { code: 'no_active_sql_transaction' })
  }
  const chain = node.chain ? modes(session) : undefined
  if (session.block.failed) {
    session.block.abort()
    if (chain !== undefined) again(session, chain)
    return { tag: 'ROLLBACK' }
  }
  yield* committed(session)
  if (chain !== undefined) again(session, chain)
  return { tag: 'COMMIT' }
}

export function* committed(session: TransactionControl): Generator<Step, void, void> {
  for (;;) {
    try {
      if (session.block.commit() === END) return
    } catch (error) {
      // A refused commit ends the block: there is nothing left to roll back.
      session.block.abort()
      throw error
    }
    yield WAIT
  }
}

/**
 * COMMIT and ROLLBACK within a procedure or a DO block: the next transaction begins at once, and what runs goes on in it.
 *
 * @param atomic the transaction is not the procedure's to end. Raises invalid_transaction_termination.
 */
export function* endWithin(
  session: WorkerContext,
  atomic: boolean,
  how: { readonly commit: boolean; readonly chain: boolean },
): Generator<Step, void, void> {
  if (atomic) throw new DbError('invalid_transaction_termination', 'invalid transaction termination')
  if (session.block.savepoints.length > 0)
    throw new DbError(
      'invalid_transaction_termination',
      `cannot ${how.commit ? 'commit' : 'roll back'} while a subtransaction is active`,
    )
  const chain = how.chain ? modes(session) : undefined
  // What is committed would be done twice.
  session.repetition.forbid()
  // Loops go on over the rows that there were.
  for (const [, portal] of session.portals) {
    if (!(portal instanceof Cursor && portal.pinned)) continue
    yield* portal.readAll()
    portal.held = true
  }
  session.portals.keepHeld()
  if (how.commit) yield* committed(session)
  else session.block.abort()
  session.block.nextIsolation = chain?.isolation
  session.block.nextReadOnly = chain?.readOnly
  session.block.deferrable = chain?.deferrable
  session.transaction()
}

interface Modes {
  readonly isolation: Isolation
  readonly readOnly: boolean
  readonly deferrable: boolean | undefined
}

function modes({ block: { tx, deferrable } }: TransactionControl): Modes | undefined {
  return tx === undefined ? undefined : { isolation: tx.isolation, readOnly: tx.readOnly, deferrable }
}

/** AND CHAIN: a new transaction of the same modes. */
function again(session: TransactionControl, m: Modes): void {
  session.block.nextIsolation = m.isolation
  session.block.nextReadOnly = m.readOnly
  session.block.deferrable = m.deferrable
  session.transaction()
  session.block.isExplicit = true
}

/** Transaction modes of BEGIN and SET TRANSACTION. */
export function applyModes(session: CallContext & TransactionControl, options: any): void {
  for (const option of (options ?? []) as any[]) {
    const { defname, arg } = option.DefElem
    const value = arg?.A_Const?.sval?.sval ?? arg?.String?.sval
    const on = arg?.A_Const?.ival?.ival === 1 || value === 'on'
    if (defname === 'transaction_isolation') {
      const level = (value === 'read uncommitted' ? 'read committed' : value) as Isolation
      session.block.nextIsolation = level
      if (session.block.tx !== undefined) {
        if (session.block.tx.statement > 0 && session.block.tx.isolation !== level) {
          throw new DbError('active_sql_transaction', 'SET TRANSACTION ISOLATION LEVEL must be called before any query')
        }
        session.block.tx.isolation = level
      }
    } else if (defname === 'transaction_read_only') {
      if (!on && session.database.inRecovery) throw readOnlyStandby('a read-write transaction')
      session.block.nextReadOnly = on
      if (session.block.tx === undefined) continue
      if (session.block.tx.readOnly && !on) requireReadWrite(session)
      session.block.tx.readOnly = on
    } else if (defname === 'transaction_deferrable') {
      requireNothingRead(session)
      session.block.deferrable = on
    }
  }
}

/** A transaction that is read-only stays so once it has read, and below a savepoint that was made in it. */
function requireReadWrite(session: TransactionAccess): void {
  if (session.block.savepoints.at(-1)?.readOnly)
    throw new DbError('active_sql_transaction', 'cannot set transaction read-write mode inside a read-only transaction')
  if (session.block.tx!.statement > 0)
    throw new DbError('active_sql_transaction', 'transaction read-write mode must be set before any query')
}

function requireNothingRead({ block: { savepoints, tx } }: TransactionAccess): void {
  const what = 'SET TRANSACTION [NOT] DEFERRABLE'
  if (savepoints.length > 0)
    throw new DbError('active_sql_transaction', `${what} cannot be called within a subtransaction`)
  if (tx !== undefined && tx.statement > 0)
    throw new DbError('active_sql_transaction', `${what} must be called before any query`)
}

function* setConstraints(session: DdlContext, node: any): Command {
  const deferred = node.deferred === true
  if (node.constraints === undefined) session.deferred.setMode(0, deferred)
  for (const n of (node.constraints ?? []) as any[]) {
    const { schemaname, relname: name } = n.RangeVar
    for (const c of constraintsNamed(session, schemaname, name)) {
      if (deferred && !c.deferrable) throw new DbError('wrong_object_type', `constraint "${name}" is not deferrable`)
      const { index, foreign } = c as Partial<Constraint>
      const hint = deferred && !foreign && immediateKeyHint(session.catalog, index)
      if (hint) throw new DbError('feature_not_supported', `constraint "${name}" cannot be deferred`, { hint })
      session.deferred.setMode(c.oid, deferred)
    }
  }
  if (!deferred) yield* session.deferred.runImmediate(session)
  return { tag: 'SET CONSTRAINTS' }
}

/** Those of the first schema that has any. Raises undefined_object. */
function constraintsNamed({ catalog, names }: CatalogAccess, schema: string | undefined, name: string): Deferrable[] {
  for (const oid of schema === undefined ? effectivePath(names) : [requireSchema(names, schema)]) {
    const tables = catalog.inSchema('relation', oid)
    const all = tables.flatMap((r) => withParts(catalog, r.oid))
    const constraints = [...new Set(all)].flatMap((r) => r.constraints)
    const found: Deferrable[] = constraints.filter((c) => c.name === name)
    // Keys of partitions have names of their own.
    for (const above of found) found.push(...constraints.filter((c) => c.partOf === above.oid && c.name !== name))
    for (const t of catalog.mentioning(
      'trigger',
      all.map((r) => r.oid),
    ))
      if (t.name === name && t.deferral !== undefined && all.some((r) => r.oid === t.table))
        found.push({ oid: t.oid, ...t.deferral })
    if (found.length > 0) return found
  }
  throw new DbError('undefined_object', `constraint "${name}" does not exist`)
}

function* lockTables(session: StatementContext, node: any): Command {
  if (!session.block.outlastsCommand)
    throw new DbError('no_active_sql_transaction', 'LOCK TABLE can only be used in transaction blocks')
  for (const { RangeVar: name } of node.relations as any[]) {
    // The name may mean other tables once a lock has been waited for.
    for (let catalog: Catalog | undefined; catalog !== session.catalog;) {
      catalog = session.catalog
      const relation = lookUpRelation(session.bindContext('', new ParameterTypes([], false)), name)
      // The grammar numbers lock modes from 1: reading takes the first, writing the third.
      const right = { 1: 'rm', 3: 'awdDm' }[node.mode as number] ?? 'wdDm'
      if (!session.rights.mayWith(relation, right)) throw denied(relation)
      for (const table of [relation, ...lockedWith(catalog, relation, name.inh, right)])
        yield* lockNamed(session, table, node.mode - 1, !node.nowait)
    }
  }
  return { tag: 'LOCK TABLE' }
}

function* lockNamed(
  session: StatementContext,
  table: RelationDescriptor,
  mode: number,
  wait: boolean,
): Generator<Step, void, void> {
  try {
    yield* lockTable(session, table.oid, mode, wait)
  } catch (error) {
    if (wait || !(error instanceof DbError) || error.code !== 'lock_not_available') throw error
    throw new DbError('lock_not_available', `could not obtain lock on relation "${table.name}"`)
  }
}

/** A table's heirs and partitions; what a view reads, as far as its owner might lock that. */
function lockedWith(
  catalog: Catalog,
  relation: RelationDescriptor,
  heirs: boolean,
  right: string,
): RelationDescriptor[] {
  if (relation.relkind !== 'v')
    return heirs ? [...withHeirs(catalog, relation).slice(1), ...leavesOf(catalog, relation)] : []
  const rights = new Rights(catalog, catalog.role(relation.owner)!)
  const locks = relation.view === undefined ? [] : lockList(relation.view, catalog).locks
  return locks.map(({ key }) => catalog.relationOf(Number(key))).filter((r) => rights.mayWith(r, right))
}
