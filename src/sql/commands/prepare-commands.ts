/** PREPARE, EXECUTE, DEALLOCATE, DISCARD. */

import { DbError, type Step } from '../../base/index.ts'
import { catalogObject, DependencyGraph } from '../ddl/dependency/dependency-graph.ts'
import { dropObjects } from '../ddl/dependency/drop-objects.ts'
import type { CommandContext, WorkerContext } from '../session/contexts.ts'
import type { CommandTable } from '../session/portals/utility-portal.ts'
import { type Command, ExecutePortal, UtilityPortal } from '../session/portals/utility-portal.ts'
import { setParameter } from '../session/settings/roles.ts'
import { findPrepare, prepareCommand } from '../session/statements/deferred-statement.ts'
import { executed, preparedNamed } from '../session/statements/execute-arguments.ts'
import type { Portal } from '../session-api.ts'
import type { Value } from '../types/type.ts'
import { committed } from './transaction-commands.ts'

export const prepareCommands: CommandTable = {
  PrepareStmt: { transactional: 'inside', writes: false, run: prepare },
  DeallocateStmt: { transactional: 'itself', writes: false, run: deallocate },
  DiscardStmt: { transactional: 'itself', writes: false, run: discard },
}

function* prepare(session: WorkerContext, node: any, text: string): Command {
  if (session.statements.has(node.name))
    throw new DbError('duplicate_prepared_statement', `prepared statement "${node.name}" already exists`)
  // A routine's EXECUTE passes the text of all its statements.
  const own = session.procedures.running
    ? findPrepare(text, (one) => JSON.stringify(one) === JSON.stringify(node))
    : undefined
  session.statements.set(node.name, prepareCommand(session, node, own?.[1] ?? text))
  session.replay.hasHiddenChanges = true
  return { tag: 'PREPARE' }
}

export function executePortal(session: CommandContext, node: any, text: string, last: boolean): Portal {
  const { statementCache } = session
  const statement = preparedNamed(session, node)
  // The client may ask for the columns before anything is computed.
  const values: Value[] = []
  const portal = statementCache.counted(statementCache.bind(statement, values, false), statement.text)
  const parameters = new UtilityPortal(session, { ExecuteStmt: node }, text, false, 'inside', undefined, function* () {
    yield* executed(session, node, values)
    return { tag: '' }
  })
  return new ExecutePortal(session, parameters, portal, last)
}

function* deallocate(session: WorkerContext, node: any): Command {
  session.replay.hasHiddenChanges = true
  if (node.name === undefined) {
    session.statements.clear()
    return { tag: 'DEALLOCATE ALL' }
  }
  if (!session.statements.delete(node.name))
    throw new DbError('invalid_sql_statement_name', `prepared statement "${node.name}" does not exist`)
  return { tag: 'DEALLOCATE' }
}

function* discard(session: WorkerContext, node: any): Command {
  session.replay.hasHiddenChanges = true
  switch (node.target) {
    case 'DISCARD_ALL':
      if (session.block.isExplicit)
        throw new DbError('active_sql_transaction', 'DISCARD ALL cannot run inside a transaction block')
      setParameter(session, 'session_authorization', undefined, false)
      session.settings.resetAll()
      session.settings.commit()
      session.statements.clear()
      session.statementCache.forgetPrivate()
      session.advisory.releaseAll()
      session.currvals.clear()
      session.notifications.unlisten(undefined)
      session.portals.closeAll()
      yield* dropTemporaryTables(session)
      return { tag: 'DISCARD ALL' }
    case 'DISCARD_PLANS':
      session.statementCache.forget()
      return { tag: 'DISCARD PLANS' }
    case 'DISCARD_SEQUENCES':
      session.currvals.clear()
      return { tag: 'DISCARD SEQUENCES' }
    default:
      yield* dropTemporaryTables(session)
      return { tag: 'DISCARD TEMP' }
  }
}

/** They are gone when the command answers, or with the transaction block. */
function* dropTemporaryTables(session: WorkerContext): Generator<Step, void, void> {
  const schema = session.catalog.schema(session.temporarySchema)
  const own = schema && new DependencyGraph(session.catalog).dependentsOf(catalogObject(schema))
  yield* dropObjects(session, own ?? [], 'silent')
  if (session.block.isExplicit) return
  yield* committed(session)
  session.dropTemporary()
}
