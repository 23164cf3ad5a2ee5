/**
 * A map for the keys of joins and groups (`Type.key`). Strings that were just decoded have no hash yet, and a `Map` leaves
 * JavaScript to compute it, then visits each string of the bucket. Short ones are instead found by open addressing, with
 * the hash beside each entry.
 */
import { knobs } from '../../base/index.ts'

/** FNV-1a. */
function hashOf(text: string): number {
  let hash = 0x811c9dc5 | 0
  for (let i = 0; i < text.length; i++) hash = Math.imul(hash ^ text.charCodeAt(i), 0x1000193)
  return hash ^ (hash >>> 15)
}

export function isShort(key: unknown): boolean {
  return typeof key === 'string' && key.length <= knobs.maxHashedKeyLength
}

const noSlots = new Int32Array(0)
let hashes = noSlots
let touched = noSlots

export class KeyMap<V> {
  /** hash, position in `#entries` + 1 │ … At most half are taken. */
  #slots = noSlots
  /** key, value │ … */
  readonly #entries: unknown[] = []
  #others: Map<unknown, V> | undefined

  get(key: unknown): V | undefined {
    if (typeof key !== 'string' || key.length > knobs.maxHashedKeyLength) return this.#others?.get(key)
    const entry = this.#slots === noSlots ? 0 : this.#slots[this.#slotOf(key, hashOf(key)) + 1]
    return entry === 0 ? undefined : (this.#entries[entry] as V)
  }

  /** Looks many keys up, each step for all of them, so that their cache misses overlap. Short strings only. */
  getAll(keys: readonly unknown[], count: number, out: { [i: number]: V }): void {
    const slots = this.#slots
    const entries = this.#entries
    if (slots === noSlots) return
    if (hashes.length < count) [hashes, touched] = [new Int32Array(count), new Int32Array(count)]
    for (let i = 0; i < count; i++) if (isShort(keys[i])) hashes[i] = hashOf(keys[i] as string)
    for (let i = 0; i < count; i++) touched[i] = slots[((hashes[i] << 1) & (slots.length - 2)) + 1]
    for (let i = 0; i < count; i++) if (touched[i] !== 0) touched[i] = (entries[touched[i] - 1] as string).length
    for (let i = 0; i < count; i++) {
      const entry = isShort(keys[i]) ? slots[this.#slotOf(keys[i] as string, hashes[i]) + 1] : 0
      if (entry !== 0) out[i] = entries[entry] as V
    }
  }

  /** Returns the key's former value. */
  set(key: unknown, value: V): V | undefined {
    if (typeof key !== 'string' || key.length > knobs.maxHashedKeyLength) {
      const former = (this.#others ??= new Map()).get(key)
      this.#others.set(key, value)
      return former
    }
    const entries = this.#entries
    if (2 * entries.length >= this.#slots.length) this.#grow()
    const hash = hashOf(key)
    const at = this.#slotOf(key, hash)
    const entry = this.#slots[at + 1]
    if (entry !== 0) {
      const former = entries[entry] as V
      entries[entry] = value
      return former
    }
    this.#slots[at] = hash
    this.#slots[at + 1] = entries.push(key, value) - 1
    return undefined
  }

  /** Replaces each value by what `change` returns. */
  update(change: (value: V, key: unknown) => V): void {
    const entries = this.#entries
    for (let i = 0; i < entries.length; i += 2) entries[i + 1] = change(entries[i + 1] as V, entries[i])
    for (const [key, value] of this.#others ?? []) this.#others!.set(key, change(value, key))
  }

  /** The key's slot, or the free one that it would take. */
  #slotOf(key: string, hash: number): number {
    const slots = this.#slots
    const last = slots.length - 2
    let at = (hash << 1) & last
    while (slots[at + 1] !== 0 && (slots[at] !== hash || this.#entries[slots[at + 1] - 1] !== key)) at = (at + 2) & last
    return at
  }

  #grow(): void {
    const old = this.#slots
    const slots = (this.#slots = new Int32Array(Math.max(16, 4 * old.length)))
    const last = slots.length - 2
    for (let from = 0; from < old.length; from += 2) {
      if (old[from + 1] === 0) continue
      let at = (old[from] << 1) & last
      while (slots[at + 1] !== 0) at = (at + 2) & last
      slots[at] = old[from]
      slots[at + 1] = old[from + 1]
    }
  }
}
