/**
 * Updates of hot rows at the leaseholder. The commit of an optimistic run brings a program that computes the row's next
 * version. If the row is locked or has changed, the leaseholder waits for the lock and runs the program, so that the lock is
 * held for the Raft round alone. Whatever else goes wrong is a conflict, after which the statement runs the normal way.
 */

import { DbError, knobs, probe, sameBytes } from '../../base/index.ts'
import { WriteSetBuilder } from '../../encoding/index.ts'
import type { RowUpdate } from '../batched-access.ts'
import { conflict } from '../transaction.ts'
import type { Commits } from './commits.ts'
import { encodeWrite, keysOf, writeHeader } from './entry.ts'
import type { LeaseHost, Leases } from './leases.ts'
import { Misrouted } from './misrouted.ts'
import type { LockAnswer, LockRequest, UpdateRequest, UpdateResponse } from './requests.ts'
import type { RowLocks } from './row-locks.ts'

const isRefusal = (error: unknown): boolean => error instanceof DbError && !(error instanceof Misrouted)

interface HotRowParts {
  readonly host: Pick<LeaseHost, 'io' | 'nodeId'>
  readonly leases: Pick<Leases, 'origin'>
  readonly commits: Pick<Commits, 'commit'>
  readonly locks: RowLocks
}

export class HotRows {
  /** Returns the next version of a row, or undefined if only the gateway can tell. The SQL layer sets it. */
  run: ((update: RowUpdate, key: Uint8Array, row: Uint8Array) => Uint8Array | undefined) | undefined
  readonly #at: HotRowParts

  constructor(parts: HotRowParts) {
    this.#at = parts
  }

  async update({ commit: sent, update, started }: UpdateRequest): Promise<UpdateResponse> {
    const commit = { ...sent, started }
    const { host, leases, commits } = this.#at
    const { origin } = leases
    const { owner, transaction, checks } = commit
    const { keys, first: key } = keysOf(commit.payload, writeHeader)
    const seen = checks.keys.find((check) => check.optimistic && sameBytes(check.key, key))
    // A session of this node waits for locks without a round trip.
    if (keys.length > 1 || seen?.mode === undefined || owner.node === host.nodeId)
      return { timestamp: await commits.commit(commit), row: undefined }
    const newest = await this.#lock({ owner, transaction, key, mode: seen.mode, policy: 'wait' })
    if (newest.timestamp === seen.at) return { timestamp: await commits.commit(commit, origin), row: undefined }
    const row = newest.value && this.run?.(update, key, newest.value)
    if (row === undefined) throw conflict('the row was changed by another transaction')
    probe('hotRowRecomputed')
    const writes = new WriteSetBuilder()
    writes.put(key, row)
    const current = checks.keys.map((check) => (check === seen ? { ...seen, at: newest.timestamp } : check))
    const request = { ...commit, payload: encodeWrite(writes.finish(0)), checks: { ...checks, keys: current } }
    return { timestamp: await commits.commit(request, origin), row: update.returnsRow ? row : undefined }
  }

  #lock(request: LockRequest): LockAnswer | Promise<LockAnswer> {
    const { host, locks } = this.#at
    return (
      locks.lockNow(request, locks.of(request.owner)) ??
      new Promise((done, fail) => {
        const timer = host.io.tasks.after(knobs.hotRowWaitMs, () => {
          fail(conflict('the row is locked'))
          locks.release({ owner: request.owner, keys: undefined })
        })
        locks
          .lock(request)
          .finally(() => timer.cancel())
          .then(done, (error) => fail(isRefusal(error) ? conflict('the row is locked') : error))
      })
    )
  }
}
