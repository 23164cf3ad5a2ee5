/** Fits row versions to a table whose schema differs from their writer's: which cells it shows, carries and discards. */

import { DbError } from '../../base/index.ts'
import { expiryColumn } from '../../models/ttl/expiry.ts'
import { isInfinite, ttlMicros } from '../../models/ttl/time-to-live.ts'
import {
  annotationColumn,
  type Cells,
  cellsOf,
  columnForm,
  editCells,
  formMismatch,
  formSeparator,
  isAnnotated,
  latestCells,
  type Row,
  type RowState,
  rowOfCells,
  sameForm,
  type TableHeader,
  type Version,
} from '../../replication/stream/index.ts'
import { microsTo2000 } from '../../sql/session/type-context.ts'
import { type StreamTable, selectColumns } from './stream-table.ts'

export function withoutAnnotations({ vector, siblings }: RowState): RowState {
  const bare = (row: Row): Row => selectColumns(row, (name) => name !== annotationColumn)
  return { vector, siblings: siblings.map((version) => ({ ...version, row: version.row && bare(version.row) })) }
}

/** Annotates the differences between a peer's state and the table. Throws datatype_mismatch for a cell of another form. */
export function receivedState(table: StreamTable, state: RowState, sender: TableHeader): RowState {
  for (const [name, form] of sender?.forms ?? []) requireWidth(table, state, name, form)
  if (state.siblings.every(table.isExact)) return state
  const { header } = table
  // Format 1 passes annotations on without maintaining them.
  if (header.format === undefined) return withoutAnnotations(state)
  return editCells(sender.format === undefined ? withoutAnnotations(state) : state, (cells, { timestamp }) => {
    for (const [name, cell] of cells) {
      const own = columnForm(header, name)
      if (own !== undefined) {
        if (cell.form !== undefined && !sameForm(own, cell.form))
          throw new DbError('datatype_mismatch', formMismatch(name, own, cell.form))
        if (cell.form !== undefined) requireWidth(table, state, name, cell.form)
        cells.set(name, { ...cell, form: undefined, drops: undefined })
      } else if (cell.form === undefined) {
        const drops = sender.drops?.find(([column]) => column === name)?.[1]
        cells.set(name, { ...cell, form: columnForm(sender, name), drops })
      }
    }
    for (const name of header.columns) {
      if (cells.has(name)) continue
      const isDropped = sender.drops?.some(([column, count]) => column === name && count > table.dropsOf(name))
      cells.set(name, {
        text: expiryText(table, name, timestamp),
        source: 'unset',
        since: isDropped && !sender.columns.includes(name) ? 0 : timestamp,
      })
    }
    fitCells(table, cells)
  })
}

/** A row from a peer without the TTL lives from its commit on. The value that the column was added with may be long past. */
function expiryText(
  { descriptor, names, access, context }: StreamTable,
  name: string,
  committed: number,
): string | undefined {
  const at = (expiryColumn(descriptor)?.number ?? 0) - 1
  if (names[at] !== name || (access.missing[at] ?? null) === null) return undefined
  if (isInfinite(descriptor)) return 'infinity'
  const expiry = committed - microsTo2000 + ttlMicros(descriptor, context)
  return expiry > access.missing[at] ? access.types[at].format(expiry, context) : undefined
}

/** Throws datatype_mismatch for a value that needs a widening which this peer has yet to run. */
function requireWidth(table: StreamTable, { siblings }: RowState, name: string, form: string): void {
  const own = columnForm(table.header, name)
  if (own === undefined || own === form || !form.includes(formSeparator)) return
  for (const { row } of siblings)
    if (!canHold(table, name, row?.texts[row.columns.indexOf(name)] ?? undefined))
      throw new DbError('datatype_mismatch', formMismatch(name, own, form.split(formSeparator)[0]))
}

/** Returns the rows that `mergeRows` combines. */
export function rowsToMerge(table: StreamTable, live: readonly Version[]): Row[] {
  const rows = table.mergesColumns ? [rowOfCells(latestCells(live))] : live.map(({ row }) => row!)
  return rows.map((row) => shownRow(table, row))
}

/** Discards the cells of dropped columns, and marks as shown the carried cells that the table can hold by now. */
export function fitCells(table: StreamTable, cells: Cells): void {
  for (const [name, cell] of cells) {
    const own = columnForm(table.header, name)
    const isShown = own !== undefined && cell.form === undefined
    if (isShown) continue
    const laterDrops = (cell.drops ?? 0) - table.dropsOf(name)
    const fits = own !== undefined && sameForm(own, cell.form!)
    if (laterDrops < 0) cells.delete(name)
    // This peer's migrations decide the value of a cell that nobody has set, from the column's first form on.
    else if (cell.source === 'unset' && own !== undefined && (fits || laterDrops === 0)) cells.delete(name)
    else if (fits && canHold(table, name, cell.text)) cells.set(name, { ...cell, form: undefined, drops: undefined })
  }
}

/** A value may need a later migration, which adds its label, widens its column or drops NOT NULL. */
export function canHold(table: StreamTable, name: string, text: string | null | undefined): boolean {
  const number = table.numbers[table.header.columns.indexOf(name)]
  try {
    const [type, { typmod, notNull }] = [table.access.types[number - 1], table.descriptor.columns[number - 1]]
    if (typeof text !== 'string') return text !== null || !notNull
    const value = type.parse(text, typmod, table.context)
    return typmod < 0 || type.format(value, table.context) === text
  } catch (error) {
    if (error instanceof DbError) return false
    throw error
  }
}

/** Returns the cells that the table shows. One that is absent or carried has the value that its column was added with, if any. */
export function shownRow(table: StreamTable, row: Row): Row {
  if (table.isExact({ row, deleted: false })) return row
  const cells = cellsOf(row)
  const shown: Cells = new Map()
  for (const [i, name] of table.header.columns.entries()) {
    const { text, form } = cells.get(name) ?? {}
    const { missing } = table.descriptor.columns[table.numbers[i] - 1]
    shown.set(name, { text: text === undefined || form !== undefined ? missing : text })
  }
  return rowOfCells(shown)
}

/** Returns the part of a lone version that the table does not hold, if there is any. */
export function carriedPart(table: StreamTable, row: Row): Row | undefined {
  if (!isAnnotated({ row })) return table.unknownPart(row)
  const cells = cellsOf(row)
  for (const [name, cell] of cells)
    if (cell.form === undefined && table.header.columns.includes(name)) cells.set(name, { ...cell, text: undefined })
  return rowOfCells(cells)
}

/** Completes a stored state. `shown` is the table's row, and other versions get the values that later columns were added with. */
export function completedState(table: StreamTable, state: RowState, shown: Row | undefined): RowState {
  const isMerged = table.mergesRows && state.siblings.filter(({ deleted }) => !deleted).length > 1
  return editCells(state, (cells, version) => {
    fitCells(table, cells)
    const isShown = shown !== undefined && !isMerged && version === table.visible(state)
    const { columns, texts } = isShown ? shown : table.rowOf(table.access.missing)
    for (const [i, name] of columns.entries())
      if (cells.get(name)?.text === undefined) cells.set(name, { ...cells.get(name), text: texts[i] })
  })
}
