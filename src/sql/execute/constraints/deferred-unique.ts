/**
 * Deferrable unique and primary keys: the index has an entry for each row, equal ones too. When the statement ends, or the transaction where
 * the constraint is deferred, no two rows may be left with what the statement has written.
 *
 * Not here: other unique keys, which are looked up before a row is written (row-writer.ts).
 */

import { prefixEnd } from '../../../storage/index.ts'
import { forUpdate } from '../../../transaction/index.ts'
import { byteaOid } from '../../types/oids.ts'
import { builtinType } from '../../types/registry.ts'
import type { Value } from '../../types/type.ts'
import { nextBatch } from '../awaited.ts'
import type { Execution } from '../execution.ts'
import { lock } from '../modify/row-locks.ts'
import type { CompiledIndex, RowWriter, Writing } from '../modify/row-writer.ts'
import type { IndexAccess } from '../tables.ts'
import { queueCheck } from './checks.ts'

/** @param alone what begins the index keys of all rows that are equal to the one written. */
export function checkLater(
  x: Execution,
  writer: RowWriter,
  { access }: CompiledIndex,
  alone: Uint8Array,
  values: readonly Value[],
): void {
  const constraint = writer.options.access.descriptor.constraints.find((c) => c.index === access.descriptor.oid)
  // Nothing is stored under the prefix, but the tombstone fails the commit of a rival that has lost the check's lock.
  // It is written now, because writes between the checks would make each of them sort the transaction's keys.
  x.tx.delete(alone)
  queueCheck(x, {
    constraint,
    values: [alone, ...values],
    prefetches: true,
    run: (y, queued) => checkUnique(y, writer, access, queued),
    shape: () => ({
      name: `unique ${access.descriptor.oid}`,
      types: [builtinType(byteaOid), ...writer.options.access.types],
    }),
  })
}

function* checkUnique(
  x: Execution,
  writer: RowWriter,
  index: IndexAccess,
  [prefix, ...row]: readonly Value[],
): Writing {
  if ((yield* rowsWith(x, writer, new Uint8Array(prefix))).length > 1) throw writer.duplicate(x, row, index)
}

/** Returns the keys of the rows that have the value now, up to two. Others who write an equal one wait for the lock. */
function* rowsWith(x: Execution, writer: RowWriter, alone: Uint8Array): Writing<Uint8Array[]> {
  yield* lock(x, alone, forUpdate)
  const cursor = x.tx.cursor({ start: alone, end: prefixEnd(alone) }, { latest: true })
  const found: Uint8Array[] = []
  try {
    while (found.length < 2 && (yield* nextBatch(x, cursor))) {
      const { count, slabs, slab, valueStart, valueEnd } = cursor.batch
      for (let i = 0; i < Math.min(count, 2); i++)
        found.push(writer.rowKey(slabs[slab[i]].bytes, valueStart[i], valueEnd[i]))
    }
    return found
  } finally {
    cursor.close()
  }
}
