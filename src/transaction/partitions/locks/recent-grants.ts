/** The row locks that a node has granted since it acquired a lease. A lock of the previous lease that conflicts with one has ended. */
import type { Timestamp } from '../../../base/index.ts'
import { textKey } from '../../buffer/key-text.ts'
import type { LockSet } from '../../buffer/lock-set.ts'
import { forKeyShare, forUpdate, rowConflicts } from '../../lock-table.ts'

export class RecentGrants {
  /** The last grant, by mode and key. */
  readonly #byKey = new Map<string, Timestamp>()
  /** A bulk set is its own record of the keys. These are the modes of its grants, as a bit set, and the last one's time. */
  readonly #bySet = new Map<LockSet, { modes: number; at: Timestamp }>()

  get size(): number {
    return this.#byKey.size
  }

  note(text: string, mode: number, at: Timestamp): void {
    this.#byKey.set(mode + text, at)
  }

  noteBulk(locks: LockSet, mode: number, at: Timestamp): void {
    let grants = this.#bySet.get(locks)
    if (grants === undefined) this.#bySet.set(locks, (grants = { modes: 0, at }))
    grants.modes |= 1 << mode
    grants.at = at
  }

  /** Whether a lock that conflicts with the mode may have been granted since then. @param own the asking owner's set */
  conflicts(text: string, mode: number, since: Timestamp, own: LockSet | undefined): boolean {
    for (let other = forKeyShare; other <= forUpdate; other++)
      if (rowConflicts[mode] & (1 << other) && (this.#byKey.get(other + text) ?? 0) >= since) return true
    for (const [locks, { modes, at }] of this.#bySet)
      if (locks !== own && at >= since && rowConflicts[mode] & modes && locks.mayHaveHeld(textKey(text))) return true
    return false
  }
}
