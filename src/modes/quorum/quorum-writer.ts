/** Turns the rows of INSERT, COPY, UPDATE and DELETE into mutations. It takes no locks and checks no keys. */

import { ttlMicros } from '../../models/ttl/time-to-live.ts'
import { assignment, deletion, increment, insertion, update } from '../../replication/quorum/index.ts'
import type { Execution } from '../../sql/execute/execution.ts'
import { RowWriter, type WriterOptions, type Writing } from '../../sql/execute/modify/row-writer.ts'
import type { Value } from '../../sql/types/type.ts'
import { quorumSession } from './quorum-session.ts'
import { RowCodec } from './row-codec.ts'

export class QuorumWriter extends RowWriter {
  readonly #codec: RowCodec
  #ttlMicros: number | undefined

  constructor(options: WriterOptions) {
    super({ ...options, indexes: [], unordered: [] })
    this.#codec = new RowCodec(options.access)
  }

  override get locks(): boolean {
    return false
  }

  override get appendable(): boolean {
    return false
  }

  override complete(x: Execution, values: Value[]): void {
    for (const column of this.#codec.table.counters) values[column - 1] ??= 0
    super.complete(x, values)
  }

  override keyOf(_x: Execution, values: readonly Value[]): Uint8Array {
    const codec = this.#codec
    const key = codec.rowKey(codec.table.key.map((column) => values[column - 1]))
    codec.checkKey(key)
    return key
  }

  override wrote(x: Execution, key: Uint8Array): boolean {
    return !this.#deletesRange(x) && quorumSession(x.session).writes.writtenBy(key, x.tx.statement)
  }

  override *insert(x: Execution, values: readonly Value[], key: Uint8Array): Writing {
    const session = quorumSession(x.session)
    this.put(x, values, key)
    if (session.shouldFlush(x, this.options.access.descriptor.storage)) yield* session.flush(x)
  }

  override put(x: Execution, values: readonly Value[], key: Uint8Array): void {
    this.#ttlMicros ??= ttlMicros(this.options.access.descriptor, x.types)
    quorumSession(x.session).add(x, insertion(key, this.#codec.cells(values), this.#ttlMicros))
  }

  override *update(
    x: Execution,
    key: Uint8Array,
    before: readonly Value[],
    values: readonly Value[],
    columns: readonly number[] = [],
  ): Writing {
    const session = quorumSession(x.session)
    const codec = this.#codec
    const parts = columns.map((column) => {
      const value = values[column - 1] ?? null
      if (!codec.table.counters.has(column))
        return assignment(column, value === null ? null : codec.cell(column, value))
      return increment(column, BigInt(value) - BigInt(before[column - 1] ?? 0), session.newestBase, session.oldestShard)
    })
    session.add(x, update(key, parts))
  }

  override *delete(x: Execution, key: Uint8Array): Writing {
    if (!this.#deletesRange(x)) quorumSession(x.session).add(x, deletion(key))
  }

  #deletesRange(x: Execution): boolean {
    const { rangeDelete } = quorumSession(x.session)
    return rangeDelete?.statement === x.tx.statement && rangeDelete.table === this.options.access.descriptor.storage
  }
}
