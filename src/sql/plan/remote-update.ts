/**
 * An UPDATE of one row as a program for its leaseholder (transaction/partitions/hot-rows.ts). The statement must change
 * nothing but the row's tuple, by expressions that any node computes alike. session/database/remote-programs.ts runs it.
 */

import { DbError } from '../../base/index.ts'
import type { RowUpdate } from '../../transaction/index.ts'
import { replicationOf } from '../catalog/table-traits.ts'
import { Execution } from '../execute/execution.ts'
import { RowWriter } from '../execute/modify/row-writer.ts'
import { RowDecoder } from '../execute/scan/decoder.ts'
import type { Expr } from '../query.ts'
import type { Value } from '../types/type.ts'
import { ownCollationOf } from './expressions/collation.ts'
import { compile } from './expressions/compile.ts'
import { standaloneWriter } from './modify/plan-modify.ts'
import type { Plan } from './plan.ts'
import { encodeProgram, type Program } from './program.ts'
import type { PlanBuilder, PlanScope } from './scope.ts'
import { gatewayValues, isInvariant, isPortable, plainTypes, type RowWork } from './shipped-expressions.ts'
import { hasVirtualColumns } from './virtual-columns.ts'

export class RemoteUpdate {
  readonly #builder: PlanBuilder
  readonly #program: Program
  readonly #returned: RowDecoder | undefined

  /** @param builder a new one, with the plan's parameters. Returns undefined if the statement must run at the gateway. */
  static of(plan: Plan, builder: PlanBuilder): RemoteUpdate | undefined {
    const { command, entries, ctes, rewritten, modify, where, targets } = plan.query
    if (command !== 'update' || entries.length > 1 || ctes.length > 0 || rewritten !== undefined) return undefined
    const table = plan.catalog.relationOf(modify!.relation)
    if (table.relkind !== 'r' || table.rowSecurity || table.partitioning || table.heirs || modify!.checks?.length)
      return undefined
    const { writer, scope } = standaloneWriter(builder, table)
    const isValue = (e: Expr): boolean =>
      plainTypes.has(e.type) &&
      isInvariant(builder.context, e) &&
      ownCollationOf(scope, [e]) === undefined &&
      !compile(scope, e).suspends
    const exprs = [where, ...targets.map(({ expr }) => expr)]
    const fits =
      !hasVirtualColumns(table) &&
      changesOnlyTuple(writer, modify!.columns) &&
      exprs.every((e) => e === undefined || isPortable(scope, 0, e, isValue)) &&
      table.constraints.every(({ check }) => check === undefined || isPortable(scope, 0, check)) &&
      (modify!.returning ?? []).every(({ expr }) => expr.kind === 'var' && expr.column > 0)
    return fits ? new RemoteUpdate(plan, scope, isValue) : undefined
  }

  private constructor({ query, catalog, fields }: Plan, scope: PlanScope, isValue: (e: Expr) => boolean) {
    const { relation, columns, returning } = query.modify!
    const { builder } = scope
    const assignments = query.targets.map(({ expr }, i) => [columns[i], expr] as const)
    const work: RowWork = { entry: 0, tests: query.where ? [query.where] : [], assignments }
    const values = gatewayValues(work, (e) => (isValue(e) ? compile(scope, e).eval : undefined))
    this.#builder = builder
    this.#program = encodeProgram(scope, [catalog.relationOf(relation)], work, values)
    const returned = returning?.map(({ expr }) => (expr as Expr & { kind: 'var' }).column)
    const slots = fields?.map(({ slot }) => slot)
    this.#returned = returned && new RowDecoder(builder.tableAccess(relation), returned, slots!)
  }

  /** Returns the program with this execution's values, or undefined if one of them raises an error. */
  bind({ p, tx, session }: Execution): RowUpdate | undefined {
    const x = new Execution(this.#builder.registers, p, tx, session)
    for (const reset of this.#builder.resets) reset(x)
    try {
      return { program: Buffer.from(this.#program(x)), returnsRow: this.#returned !== undefined }
    } catch (error) {
      if (error instanceof DbError) return undefined
      throw error
    }
  }

  /** Replaces the values of RETURNING with those of the version that the leaseholder wrote. */
  correct(returned: Value[], row: Uint8Array): void {
    this.#returned!.decode(returned, row, new DataView(row.buffer, row.byteOffset, row.length), 0)
  }
}

function changesOnlyTuple(writer: RowWriter, assigned: readonly number[]): boolean {
  const { access, indexes, unordered, exclusions, generated, triggers, belongs } = writer.options
  // Other writers, such as that of expiring rows, have rules of their own.
  if (writer.constructor !== RowWriter || replicationOf(access.descriptor) !== 'consensus') return false
  const compiled = [...indexes, ...exclusions, ...unordered.map(({ index }) => index)]
  const watched = [
    ...access.keyColumns,
    ...compiled.flatMap(({ inputs, access }) => (access.info.build === undefined ? inputs : 0)),
    ...access.descriptor.constraints.flatMap(({ foreign, columns }) => (foreign === undefined ? [] : columns)),
  ]
  const isPlain = generated.length === 0 && triggers === undefined && belongs === undefined
  return isPlain && watched.every((column) => column > 0 && !assigned.includes(column))
}
