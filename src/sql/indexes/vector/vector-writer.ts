/** Adds rows to a vector index. Writers never remove entries; cell-maintenance.ts does. */

import type { Execution } from '../../execute/execution.ts'
import type { IndexWriter, RowVersion } from '../../execute/modify/index-writer.ts'
import type { CompiledIndex, RowWriter, Writing } from '../../execute/modify/row-writer.ts'
import { isDry } from '../../execute/speculation.ts'
import type { Value } from '../../types/type.ts'
import { fewEntries, findCell, KnownCells, metricOf, putEntry, scaleOf, type Vector } from './cells.ts'

export class VectorWriter implements IndexWriter {
  readonly index: CompiledIndex

  constructor(index: CompiledIndex) {
    this.index = index
  }

  *prepare(x: Execution, table: RowWriter, row: readonly Value[]): Writing {
    const v = indexedVector(x, table, this.index, row)
    if (v !== undefined && !isDry(x)) yield* findCell(x, x.session.service(KnownCells), this.index.access, v)
  }

  insert(x: Execution, table: RowWriter, row: readonly Value[], key: Uint8Array, isNew = false): void {
    const v = indexedVector(x, table, this.index, row)
    if (v === undefined || isDry(x)) return
    const { info, codec } = this.index.access
    const cells = x.session.service(KnownCells)
    const cell = cells.find(codec.storage, v, scaleOf(metricOf(info), v))
    putEntry(x, cell, codec.storage, v, key, isNew)
    if (cell.added % fewEntries === 0) cells.wear(codec.storage, cell.key)
  }

  *update(x: Execution, table: RowWriter, before: RowVersion, { row, key }: RowVersion): Writing {
    const old = indexedVector(x, table, this.index, before.row)
    if (key === before.key && sameVector(old, indexedVector(x, table, this.index, row))) return
    yield* this.prepare(x, table, row)
    this.insert(x, table, row, key)
  }

  delete(): void {
    // Searches skip the entry of a deleted row.
  }
}

/** What the index has of a row; undefined: nothing, as of NULL and, by direction, of zeros. */
export function indexedVector(
  x: Execution,
  writer: RowWriter,
  { access, exprs, predicate, needsRegisters }: CompiledIndex,
  row: readonly Value[],
): Vector | undefined {
  if (needsRegisters) writer.load(x, row)
  if (predicate !== undefined && predicate(x, row) !== true) return undefined
  const { info } = access
  const v: Vector | null = exprs[0] === undefined ? row[info.columns[0].column - 1] : exprs[0](x, row)
  return v && Number.isFinite(scaleOf(metricOf(info), v)) ? v : undefined
}

export function sameVector(a: Vector | undefined, b: Vector | undefined): boolean {
  if (a === undefined || b === undefined || a.length !== b.length) return a === b
  for (let i = 0; i < a.length; i++) if (a[i] !== b[i]) return false
  return true
}
