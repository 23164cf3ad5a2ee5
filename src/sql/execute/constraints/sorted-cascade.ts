/** The last step of a batch of cascading deletes (key-batch.ts): deletes the locked children in the order of their keys. */
import { END, knobs, maxTimestamp, ROW, type Step, WAIT, YIELD } from '../../../base/index.ts'
import { copyOf, hasOutOfLine } from '../../../encoding/index.ts'
import type { ExternalSorter } from '../../../storage/index.ts'
import type { Value } from '../../types/type.ts'
import { rowBytes } from '../../types/value-bytes.ts'
import { Account, type Execution } from '../execution.ts'
import { readFoundRow } from '../large-values.ts'
import { isBacklogged, latest } from '../modify/row-locks.ts'
import type { RowWriter, Writing } from '../modify/row-writer.ts'
import { indexedColumns } from '../modify/write-inputs.ts'
import { RowDecoder } from '../scan/decoder.ts'
import { MergeLookup } from '../scan/merge-lookup.ts'
import type { TableAccess } from '../tables.ts'
import { checkChildrenLater, type Reference, referencesToRows, type WriterOf } from './foreign-keys.ts'

type Cascade = Reference & { readonly writerOf: WriterOf }

/** A deleted row that other foreign keys reference. */
interface Deleted {
  /** The position of its parent's check in the batch, and its own in the index. */
  readonly position: number
  readonly rank: number
  readonly table: TableAccess
  readonly values: readonly Value[]
  readonly writerOf: WriterOf
}

export class SortedCascade {
  readonly #x: Execution
  readonly #wanted: readonly (readonly Value[])[]
  readonly #deleted: Deleted[] = []
  /** The statement's own limit must not fail a batch, because the general path needs no such memory. */
  readonly #memory: Account
  #bytes = 0

  /** @param wanted by the position of a check: the values that its children have */
  constructor(x: Execution, wanted: readonly (readonly Value[])[]) {
    this.#x = x
    this.#wanted = wanted
    this.#memory = Account.unlimited(x.session)
  }

  /** The rows of a referenced table stay on the heap until their checks are queued. */
  static maxRows(x: Execution, table: TableAccess): number {
    const isReferenced = referencesToRows(x.session.catalog, table.descriptor).length > 0
    return isReferenced ? knobs.maxReferencedCascadeRows : Number.POSITIVE_INFINITY
  }

  /** Returns false if it has skipped a row that changed before it was locked, or after a snapshot that must show it. */
  *delete(rows: ExternalSorter, writer: RowWriter, { constraint, writerOf }: Cascade): Writing<boolean> {
    const x = this.#x
    const { tx } = x
    const table = x.session.tables.access(
      x.session.catalog,
      x.session.catalog.relationOf(writer.options.access.descriptor.oid),
    )
    const referenced = referencesToRows(x.session.catalog, table.descriptor).flatMap(
      (r) => r.constraint.foreign!.columns,
    )
    const columns = [...new Set([...constraint.columns, ...referenced, ...indexedColumns(writer.options)])]
    const decoder = new RowDecoder(
      table,
      columns,
      columns.map((n) => n - 1),
    )
    const nulls: Value[] = new Array(table.types.length).fill(null)
    const newestAllowed = tx.isolation === 'read committed' ? maxTimestamp : tx.snapshot
    const lookup = new MergeLookup(x, rows)
    let count = 0
    try {
      for (let step: Step; (step = lookup.next(x)) !== END;) {
        if (step !== ROW) {
          yield step
          continue
        }
        const { batch, at, record } = lookup
        const { bytes, view } = batch.slabs[batch.slab[at]]
        // The transaction's own versions have the highest timestamp.
        if (batch.timestamps[at] > newestAllowed && batch.timestamps[at] < Number.MAX_SAFE_INTEGER) continue
        const key = copyOf(bytes, batch.keyStart[at], batch.keyEnd[at])
        let values = nulls.slice()
        if (!hasOutOfLine(bytes, batch.valueStart[at])) decoder.decode(values, bytes, view, batch.valueStart[at])
        else if ((yield* latest(x, key)) === ROW) values = yield* readFoundRow(tx, x, table, key)
        if (!hasKey(table, constraint.columns, values, this.#wanted[record.tag])) continue
        yield* writer.delete(x, key, values)
        if (referenced.length > 0) {
          const rank = record.slab.view.getUint32(record.keyEnd)
          this.#keep({
            position: record.tag,
            rank,
            table,
            values: values.map((v, i) => (referenced.includes(i + 1) ? v : null)),
            writerOf,
          })
        }
        if (x.tick()) yield YIELD
        if ((++count & 255) === 0) while (isBacklogged(x)) yield WAIT
      }
    } finally {
      lookup.close()
    }
    return count === rows.count
  }

  #keep(row: Deleted): void {
    const bytes = 64 + rowBytes(row.values)
    this.#deleted.push(row)
    this.#bytes += bytes
    this.#memory.grow(bytes)
  }

  /** Queues the checks of the deleted rows in the order in which one cascade after the other would have. */
  *queueChecks(): Writing {
    const x = this.#x
    for (const row of this.#deleted.sort((a, b) => a.position - b.position || a.rank - b.rank)) {
      checkChildrenLater(x, row.table, row.values, undefined, row.writerOf)
      if (x.tick()) yield YIELD
    }
    this.#memory.shrink(this.#bytes)
  }
}

function hasKey(
  table: TableAccess,
  columns: readonly number[],
  values: readonly Value[],
  key: readonly Value[],
): boolean {
  for (let i = 0; i < columns.length; i++) {
    const value = values[columns[i] - 1]
    const type = table.types[columns[i] - 1]
    if (value !== key[i] && (value === null || type.key(value) !== type.key(key[i]))) return false
  }
  return true
}
