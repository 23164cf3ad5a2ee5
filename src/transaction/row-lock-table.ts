/**
 * The lock table of rows. A row lock is implicit, as in InnoDB: only its holder's `LockSet` records it. It gets an entry,
 * with a string key and a queue, when another owner asks for the row. An entry always lists all holders.
 *
 *   hash of the key ──► slot │ the small set that may hold such keys │ the number of entries with such keys
 *
 * A small set claims the slot of each key, and keeps its slots until it is released. A key whose slot belongs to another set
 * gets an entry. A large set would fill the slots, so it claims none, and every request consults it.
 */
import { probe } from '../base/index.ts'
import { hashOf } from './buffer/key-table.ts'
import { borrowKey, keyText } from './buffer/key-text.ts'
import type { LockSet } from './buffer/lock-set.ts'
import { forUpdate, type HeldLock, type LockOwner, LockTable, rowConflicts } from './lock-table.ts'

/** Limit: a claim is a small integer. One that is used again only makes its old slots look taken. */
const maxClaim = 2 ** 30 - 1

interface Holder {
  readonly owner: LockOwner
  readonly locks: LockSet
}

export class RowLockTable extends LockTable {
  /** Pairs of a claim and a count of entries. A claim that `#small` lacks has ended. */
  readonly #slots: Int32Array
  /** By claim. */
  readonly #small = new Map<number, Holder>()
  readonly #large = new Map<LockSet, LockOwner>()
  #lastClaim = 0

  /** @param slots a power of two */
  constructor(slots = 1 << 15) {
    super(rowConflicts, () => 'a row')
    this.#slots = new Int32Array(2 * slots)
  }

  /** As `acquire`. The caller adds a granted lock to the set in the same step. */
  lock(owner: LockOwner, locks: LockSet, key: Uint8Array, mode: number): boolean {
    if (owner.waiting === undefined && this.lockImplicitly(owner, locks, key)) return true
    return this.acquire(owner, this.#makeExplicit(owner, key), mode)
  }

  /** As `lock`, but returns false instead of waiting. */
  tryLock(owner: LockOwner, locks: LockSet, key: Uint8Array, mode: number): boolean {
    return this.lockImplicitly(owner, locks, key) || this.tryAcquire(owner, this.#makeExplicit(owner, key), mode)
  }

  /** As `tryLock` in any mode, if the lock needs no entry. It does not keep the key's array. */
  lockImplicitly(owner: LockOwner, locks: LockSet, key: Uint8Array): boolean {
    const slots = this.#slots
    const slot = this.#slotOf(hashOf(key, 0, key.length))
    if (slots[slot + 1] > 0 && this.hasEntry(keyText(key, 0, key.length))) return false
    const isLarge = locks.large
    if (isLarge && !this.#large.has(locks)) {
      probe('setLocks')
      this.#large.set(locks, owner)
    }
    if (this.#large.size > (isLarge ? 1 : 0))
      for (const other of this.#large.keys()) if (other !== locks && heldMode(other, key) >= 0) return false
    const other = slots[slot] === locks.claim ? undefined : this.#small.get(slots[slot])
    if (isLarge) return other === undefined || heldMode(other.locks, key) < 0
    if (other !== undefined) return false
    if (locks.claim < 0) {
      do this.#lastClaim = (this.#lastClaim % maxClaim) + 1
      while (this.#small.has(this.#lastClaim))
      this.#small.set((locks.claim = this.#lastClaim), { owner, locks })
    }
    slots[slot] = locks.claim
    return true
  }

  /** Call when a lock has left its set. */
  unlock(owner: LockOwner, locks: LockSet, id: number): void {
    if (this.#slots[this.#slotOf(locks.hash(id)) + 1] > 0) this.release(owner, locks.text(id))
  }

  /** Releases all locks of the set. */
  releaseSet(owner: LockOwner, locks: LockSet): void {
    if (locks.claim >= 0) this.#small.delete(locks.claim)
    locks.claim = -1
    if (this.#large.size > 0) this.#large.delete(locks)
    if (locks.large || !locks.pager.consult(() => this.#unlockEach(owner, locks), false)) this.releaseAll(owner)
  }

  #unlockEach(owner: LockOwner, locks: LockSet): true {
    for (let id = 0; id < locks.size; id++) if (locks.mode(id) >= 0) this.unlock(owner, locks, id)
    return true
  }

  /** Whether another owner's lock conflicts with the mode. */
  blocks(owner: LockOwner | undefined, key: Uint8Array, mode: number): boolean {
    const slot = this.#slotOf(hashOf(key, 0, key.length))
    for (const holder of this.#candidates(slot))
      if (holder.owner !== owner && (1 << heldMode(holder.locks, key)) & rowConflicts[mode]) return true
    return this.#slots[slot + 1] > 0 && this.othersHold(owner, keyText(key, 0, key.length), rowConflicts[mode])
  }

  /** Leaves out the implicit locks of large sets. */
  override *held(): Iterable<HeldLock> {
    yield* super.held()
    for (const { owner, locks } of this.#small.values())
      for (let id = 0; id < locks.size && !locks.large; id++)
        if (locks.mode(id) >= 0 && !this.hasEntry(locks.text(id)))
          yield { key: locks.text(id), mode: locks.mode(id), owner, granted: true }
  }

  protected override countEntry(text: string, delta: 1 | -1): void {
    this.#slots[this.#slotOf(hashOf(borrowKey(text), 0, text.length)) + 1] += delta
  }

  /** Gives the key's implicit locks an entry, and returns the key as text. */
  #makeExplicit(owner: LockOwner, key: Uint8Array): string {
    const text = keyText(key, 0, key.length)
    if (this.hasEntry(text)) return text
    const holders = this.#candidates(this.#slotOf(hashOf(key, 0, key.length)))
    // Only a set's own owner fails for its unreadable pages, and that must leave no partial entry.
    const modes = holders.map((one) => (one.owner === owner ? one.locks.modeOf(key) : heldMode(one.locks, key)))
    for (let i = 0; i < holders.length; i++) if (modes[i] >= 0) this.grant(holders[i].owner, text, modes[i])
    return text
  }

  /** Returns the sets that may hold a key of the slot implicitly. */
  #candidates(slot: number): Holder[] {
    const small = this.#small.get(this.#slots[slot])
    const holders = small === undefined ? [] : [small]
    for (const [locks, owner] of this.#large) holders.push({ owner, locks })
    return holders
  }

  #slotOf(hash: number): number {
    return (hash << 1) & (this.#slots.length - 1)
  }
}

/** Returns another owner's mode on a row, or -1. An owner whose pages are unreadable is assumed to hold it. */
function heldMode(locks: LockSet, key: Uint8Array): number {
  return locks.pager.consult(() => locks.modeOf(key), forUpdate)
}
