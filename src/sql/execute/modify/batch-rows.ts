/** Completes and tests the new rows of a batch, as `RowWriter.complete` does for one row. Nothing here has effects. */
import { DbError, probe } from '../../../base/index.ts'
import { rejectsNull } from '../../catalog/not-null.ts'
import type { Execution } from '../execution.ts'
import { noNulls } from '../vector/arena.ts'
import type { Batch } from '../vector/batch.ts'
import { evaluate, filterIfReady } from '../vector/evaluate.ts'
import type { Expression } from '../vector/term.ts'
import { constantVector } from '../vector/vector.ts'
import { boxing } from './batch-entries.ts'
import type { RowWriter } from './row-writer.ts'
import { assignsAny } from './write-inputs.ts'
import type { GeneratedColumn } from './writer-options.ts'

/** Returns undefined if computing the batch fails. Its rows are then computed one by one, which raises the first one's error. */
export function unlessFailing<T>(compute: () => T): T | undefined {
  try {
    return compute()
  } catch (error) {
    if (!(error instanceof DbError)) throw error
    probe('batchDeclined')
    return undefined
  }
}

/** The expressions that the batch writer computes before it writes the first row. */
export function computedAhead({ options: { checks, generated, indexes } }: RowWriter): Expression[] {
  const indexed = indexes.flatMap(({ needsRegisters, vectors }) =>
    needsRegisters && vectors !== undefined ? [...vectors.columns, vectors.predicate ?? []].flat() : [],
  )
  return [...[...checks, ...generated].map(({ expression }) => expression), ...indexed]
}

/** Whether the table's constraints and derived values can be computed for a batch of new rows. */
export function completesBatches(writer: RowWriter): boolean {
  const { access, belongs, partitionColumns } = writer.options
  if (access.tableLayout !== undefined || (belongs !== undefined && partitionColumns === undefined)) return false
  return computedAhead(writer).every(({ term }) => term !== undefined)
}

/** @param assigned the columns of a SET list, or undefined for new rows */
export function recomputed({ options }: RowWriter, assigned: readonly number[] | undefined): GeneratedColumn[] {
  return options.generated.filter(
    ({ column, inputs }) =>
      assigned === undefined || assignsAny(assigned, column, inputs) || inputs.some((n) => n <= 0),
  )
}

function withTableOid({ options: { tableoid, access } }: RowWriter, rows: Batch): Batch {
  return tableoid === undefined ? rows : rows.with([tableoid], [constantVector(access.descriptor.oid, rows.count)])
}

/** Adds the generated columns. Throws the error of any row. @param assigned see `recomputed` */
export function withGenerated(x: Execution, writer: RowWriter, rows: Batch, assigned?: readonly number[]): Batch {
  const [generated, whole] = [recomputed(writer, assigned), withTableOid(writer, rows)]
  return whole.with(
    generated.map(({ column }) => writer.options.registers[column - 1]),
    generated.map(({ expression }) => evaluate(x, whole, expression)),
  )
}

/**
 * Returns 1 for each row that may violate a NOT NULL, CHECK or partition constraint.
 * @param late see `Insertion.late`
 */
export function violations(x: Execution, writer: RowWriter, rows: Batch, late: readonly number[] = []): Uint8Array {
  const { access, registers, checks, belongs, partitionColumns } = writer.options
  const { count, arena } = rows
  const found = arena.flags().fill(0, 0, count)
  for (const column of access.descriptor.columns) {
    const isKnown = !column.dropped && !column.virtual && !late.includes(column.number)
    const isRequired = isKnown && (column.notNull || rejectsNull(column))
    const nulls = isRequired ? rows.column(registers[column.number - 1]).nullFlags(arena) : noNulls
    if (nulls !== noNulls) for (let i = 0; i < count; i++) found[i] |= nulls[i]
  }
  if (partitionColumns?.some((n) => late.includes(n))) return found.fill(1, 0, count)
  if (partitionColumns !== undefined) {
    const valuesOf = boxing(writer, rows, partitionColumns)
    for (let i = 0; i < count; i++) if (!belongs!(x, valuesOf(i))) found[i] = 1
  }
  const whole = withTableOid(writer, rows)
  for (const { expression } of checks) {
    const passes = evaluate(x, whole, expression)
    for (let i = 0; i < count; i++) if (passes.valueAt(i) === false) found[i] = 1
  }
  return found
}

/** A test of a row by row-level security. */
export interface RowRule {
  readonly test: Expression
  /** The error of a row that fails. */
  readonly message: string
}

/** Whether `passesRules` may be used. */
export function areBatchRules(rules: readonly RowRule[] = []): boolean {
  return rules.every(({ test }) => test.laterTerm !== undefined)
}

/** False if a row fails a rule, or a rule's subquery has yet to run. */
export function passesRules(x: Execution, rows: Batch, rules: readonly RowRule[] | undefined): boolean {
  const tests = rules?.map(({ test }) => test)
  return tests === undefined || filterIfReady(x, rows, tests)?.count === rows.count
}
