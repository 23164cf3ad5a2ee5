/** Recognizes the UPDATE that fills empty columns. Each peer may run it, so it must not supersede other peers' writes. */

import { getOrInsert } from '../../base/index.ts'
import { ExpiringWriter } from '../../models/ttl/expiring-writer.ts'
import { expiryColumn } from '../../models/ttl/expiry.ts'
import { someChild } from '../../sql/bind/scope.ts'
import type { RelationDescriptor } from '../../sql/catalog/descriptors.ts'
import type { Execution } from '../../sql/execute/execution.ts'
import { RowWriter, type WriterOptions, type Writing } from '../../sql/execute/modify/row-writer.ts'
import { operatorByOid } from '../../sql/functions/registry.ts'
import type { Expr, Query } from '../../sql/query.ts'
import { historyOf } from './column-history.ts'
import { streamColumns } from './stream-names.ts'
import { streamSession } from './stream-session.ts'

const conjuncts = (e: Expr): Expr[] => (e.kind === 'and' ? e.args.flatMap(conjuncts) : [e])

/** It requires an assigned column to be NULL, and does not name its row by a key. */
function isBackfill({ command, modify, where }: Query, key: readonly number[]): boolean {
  if (command !== 'update' || where === undefined || modify!.returning?.length) return false
  const isColumn = (e: Expr, among: readonly number[]): boolean =>
    e.kind === 'relabel'
      ? isColumn(e.arg, among)
      : e.kind === 'var' && e.entry === modify!.target && among.includes(e.column)
  const namesRow = (e: Expr): boolean =>
    e.kind === 'func' &&
    operatorByOid(e.operator ?? 0)?.name === '=' &&
    e.args.some((arg) => isColumn(arg, key)) &&
    e.args.some((arg) => (arg.kind === 'relabel' ? arg.arg : arg).kind !== 'var')
  const tests = conjuncts(where)
  return (
    tests.some((e) => e.kind === 'isnull' && !e.negated && isColumn(e.arg, modify!.columns)) && !tests.some(namesRow)
  )
}

/** Returns the added columns that a statement updates without reading them: `SET c = coalesce($1, c)` may mean no change. */
function overwrittenColumns(table: RelationDescriptor, { command, modify, targets }: Query): number[] {
  const added = historyOf(table).flatMap(([name, change]) => (change === 'added' ? name : []))
  const reads = (e: Expr, column: number): boolean => {
    return (
      (e.kind === 'var' && e.entry === modify!.target && e.column === column) ||
      someChild(e, (child) => reads(child, column))
    )
  }
  const own =
    command === 'update' ? { columns: modify!.columns, values: targets.map(({ expr }) => expr) } : modify!.conflict
  return (modify!.merge?.filter((clause) => clause.command === 'update') ?? (own ? [own] : [])).flatMap(
    ({ columns, values }) =>
      columns.filter((column, i) => added.includes(streamColumns(table)[column - 1]) && !reads(values[i], column)),
  )
}

/** The columns that a transaction's statements have assigned in one table. Complete only for a table with triggers. */
export interface Assignments {
  readonly all: Set<number>
  readonly backfilled: Set<number>
}

const recording = (Base: typeof RowWriter) =>
  class extends Base {
    readonly #columns: readonly number[]
    readonly #isBackfill: boolean
    readonly #overwritten: readonly number[]

    constructor(
      options: WriterOptions,
      columns: readonly number[],
      isBackfill: boolean,
      overwritten: readonly number[],
    ) {
      super(options)
      this.#overwritten = overwritten
      this.#columns = columns
      this.#isBackfill = isBackfill
    }

    override update(...args: Parameters<RowWriter['update']>): Writing {
      const [x, key, , , assigned] = args
      this.#record(x)
      for (const column of this.#overwritten)
        if (assigned?.includes(column) ?? true)
          streamSession(x.session).assignedCells.add(this.options.access.descriptor.oid, column, key)
      return super.update(...args)
    }

    override delete(...args: Parameters<RowWriter['delete']>): Writing {
      this.#record(args[0])
      return super.delete(...args)
    }

    #record({ session }: Execution): void {
      const { assignments } = streamSession(session)
      const { oid } = this.options.access.descriptor
      const { all, backfilled } = getOrInsert(assignments, oid, () => ({
        all: new Set<number>(),
        backfilled: new Set<number>(),
      }))
      for (const column of this.#columns) {
        all.add(column)
        if (this.#isBackfill) backfilled.add(column)
      }
    }
  }

const [RecordingWriter, RecordingExpiringWriter] = [RowWriter, ExpiringWriter].map(recording)

export function streamWriter(options: WriterOptions, query: Query | undefined): RowWriter {
  const { keyColumns, descriptor } = options.access
  const fills = query !== undefined && isBackfill(query, keyColumns)
  const overwritten = query?.modify === undefined || fills ? [] : overwrittenColumns(descriptor, query)
  const expires = expiryColumn(descriptor) !== undefined
  if (!fills && overwritten.length === 0 && !descriptor.triggers?.length)
    return new (expires ? ExpiringWriter : RowWriter)(options)
  const keepsRows = query?.command === 'update' && !query.modify!.columns.some((number) => keyColumns.includes(number))
  return new (expires ? RecordingExpiringWriter : RecordingWriter)(
    options,
    keepsRows ? query.modify!.columns : descriptor.columns.map(({ number }) => number),
    fills,
    overwritten,
  )
}
