/**
 * The rows that have given values in the columns of a foreign key, in their newest versions: by an index that begins with
 * the columns, else by reading the table.
 *
 * Not here: what becomes of them (foreign-keys.ts).
 */

import { ROW, WAIT, YIELD } from '../../../base/index.ts'
import { ByteWriter, copyOf, OutOfLine } from '../../../encoding/index.ts'
import { UsageCounters } from '../../../monitoring/usage-counters.ts'
import { type EngineCursor, prefixEnd } from '../../../storage/index.ts'
import type { Value } from '../../types/type.ts'
import type { Execution } from '../execution.ts'
import { suffixStart } from '../included-columns.ts'
import { foundHasLargeValues, LargeValueReader } from '../large-values.ts'
import { latest } from '../modify/row-locks.ts'
import type { Writing } from '../modify/row-writer.ts'
import { type IndexAccess, rowSpan, type TableAccess } from '../tables.ts'

/** Where keys are put together, each within one step. */
const out = new ByteWriter(64)

export class ChildScan {
  readonly #x: Execution
  readonly #table: TableAccess
  readonly #columns: readonly number[]
  readonly #key: readonly Value[]
  readonly #index: IndexAccess | undefined
  readonly #cursor: EngineCursor
  #at = 0
  #count = 0
  #ended = false

  constructor(x: Execution, table: TableAccess, columns: readonly number[], key: readonly Value[], isRepeat = false) {
    this.#x = x
    this.#table = table
    this.#columns = columns
    this.#key = key
    this.#index = [table.primary, ...table.indexes].find((i) => i !== undefined && !i.info.build && covers(i, columns))
    x.session.service(UsageCounters).scansOf((this.#index ?? table).descriptor.oid).count++
    this.#cursor = x.tx.cursor(this.#span(), { latest: isRepeat ? 'again' : true })
  }

  #span(): { start: Uint8Array; end: Uint8Array | undefined } {
    const index = this.#index
    if (index === undefined) return rowSpan(this.#table.descriptor)
    index.codec.start(out)
    for (let i = 0; i < this.#columns.length; i++)
      index.codec.write(i, this.#key[this.#columns.indexOf(index.info.columns[i].column)], out)
    const start = out.copy()
    return { start, end: prefixEnd(start) }
  }

  /** Returns the next candidate. Only `stillHas` shows that the row has the values now. */
  *next(): Writing<{ key: Uint8Array } | undefined> {
    const x = this.#x
    const table = this.#table
    for (;;) {
      if (this.#at >= this.#count) {
        if (x.spent) yield YIELD
        const step = this.#cursor.next()
        if (step === WAIT) {
          x.blocker = this.#cursor
          yield WAIT
          continue
        }
        if (step !== ROW) return undefined
        this.#at = 0
        this.#count = this.#cursor.batch.count
      }
      const batch = this.#cursor.batch
      const i = this.#at++
      const slab = batch.slabs[batch.slab[i]]
      if (this.#index !== undefined && this.#index !== table.primary) {
        out.reset()
        out.u32(table.descriptor.storage)
        out.range(slab.bytes, suffixStart(slab.bytes, batch.valueStart[i]), batch.valueEnd[i])
        return { key: out.copy() }
      }
      if (this.#matches(slab.bytes, slab.view, batch.valueStart[i]))
        return { key: copyOf(slab.bytes, batch.keyStart[i], batch.keyEnd[i]) }
    }
  }

  /** Returns the keys of the next candidates, up to `count`. */
  *take(count: number): Writing<Uint8Array[]> {
    const keys: Uint8Array[] = []
    while (keys.length < count && !this.#ended) {
      const row = yield* this.next()
      if (row === undefined) this.#ended = true
      else keys.push(row.key)
    }
    return keys
  }

  /** Whether the newest version of a row has the values; it is the transaction's `found` then. */
  *stillHas(key: Uint8Array): Writing<boolean> {
    const firstKey = this.#table.tableLayout?.firstKey
    if (firstKey !== undefined && Buffer.compare(key, firstKey) < 0) return false
    if ((yield* latest(this.#x, key)) !== ROW) return false
    const { tx } = this.#x
    if (foundHasLargeValues(tx.found))
      yield* new LargeValueReader(tx, this.#x, this.#table, 'latest', this.#columns).assembleFound(key)
    const { slab, valueStart } = tx.found
    return this.#matches(slab.bytes, slab.view, valueStart)
  }

  #matches(bytes: Uint8Array, view: DataView, start: number): boolean {
    return this.#columns.every((c, i) => {
      const v = this.#table.read(c, bytes, view, start)
      if (v instanceof OutOfLine) return true
      const type = this.#table.types[c - 1]
      const wanted = this.#key[i]
      return v === null || wanted === null ? v === wanted : type.key(v) === type.key(wanted)
    })
  }

  close(): void {
    this.#cursor.close()
  }
}

function covers(index: IndexAccess, columns: readonly number[]): boolean {
  const { info } = index
  return (
    info.predicate === undefined &&
    info.columns.length >= columns.length &&
    info.columns.slice(0, columns.length).every((c) => columns.includes(c.column))
  )
}
