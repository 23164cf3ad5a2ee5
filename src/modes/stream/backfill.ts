/** Recognizes the UPDATE that fills empty columns. Each peer may run it, so it must not supersede other peers' writes. */
import { RowWriter, type WriterOptions, type Writing } from '../../sql/execute/modify/row-writer.ts'
import { operatorByOid } from '../../sql/functions/registry.ts'
import type { Expr, Query } from '../../sql/query.ts'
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

class BackfillWriter extends RowWriter {
  readonly #columns: readonly number[]

  constructor(options: WriterOptions, columns: readonly number[]) {
    super(options)
    this.#columns = columns
  }

  override update(...args: Parameters<RowWriter['update']>): Writing {
    streamSession(args[0].session).noteBackfill(this.options.access.descriptor.oid, this.#columns)
    return super.update(...args)
  }
}

export function streamWriter(options: WriterOptions, query: Query | undefined): RowWriter {
  return query !== undefined && isBackfill(query, options.access.keyColumns)
    ? new BackfillWriter(options, query.modify!.columns)
    : new RowWriter(options)
}
