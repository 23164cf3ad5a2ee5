/**
 * The row locks of one transaction, each with its strongest mode and a timestamp.
 *
 * A small set is a map. A `large` one keeps its keys in pages, and the lock table consults it in place of keeping an
 * entry per row. So millions of locks cost no heap and still block only their own rows, and a lock that is taken in key
 * order costs one comparison.
 */
import { knobs, storageOfKey, type Timestamp } from '../../base/index.ts'
import type { Span } from '../../storage/index.ts'
import { IntColumn } from './columns.ts'
import { KeyTable } from './key-table.ts'
import { borrowKey, keyText, textKey } from './key-text.ts'
import type { Pager } from './pager.ts'

const float = new Float64Array(1)
const halves = new Int32Array(float.buffer)

/** Locks are identified by dense ids. A released lock keeps its id and has mode -1. */
export class LockSet {
  /** The number of ids. */
  size = 0
  #ids: Map<string, number> | undefined
  readonly #texts: string[] = []
  /** Replaces the two above in a large set. */
  #keys: KeyTable | undefined
  /** Of a large set: the storage ids of the keys that came out of order. */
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
    return this.#keys !== undefined
  }

  /** Whether it has too many locks to visit in one turn of the event loop. */
  get isBulk(): boolean {
    return this.size > knobs.maxHandedOverLocks && this.large
  }

  /** Of a large set: false if it has never held the key. */
  mayHaveHeld(text: string): boolean {
    return this.#isClosed || this.pager.consult(() => this.#keys!.find(borrowKey(text), 0, text.length) >= 0, true)
  }

  /** Returns the id of the lock on a key, or -1 if none is held. */
  find(text: string): number {
    const id = this.#keys?.find(borrowKey(text), 0, text.length) ?? this.#ids?.get(text) ?? -1
    return id < 0 || this.mode(id) < 0 ? -1 : id
  }

  /** Returns the mode in which a key is locked, or -1. */
  modeOf(text: string): number {
    const id = this.find(text)
    return id < 0 ? -1 : this.mode(id)
  }

  /** As `modeOf`, for a large set. */
  modeOfKey(key: Uint8Array): number {
    const id = this.#keys!.find(key, 0, key.length)
    return id < 0 ? -1 : this.mode(id)
  }

  /** Returns the id for a key. A new one is not held until `set`. */
  intern(text: string): number {
    if (this.#keys === undefined) {
      const id = (this.#ids ??= new Map()).get(text)
      if (id !== undefined) return id
      if (this.size < knobs.explicitRowLocks) {
        this.#ids.set(text, this.#texts.push(text) - 1)
        return this.size++
      }
      this.#keys = new KeyTable(this.pager)
      for (const one of this.#texts.splice(0)) this.internKey(borrowKey(one), one.length)
      this.#ids = undefined
    }
    return this.internKey(borrowKey(text), text.length)
  }

  /** As `intern`, for a large set. */
  internKey(key: Uint8Array, length: number): number {
    const id = this.#keys!.intern(key, 0, length)
    if (id >= this.#keys!.ascending) (this.#unordered ??= new Set()).add(storageOfKey(key))
    return id < this.size ? id : this.size++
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
    const view = this.#keys?.view(id)
    return view === undefined ? this.#texts[id] : keyText(view.bytes, view.start, view.end)
  }

  key(id: number): Uint8Array {
    return this.#keys?.copy(id) ?? textKey(this.#texts[id])
  }

  storage(id: number): number {
    const view = this.#keys?.view(id)
    return view === undefined ? storageOfKey(borrowKey(this.#texts[id])) : storageOfKey(view.bytes, view.start)
  }

  /** Exact unless the set is bulk. Then a released lock counts too, and one that came out of order anywhere in its storage. */
  mayHoldIn(span: Span): boolean {
    return this.pager.consult(() => this.#mayHoldIn(span), true)
  }

  #mayHoldIn({ start, end }: Span): boolean {
    if (!this.isBulk) return !this.heldIn(start, end).next().done
    const keys = this.#keys!
    for (const storage of this.#unordered ?? [])
      if (storage >= storageOfKey(start) && (end === undefined || storage <= storageOfKey(end))) return true
    return keys.lowerBound(start) < (end === undefined ? keys.ascending : keys.lowerBound(end))
  }

  /** Returns the ids of the held locks in [start, end). Those that were taken in key order are found by binary search. */
  *heldIn(start: Uint8Array, end: Uint8Array | undefined): Generator<number, void, void> {
    const keys = this.#keys
    const ascending = keys?.ascending ?? 0
    const last = end === undefined || keys === undefined ? ascending : keys.lowerBound(end)
    for (let id = keys?.lowerBound(start) ?? 0; id < last; id++) if (this.mode(id) >= 0) yield id
    for (let id = ascending; id < this.size; id++) if (this.isHeldIn(id, start, end)) yield id
  }

  /** Whether the lock is held and its key lies in [start, end). */
  isHeldIn(id: number, start: Uint8Array, end: Uint8Array | undefined): boolean {
    return this.mode(id) >= 0 && this.#isIn(id, start, end)
  }

  #isIn(id: number, start: Uint8Array, end: Uint8Array | undefined): boolean {
    return this.#compare(id, start) >= 0 && (end === undefined || this.#compare(id, end) < 0)
  }

  #compare(id: number, key: Uint8Array): number {
    return this.#keys?.compare(id, key, 0, key.length) ?? Buffer.compare(this.key(id), key)
  }
}
