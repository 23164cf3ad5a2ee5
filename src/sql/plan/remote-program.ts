/**
 * The part of a scan's work that may be done where the rows are, as plain data that another node understands.
 *
 *   program   JSON: database, table, fence (the commit that the table's definition is known as of),
 *             tests: bound expressions over entry 0 whose constants and parameters are $1, $2, …, values: [type, text],
 *             gather: group keys and aggregate calls, when partial aggregates are to be answered instead of rows
 *   gathered  JSON: [texts of the group's keys, saved states]: one entry per group and answer
 *
 * What is sent is immutable functions and operators of the system over columns of system types: whose results depend on no
 * setting, session or time. The node that asks tests the rows that it gets again, so what comes out is the same with and
 * without. Rows are gathered only where all conditions are tested there, and only by aggregates whose result does not
 * depend on how rows are divided (no sums of floats).
 *
 * Not here: running it (session/database/remote-programs.ts), sending it (transaction/partitions).
 */
import { knobs, probe } from '../../base/index.ts'
import { newBuiltinOf } from '../catalog/previous-release.ts'
import type { Execution } from '../execute/execution.ts'
import type { TableAccess } from '../execute/tables.ts'
import type { Aggregate, Expr } from '../query.ts'
import { firstUserOid } from '../types/oids.ts'
import { constantValue } from './expressions/compile.ts'
import { exprText } from './expressions/expr-text.ts'
import type { Condition, Rel } from './joins/rel.ts'
import type { PlanScope } from './scope.ts'
import { isPortable, type ProgramTarget, ProgramValues, plainTypes } from './shipped-expressions.ts'

export interface RemoteProgram extends ProgramTarget {
  readonly tests: readonly Expr[]
  /** The type of each value and its text; null: NULL. */
  readonly values: readonly (readonly [type: number, text: string | null])[]
  readonly gather: Gathering | undefined
}

export interface Gathering {
  readonly keys: readonly Expr[]
  readonly calls: readonly Aggregate[]
}

/** What a scan sends along. Made while planning, complete before the first execution. */
export class RemoteWork {
  /** For EXPLAIN. */
  readonly text: string
  readonly #rel: Rel
  readonly #access: TableAccess
  readonly #tests: readonly Expr[]
  /** Every condition of the scan is among the tests. */
  readonly #whole: boolean
  readonly #values: ProgramValues
  /** As of planning. */
  readonly #fence: number
  #gather: Gathering | undefined

  constructor(rel: Rel, access: TableAccess, conditions: readonly Condition[]) {
    const { scope } = rel
    this.#rel = rel
    this.#access = access
    this.#fence = scope.builder.context.fenceOf!(access.descriptor.oid)
    this.#values = new ProgramValues(
      (e) => e.kind === 'const' || e.kind === 'param',
      (e) =>
        e.kind === 'const' ? () => constantValue(scope, e) : (x) => x.p[(e as Expr & { kind: 'param' }).number - 1],
    )
    const usable = conditions.filter((c) => c.scope === scope && isPortable(scope, rel.entry, c.expr))
    this.#whole = usable.length === conditions.length
    this.#tests = usable.map((c) => this.#values.lift(c.expr))
    this.text = usable.map((c) => exprText(c.scope, c.expr)).join(' AND ')
  }

  get gathers(): boolean {
    return this.#gather !== undefined
  }

  /** Whether there is anything to send. */
  get empty(): boolean {
    return this.#tests.length === 0 && this.#gather === undefined
  }

  /** Asks for partial aggregates in place of rows; false when they cannot be made elsewhere. */
  gather(within: PlanScope, { keys, calls }: Gathering): boolean {
    const { scope, entry } = this.#rel
    // Above a view or subquery, column numbers are not the table's.
    if (within !== scope) return false
    const portable = (e: Expr) => isPortable(scope, entry, e)
    const fits =
      this.#whole &&
      keys.every((e) => portable(e) && plainTypes.has(e.type)) &&
      calls.every(
        ({ func, args, filter, distinct, orderBy, direct }) =>
          func < firstUserOid &&
          !distinct &&
          orderBy.length === 0 &&
          direct === undefined &&
          args.every((e) => portable(e) && plainTypes.has(e.type)) &&
          (filter === undefined || portable(filter)),
      )
    if (!fits) return false
    this.#gather = {
      keys: keys.map((e) => this.#values.lift(e)),
      calls: calls.map((c) => ({
        ...c,
        args: c.args.map((e) => this.#values.lift(e)),
        filter: c.filter === undefined ? undefined : this.#values.lift(c.filter),
      })),
    }
    return true
  }

  /** Undefined while nodes of the previous release may lack one of its functions. */
  program(x: Execution): Uint8Array | undefined {
    const { context } = this.#rel.scope.builder
    const { types } = this.#values
    const values = this.#values.texts(x).map((text, i) => [types[i], text] as const)
    const program: RemoteProgram = {
      database: context.names.catalog.databaseOid,
      table: this.#access.descriptor.oid,
      fence: this.#fence,
      tests: this.#tests,
      values,
      gather: this.#gather,
    }
    if (!x.tx.store.versionGate.finalized && newBuiltinOf(program) !== undefined) return undefined
    return Buffer.from(JSON.stringify(program))
  }
}

/** Undefined: there is no elsewhere, or other nodes know the table's columns by other numbers. */
export function remoteWork(rel: Rel, access: TableAccess, conditions: readonly Condition[]): RemoteWork | undefined {
  if (!knobs.scanPushdown) return undefined
  const { fenceOf, names } = rel.scope.builder.context
  if (fenceOf === undefined || names.catalog.relation(access.descriptor.oid) !== access.descriptor) return undefined
  probe('scanPushdown')
  return new RemoteWork(rel, access, conditions)
}
