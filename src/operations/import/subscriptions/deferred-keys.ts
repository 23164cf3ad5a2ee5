/**
 * A DEFERRABLE primary key may have duplicates in the middle of a publisher's transaction, which a table that is stored by its
 * key cannot hold. So rows with new keys wait here for the commit. The publisher must send whole old rows.
 */
import { type RowMessage, type Tuple, wholeRow } from './replication-stream.ts'

export class DeferredKeys {
  /** Equal inserts, by the text of their row. */
  readonly #held = new Map<string, RowMessage[]>()
  #columns = ''
  bytes = 0

  /** Returns the changes to apply now in place of this one. */
  admit(change: RowMessage, key: readonly number[]): RowMessage[] {
    const { table, old } = change
    const row = wholeRow(change)
    // PostgreSQL alters no table that has unchecked keys.
    const due = this.#columns === `${table.columns}` ? [] : this.take()
    this.#columns = `${table.columns}`
    if (old !== undefined && !this.#remove(old)) {
      if (row !== undefined && key.every((i) => row[i] === old[i])) return [...due, change]
      due.push({ type: 'delete', table, old })
    }
    if (row !== undefined) {
      const text = JSON.stringify(row)
      this.#held.set(text, [...(this.#held.get(text) ?? []), { type: 'insert', table, row }])
      this.bytes += 2 * text.length + 200
    }
    return due
  }

  take(): RowMessage[] {
    const inserts = [...this.#held.values()].flat()
    this.#held.clear()
    this.bytes = 0
    return inserts
  }

  #remove(row: Tuple): boolean {
    return this.#held.get(JSON.stringify(row))?.pop() !== undefined
  }
}
