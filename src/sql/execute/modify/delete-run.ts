/**
 * Deletes consecutive rows of a scan's batch from their stored bytes, in a statement that has already locked many rows.
 *
 * A run never waits. It stops before the first row that needs more than a lock and its tombstones, and leaves that row to the
 * general path (modify.ts). So rows are locked in the same order, with the same waits and errors.
 */
import { knobs, probe, ROW } from '../../../base/index.ts'
import { ByteWriter, copyBytes } from '../../../encoding/index.ts'
import { forUpdate } from '../../../transaction/index.ts'
import { referencesToRows } from '../constraints/foreign-keys.ts'
import type { Execution, Operator } from '../execution.ts'
import { mayHaveLargeValues } from '../large-values.ts'
import type { BatchedScan } from '../scan/batched-scan.ts'
import { IndexScan } from '../scan/index-scan.ts'
import { SeqScan } from '../scan/seq-scan.ts'
import type { RowWriter } from './row-writer.ts'
import { StoredKeys } from './stored-keys.ts'

export class DeleteRuns {
  readonly #scan: BatchedScan
  readonly #indexes: readonly StoredKeys[]
  readonly #entry = new ByteWriter(64)
  /** Reused while the keys have one length. */
  #key = new Uint8Array(0)

  private constructor(scan: BatchedScan, indexes: readonly StoredKeys[]) {
    this.#scan = scan
    this.#indexes = indexes
  }

  /** Returns undefined unless the input's batches are the table's rows, and nothing needs their values. */
  static of(x: Execution, input: Operator, writer: RowWriter): DeleteRuns | undefined {
    const { access, indexes, unordered, exclusions } = writer.options
    const isKeyRange = input instanceof IndexScan && input.options.index === undefined && !input.options.unique
    if (!knobs.deleteRuns || !(isKeyRange || input instanceof SeqScan)) return undefined
    if (!writer.locks || !writer.deletesInAnyOrder || unordered.length + exclusions.length > 0) return undefined
    if (referencesToRows(x.session.catalog, access.descriptor).length > 0) return undefined
    const keys = indexes.flatMap((index) => StoredKeys.of(access, index) ?? [])
    return keys.length === indexes.length ? new DeleteRuns(input, keys) : undefined
  }

  /** Deletes some of the rows that the scan would return next, and returns their count. */
  next(x: Execution): number {
    const { tx } = x
    const scan = this.#scan
    const { storage } = scan.options.access.descriptor
    if (!tx.store.isLatest(tx.snapshot, storage) || tx.overlay.staged(storage) !== undefined) return 0
    const count = this.#deleteRows(x)
    if (count === 0) return 0
    probe('deleteRuns')
    for (const index of this.#indexes) this.#deleteEntries(x, index, count)
    return scan.skip(count)
  }

  #deleteRows({ tx, pace }: Execution): number {
    const scan = this.#scan
    const { slabs, slab, keyStart, keyEnd, valueStart } = scan.entries
    const { id } = scan.options.access.current
    let count = 0
    for (let i: number; count < pace && (i = scan.passedRow(count)) >= 0; count++) {
      const { bytes, view, columns } = slabs[slab[i]]
      if ((columns?.layout ?? view.getUint16(valueStart[i])) !== id) break
      const length = keyEnd[i] - keyStart[i]
      const key = this.#key.length === length ? this.#key : (this.#key = new Uint8Array(length))
      copyBytes(bytes, keyStart[i], keyEnd[i], key, 0)
      if (mayHaveLargeValues(tx, key) || tx.lockRow(key, forUpdate, 'uncontested') !== ROW) break
      // The transaction's earlier write of the row may be a trigger's, and has index entries of its own.
      if (!tx.overlay.write(key, length, undefined, 0, 0, tx.statement, true)) break
    }
    return count
  }

  #deleteEntries({ tx }: Execution, index: StoredKeys, count: number): void {
    const scan = this.#scan
    const entry = this.#entry
    for (let n = 0; n < count; n++) {
      index.write(scan.entries, scan.passedRow(n), entry)
      tx.delete(entry.buffer, entry.length, true)
    }
  }
}
