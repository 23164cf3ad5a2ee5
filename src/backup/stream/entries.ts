/**
 * Batches of entries: the unit in which a database is read, stored, sent and applied.
 *
 *   entry   block key │ i64 timestamp │ varint value length + 1, or 0 for a deletion │ value
 */
import { knobs, storageOfKey, type Timestamp } from '../../base/index.ts'
import { ByteReader, ByteWriter } from '../../encoding/index.ts'

/**
 * `snapshot`: transactional keys in ascending order. `changes`: transactional writes in timestamp order.
 * `quorum` and `events`: CRDT records, which may repeat and merge in any order.
 */
export type Section = 'snapshot' | 'changes' | 'quorum' | 'events'

export interface Batch {
  readonly section: Section
  readonly bytes: Uint8Array
  readonly count: number
  /** In a snapshot: the first and last storage id. */
  readonly storages?: readonly [number, number]
  /** In a snapshot: the last key, after which a reader can resume. */
  readonly lastKey?: Uint8Array
}

export class BatchBuilder {
  readonly #section: Section
  readonly #limit: number
  #out = new ByteWriter(1024)
  #count = 0
  #firstKeyAt = 0
  #lastKeyAt = 0
  #lastKeyBytes = 0

  constructor(section: Section, limit = knobs.backupPartBytes) {
    this.#section = section
    this.#limit = limit
  }

  get isFull(): boolean {
    return this.#out.length >= this.#limit
  }

  add(key: Uint8Array, timestamp: Timestamp, value: Uint8Array | undefined): void {
    this.#addKey(key, 0, key.length, timestamp)
    this.#out.varint(value === undefined ? 0 : value.length + 1)
    if (value !== undefined) this.#out.raw(value)
  }

  addRange(
    bytes: Uint8Array,
    keyStart: number,
    keyEnd: number,
    timestamp: Timestamp,
    start: number,
    end: number,
  ): void {
    this.#addKey(bytes, keyStart, keyEnd, timestamp)
    this.#out.varint(end - start + 1)
    this.#out.range(bytes, start, end)
  }

  #addKey(bytes: Uint8Array, start: number, end: number, timestamp: Timestamp): void {
    const out = this.#out
    out.varint(end - start)
    if (this.#count++ === 0) this.#firstKeyAt = out.length
    this.#lastKeyAt = out.length
    this.#lastKeyBytes = end - start
    out.range(bytes, start, end)
    out.i64(timestamp)
  }

  /** Returns the entries so far as one batch, or as none if there are none. The batch owns its buffer. */
  take(): Batch[] {
    if (this.#count === 0) return []
    const { buffer, length } = this.#out
    // Copying a full batch would stall the thread.
    const bytes = this.isFull ? new Uint8Array(buffer.buffer, 0, length) : new Uint8Array(this.#out.bytes)
    if (this.isFull) this.#out = new ByteWriter(this.#limit + (this.#limit >> 3))
    const batch = { section: this.#section, bytes, count: this.#count }
    this.#out.reset()
    this.#count = 0
    if (this.#section !== 'snapshot') return [batch]
    const lastKey = bytes.slice(this.#lastKeyAt, this.#lastKeyAt + this.#lastKeyBytes)
    return [{ ...batch, lastKey, storages: [storageOfKey(bytes, this.#firstKeyAt), storageOfKey(lastKey)] }]
  }
}

/** Keys and values are views of the batch. */
export class EntryReader {
  key!: Uint8Array
  timestamp: Timestamp = 0
  value: Uint8Array | undefined
  readonly #read: ByteReader

  constructor(bytes: Uint8Array) {
    this.#read = new ByteReader(bytes)
  }

  next(): boolean {
    const read = this.#read
    if (read.done) return false
    this.key = read.block()
    this.timestamp = read.i64()
    const length = read.varint()
    this.value = length === 0 ? undefined : read.raw(length - 1)
    return true
  }
}
