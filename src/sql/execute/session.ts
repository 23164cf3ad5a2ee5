/** What running statements ask of the session that runs them. */

import type { DbError, Reservations, Step } from '../../base/index.ts'
import type { Clock, Task } from '../../io/index.ts'
import type { LockOwner, OwnedTransaction } from '../../transaction/index.ts'
import type { Catalog, Change } from '../catalog/catalog.ts'
import type { Deferrable, FunctionDescriptor, RelationDescriptor } from '../catalog/descriptors.ts'
import type { NameScope } from '../catalog/names.ts'
import type { Rights } from '../catalog/privileges.ts'
import type { SystemSession } from '../catalog/system-schema.ts'
import type { SqlRecord } from '../types/container/record.ts'
import type { TypeContext, Value } from '../types/type.ts'
import type { NamedTransition } from './constraints/transition-tables.ts'
import type { TriggerCall } from './constraints/triggers.ts'
import type { Currvals } from './currvals.ts'
import type { Eval, Execution } from './execution.ts'
import type { GeneratedValues } from './generated-values.ts'
import type { RowWriter, Writing } from './modify/row-writer.ts'
import type { MovableQuery, MovableRun, Mover } from './operators/movable.ts'
import type { Participating } from './participant.ts'
import type { ReadRecorder } from './reads/read-recorder.ts'
import type { Repeatability } from './repeatability.ts'
import type { SequenceDraws } from './sequence-draws.ts'
import type { Sequences } from './sequences.ts'
import type { SessionEpoch } from './session-epoch.ts'
import type { TableAccess, Tables } from './tables.ts'
import type { UserCalls } from './user-calls.ts'

/** A user's function, running. */
export type Call = Generator<Step, Value, void>

/** What a function has otherwise than who calls it: whose rights count, and settings as name=value. */
export interface Terms {
  readonly role?: number
  /** Only session/restricted.ts sets it. */
  readonly restricted?: boolean
  readonly settings?: readonly string[]
}

/** Undefined where it has what its caller has. */
export function termsOf(f: FunctionDescriptor): Terms | undefined {
  if (!f.securityDefiner && f.settings === undefined) return undefined
  return { role: f.securityDefiner ? f.owner : undefined, settings: f.settings }
}

/** Casts of single values outside a plan. */
export interface ValueCasts {
  baseOf(type: number): number
  assigned(value: Value, from: number, to: number, typmod: number): Value
  equal(value: Value, from: number, to: number): Value | undefined
  checkDomain(domain: number, value: Value): void
  checking<T>(read: () => T): Writing<T>
  catching<T>(read: () => T): Writing<T>
}

export interface StatementMemory extends Reservations {
  /** The accounts that have a reservation, and end with the transaction. */
  readonly statements: Set<{ release(): void }>
  /** While memory is scarce and the session holds much of it: its bytes. Otherwise 0. */
  readonly scarceBytes: number
  readonly used: number
  /** Throws out_of_memory unless a built-in call may allocate so many bytes. */
  requireForCall(bytes: number): void
  /** Under a limit on resident memory: makes space for a row's large values, or throws out_of_memory. */
  requireForRead(bytes: number): void
  endTransaction(): void
}

export interface ExecutionSession extends SystemSession, Participating {
  readonly types: TypeContext
  readonly clock: Clock
  readonly task: Task
  readonly memory: StatementMemory
  readonly catalog: Catalog
  readonly catalogWriter: { readonly changes: readonly Change[]; readonly committed: Catalog }
  readonly names: NameScope
  readonly tables: Tables
  readonly sequences: Sequences
  readonly generated: GeneratedValues
  readonly replay: { note(repeatability: Repeatability, what: string): void }
  readonly epoch: SessionEpoch
  numberSetting(name: string): number
  textSetting(name: string): string
  /** Returns the node's service of that class. */
  service<T>(kind: new (...args: never[]) => T): T
  /** The execution whose expression is being evaluated. */
  running: Execution | undefined
  /** Set while a live query runs. */
  reads: ReadRecorder | undefined
  /** What the session's last WAIT waits for. */
  blocker: { ready(): Promise<void> } | undefined
  readonly databaseName: string
  readonly sessionUser: string
  readonly currentUser: string
  /** What the current role may do. */
  readonly rights: Rights
  /** Does a part of the work on a function's own terms. */
  actingAs<T>(terms: Terms, step: () => T): T
  /** The first schema of the search path that exists. */
  currentSchema(): string | undefined
  /** Set when the statement must stop: query_canceled, or another reason. */
  readonly cancelled: DbError | undefined
  readonly cachedSettings: {
    readonly statementMemory: number
    readonly workMemory: number
    readonly hashMemory: number
    readonly isReplica: boolean
    readonly isDump: boolean
  }
  /** Returns an estimate. */
  readonly tableRows: (oid: number, mayLag?: boolean) => number | undefined
  readonly block: {
    readonly tx: Pick<OwnedTransaction, 'id' | 'onEnd' | 'lockedTables' | 'unlockOutdated'> | undefined
    sequenceRecord: Promise<void> | undefined
  }
  readonly owner: LockOwner
  /** The transaction commits only if the table's definition is still the one that is known now. */
  relyOn(table: number, isDelete?: boolean): void
  /** Raises serialization_failure for a table or an index that was built after the transaction's snapshot. */
  requireFilled(relation: RelationDescriptor): void
  /** Records how many rows a kind of operator returned, beside the planner's estimate. */
  noteEstimate(operator: string, estimated: number, actual: number): void
  notice(message: string, severity?: string): void
  /** Counts writes, notices, commands and volatile calls. Work that has caused one does not move to another thread. */
  effectCount: number
  /** The counted work of all its executions so far (work.ts). */
  work: number
  /**
   * Call when a query starts or first yields, if it has returned no row. Returns undefined if it has to stay on this thread.
   * @param isStatement it is a whole statement, which may start again at a newer snapshot
   */
  moverFor(query: MovableQuery, run: MovableRun, isStatement: boolean): Mover | undefined
  currvals: Currvals
  readonly effects: { drawsOf(sequence: RelationDescriptor): SequenceDraws }
  /** Records a read-only violation check: raises read_only_sql_transaction. */
  requireWritable(command: string, written: RelationDescriptor | undefined): void
  readonly casts: ValueCasts
  /** The default of a column, for SET DEFAULT. */
  defaultOf(table: TableAccess, column: number): Eval | undefined
  /** Compiles a writer of the table's present definition for a running statement. */
  compileWriter(x: Execution, table: number, replicated?: number): RowWriter
  readonly deferred: { isDeferred(constraint: Deferrable): boolean }
  /** Puts a constraint's check off to the commit; false when the constraint is not deferred now. */
  defer(constraint: Deferrable, check: (x: Execution) => Writing): boolean
  /**
   * The key of the table's row that a cursor has come to; undefined while it is on its way: `ready()` waits for it.
   * Raises invalid_cursor_name, invalid_cursor_state.
   */
  currentRow(cursor: string, table: number): Uint8Array | undefined
  ready(): Promise<void>
  /** Functions in procedural languages. */
  readonly procedures: {
    readonly calls: UserCalls
    call(f: FunctionDescriptor, args: readonly Value[]): Call
    /** Returns the result of a hot function that only computes. Returns undefined, without any effect, if `call` must run it. */
    compute(f: FunctionDescriptor, args: readonly Value[]): Value | undefined
    /** The row that a trigger function returns. */
    trigger(f: FunctionDescriptor, call: TriggerCall): Generator<Step, SqlRecord | null, void>
    /** The transition tables of the trigger function that runs. */
    readonly transitions: readonly NamedTransition[] | undefined
    /** Notes a call that stands still until its expression is evaluated again, or that it goes on. */
    hold(call: Call, held: boolean): void
    /** Adds to an error where in routines it was raised; `within` is a line before theirs. */
    explain(error: unknown, within?: string): unknown
  }
  /** Temporary file support for spills. */
  readonly spill: import('./spill.ts').SpillSpace
}
