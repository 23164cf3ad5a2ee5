/**
 * The row locks of one transaction, each with its strongest mode and a timestamp.
 *
 * The keys are bytes, which continue in pages. The lock table consults the set in place of keeping an entry per row
 * (../row-lock-table.ts). So millions of locks cost no heap and still block only their own rows, and a lock that is taken in key
 * order costs one comparison.
 */
import { knobs, storageOfKey, type Timestamp } from '../../base/index.ts'
import type { Span } from '../../storage/index.ts'
import { IntColumn } from './columns.ts'
import { hashOf, KeyTable } from './key-table.ts'
import { keyText } from './key-text.ts'
import type { Pager } from './pager.ts'

const float = new Float64Array(1)
const halves = new Int32Array(float.buffer)
/** Shared by all sets without a lock. */
const noKeys = new KeyTable()

/** Locks are identified by dense ids. A released lock keeps its id and has mode -1. */
export class LockSet {
  /** The number of ids. */
  size = 0
  /** The number with which it claims slots of a lock table, or -1. */
  claim = -1
  #keys = noKeys
  /** The storage ids of the keys that came out of order. */
  #unordered: Set<number> | undefined
  /** The calls of `releaseSpan`. Their number is the epoch, and each has released the locks of earlier epochs. */
  #releasedSpans: Span[] | undefined
  #isClosed = false
  readonly pager: Pager
  /** For each lock: its mode plus 1 below its epoch, and the halves of its timestamp. */
  #fields: IntColumn

  constructor(pager: Pager) {
    this.pager = pager
    this.#fields = new IntColumn(pager)
  }

  /** Empties a set whose pages are about to be removed. Requests in flight may still consult it. */
  close(): void {
    if (this.pager.bytes === 0) return
    this.#isClosed = true
    this.size = 0
    this.#keys = new KeyTable()
    this.#fields = new IntColumn(undefined)
    this.pager.close()
  }

  get large(): boolean {
    return this.size > knobs.explicitRowLocks
  }

  /** Whether it has too many locks to visit in one turn of the event loop. */
  get isBulk(): boolean {
    return this.size > knobs.maxHandedOverLocks && this.large
  }

  /** False if it has never held the key. */
  mayHaveHeld(key: Uint8Array): boolean {
    return this.#isClosed || this.pager.consult(() => this.#keys.find(key, 0, key.length) >= 0, true)
  }

  /** Returns the id of the lock on a key, or -1 if none is held. */
  find(key: Uint8Array): number {
    const id = this.#keys.find(key, 0, key.length)
    return id < 0 || this.mode(id) < 0 ? -1 : id
  }

  /** Returns the mode in which a key is locked, or -1. */
  modeOf(key: Uint8Array): number {
    const id = this.#keys.find(key, 0, key.length)
    return id < 0 ? -1 : this.mode(id)
  }

  /** Returns the id for a key. A new one is not held until `set`. */
  intern(key: Uint8Array): number {
    if (this.#keys === noKeys) this.#keys = new KeyTable(this.pager)
    const id = this.#keys.intern(key, 0, key.length)
    if (id < this.size) return id
    if (id >= this.#keys.ascending) (this.#unordered ??= new Set()).add(storageOfKey(key))
    return this.size++
  }

  set(id: number, mode: number, at: Timestamp): void {
    float[0] = at
    this.#fields.set(3 * id, ((this.#releasedSpans?.length ?? 0) << 3) | (mode + 1))
    this.#fields.set(3 * id + 1, halves[0])
    this.#fields.set(3 * id + 2, halves[1])
  }

  release(id: number): void {
    this.set(id, -1, 0)
  }

  /** Releases the locks in a span without visiting them. */
  releaseSpan(span: Span): void {
    if (this.mayHoldIn(span)) (this.#releasedSpans ??= []).push(span)
  }

  mode(id: number): number {
    const field = this.#fields.get(3 * id)
    const spans = this.#releasedSpans
    if (spans !== undefined && (field & 7) !== 0)
      for (let epoch = field >> 3; epoch < spans.length; epoch++)
        if (this.#isIn(id, spans[epoch].start, spans[epoch].end)) return -1
    return (field & 7) - 1
  }

  timestamp(id: number): Timestamp {
    halves[0] = this.#fields.get(3 * id + 1)
    halves[1] = this.#fields.get(3 * id + 2)
    return float[0]
  }

  text(id: number): string {
    const { bytes, start, end } = this.#keys.view(id)
    return keyText(bytes, start, end)
  }

  key(id: number): Uint8Array {
    return this.#keys.copy(id)
  }

  hash(id: number): number {
    const { bytes, start, end } = this.#keys.view(id)
    return hashOf(bytes, start, end)
  }

  storage(id: number): number {
    const { bytes, start } = this.#keys.view(id)
    return storageOfKey(bytes, start)
  }

  /** Exact unless the set is bulk. Then a released lock counts too, and one that came out of order anywhere in its storage. */
  mayHoldIn(span: Span): boolean {
    return this.pager.consult(() => this.#mayHoldIn(span), true)
  }

  #mayHoldIn({ start, end }: Span): boolean {
    if (!this.isBulk) return !this.heldIn(start, end).next().done
    const keys = this.#keys
    for (const storage of this.#unordered ?? [])
      if (storage >= storageOfKey(start) && (end === undefined || storage <= storageOfKey(end))) return true
    return keys.lowerBound(start) < (end === undefined ? keys.ascending : keys.lowerBound(end))
  }

  /** Returns the ids of the held locks in [start, end). Those that were taken in key order are found by binary search. */
  *heldIn(start: Uint8Array, end: Uint8Array | undefined): Generator<number, void, void> {
    const keys = this.#keys
    const ascending = keys.ascending
    const last = end === undefined ? ascending : keys.lowerBound(end)
    for (let id = keys.lowerBound(start); id < last; id++) if (this.mode(id) >= 0) yield id
    for (let id = ascending; id < this.size; id++) if (this.isHeldIn(id, start, end)) yield id
  }

  /** Whether the lock is held and its key lies in [start, end). */
  isHeldIn(id: number, start: Uint8Array, end: Uint8Array | undefined): boolean {
    return this.mode(id) >= 0 && this.#isIn(id, start, end)
  }

  #isIn(id: number, start: Uint8Array, end: Uint8Array | undefined): boolean {
    const keys = this.#keys
    return (
      keys.compare(id, start, 0, start.length) >= 0 && (end === undefined || keys.compare(id, end, 0, end.length) < 0)
    )
  }
}
