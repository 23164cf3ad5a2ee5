/**
 * Locks and newest versions as steps of writing, which yield WAIT with `x.blocker` set. Each begins when it is called.
 *
 * Not here: what is locked, and why (row-writer.ts, modify.ts, foreign-keys.ts).
 */
import { DbError, ROW, type Step, WAIT } from '../../../base/index.ts'
import type { Execution } from '../execution.ts'
import { settled } from '../settled.ts'
import type { Writing } from './row-writer.ts'

/** Waits for the transaction's blocker, and then begins the steps again. */
export function* retry<A extends unknown[], T>(
  steps: (x: Execution, ...rest: A) => Writing<T>,
  x: Execution,
  ...rest: A
): Writing<T> {
  x.blocker = x.tx.blocker
  yield WAIT
  return yield* steps(x, ...rest)
}

/** Locks a row. Returns false if the policy skips it. */
export function lock(x: Execution, key: Uint8Array, mode: number, policy?: 'skip'): Writing<boolean> {
  const step = x.tx.lockRow(key, mode, policy)
  return step === WAIT ? retry(lock, x, key, mode, policy) : settled(step === ROW)
}

export function latest(x: Execution, key: Uint8Array, since?: number): Writing<Step> {
  const step = x.tx.getLatest(key, since)
  return step === WAIT ? retry(latest, x, key, since) : settled(step)
}

/** The timestamp of the newest committed version, deletions too. */
export function newest(x: Execution, key: Uint8Array, since?: number): Writing<number> {
  const at = x.tx.newest(key, since)
  return at < 0 ? retry(newest, x, key, since) : settled(at)
}

/** Reads an index entry again after its row was locked. The row's writers change the entry without locking it. */
export function* latestEntry(x: Execution, entry: Uint8Array, row: Uint8Array): Writing<Step> {
  return yield* latest(x, entry, x.tx.isRemote() ? yield* newest(x, row) : 0)
}

/** Whether the writer has to WAIT for its transaction's sorters or temporary file. */
export function isBacklogged(x: Execution): boolean {
  const { backlog } = x.tx.overlay
  if (backlog !== undefined) x.blocker = { ready: () => backlog }
  return backlog !== undefined
}

export function concurrent(what: 'update' | 'delete'): DbError {
  return new DbError('serialization_failure', `could not serialize access due to concurrent ${what}`, {
    hint: 'The transaction might succeed if retried.',
  })
}
