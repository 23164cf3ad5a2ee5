/**
 * The row locks that this node keeps as leaseholder, by the transactions of all nodes that have them.
 *
 *   "node:transaction" ─► owner ─► rows, and since when: the locks of a lost lease are lost, and taken again are new ones
 *
 * Not here: granting (leaseholder.ts), who waits for whom (lock-table.ts).
 */
import { DbError, maxTimestamp, type Timestamp } from '../../base/index.ts'
import type { Span } from '../../storage/index.ts'
import { keyText } from '../buffer/key-text.ts'
import { LockSet } from '../buffer/lock-set.ts'
import { endWait, forKeyShare, LockOwner, type LockTable } from '../lock-table.ts'
import { aborted } from './misrouted.ts'
import type { OwnerId, ReleaseRequest } from './requests.ts'

/** A lease transfer carries the partition's locks in one message. */
const maxExportedLocks = 200_000

export function ownerName({ node, session }: OwnerId): string {
  return `${node}:${session}`
}

export class LockOwners {
  readonly #rows: LockTable
  readonly #owners = new Map<string, LockOwner>()
  /** What they hold, and since when without a break; nobody knows that of what a former leader has told of. */
  readonly #held = new Map<LockOwner, LockSet>()

  constructor(rows: LockTable) {
    this.#rows = rows
  }

  get byName(): ReadonlyMap<string, LockOwner> {
    return this.#owners
  }

  of(id: OwnerId): LockOwner {
    const name = ownerName(id)
    let owner = this.#owners.get(name)
    if (owner === undefined) {
      owner = new LockOwner(id.session)
      this.#owners.set(name, owner)
    }
    return owner
  }

  /** Makes a session of this node known as the owner that its id names. */
  adopt(id: OwnerId, owner: LockOwner): void {
    this.#owners.set(ownerName(id), owner)
  }

  /** Notes a lock that the table has given; the answer is since when the owner has had one on the row. */
  hold(owner: LockOwner, text: string, mode: number, now: Timestamp): Timestamp {
    let locks = this.#held.get(owner)
    if (locks === undefined) this.#held.set(owner, (locks = new LockSet()))
    const id = locks.intern(text)
    const since = locks.mode(id) < 0 ? now : locks.timestamp(id)
    locks.set(id, Math.max(mode, locks.mode(id)), since)
    if (locks.large) this.#rows.keepImplicit(owner, locks)
    return since
  }

  heldBy(id: OwnerId): LockSet | undefined {
    const owner = this.#owners.get(ownerName(id))
    return owner && this.#held.get(owner)
  }

  /**
   * Whether a lock FOR KEY SHARE has kept the row's key since `at`: then other changes to the row do not matter. What a former
   * leader told of may be late, when others have had the row since. Raises serialization_failure when the lock is gone: it died
   * with a leader, and others may have relied on there being none.
   */
  hasKept(held: LockSet | undefined, text: string, mode: number | undefined, at: Timestamp): boolean {
    if (mode === undefined) return false
    const id = held?.find(text) ?? -1
    const since = id < 0 ? undefined : held!.timestamp(id)
    if (since === undefined) throw aborted('one of its row locks was lost in a leader change')
    return mode === forKeyShare && since <= at
  }

  release({ owner: id, keys }: ReleaseRequest): void {
    const name = ownerName(id)
    const owner = this.#owners.get(name)
    if (owner === undefined) return
    if (keys === undefined) {
      if (owner.waiting !== undefined) endWait(owner, new DbError('query_canceled', 'the transaction has ended'))
      this.releaseAll(owner)
      this.#owners.delete(name)
      return
    }
    const locks = this.#held.get(owner)
    for (const key of keys) {
      const lock = locks?.find(keyText(key, 0, key.length)) ?? -1
      if (lock >= 0) this.#releaseOne(owner, locks!, lock)
    }
  }

  #releaseOne(owner: LockOwner, locks: LockSet, id: number): void {
    locks.release(id)
    this.#rows.release(owner, locks.text(id))
  }

  releaseAll(owner: LockOwner): void {
    const locks = this.#held.get(owner)
    if (locks === undefined) return
    this.#held.delete(owner)
    this.#rows.releaseSet(owner, locks)
  }

  /** Releases what lies in a partition that this node no longer leads. */
  lose({ start, end }: Span): void {
    for (const [owner, locks] of this.#held)
      for (let id = 0; id < locks.size; id++) if (locks.isHeldIn(id, start, end)) this.#releaseOne(owner, locks, id)
  }

  /** Transactions that hold or wait for locks here, by node. */
  transactions(): Map<number, number[]> {
    const out = new Map<number, number[]>()
    for (const name of this.#owners.keys()) {
      const [node, session] = name.split(':').map(Number)
      const list = out.get(node)
      if (list === undefined) out.set(node, [session])
      else list.push(session)
    }
    return out
  }

  /** A gateway is gone: nobody will release what its sessions hold. */
  forgetNode(node: number): void {
    for (const [name, owner] of [...this.#owners]) {
      if (!name.startsWith(`${node}:`)) continue
      endWait(owner, new DbError('connection_failure', "the transaction's gateway is down"))
      this.releaseAll(owner)
      this.#owners.delete(name)
    }
  }

  /** Encodes a partition's locks for its next leader. Throws object_in_use if they are too many. */
  export({ start, end }: Span): Uint8Array {
    const out: [string, string, number][] = []
    for (const [name, owner] of this.#owners) {
      const locks = this.#held.get(owner)
      for (let id = 0; locks !== undefined && id < locks.size; id++) {
        if (!locks.isHeldIn(id, start, end)) continue
        if (out.push([name, locks.text(id), 1 << locks.mode(id)]) > maxExportedLocks)
          throw new DbError(
            'object_in_use',
            `the lease cannot move while more than ${maxExportedLocks} rows are locked`,
            {
              hint: 'Retry when the large transaction has ended.',
            },
          )
      }
    }
    return Buffer.from(JSON.stringify(out))
  }

  import(locks: Uint8Array): void {
    for (const [name, text, modes] of JSON.parse(Buffer.from(locks).toString()) as [string, string, number][]) {
      const [node, session] = name.split(':').map(Number)
      const owner = this.of({ node, session })
      for (let mode = 0; mode < 4; mode++)
        if (modes & (1 << mode) && this.#rows.tryAcquire(owner, text, mode)) this.hold(owner, text, mode, maxTimestamp)
    }
  }
}
