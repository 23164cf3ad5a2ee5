/**
 * The shared memory of a session that runs on a worker thread. The worker writes it without sending a message, and the
 * ordering thread reads it for locks, garbage collection and pg_stat_activity.
 *
 *   snapshot i64 │ transaction start f64 │ statement start f64 │ – │ request │ state │ keeps snapshot │ text bytes │ locks × 16 │ text
 *
 * A lock word is oid × 8 + transferred × 4 + mode + 1, or 0.
 */
import type { Timestamp } from '../../base/index.ts'

export const maxFastPathLocks = 16
export const maxFastPathOid = 2 ** 28 - 1
export const sessionStates = ['idle', 'active', 'idle in transaction', 'idle in transaction (aborted)'] as const

const requestWord = 8
const stateWord = 9
const keptCatalogWord = 10
const textBytesWord = 11
const locksAt = 12
const textAt = 4 * (locksAt + maxFastPathLocks)
const slotBytes = 4096
const transferredBit = 4

export interface WeakLock {
  readonly key: string
  readonly mode: number
}

const lockOf = (word: number): WeakLock => ({ key: String(word >>> 3), mode: (word & 3) - 1 })

export class SessionSlot {
  readonly buffer: SharedArrayBuffer
  readonly #snapshot: BigInt64Array
  readonly #times: Float64Array
  readonly #words: Int32Array
  readonly #text: Buffer

  constructor(buffer = new SharedArrayBuffer(slotBytes)) {
    this.buffer = buffer
    this.#snapshot = new BigInt64Array(buffer, 0, 1)
    this.#times = new Float64Array(buffer, 8, 2)
    this.#words = new Int32Array(buffer, 0, textAt / 4)
    this.#text = Buffer.from(buffer, textAt)
  }

  /** The transaction's oldest snapshot, or 0. */
  get snapshot(): Timestamp {
    return Number(Atomics.load(this.#snapshot, 0))
  }

  set snapshot(at: Timestamp) {
    Atomics.store(this.#snapshot, 0, BigInt(at))
  }

  /** Whether all statements of the transaction read at that snapshot. */
  get keepsSnapshot(): boolean {
    return this.#words[keptCatalogWord] !== 0
  }

  /** The serial number of the catalog at that snapshot, or -1. */
  get keptCatalog(): number {
    return this.#words[keptCatalogWord] - 1
  }

  set keptCatalog(serial: number) {
    this.#words[keptCatalogWord] = serial + 1
  }

  /** 0 outside a transaction. */
  get transactionMicros(): number {
    return this.#times[0]
  }

  set transactionMicros(micros: number) {
    this.#times[0] = micros
  }

  /** The number of the client's latest request. A cancellation names it, so that it cannot hit the next one. */
  get request(): number {
    return this.#words[requestWord]
  }

  /** An index into `sessionStates`. */
  get state(): number {
    return this.#words[stateWord]
  }

  set state(state: number) {
    this.#words[stateWord] = state
  }

  beginRequest(): void {
    this.#words[requestWord]++
    this.#words[stateWord] = 1
  }

  /** Keeps as much of the text as fits. */
  noteStatement(text: string, micros: number): void {
    Atomics.store(this.#words, textBytesWord, -1)
    const bytes = this.#text.write(text)
    this.#times[1] = micros
    Atomics.store(this.#words, textBytesWord, bytes)
  }

  /** The text is empty if the next statement was replacing it: a mixture of two could show a literal as code. */
  statement(): { readonly text: string; readonly micros: number } {
    const { request } = this
    const text = this.#text.toString('utf8', 0, Math.max(0, Atomics.load(this.#words, textBytesWord)))
    const isWhole = Atomics.or(this.#words, textBytesWord, 0) >= 0 && request === this.request
    return { text: isWhole ? text : '', micros: this.#times[1] }
  }

  /** Whether one of the first `count` locks is this one. */
  holds(count: number, oid: number, mode: number): boolean {
    const wanted = (oid << 3) + mode + 1
    for (let i = 0; i < count; i++) if ((this.#words[locksAt + i] & ~transferredBit) === wanted) return true
    return false
  }

  lock(index: number, oid: number, mode: number): void {
    Atomics.store(this.#words, locksAt + index, (oid << 3) + mode + 1)
  }

  /** Returns true if the lock was transferred to the lock table, which must then release it too. */
  unlock(index: number): boolean {
    return (Atomics.exchange(this.#words, locksAt + index, 0) & transferredBit) !== 0
  }

  /** Marks the locks on a table as transferred, and returns those that were not. */
  transfer(oid: number): WeakLock[] {
    const marked: WeakLock[] = []
    for (let i = locksAt; i < locksAt + maxFastPathLocks; i++) {
      const word = Atomics.load(this.#words, i)
      if (word === 0 || word >>> 3 !== oid || (word & transferredBit) !== 0) continue
      if (Atomics.compareExchange(this.#words, i, word, word | transferredBit) === word) marked.push(lockOf(word))
    }
    return marked
  }

  locks(): (WeakLock & { readonly isTransferred: boolean })[] {
    const locks: ReturnType<SessionSlot['locks']> = []
    for (let i = locksAt; i < locksAt + maxFastPathLocks; i++) {
      const word = Atomics.load(this.#words, i)
      if (word === 0) break
      const { key, mode } = lockOf(word)
      locks.push({ key, mode, isTransferred: (word & transferredBit) !== 0 })
    }
    return locks
  }

  clearLocks(): void {
    this.#words.fill(0, locksAt)
  }

  /** Forgets the transaction and the statement of a session that the worker has given back. */
  clear(): void {
    this.clearLocks()
    this.snapshot = this.transactionMicros = this.state = this.#times[1] = 0
    this.keptCatalog = -1
  }
}
