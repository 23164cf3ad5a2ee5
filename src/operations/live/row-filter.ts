/** Evaluates a single-table query's policies, WHERE clause and further expressions on rows from the change feed. */
import { columnsOf, conjuncts } from '../../sql/bind/scope.ts'
import type { RelationDescriptor } from '../../sql/catalog/descriptors.ts'
import type { Execution } from '../../sql/execute/execution.ts'
import type { Writing } from '../../sql/execute/modify/row-writer.ts'
import { type Compiled, compile } from '../../sql/plan/expressions/compile.ts'
import { rowConditions } from '../../sql/plan/row-security.ts'
import type { PlanScope } from '../../sql/plan/scope.ts'
import type { Expr } from '../../sql/query.ts'
import type { Value } from '../../sql/types/type.ts'
import { type BoundQuery, holdsAll } from './bound-query.ts'

export class RowFilter {
  readonly scope: PlanScope
  readonly #conditions: readonly Compiled[]
  /** The register of each column that the expressions read, by attribute number. */
  readonly #registers = new Map<number, number>()

  constructor(bound: BoundQuery, table: RelationDescriptor) {
    this.scope = bound.scope()
    // Policies come first, so that the query's own conditions never see a hidden row.
    this.#conditions = this.compile([...rowConditions(this.scope, 0, table), ...conjuncts(bound.query.where)])
  }

  compile(exprs: readonly Expr[]): Compiled[] {
    for (const column of exprs.flatMap(columnsOf)) this.#registers.set(column, this.scope.register(0, column))
    return exprs.map((expr) => compile(this.scope, expr))
  }

  /** Loads the row into the registers, and returns whether the query selects it. */
  selects(x: Execution, row: readonly Value[]): Writing<boolean> {
    for (const [column, register] of this.#registers) x.r[register] = row[column - 1]
    return holdsAll(x, this.#conditions)
  }
}
