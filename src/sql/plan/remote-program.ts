/**
 * Pushdown of a scan's filters and partial aggregates to the node that has the rows. The gateway tests the returned rows
 * again, so the result is the same if a node declines. Aggregates are pushed down only with all conditions, and only if
 * their result does not depend on how rows are divided. session/database/remote-programs.ts runs the program.
 */

import { knobs, probe } from '../../base/index.ts'
import type { Execution } from '../execute/execution.ts'
import type { TableAccess } from '../execute/tables.ts'
import type { Expr } from '../query.ts'
import { firstUserOid } from '../types/oids.ts'
import { constantValue } from './expressions/compile.ts'
import { exprText } from './expressions/expr-text.ts'
import type { Condition, Rel } from './joins/rel.ts'
import { encodeProgram, type Program } from './program.ts'
import type { PlanScope } from './scope.ts'
import { gatewayValues, isPortable, plainTypes, type RowWork } from './shipped-expressions.ts'

export type Gathering = NonNullable<RowWork['gather']>

/** What a scan sends along. Made while planning, complete before the first execution. */
export class RemoteWork {
  /** For EXPLAIN. */
  readonly text: string
  readonly #rel: Rel
  readonly #access: TableAccess
  readonly #tests: readonly Expr[]
  /** Every condition of the scan is among the tests. */
  readonly #whole: boolean
  #program: Program | undefined
  #gather: Gathering | undefined

  constructor(rel: Rel, access: TableAccess, conditions: readonly Condition[]) {
    const { scope } = rel
    this.#rel = rel
    this.#access = access
    const usable = conditions.filter((c) => c.scope === scope && isPortable(scope, rel.entry, c.expr))
    this.#whole = usable.length === conditions.length
    this.#tests = usable.map((c) => c.expr)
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
    if (fits) this.#gather = { keys, calls }
    return fits
  }

  program(x: Execution): Uint8Array {
    this.#program ??= this.#encode()
    return Buffer.from(this.#program(x))
  }

  #encode(): Program {
    const { scope, entry } = this.#rel
    const work: RowWork = { entry, tests: this.#tests, gather: this.#gather }
    const values = gatewayValues(work, (e) => {
      if (e.kind === 'param') return (x) => x.p[e.number - 1]
      return e.kind === 'const' ? () => constantValue(scope, e) : undefined
    })
    return encodeProgram(scope, [this.#access.descriptor], work, values)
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
