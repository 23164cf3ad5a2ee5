/** Decodes the tuples of past commits with the descriptors of their time. */
import { getOrInsert, largeAllocationBytes, type Timestamp } from '../../base/index.ts'
import { hasOutOfLine } from '../../encoding/index.ts'
import type { Catalog } from '../../sql/catalog/catalog.ts'
import type { RelationDescriptor } from '../../sql/catalog/descriptors.ts'
import { CatalogTypes } from '../../sql/catalog/type-lookup.ts'
import { LargeValueReader } from '../../sql/execute/large-values.ts'
import { TableAccess } from '../../sql/execute/tables.ts'
import type { QueryContext } from '../../sql/session/contexts.ts'
import { plainContext, type Value } from '../../sql/types/type.ts'
import { LockOwner, type OwnedTransaction } from '../../transaction/index.ts'

/** The tuple must have no out-of-line values. */
export function decodeRow(table: TableAccess, bytes: Uint8Array): Value[] {
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.length)
  return table.descriptor.columns.map((c) => (c.dropped ? null : table.read(c.number, bytes, view, 0)))
}

export class TupleDecoder {
  readonly #session: QueryContext
  #catalog: Catalog | undefined
  /** Of `#catalog`, by OID. */
  readonly #accesses = new Map<number, TableAccess>()

  constructor(session: QueryContext) {
    this.#session = session
  }

  access(catalog: Catalog, table: RelationDescriptor): TableAccess {
    if (catalog !== this.#catalog) this.#accesses.clear()
    this.#catalog = catalog
    return getOrInsert(this.#accesses, table.oid, () => {
      const types = new CatalogTypes(() => catalog)
      const context = plainContext({ ...this.#session.types, types })
      return new TableAccess(catalog, table, types, { parse: (type, text) => type.parse(text, -1, context) })
    })
  }

  async readAt<T>(at: Timestamp, read: (tx: OwnedTransaction) => Promise<T>): Promise<T> {
    const tx = this.#session.database.store.beginAt(new LockOwner(0), at)
    try {
      return await read(tx)
    } finally {
      tx.rollback()
    }
  }

  /** Returns the tuple with its out-of-line values inside, as they were at the timestamp. */
  async assemble(table: TableAccess, key: Uint8Array, tuple: Uint8Array, at: Timestamp): Promise<Uint8Array> {
    if (!hasOutOfLine(tuple, 0)) return tuple
    return this.readAt(at, async (tx) => {
      // A feed cannot skip a row, so it frees memory and goes on.
      const requireForRead = (bytes: number): void => {
        if (bytes > largeAllocationBytes) this.#session.database.memory.guard?.makeRoom(bytes)
      }
      const reader = new LargeValueReader(tx, { blocker: undefined, memory: { requireForRead } }, table, 'snapshot')
      for (const steps = reader.assemble(key, tuple, at); ; await tx.blocker!.ready()) {
        const { done, value } = steps.next()
        if (done) return value.bytes
      }
    })
  }
}
