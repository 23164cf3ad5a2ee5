/**
 * Hash tables for UUID keys, which a batch looks up by their stored bytes, without making a string.
 *
 *   slots   four words of a UUID, its value + 1 │ …        open addressing; at most half are taken
 */
import { ByteWriter } from '../../encoding/index.ts'
import { uuidOid } from '../types/oids.ts'
import { builtinType } from '../types/registry.ts'

const stride = 5
const scratch = new ByteWriter(16)

function wordAt(bytes: Uint8Array, at: number): number {
  return (bytes[at] << 24) | (bytes[at + 1] << 16) | (bytes[at + 2] << 8) | bytes[at + 3]
}

function mix(hash: number, word: number): number {
  return Math.imul(hash ^ (hash >>> 15) ^ word, 0x9e3779b1)
}

/** Values are non-negative 32-bit integers. */
export class UuidMap {
  protected readonly type = builtinType(uuidOid)
  protected count = 0
  #slots = new Int32Array(16 * stride)
  /** A hash shifted right by this is a slot number. */
  #shift = 28

  get bytes(): number {
    return this.#slots.byteLength
  }

  /** Returns -1 for a missing key. */
  find(bytes: Uint8Array, at: number): number {
    return (
      this.#slots[
        this.#slotOf(wordAt(bytes, at), wordAt(bytes, at + 4), wordAt(bytes, at + 8), wordAt(bytes, at + 12)) + 4
      ] - 1
    )
  }

  /** `find` for a UUID's text. */
  get(key: unknown): number {
    return this.find(this.encoded(key), 0)
  }

  /** Returns the key's former value, or -1. */
  set(key: unknown, value: number): number {
    return this.put(this.encoded(key), 0, value)
  }

  /** Replaces each value by what `change` returns. */
  update(change: (value: number, key: unknown) => number): void {
    const slots = this.#slots
    for (let at = 0; at < slots.length; at += stride) {
      if (slots[at + 4] === 0) continue
      scratch.reset()
      for (let i = 0; i < 4; i++) scratch.u32(slots[at + i] >>> 0)
      slots[at + 4] = change(slots[at + 4] - 1, this.type.decode(scratch.buffer, 0, 16)) + 1
    }
  }

  /** The result is valid until the next call. */
  protected encoded(key: unknown): Uint8Array {
    scratch.reset()
    this.type.encode(key, scratch)
    return scratch.buffer
  }

  protected put(bytes: Uint8Array, at: number, value: number): number {
    if (2 * stride * this.count >= this.#slots.length) this.#grow()
    const former = this.#store(
      wordAt(bytes, at),
      wordAt(bytes, at + 4),
      wordAt(bytes, at + 8),
      wordAt(bytes, at + 12),
      value + 1,
    )
    if (former === 0) this.count++
    return former - 1
  }

  #store(a: number, b: number, c: number, d: number, entry: number): number {
    const slots = this.#slots
    const at = this.#slotOf(a, b, c, d)
    const former = slots[at + 4]
    slots[at] = a
    slots[at + 1] = b
    slots[at + 2] = c
    slots[at + 3] = d
    slots[at + 4] = entry
    return former
  }

  /** Returns the key's slot, or the free one that it would take. */
  #slotOf(a: number, b: number, c: number, d: number): number {
    const slots = this.#slots
    // The size seeds the hash, or one table's keys, in its order, would cluster in a smaller one.
    let at = stride * (mix(mix(mix(mix(this.#shift, a), b), c), d) >>> this.#shift)
    while (
      slots[at + 4] !== 0 &&
      (slots[at + 3] !== d || slots[at] !== a || slots[at + 1] !== b || slots[at + 2] !== c)
    )
      at = at + stride === slots.length ? 0 : at + stride
    return at
  }

  #grow(): void {
    const old = this.#slots
    this.#slots = new Int32Array(2 * old.length)
    this.#shift--
    for (let at = 0; at < old.length; at += stride)
      if (old[at + 4] !== 0) this.#store(old[at], old[at + 1], old[at + 2], old[at + 3], old[at + 4])
  }
}

/** Numbers group keys from 0, as `TextDictionary` does. */
export class UuidDictionary extends UuidMap {
  /** Once set, a new key gets the number -1. */
  isFull = false
  readonly #keys = new ByteWriter()

  override get bytes(): number {
    return super.bytes + this.#keys.buffer.length
  }

  number(bytes: Uint8Array, at: number): number {
    const found = this.find(bytes, at)
    if (found >= 0 || this.isFull) return found
    this.#keys.range(bytes, at, at + 16)
    this.put(bytes, at, this.count)
    return this.count - 1
  }

  numberOf(text: string): number {
    return this.number(this.encoded(text), 0)
  }

  text(n: number): string {
    return this.type.decode(this.#keys.buffer, 16 * n, 16 * n + 16)
  }
}
