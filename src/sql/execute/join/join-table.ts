/**
 * Rows by their keys: what a hash join keeps of its right side. Nothing is allocated for a row.
 *
 *   values      row 0: v v v │ row 1: v v v │ …
 *   integers    row, key │ …                      of keys that are 32-bit integers, in the order in which they came
 *   following   row → the next row with the same key, −1: none
 *
 * and once all rows are there
 *
 *   slots       key, first row + 1 │ …            for integers: open addressing
 *   others      key → first row                   for all other keys
 *
 * Not here: what a key is (Type.key), how much a table may hold (hash-join.ts).
 */

import type { Value } from '../../types/type.ts'
import { valueBytes } from '../../types/value-bytes.ts'
import { isShort, KeyMap } from '../key-map.ts'
import { UuidMap } from '../uuid-map.ts'

const none = -1

export class JoinTable {
  /** Registers of a row. */
  readonly #registers: readonly number[]
  readonly values: Value[] = []
  readonly width: number
  #integers = new Int32Array(512)
  #integerCount = 0
  #following = new Int32Array(256)
  #slots = new Int32Array(0)
  /** How far right a hash goes to be the number of a slot. */
  #shift = 0
  readonly #others: KeyMap<number> | UuidMap
  /** The first row of each key, if the keys are UUIDs. */
  readonly uuids: UuidMap | undefined
  /** The newest row that has no key. */
  #keyless = none
  #matched: Uint8Array | undefined
  rows = 0

  /** @param marks whether it must be told which rows have matched. */
  constructor(registers: readonly number[], marks: boolean, hasUuidKeys = false) {
    this.uuids = hasUuidKeys ? new UuidMap() : undefined
    this.#others = this.uuids ?? new KeyMap()
    this.#registers = registers
    this.width = registers.length
    if (marks) this.#matched = new Uint8Array(256)
  }

  /** Takes the row in the registers; a key of undefined matches nothing. Returns about how many bytes it takes. */
  add(key: unknown, r: readonly Value[]): number {
    const registers = this.#registers
    const values = this.values
    let bytes = (this.uuids === undefined ? 24 : 64) + 16 * registers.length
    for (let i = 0; i < registers.length; i++) {
      const value = r[registers[i]]
      values.push(value)
      if (typeof value !== 'number') bytes += valueBytes(value)
    }
    const row = this.rows++
    if (row === this.#following.length) this.#grow()
    if (typeof key === 'number' && (key | 0) === key) {
      const at = 2 * this.#integerCount++
      if (at === this.#integers.length) this.#integers = twice(this.#integers)
      this.#integers[at] = row
      this.#integers[at + 1] = key
    } else if (key === undefined) {
      this.#following[row] = this.#keyless
      this.#keyless = row
    } else {
      this.#following[row] = this.#others.set(key, row) ?? none
    }
    return bytes
  }

  /** Once all rows are there: `find` gives the newest or the oldest row of a key from now on. */
  index(first: 'newest' | 'oldest'): void {
    if (first === 'oldest') this.#others.update((newest) => this.#turned(newest))
    const count = this.#integerCount
    this.#shift = Math.clz32(2 * Math.max(1, count) - 1)
    this.#slots = new Int32Array(2 * 2 ** (32 - this.#shift))
    const integers = this.#integers
    const following = this.#following
    // The row that is put before the others last is the first one.
    const step = first === 'newest' ? 1 : -1
    for (let n = 0, i = first === 'newest' ? 0 : count - 1; n < count; n++, i += step) {
      const row = integers[2 * i]
      const key = integers[2 * i + 1]
      const at = this.#slotOf(key)
      following[row] = this.#slots[at + 1] - 1
      this.#slots[at] = key
      this.#slots[at + 1] = row + 1
    }
  }

  /** The first row of a key, −1: there is none. `after` leads to the others. */
  find(key: unknown): number {
    if (typeof key !== 'number' || (key | 0) !== key) return this.#others.get(key) ?? none
    return this.#slots[this.#slotOf(key) + 1] - 1
  }

  /** `find` for the first `count` keys, of which undefined matches nothing. */
  findAll(keys: readonly unknown[], count: number, rows: Int32Array): void {
    let hasShort = false
    for (let i = 0; i < count; i++) {
      const isLater = this.uuids === undefined && isShort(keys[i])
      hasShort ||= isLater
      rows[i] = isLater || keys[i] === undefined ? none : this.find(keys[i])
    }
    if (hasShort && this.#others instanceof KeyMap) this.#others.getAll(keys, count, rows)
  }

  after(row: number): number {
    return this.#following[row]
  }

  /** Puts the first `registers.length` values of a row where they are read. */
  load(row: number, r: Value[], registers: readonly number[]): void {
    const values = this.values
    const from = row * this.width
    for (let i = 0; i < registers.length; i++) r[registers[i]] = values[from + i]
  }

  mark(row: number): void {
    if (this.#matched !== undefined) this.#matched[row] = 1
  }

  isMarked(row: number): boolean {
    return this.#matched?.[row] === 1
  }

  /** Hands out all rows with their keys, before they are indexed. */
  visit(each: (key: unknown, values: Value[]) => void): void {
    const { width } = this
    const give = (key: unknown, row: number) => each(key, this.values.slice(row * width, (row + 1) * width))
    const chain = (key: unknown, newest: number): void => {
      for (let row = newest; row !== none; row = this.#following[row]) give(key, row)
    }
    for (let at = 0; at < 2 * this.#integerCount; at += 2) give(this.#integers[at + 1], this.#integers[at])
    chain(undefined, this.#keyless)
    this.#others.update((newest, key) => {
      chain(key, newest)
      return newest
    })
  }

  /** Where the slot of a key is, or the free one that it would take. Half of the slots at least are free. */
  #slotOf(key: number): number {
    const slots = this.#slots
    const last = slots.length - 2
    let at = 2 * (Math.imul(key ^ (key >>> 15), 0x9e3779b1) >>> this.#shift)
    while (slots[at + 1] !== 0 && slots[at] !== key) at = (at + 2) & last
    return at
  }

  #turned(newest: number): number {
    const following = this.#following
    let after = none
    for (let row = newest; row !== none; ) {
      const next = following[row]
      following[row] = after
      after = row
      row = next
    }
    return after
  }

  #grow(): void {
    this.#following = twice(this.#following)
    if (this.#matched === undefined) return
    const matched = new Uint8Array(this.#following.length)
    matched.set(this.#matched)
    this.#matched = matched
  }
}

function twice(numbers: Int32Array): Int32Array<ArrayBuffer> {
  const out = new Int32Array(numbers.length * 2)
  out.set(numbers)
  return out
}
