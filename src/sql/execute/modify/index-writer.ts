/** Maintenance of the indexes that are not ordered. row-writer.ts maintains the ordered ones, which enforce uniqueness. */

import { sameBytes } from '../../../base/index.ts'
import { ByteWriter } from '../../../encoding/index.ts'
import type { Slab } from '../../../storage/index.ts'
import { keyText } from '../../../transaction/index.ts'
import { isDeleteOnly } from '../../catalog/descriptors.ts'
import type { Value } from '../../types/type.ts'
import type { Execution } from '../execution.ts'
import { isDry } from '../speculation.ts'
import type { CompiledIndex, RowWriter, Writing } from './row-writer.ts'

export interface RowVersion {
  readonly key: Uint8Array
  readonly row: readonly Value[]
}

export interface IndexWriter {
  readonly index: CompiledIndex
  /**
   * Reads what `insert` needs, because `insert` cannot wait. It may run for many rows before the first is inserted.
   * Defining it rules out the bulk append path.
   */
  prepare?(x: Execution, table: RowWriter, row: readonly Value[]): Writing
  /** @param isNew no entry has ever named the row's key; see `Transaction.put` */
  insert(x: Execution, table: RowWriter, row: readonly Value[], key: Uint8Array, isNew?: boolean): void
  /** Also runs in dry runs, where it may read but must not write. `after.key` is `before.key` unless the key changed. */
  update(x: Execution, table: RowWriter, before: RowVersion, after: RowVersion): Writing
  delete(x: Execution, table: RowWriter, row: readonly Value[], key: Uint8Array): void
  /** Replaces `delete` in an index that has to read first. Also runs in dry runs. */
  deleteWaiting?(x: Execution, table: RowWriter, row: readonly Value[], key: Uint8Array): Writing
}

/** Maintains an index whose entries follow from the row alone. The value of each entry is the row key suffix. */
export abstract class EntryWriter implements IndexWriter {
  readonly index: CompiledIndex

  constructor(index: CompiledIndex) {
    this.index = index
  }

  /** Returns the keys of a row that satisfies the index's predicate. */
  protected abstract entriesOf(x: Execution, row: readonly Value[], key: Uint8Array): Uint8Array[]

  protected columnValue(x: Execution, row: readonly Value[], i: number): Value {
    const { access, exprs } = this.index
    return (exprs[i] === undefined ? row[access.info.columns[i].column - 1] : exprs[i](x, row)) ?? null
  }

  /** Whether the row satisfies the predicate. The index's expressions can be evaluated afterwards. */
  includes(x: Execution, table: RowWriter, row: readonly Value[]): boolean {
    const { predicate, needsRegisters } = this.index
    if (needsRegisters) table.load(x, row)
    return predicate === undefined || predicate(x, row) === true
  }

  entries(x: Execution, table: RowWriter, row: readonly Value[], key: Uint8Array): Uint8Array[] {
    return this.includes(x, table, row) ? this.entriesOf(x, row, key) : []
  }

  insert(x: Execution, table: RowWriter, row: readonly Value[], key: Uint8Array, isNew = false): void {
    if (isDeleteOnly(this.index.access.info)) return
    for (const entry of this.entries(x, table, row, key)) x.tx.put(entry, key, 4, key.length, isNew)
  }

  *update(x: Execution, table: RowWriter, before: RowVersion, { row, key }: RowVersion): Writing {
    if (isDry(x)) return
    const text = (entry: Uint8Array): string => keyText(entry, 0, entry.length)
    const stale = new Map(this.entries(x, table, before.row, before.key).map((entry) => [text(entry), entry]))
    for (const entry of this.entries(x, table, row, key))
      if (!stale.delete(text(entry)) && !isDeleteOnly(this.index.access.info)) x.tx.put(entry, key, 4, key.length)
    for (const entry of stale.values()) x.tx.delete(entry)
  }

  delete(x: Execution, table: RowWriter, row: readonly Value[], key: Uint8Array): void {
    for (const entry of this.entries(x, table, row, key)) x.tx.delete(entry)
  }
}

/** Returns the distinct terms, strings or numbers, that a non-NULL value of an index column is filed under. */
export type Terms = (value: Value, column: number) => readonly Value[]

/** Takes the entries of an index build. */
export interface EntrySink {
  add(key: ByteWriter, value: Slab, valueStart: number, valueEnd: number): void
}

/** Turns the rows of each term, which come in key order, into entries. */
export interface TermSink {
  /** @param rows holds the key suffixes that `add` names */
  begin(prefix: ByteWriter, rows: Slab): void
  add(suffixStart: number, suffixEnd: number): void
  end(): void
}

/**
 * Maintains an index with one entry per term and row. A term has the first of the method's `keyTypes`.
 *
 *   storage id │ term │ row key suffix  →  row key suffix
 */
export class TermWriter extends EntryWriter {
  readonly #terms: Terms
  readonly #key = new ByteWriter(64)

  constructor(index: CompiledIndex, terms: Terms) {
    super(index)
    this.#terms = terms
  }

  protected entriesOf(x: Execution, row: readonly Value[], key: Uint8Array): Uint8Array[] {
    return this.termsOf(x, row).map((term) => this.entryOf(term, key).copy())
  }

  /** Returns the key of a row's entry, in the writer of `prefixOf`. */
  protected entryOf(term: Value, key: Uint8Array): ByteWriter {
    const entry = this.prefixOf(term)
    entry.range(key, 4, key.length)
    return entry
  }

  /** Returns the terms that a row is filed under. */
  terms(x: Execution, table: RowWriter, row: readonly Value[]): readonly Value[] {
    return this.includes(x, table, row) ? this.termsOf(x, row) : []
  }

  override *update(x: Execution, table: RowWriter, before: RowVersion, after: RowVersion): Writing {
    if (!isDry(x))
      this.replace(x, this.terms(x, table, before.row), before.key, this.terms(x, table, after.row), after.key)
  }

  /** Writes the difference between a row's terms. Only the entries that change are encoded. */
  protected replace(
    x: Execution,
    before: readonly Value[],
    oldKey: Uint8Array,
    after: readonly Value[],
    key: Uint8Array,
  ): void {
    const stale = new Set(before)
    const added = sameBytes(oldKey, key) ? after.filter((term) => !stale.delete(term)) : after
    for (const term of stale) {
      const { buffer, length } = this.entryOf(term, oldKey)
      x.tx.delete(buffer, length)
    }
    if (isDeleteOnly(this.index.access.info)) return
    for (const term of added) x.tx.put(this.entryOf(term, key).copy(), key, 4, key.length)
  }

  /** Defined if a build may store posting lists. It then sets `IndexInfo.postingLists`. */
  listWriter?(out: EntrySink): TermSink

  /** Returns a row's terms. It ignores the predicate. */
  termsOf(x: Execution, row: readonly Value[]): readonly Value[] {
    let terms: readonly Value[] | undefined
    for (let i = 0; i < this.index.access.info.columns.length; i++) {
      const value = this.columnValue(x, row, i)
      if (value !== null) terms = terms?.concat(this.#terms(value, i)) ?? this.#terms(value, i)
    }
    return terms ?? []
  }

  /** Returns the key of a term's entries without their suffix, in a writer that the next call reuses. */
  prefixOf(term: Value): ByteWriter {
    const { codec } = this.index.access
    codec.start(this.#key)
    codec.write(0, term, this.#key)
    return this.#key
  }
}
