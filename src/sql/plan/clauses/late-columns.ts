/**
 * Late materialization. When a sort, OFFSET or DISTINCT ON drops most rows, the columns that only the select list reads are
 * neither decoded nor carried: rows pass with their keys, and those that remain are read again.
 */

import { knobs, probe } from '../../../base/index.ts'
import { forEachChild, rowKey } from '../../bind/scope.ts'
import { replicationOf } from '../../catalog/table-traits.ts'
import type { Operator } from '../../execute/execution.ts'
import { LateFetch } from '../../execute/scan/late-fetch.ts'
import { TableScan } from '../../execute/scan/scan.ts'
import type { Entry, Expr, Var } from '../../query.ts'
import { addColumns } from '../modify/carried-columns.ts'
import type { PlanScope } from '../scope.ts'
import { columnsRead } from '../unread-columns.ts'

/**
 * Call before the sort is planned. Returns the step to add before the targets, if it pays.
 * @param kept the rows that are expected to remain of `rows`
 */
export function planLateColumns(
  scope: PlanScope,
  input: Operator,
  rows: number,
  kept: number,
): ((above: Operator) => Operator) | undefined {
  // A live query records the columns of its scans.
  if (!knobs.lateColumns || scope.builder.context.reads !== undefined) return undefined
  const { query, builder } = scope
  const isLocal = !builder.clustered || (builder.readsLocally && !builder.distributes)
  if (
    !isLocal ||
    rows < Math.max(knobs.minLateColumnRows, knobs.lateColumnRowsPerFetch * kept) ||
    query.marks.length > 0 ||
    query.keyed !== undefined
  )
    return undefined
  const readBelow = columnsRead({ ...query, targets: [] })
  const inPolicies = new Set<number>()
  addColumns(scope.policies, inPolicies)
  const steps = query.entries.flatMap((_, entry) => {
    const source = scope.sources[entry]
    if (
      query.entries[entry].kind !== 'relation' ||
      source?.kind !== 'registers' ||
      readBelow[entry].has(0) ||
      inPolicies.has(0)
    )
      return []
    const scans = scansOf(input, source.byColumn)
    if (scans.length === 0 || !isOwnTable(scope, entry, scans)) return []
    const { access, alias } = scans[0].options
    const isEarly = (column: number): boolean =>
      source.byColumn.has(column) || readBelow[entry].has(column) || inPolicies.has(column)
    const late = targetColumns(scope, entry).filter(({ column }) => !isEarly(column))
    const statistics = builder.context.names.catalog.statistics(access.descriptor.oid)
    const widthOf = ({ column }: Var): number =>
      access.types[column - 1].storage === 'bytes'
        ? (statistics?.columns[column]?.averageWidth ?? knobs.minLateColumnBytes)
        : 0
    if (
      access.tableLayout !== undefined ||
      late.reduce((bytes, column) => bytes + widthOf(column), 0) < knobs.minLateColumnBytes
    )
      return []
    for (const scan of scans)
      scan.lateColumns = [...new Set(late.map(({ column }) => access.descriptor.columns[column - 1].name))].join(', ')
    const key = scope.register(entry, rowKey)
    return (above: Operator): Operator => {
      const registers = new Map(late.map(({ column }) => [column, builder.allocate(access.types[column - 1])]))
      for (const column of late) scope.substitute(column, registers.get(column.column)!)
      const filter = { filter: undefined, filterText: undefined, filterUses: new Set<number>(), filterSuspends: false }
      const fetch = new LateFetch(
        { ...scans[0].options, ...filter, access, alias, registers, remote: undefined, batch: undefined },
        above,
        key,
      )
      fetch.estimate = (below) => below
      return fetch
    }
  })
  if (steps.length > 0) probe('lateColumns')
  return steps.length === 0 ? undefined : (above) => steps.reduce((operator, step) => step(operator), above)
}

function scansOf(operator: Operator, registers: ReadonlyMap<number, number>): TableScan[] {
  if (operator instanceof TableScan && operator.options.registers === registers) return [operator]
  return operator.possibleInputs().flatMap((input) => scansOf(input, registers))
}

function targetColumns({ query }: PlanScope, entry: number): Var[] {
  const found: Var[] = []
  const visit = (e: Expr): void => {
    if (e.kind === 'var' && e.up === 0 && e.entry === entry && e.column > 0) found.push(e)
    forEachChild(e, visit)
  }
  for (const { expr, junk } of query.targets) if (!junk) visit(expr)
  return found
}

/** Whether all rows of the entry come from these scans of its own table, and none from a partition, an heir or a peer. */
function isOwnTable({ query }: PlanScope, entry: number, scans: readonly TableScan[]): boolean {
  const table = scans[0].options.access.descriptor
  const { relation } = query.entries[entry] as Entry & { kind: 'relation' }
  return (
    table.oid === relation &&
    table.heirs === undefined &&
    table.streamName === undefined &&
    replicationOf(table) === 'consensus'
  )
}
