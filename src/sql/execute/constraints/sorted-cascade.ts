/** The last step of a batch of cascading deletes (key-batch.ts): gives the locked children to the batch writer, in key order. */
import { END, knobs, maxTimestamp, ROW, WAIT, YIELD } from '../../../base/index.ts'
import { copyOf } from '../../../encoding/index.ts'
import type { EntryBatch, ExternalSorter } from '../../../storage/index.ts'
import type { Value } from '../../types/type.ts'
import { rowBytes } from '../../types/value-bytes.ts'
import { Account, type Execution } from '../execution.ts'
import { readFoundRow } from '../large-values.ts'
import { boxing } from '../modify/batch-entries.ts'
import { unlessFailing } from '../modify/batch-rows.ts'
import { batchDeletion } from '../modify/batch-writer.ts'
import { isBacklogged, latest } from '../modify/row-locks.ts'
import { isUnwritten, type RowWriter, type Writing } from '../modify/row-writer.ts'
import { indexedColumns } from '../modify/write-inputs.ts'
import { anyOutOfLine, isIncomplete } from '../scan/assembling-cursor.ts'
import { MergeLookup } from '../scan/merge-lookup.ts'
import { resultIfSettled } from '../settled.ts'
import type { TableAccess } from '../tables.ts'
import { Arena } from '../vector/arena.ts'
import { StoredBatch } from '../vector/stored-batch.ts'
import {
  checkChildrenLater,
  type Reference,
  referencedColumns,
  referencesToRows,
  type WriterOf,
} from './foreign-keys.ts'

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

/** The children in one batch of entries: their positions there, and those of `Deleted`. */
interface Matches {
  count: number
  readonly entries: Int32Array
  readonly checks: Int32Array
  readonly ranks: Int32Array
}

export class SortedCascade {
  readonly #x: Execution
  readonly #wanted: readonly (readonly Value[])[]
  readonly #deleted: Deleted[] = []
  /** The statement's own limit must not fail a batch, because the general path needs no such memory. */
  readonly #memory: Account
  readonly #arena = new Arena()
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
  *delete(rows: ExternalSorter, writer: RowWriter, cascade: Cascade): Writing<boolean> {
    const x = this.#x
    const access = currentAccess(x, writer)
    const referenced = referencedColumns(x.session.catalog, access.descriptor)
    const columns = [...new Set([...cascade.constraint.columns, ...referenced, ...indexedColumns(writer.options)])]
    const positions = access.positionsOf.map((at) => columns.map((n) => at[n - 1]).filter((one) => one >= 0))
    const lookup = new MergeLookup(x, rows, positions)
    const deleteMatches = this.#deleter(writer, cascade, columns, referenced)
    const matches: Matches = {
      count: 0,
      entries: this.#arena.integers(),
      checks: this.#arena.integers(),
      ranks: this.#arena.integers(),
    }
    let count = 0
    try {
      for (;;) {
        const step = lookup.next(x)
        if (step === ROW) {
          const { at, record } = lookup
          matches.entries[matches.count] = at
          matches.checks[matches.count] = record.tag
          matches.ranks[matches.count++] = record.slab.view.getUint32(record.keyEnd)
        } else if (matches.count > 0) {
          count += yield* deleteMatches(lookup.batch, matches)
          matches.count = 0
        } else if (step === END) return count === rows.count
        else yield step
        lookup.keepsBatch = matches.count > 0
      }
    } finally {
      lookup.close()
      this.#arena.release()
    }
  }

  /** Returns a function that deletes the matches among a batch of entries, and counts those that it has not skipped. */
  #deleter(
    writer: RowWriter,
    { constraint, writerOf }: Cascade,
    columns: readonly number[],
    referenced: readonly number[],
  ): (entries: EntryBatch, matches: Matches) => Writing<number> {
    const x = this.#x
    const { tx } = x
    const table = currentAccess(x, writer)
    const { registers } = writer.options
    const { storage } = table.descriptor
    const prepare = batchDeletion(
      x,
      writer,
      undefined,
      (_, key) => !tx.overlay.hasValues(storage) || isUnwritten(x, key),
    )
    const newestAllowed = tx.isolation === 'read committed' ? maxTimestamp : tx.snapshot
    // Otherwise a row may have changed between the index scan and its lock.
    const isUnchanged = tx.store.isLatest(tx.snapshot, storage)
    const columnOf = (register: number): number | undefined => registers.indexOf(register) + 1 || undefined
    const [arena, wanted, keep] = [new Arena(), this.#wanted, this.#keep.bind(this)]
    return function* (entries, { count, entries: at, checks, ranks }) {
      const { slabs, slab, keyStart, keyEnd, valueStart, timestamps } = entries
      const source = { access: table, entries, outer: x.r, columnOf, pseudoValue: () => null }
      const rows = new StoredBatch(source, at, count, arena, true)
      const keyOf = (i: number): Uint8Array => copyOf(slabs[slab[at[i]]].bytes, keyStart[at[i]], keyEnd[at[i]])
      const hasLargeValues = anyOutOfLine(entries)
      const batch = hasLargeValues ? undefined : unlessFailing(() => prepare?.(keyOf, rows))
      const isRead = !isUnchanged || referenced.length > 0
      let valuesOf: ((row: number) => Value[]) | undefined
      let deleted = 0
      for (let i = 0; i < count; i++) {
        if (x.tick()) yield YIELD
        // The transaction's own versions have the highest timestamp.
        if (timestamps[at[i]] > newestAllowed && timestamps[at[i]] < Number.MAX_SAFE_INTEGER) continue
        let values: Value[] | undefined
        if (hasLargeValues && isIncomplete(slabs[slab[at[i]]], valueStart[at[i]])) {
          if ((yield* latest(x, keyOf(i))) !== ROW) continue
          values = yield* readFoundRow(tx, x, table, keyOf(i))
        } else if (isRead) values = (valuesOf ??= boxing(writer, rows, columns))(i)
        if (!isUnchanged && !hasKey(table, constraint.columns, values!, wanted[checks[i]])) continue
        const writing =
          batch?.write(i) ?? writer.delete(x, keyOf(i), values ?? (valuesOf ??= boxing(writer, rows, columns))(i))
        if (resultIfSettled<unknown>(writing) === undefined) yield* writing
        if (referenced.length > 0)
          keep({
            position: checks[i],
            rank: ranks[i],
            table,
            values: values!.map((v, k) => (referenced.includes(k + 1) ? v : null)),
            writerOf,
          })
        deleted++
      }
      arena.release()
      while (isBacklogged(x)) yield WAIT
      return deleted
    }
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

/** A trigger of the statement may have given the table a row layout that the writer does not know. */
function currentAccess({ session: { tables, catalog } }: Execution, writer: RowWriter): TableAccess {
  return tables.access(catalog, catalog.relationOf(writer.options.access.descriptor.oid))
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
