/**
 * The publisher that bridges and stream tables share. At commit it derives each row's net change from the write buffer,
 * so cascades, COPY and savepoints need no hooks. A sink puts the changes in an outbox, in the same transaction.
 */

import { END, knobs, ROW, type Step, WAIT, YIELD } from '../../base/index.ts'
import { copyOf } from '../../encoding/index.ts'
import type { RelationDescriptor } from '../../sql/catalog/descriptors.ts'
import { readFoundRow } from '../../sql/execute/large-values.ts'
import type { Writing } from '../../sql/execute/modify/row-writer.ts'
import type { StatementMemory } from '../../sql/execute/session.ts'
import { rowSpan, type TableAccess } from '../../sql/execute/tables.ts'
import type { Value } from '../../sql/types/type.ts'
import type { Found } from '../../storage/index.ts'
import { LockOwner, type OwnedTransaction, OwnWrites, type Transaction } from '../../transaction/index.ts'

export interface ChangeSink {
  readonly access: TableAccess
  /** Returns another key that `change` reads for a row, to be fetched in the same request. */
  companionKey?(key: Uint8Array): Uint8Array
  /** `after` is undefined for a deletion. The key may also have had no row before. */
  change(key: Uint8Array, after: Value[] | undefined, publisher: Publisher): Writing
}

/** Returns those of the tables, given by storage id, that the transaction has written. */
export function writtenTables(tables: ReadonlyMap<number, RelationDescriptor>, tx: Transaction): RelationDescriptor[] {
  const written: RelationDescriptor[] = []
  if (tables.size > 0) for (const id of tx.overlay.storages()) if (tables.has(id)) written.push(tables.get(id)!)
  return written
}

export class Publisher {
  /** Set at each WAIT. */
  blocker: { ready(): Promise<void> } | undefined
  readonly memory: StatementMemory
  readonly #tx: Transaction
  /** Reads committed data. The row locks of `#tx` keep the written rows unchanged in it. */
  readonly #committed: OwnedTransaction

  /** Call `close` afterwards. */
  constructor(tx: Transaction, memory: StatementMemory) {
    this.memory = memory
    this.#tx = tx
    this.#committed = tx.store.begin(new LockOwner(0), 'read committed', true)
    this.#committed.startStatement()
  }

  close(): void {
    this.#committed.rollback()
  }

  /** Gives the sink each written key of its table, in key order. */
  *publish(sink: ChangeSink): Writing {
    const tx = this.#tx
    const { storage } = sink.access.descriptor
    const own = OwnWrites.open(tx.overlay, storage, rowSpan(sink.access.descriptor))
    for (let more = own !== undefined; more;) {
      const keys: Uint8Array[] = []
      while (more && keys.length < knobs.publishWindowRows) {
        const step = own!.current()
        more = step !== END
        this.blocker = own
        if (step === WAIT) yield WAIT
        if (step !== ROW) continue
        keys.push(copyOf(own!.slab.bytes, own!.keyStart, own!.keyEnd))
        own!.advance()
      }
      for (const key of this.#committed.isRemote('read') ? keys : []) {
        this.#committed.want(key)
        if (sink.companionKey !== undefined) this.#committed.want(sink.companionKey(key))
      }
      for (const key of keys) {
        let step: Step
        while ((step = tx.getLatest(key)) === WAIT) yield this.#wait(tx)
        yield* sink.change(key, step === ROW ? yield* readFoundRow(tx, this, sink.access, key) : undefined, this)
      }
      if (more) yield YIELD
    }
  }

  /** Reads a key as it was before the transaction. The result is valid until the next read. */
  *before(key: Uint8Array): Writing<Found | undefined> {
    let step: Step
    while ((step = this.#committed.get(key)) === WAIT) yield this.#wait(this.#committed)
    return step === ROW ? this.#committed.found : undefined
  }

  /** As `before`, with the transaction's own writes. */
  *latest(key: Uint8Array): Writing<Found | undefined> {
    let step: Step
    while ((step = this.#tx.getLatest(key)) === WAIT) yield this.#wait(this.#tx)
    return step === ROW ? this.#tx.found : undefined
  }

  #wait(tx: Transaction): Step {
    this.blocker = tx.blocker
    return WAIT
  }
}
