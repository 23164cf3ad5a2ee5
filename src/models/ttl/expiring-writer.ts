/** The writer of a table with a TTL. It deletes an expired row that holds a unique key which another row needs. */

import { ROW, sameBytes } from '../../base/index.ts'
import { type Execution, patiently } from '../../sql/execute/execution.ts'
import { readFoundRow } from '../../sql/execute/large-values.ts'
import type { RowFormat } from '../../sql/execute/modify/row-encoder.ts'
import { latest, lock } from '../../sql/execute/modify/row-locks.ts'
import {
  type ConflictingRow,
  RowWriter,
  type WriterOptions,
  type Writing,
} from '../../sql/execute/modify/row-writer.ts'
import { requireRealRun } from '../../sql/execute/speculation.ts'
import type { Value } from '../../sql/types/type.ts'
import { forUpdate } from '../../transaction/index.ts'
import { expiryColumn } from './expiry.ts'

export function isExpired(x: Execution, expiry: Value): boolean {
  return expiry !== null && expiry <= x.types.statementMicros
}

export class ExpiringWriter extends RowWriter {
  /** The attribute number of `expires_at`. */
  readonly column: number

  constructor(options: WriterOptions, format?: RowFormat) {
    super(options, format)
    this.column = expiryColumn(options.access.descriptor)!.number
  }

  /** The caller has locked the row. Returns it if its newest version is expired. */
  *expiredRow(x: Execution, key: Uint8Array): Writing<Value[] | undefined> {
    if ((yield* latest(x, key)) !== ROW) return undefined
    const { access } = this.options
    const { slab, valueStart } = x.tx.found
    if (!isExpired(x, access.read(this.column, slab.bytes, slab.view, valueStart))) return undefined
    return yield* readFoundRow(x.tx, x, access, key)
  }

  override get conflictsByKey(): boolean {
    return false
  }

  override *findConflict(
    x: Execution,
    values: readonly Value[],
    key: Uint8Array,
    only: ReadonlySet<number> | undefined,
    toChange = false,
  ): Writing<ConflictingRow | undefined> {
    for (;;) {
      const locks = x.tx.lockCount
      const conflict = yield* super.findConflict(x, values, key, only, true)
      if (conflict === undefined) return undefined
      const expired = yield* this.expiredRow(x, conflict.key)
      if (expired === undefined) {
        if (!toChange) x.tx.unlockSince(locks)
        return conflict
      }
      requireRealRun(x)
      yield* lock(x, conflict.key, forUpdate)
      yield* this.delete(x, conflict.key, expired)
    }
  }

  override *update(x: Execution, oldKey: Uint8Array, old: readonly Value[], values: readonly Value[]): Writing {
    const { access, indexes } = this.options
    const key = access.keyColumns.length === 0 ? oldKey : this.keyOf(x, values)
    const moved = sameBytes(key, oldKey) ? [] : [access.primary!]
    for (const index of indexes) {
      if (!index.access.info.unique) continue
      const entry = (row: readonly Value[]) => patiently(x, () => this.indexEntry(x, index, row, oldKey))
      const [before, after] = [yield* entry(old), yield* entry(values)]
      if (after?.unique && (before === undefined || !sameBytes(before.key, after.key))) moved.push(index.access)
    }
    // A live row that is found here makes the update fail below.
    for (const { descriptor } of moved) yield* this.findConflict(x, values, key, new Set([descriptor.oid]))
    yield* super.update(x, oldKey, old, values)
  }
}
