/**
 * Validates, on a standalone node, the keys that a transaction appended without locks (docs/decisions/transactions.md).
 * From the validation until its rows are visible, the transaction is among the store's `appenders`, and others wait to lock its keys.
 */
import { END, knobs, maxTimestamp, ROW, type Step, storageOfKey, WAIT, YIELD } from '../base/index.ts'
import { copyOf } from '../encoding/index.ts'
import { forNoKeyUpdate } from './lock-table.ts'
import type { ReadSpan } from './read-set.ts'
import type { StandaloneTransaction } from './standalone-transaction.ts'
import { conflict, DuplicateKey } from './transaction.ts'
import type { TransactionState } from './transaction-state.ts'

type Search = Generator<Step, Uint8Array | undefined, void>

/** Whether the transaction may have appended the key. Staged keys are known only by their bounds. */
export function mayHaveAppended(transaction: TransactionState, key: Uint8Array): boolean {
  if (transaction.tailOf(key) === undefined) return false
  const { overlay } = transaction
  const span = overlay.staged(storageOfKey(key))?.span
  return (
    overlay.pager.consult(() => overlay.find(key) >= 0, true) ||
    (span !== undefined && Buffer.compare(key, span.start) >= 0 && Buffer.compare(key, span.end!) < 0)
  )
}

/** Throws DuplicateKey, and the errors of a lock wait. */
export function* checkAppends(transaction: StandaloneTransaction): Generator<Step, void, void> {
  const { store, probe: found } = transaction
  const { appenders } = store
  for (;;) {
    const rival = [...appenders].find(([other]) =>
      other.overlay.pager.consult(() => overlap(transaction, other) || overlap(other, transaction), true),
    )
    if (rival !== undefined) {
      yield transaction.waitUntil(rival[1])
      continue
    }
    const { promise, resolve } = Promise.withResolvers<void>()
    const leave = (): void => {
      appenders.delete(transaction)
      resolve()
    }
    appenders.set(transaction, promise)
    transaction.onEnd(leave)
    let key: Uint8Array | undefined
    // In this order, because a holder may commit meanwhile.
    for (const [storage, tail] of transaction.tails!)
      key ??= (yield* findLocked(transaction, storage)) ?? (yield* findCommitted(transaction, tail))
    if (key === undefined) return
    // An appender waits for no lock, because the deadlock detector does not see those who wait for it.
    leave()
    while (transaction.acquireRow(key, forNoKeyUpdate, 'wait') === WAIT) yield WAIT
    let step: Step
    while ((step = store.engine.get(key, maxTimestamp, found)) === WAIT) yield transaction.waitFor(found)
    if (step === ROW) throw new DuplicateKey(key)
  }
}

function overlap({ overlay, tails }: TransactionState, other: TransactionState): boolean {
  return [...tails!.keys()].some((storage) => {
    const span = overlay.staged(storage)?.span
    return (span !== undefined && other.overlay.touches(span)) || overlay.intersects(other.overlay, storage)
  })
}

function* hasAppended(transaction: TransactionState, key: Uint8Array): Generator<Step, boolean, void> {
  let step: Step
  while ((step = transaction.findAppended(key)) === WAIT) yield WAIT
  return step === ROW
}

function* findLocked(transaction: StandaloneTransaction, storage: number): Search {
  for (const other of [...transaction.store.active]) {
    const locks = other.rowLocks
    for (let id = 0; id < locks.size && other !== transaction && !other.ended; id++) {
      if ((id + 1) % knobs.appendSliceKeys === 0) yield YIELD
      const read = () => locks.mode(id) >= forNoKeyUpdate && locks.storage(id) === storage && locks.key(id)
      const key = locks.pager.consult(read, undefined)
      if (key === undefined) throw conflict("another transaction's locks could not be read")
      if (key && (yield* hasAppended(transaction, key))) return key
    }
  }
  return undefined
}

function* findCommitted(transaction: StandaloneTransaction, tail: ReadSpan): Search {
  const { store, probe: found } = transaction
  let step: Step
  while ((step = store.engine.changed(tail, tail.at, maxTimestamp, found)) === WAIT) yield transaction.waitFor(found)
  if (step === END) return undefined
  const cursor = store.engine.cursor(tail, store.visible)
  try {
    while ((step = cursor.next()) !== END) {
      if (step === WAIT) {
        yield transaction.waitFor(cursor)
        continue
      }
      const { count, slabs, slab, keyStart, keyEnd } = cursor.batch
      for (let i = 0; i < count; i++) {
        const key = copyOf(slabs[slab[i]].bytes, keyStart[i], keyEnd[i])
        if (mayHaveAppended(transaction, key) && (yield* hasAppended(transaction, key))) return key
      }
      yield YIELD
    }
  } finally {
    cursor.close()
  }
  return undefined
}
