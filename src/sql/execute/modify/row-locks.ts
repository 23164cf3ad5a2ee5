/**
 * Locks and newest versions as steps of writing: generators that yield WAIT with `x.blocker` set.
 *
 * Not here: what is locked, and why (row-writer.ts, modify.ts, foreign-keys.ts).
 */
import { DbError, ROW, type Step, WAIT } from '../../../base/index.ts'
import type { Execution } from '../execution.ts'
import type { Writing } from './row-writer.ts'

/** Locks a row; false: another one has it, who was not to be waited for. */
export function* lock(x: Execution, key: Uint8Array, mode: number, policy?: 'skip'): Writing<boolean> {
  for (;;) {
    const step = x.tx.lockRow(key, mode, policy)
    if (step !== WAIT) return step === ROW
    x.blocker = x.tx.blocker
    yield WAIT
  }
}

export function* latest(x: Execution, key: Uint8Array, since?: number): Writing<Step> {
  for (;;) {
    const step = x.tx.getLatest(key, since)
    if (step !== WAIT) return step
    x.blocker = x.tx.blocker
    yield WAIT
  }
}

/** The timestamp of the newest committed version, deletions too. */
export function* newest(x: Execution, key: Uint8Array, since?: number): Writing<number> {
  for (;;) {
    const at = x.tx.newest(key, since)
    if (at >= 0) return at
    x.blocker = x.tx.blocker
    yield WAIT
  }
}

/** Reads an index entry again after its row was locked. The row's writers change the entry without locking it. */
export function* latestEntry(x: Execution, entry: Uint8Array, row: Uint8Array): Writing<Step> {
  return yield* latest(x, entry, x.tx.isRemote() ? yield* newest(x, row) : 0)
}

export function concurrent(what: 'update' | 'delete'): DbError {
  return new DbError('serialization_failure', `could not serialize access due to concurrent ${what}`, {
    hint: 'The transaction might succeed if retried.',
  })
}
