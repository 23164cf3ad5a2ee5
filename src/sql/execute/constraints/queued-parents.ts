/**
 * The parent keys whose checks end a statement's queue. Those checks write nothing, so a second one for the same key has the
 * outcome of the first, and is left out.
 */
import { knobs, probe } from '../../../base/index.ts'
import { ByteWriter } from '../../../encoding/index.ts'
import { KeyTable } from '../../../transaction/index.ts'
import type { Constraint } from '../../catalog/descriptors.ts'
import type { Value } from '../../types/type.ts'
import type { Execution } from '../execution.ts'
import type { TableAccess } from '../tables.ts'
import type { Check } from './checks.ts'

const out = new ByteWriter(64)
/** Estimate: an offset and a slot of the hash index, with their slack. */
const bytesPerKey = 32

export class QueuedParents {
  #keys = new KeyTable()
  #bytes = 0
  /** The end of the queue after the last parent check, and the count of checks then. */
  #last: Check | undefined
  #queued = 0

  /** Returns undefined while the statement has queued few checks. */
  static of(x: Execution): QueuedParents | undefined {
    if (x.queuedChecks < knobs.minDistinctParentChecks) return undefined
    let parents: QueuedParents | undefined = x.shared.get(QueuedParents)
    if (parents === undefined) {
      probe('distinctParentChecks')
      x.shared.set(QueuedParents, (parents = new QueuedParents()))
    }
    return parents
  }

  /** Returns false if the row's key is queued already. Otherwise the caller queues it and calls `noteQueued`. */
  add(x: Execution, table: TableAccess, { oid, columns }: Constraint, row: readonly Value[]): boolean {
    const isAtEnd =
      this.#last !== undefined && x.afterStatement.at(-1) === this.#last && x.queuedChecks === this.#queued
    const most = Math.min(knobs.maxQueuedParentBytes, x.session.cachedSettings.statementMemory / 16)
    if (!isAtEnd || this.#bytes > most) this.#clear(x)
    // With other checks between them, the keys would only be added and dropped.
    if (!isAtEnd) return true
    out.reset()
    out.u32(oid)
    for (let i = 0; i < columns.length; i++) {
      const value = row[columns[i] - 1] ?? null
      const type = table.types[columns[i] - 1]
      if (!type.ordered) return true
      out.u8(value === null ? 0 : 1)
      if (value !== null) type.encodeKey(value, out)
    }
    const { size } = this.#keys
    if (this.#keys.intern(out.buffer, 0, out.length) < size) return false
    this.#bytes += out.length + bytesPerKey
    x.grow(out.length + bytesPerKey)
    return true
  }

  /** Call when the queue has run. */
  static release(x: Execution): void {
    if (x.queuedChecks < knobs.minDistinctParentChecks) return
    const parents: QueuedParents | undefined = x.shared.get(QueuedParents)
    if (parents !== undefined) parents.#clear(x)
  }

  #clear(x: Execution): void {
    if (this.#bytes === 0) return
    x.shrink(this.#bytes)
    this.#keys = new KeyTable()
    this.#bytes = 0
  }

  noteQueued(x: Execution): void {
    this.#last = x.afterStatement.at(-1)
    this.#queued = x.queuedChecks
  }
}
