/**
 * The rows of a table that merges: a view of its events, by row key, which joins their deltas. Joins are the same in any
 * order, so what comes late needs no folding again.
 *
 *   answer   {"row": {"title": "milk", "votes": 3, "tags": ["a"]} or null when it is deleted, "cells": base64 of all its cells}
 *
 * Counters are numbers while they are safe integers, else strings of digits.
 *
 * Not here: column types (modes/local).
 */
import {
  type CellRow,
  compareTimes,
  counterValue,
  decodeCellRow,
  joinRows,
  setValue,
} from '../../replication/sync/index.ts'
import { isStorable } from '../store/views/json-text.ts'
import { type View, view } from '../store/views/view.ts'
import { cellsText, fromBase64, type RowEvent, readRowEvent } from './row-event.ts'

export const rowsViewName = 'rows'

export interface RowAnswer {
  readonly row: Readonly<Record<string, unknown>> | null
  readonly cells: string
}

/** A state that is its own answer is stored once. Release 0.3.0 stored states without `row`. */
type State = RowAnswer | Pick<RowAnswer, 'cells'>

const decoder = new TextDecoder()

export function rowsView(): View<State, RowAnswer> {
  return view<unknown>()<State, RowAnswer>({
    name: rowsViewName,
    version: 1,
    commutative: true,
    initial: () => ({ row: null, cells: '' }),
    key: (event) => readRowEvent(jsonOf(event), event.timestamp)?.row,
    reduce: (state, event) => {
      // `key` has validated the event.
      const delta = { cells: (event.value as RowEvent).$cells }
      if (state.cells === '') return answerOf(delta)
      const joined = joinRows(stateCells(state), stateCells(delta))
      return { row: rowOf(joined), cells: cellsText(joined) }
    },
    result: (state) => ('row' in state ? state : answerOf(state)),
  })
}

const answerOf = (state: State): RowAnswer => ({ row: rowOf(stateCells(state)), cells: state.cells })

export function stateCells({ cells }: { readonly cells: string }): CellRow {
  return decodeCellRow(fromBase64(cells))
}

/** Stands for a value that a view cannot store: one that is too deep, or has a number beyond the doubles. */
const inCells = { $see: 'cells' }

/** Returns the row by column, or null if it is deleted. Numbers are rounded as by JSON.parse. */
export function rowOf(row: CellRow): Record<string, unknown> | null {
  if (!row.life.alive) return null
  const members = sourcesOf(row).map((text) => text.trim().slice(1, -1).trim())
  const columns: Record<string, unknown> = JSON.parse(`{${members.filter(Boolean)}}`)
  for (const name in columns) if (!isStorable(columns[name], 2)) columns[name] = inCells
  return columns
}

/** Returns a JSON object for each cell. Of those that have a column, the last holds its value. */
export function sourcesOf({ cells }: CellRow): string[] {
  // A column may have been in other registers before: when a CHECK that tied it to others was dropped.
  const registers = [...cells.values()].filter((cell) => cell.kind === 'register')
  const sources = registers.sort((a, b) => compareTimes(a.at, b.at)).map(({ value }) => decoder.decode(value))
  for (const [name, cell] of cells) {
    if (cell.kind === 'register') continue
    const value = cell.kind === 'set' ? `[${setValue(cell)}]` : counterValue(cell)
    const isText = cell.kind === 'counter' && !Number.isSafeInteger(Number(value))
    sources.push(`{${JSON.stringify(name.slice(2))}:${isText ? `"${value}"` : value}}`)
  }
  return sources
}

/** An event that is not JSON concerns no row. */
function jsonOf(event: { readonly value: unknown }): unknown {
  try {
    return event.value
  } catch {
    return undefined
  }
}
