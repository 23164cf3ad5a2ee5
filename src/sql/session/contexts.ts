/** The parts of a session that commands may use. They leave out the client protocol and the commit sequence. */
import type { ExecutionSession } from '../execute/session.ts'
import type { RoutineRuntime } from './modules.ts'
import type { Session } from './session.ts'

/** Binds, plans, locks and runs statements in the current transaction. */
export interface StatementContext
  extends ExecutionSession,
    Pick<
      Session,
      | 'asOf'
      | 'bindContext'
      | 'planBuilder'
      | 'tableRows'
      | 'transaction'
      | 'tx'
      | 'startStatement'
      | 'sliceSpent'
      | 'owner'
      | 'databaseOid'
      | 'role'
      | 'settings'
      | 'savepoint'
      | 'savepoints'
      | 'rollbackTo'
      | 'utilityPortal'
      | 'refreshCache'
      | 'deferred'
      | 'notifications'
    > {
  readonly procedures: RoutineRuntime
  notice: Session['notice']
}

/** Adds catalog changes. */
export interface DdlContext
  extends StatementContext,
    Pick<
      Session,
      | 'change'
      | 'changeIn'
      | 'changeUnfenced'
      | 'changes'
      | 'catalogWriter'
      | 'dropStorage'
      | 'newOid'
      | 'temporarySchema'
      | 'block'
      | 'currentText'
      | 'processId'
      | 'roleOf'
      | 'sessionRole'
      | 'authenticated'
      | 'acting'
      | 'restricted'
      | 'statements'
      | 'database'
      | 'portals'
      | 'advisory'
      | 'cancel'
      | 'currentValues'
      | 'lastSequence'
    > {
  cancelled: Session['cancelled']
}

/** Adds cursors, cached plans and a procedure's transaction control, for PL/pgSQL. */
export interface RoutineContext
  extends StatementContext,
    Pick<Session, 'endWithin' | 'inBlock' | 'portals' | 'repetition' | 'statementCache'> {}
