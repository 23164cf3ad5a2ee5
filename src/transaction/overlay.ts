/**
 * A transaction's own writes, ordered by key, that every one of its reads is merged with.
 *
 * Keys and values lie in arenas of the overlay. A version carries the sequence number of the statement that wrote it:
 * a statement sees only what earlier ones wrote, and rolling back to a savepoint drops what came after it.
 *
 *   key ──► newest version ──► older version ──► …        (statement numbers fall along the chain)
 *
 * Not here: merging with the engine (cursor.ts), locks.
 */
import { DbError } from '../base/index.ts'
import { copyBytes, type WriteSetBuilder } from '../encoding/index.ts'
import { maxKeyBytes, type Slab } from '../storage/index.ts'
import { type KeyWalk, SortedKeys } from './sorted-keys.ts'

const arenaBytes = 16 * 1024
const maxArenaBytes = 1024 * 1024
/** Small transactions take their room from a slab that they share with others: memory of their own costs more than they write. */
const smallBytes = 1024
const sharedBytes = 64 * 1024
let shared = newSlab(sharedBytes)
let sharedAt = 0

/** Rows that were appended to a storage, from `count` on. */
class Appended {
  readonly partition: Partition
  readonly count: number

  constructor(partition: Partition, count: number) {
    this.partition = partition
    this.count = count
  }
}

export class OverlayVersion {
  readonly partition: Partition
  readonly key: string
  readonly slab: Slab
  readonly keyStart: number
  readonly keyEnd: number
  /** -1 for a deletion. */
  readonly valueStart: number
  readonly valueEnd: number
  readonly statement: number
  readonly older: OverlayVersion | undefined

  constructor(
    partition: Partition,
    key: string,
    slab: Slab,
    keyStart: number,
    keyEnd: number,
    valueStart: number,
    valueEnd: number,
    statement: number,
    older: OverlayVersion | undefined,
  ) {
    this.partition = partition
    this.key = key
    this.slab = slab
    this.keyStart = keyStart
    this.keyEnd = keyEnd
    this.valueStart = valueStart
    this.valueEnd = valueEnd
    this.statement = statement
    this.older = older
  }
}

/** Where a version lies; see `Overlay.newest`. */
export interface OverlayRange {
  bytes: Uint8Array
  keyStart: number
  keyEnd: number
  /** -1 for a deletion. */
  valueStart: number
  valueEnd: number
}

const rowWords = 5

/**
 * Rows appended in ascending key order (COPY, row ids): kept as offsets only, without an object or a string each, until
 * somebody looks at the storage.
 */
class Run {
  count = 0
  readonly #slabs: Slab[] = []
  /** For each row: slab │ key start │ key end, where the value starts │ value end │ statement. */
  #words = new Int32Array(2 * rowWords)

  add(slab: Slab, keyStart: number, keyEnd: number, valueEnd: number, statement: number): void {
    const at = this.count++ * rowWords
    if (at === this.#words.length) {
      const grown = new Int32Array(2 * at)
      grown.set(this.#words)
      this.#words = grown
    }
    if (this.#slabs.at(-1) !== slab) this.#slabs.push(slab)
    const words = this.#words
    words[at] = this.#slabs.length - 1
    words[at + 1] = keyStart
    words[at + 2] = keyEnd
    words[at + 3] = valueEnd
    words[at + 4] = statement
  }

  slab(i: number): Slab {
    return this.#slabs[this.#words[i * rowWords]]
  }
  keyStart(i: number): number {
    return this.#words[i * rowWords + 1]
  }
  keyEnd(i: number): number {
    return this.#words[i * rowWords + 2]
  }
  valueEnd(i: number): number {
    return this.#words[i * rowWords + 3]
  }

  /** Whether a key comes after the last one. */
  follows(key: Uint8Array, length: number): boolean {
    return this.count === 0 || this.#compare(key, length, this.count - 1) > 0
  }

  has(key: Uint8Array): boolean {
    let low = 0
    let high = this.count - 1
    while (low <= high) {
      const middle = (low + high) >>> 1
      const order = this.#compare(key, key.length, middle)
      if (order === 0) return true
      if (order > 0) low = middle + 1
      else high = middle - 1
    }
    return false
  }

  /** Above, at or below 0 as the key comes after, is or comes before row `i`'s. */
  #compare(key: Uint8Array, length: number, i: number): number {
    const { bytes } = this.slab(i)
    const start = this.keyStart(i)
    const n = this.keyEnd(i) - start
    for (let k = 0; k < n && k < length; k++) if (key[k] !== bytes[start + k]) return key[k] - bytes[start + k]
    return length - n
  }

  version(partition: Partition, key: string, i: number): OverlayVersion {
    return new OverlayVersion(
      partition,
      key,
      this.slab(i),
      this.keyStart(i),
      this.keyEnd(i),
      this.keyEnd(i),
      this.valueEnd(i),
      this.#words[i * rowWords + 4],
      undefined,
    )
  }

  key(i: number): string {
    const { bytes } = this.slab(i)
    return Buffer.from(bytes.buffer, bytes.byteOffset + this.keyStart(i), this.keyEnd(i) - this.keyStart(i)).toString(
      'latin1',
    )
  }
}

/** The versions of one storage id (the first four bytes of their keys), so that a scan meets only its own. */
class Partition {
  readonly newest = new Map<string, OverlayVersion>()
  readonly keys = new SortedKeys()
  /** Appended rows; those before `settled` are in `newest` too. */
  run: Run | undefined
  settled = 0

  /** Makes appended rows visible to look-ups. */
  settle(): void {
    const { run } = this
    if (run === undefined) return
    for (; this.settled < run.count; this.settled++) {
      const key = run.key(this.settled)
      this.keys.add(key)
      this.newest.set(key, run.version(this, key, this.settled))
    }
  }

  /** Drops appended rows from `count` on. */
  truncate(count: number): void {
    const run = this.run!
    for (let i = count; i < this.settled; i++) this.newest.delete(run.key(i))
    this.settled = Math.min(this.settled, count)
    run.count = count
  }

  order(): SortedKeys {
    this.settle()
    return this.keys
  }
}

/** Most transactions write nothing: they share this one. */
const noPartitions = new Map<number, Partition>()

export class Overlay {
  #partitions = noPartitions
  /** What was written, in its order. */
  readonly #undo: (OverlayVersion | Appended)[] = []
  /** Undo entries below this belong to a mark: appends after it are undone apart. */
  #sealed = 0
  #slab: Slab | undefined
  #at = 0
  /** Where this transaction's part of the slab ends. */
  #end = 0
  /** Bytes written, old versions included. */
  bytes = 0

  get empty(): boolean {
    return this.#undo.length === 0
  }

  /** Position to roll back to. */
  get mark(): number {
    this.#sealed = this.#undo.length
    return this.#undo.length
  }

  /** The newest version of a key that statements before `before` wrote. */
  get(key: Uint8Array, keyString: string, before: number): OverlayVersion | undefined {
    if (this.#undo.length === 0) return undefined
    const partition = this.#partitions.get(storageId(key))
    if (partition === undefined) return undefined
    partition.settle()
    return visible(partition.newest.get(keyString), before)
  }

  /** Whether the key was written, in whatever way and statement; appended rows stay as they are. */
  wrote(key: Uint8Array, keyString: string): boolean {
    const partition = this.#partitions.get(storageId(key))
    return partition !== undefined && (partition.newest.has(keyString) || partition.run?.has(key) === true)
  }

  hasStorage(id: number): boolean {
    return this.#partitions.has(id)
  }

  /** Storage ids with writes. */
  storages(): Iterable<number> {
    return this.#partitions.keys()
  }

  /** Keys of a storage id in order; a snapshot that later writes do not change. */
  keys(id: number): readonly string[] {
    return this.#partitions.get(id)?.order().all() ?? []
  }

  /** Those in [start, end), likewise; undefined when there are none. */
  walk(id: number, start: string, end: string | undefined, reverse: boolean): KeyWalk | undefined {
    const walk = this.#partitions.get(id)?.order().walk(start, end, reverse)
    return walk?.key === undefined ? undefined : walk
  }

  version(id: number, keyString: string, before: number): OverlayVersion | undefined {
    const partition = this.#partitions.get(id)
    partition?.settle()
    return visible(partition?.newest.get(keyString), before)
  }

  /** Writes a version; `value` undefined deletes. Raises program_limit_exceeded for a key that no engine takes. */
  set(
    key: Uint8Array,
    keyString: string,
    value: Uint8Array | undefined,
    valueStart: number,
    valueEnd: number,
    statement: number,
  ): void {
    if (key.length > maxKeyBytes) throw tooLong(key.length)
    const partition = this.#partition(storageId(key))
    partition.settle()
    const before = partition.newest.get(keyString)
    if (before === undefined) partition.keys.add(keyString)
    const valueLength = value === undefined ? 0 : valueEnd - valueStart
    const slab = this.#room(key.length + valueLength)
    const start = this.#at
    copyBytes(key, 0, key.length, slab.bytes, start)
    let at = start + key.length
    let from = -1
    if (value !== undefined) {
      copyBytes(value, valueStart, valueEnd, slab.bytes, at)
      from = at
      at += valueLength
    }
    this.#at = at
    this.bytes += at - start
    const end = start + key.length
    const version = new OverlayVersion(partition, keyString, slab, start, end, from, at, statement, before)
    partition.newest.set(keyString, version)
    this.#undo.push(version)
  }

  /**
   * Writes a row whose key is above all others of its storage in this overlay, as long as only this method wrote to
   * the storage. False: it is not; use `set`.
   */
  append(key: Uint8Array, keyLength: number, value: Uint8Array, valueLength: number, statement: number): boolean {
    if (keyLength > maxKeyBytes) throw tooLong(keyLength)
    const partition = this.#partition(storageId(key))
    partition.run ??= new Run()
    const { run } = partition
    if (partition.newest.size > partition.settled || !run.follows(key, keyLength)) return false
    const slab = this.#room(keyLength + valueLength)
    const start = this.#at
    copyBytes(key, 0, keyLength, slab.bytes, start)
    copyBytes(value, 0, valueLength, slab.bytes, start + keyLength)
    this.#at = start + keyLength + valueLength
    this.bytes += keyLength + valueLength
    const last = this.#undo.at(-1)
    if (
      this.#undo.length <= this.#sealed ||
      last === undefined ||
      last.partition !== partition ||
      last instanceof OverlayVersion
    ) {
      this.#undo.push(new Appended(partition, run.count))
    }
    run.add(slab, start, start + keyLength, this.#at, statement)
    return true
  }

  #partition(id: number): Partition {
    let partition = this.#partitions.get(id)
    if (partition === undefined) {
      partition = new Partition()
      if (this.#partitions === noPartitions) this.#partitions = new Map()
      this.#partitions.set(id, partition)
    }
    return partition
  }

  /** Drops every version written since `mark`. */
  rollback(mark: number): void {
    while (this.#undo.length > mark) {
      const last = this.#undo.pop()!
      const { partition } = last
      if (last instanceof Appended) partition.truncate(last.count)
      else if (last.older !== undefined) partition.newest.set(last.key, last.older)
      else partition.newest.delete(last.key)
    }
  }

  /** Forgets all that was written to a storage, for good: what came before cannot be rolled back to any more. */
  discard(storage: number): void {
    const partition = this.#partitions.get(storage)
    if (partition === undefined) return
    this.#partitions.delete(storage)
    const kept = this.#undo.filter((u) => u.partition !== partition)
    this.#undo.length = 0
    for (const u of kept) this.#undo.push(u)
  }

  /** Calls `each` for the newest version of every key written. */
  forEach(each: (version: OverlayVersion, keyString: string) => void): void {
    for (const partition of this.#partitions.values()) {
      partition.settle()
      partition.newest.forEach(each)
    }
  }

  /**
   * The newest version of every key written, one after the other: always the same object, valid until the next. Appended
   * rows cost no object each; nothing may be written meanwhile.
   */
  *newest(): IterableIterator<OverlayRange> {
    const range: OverlayRange = { bytes: new Uint8Array(0), keyStart: 0, keyEnd: 0, valueStart: 0, valueEnd: 0 }
    for (const { newest, run, settled } of this.#partitions.values()) {
      for (let i = settled; run !== undefined && i < run.count; i++) {
        range.bytes = run.slab(i).bytes
        range.keyStart = run.keyStart(i)
        range.keyEnd = run.keyEnd(i)
        range.valueStart = run.keyEnd(i)
        range.valueEnd = run.valueEnd(i)
        yield range
      }
      for (const version of newest.values()) {
        range.bytes = version.slab.bytes
        range.keyStart = version.keyStart
        range.keyEnd = version.keyEnd
        range.valueStart = version.valueStart
        range.valueEnd = version.valueEnd
        yield range
      }
    }
  }

  writeTo(set: WriteSetBuilder): void {
    let entries = 0
    for (const { newest, run, settled } of this.#partitions.values()) {
      entries += newest.size + (run?.count ?? 0) - settled
    }
    set.reserve(this.bytes, entries)
    for (const { newest, run, settled } of this.#partitions.values()) {
      for (let i = settled; run !== undefined && i < run.count; i++) {
        const { bytes } = run.slab(i)
        set.putRange(bytes, run.keyStart(i), run.keyEnd(i), run.keyEnd(i), run.valueEnd(i))
      }
      newest.forEach((v) => {
        if (v.valueStart < 0) set.deleteRange(v.slab.bytes, v.keyStart, v.keyEnd)
        else set.putRange(v.slab.bytes, v.keyStart, v.keyEnd, v.valueStart, v.valueEnd)
      })
    }
  }

  #room(length: number): Slab {
    if (this.#slab === undefined && length <= smallBytes) {
      if (sharedAt === sharedBytes) {
        shared = newSlab(sharedBytes)
        sharedAt = 0
      }
      this.#slab = shared
      this.#at = sharedAt
      sharedAt += smallBytes
      this.#end = sharedAt
    } else if (this.#slab === undefined || this.#at + length > this.#end) {
      const size = Math.max(length, Math.min(maxArenaBytes, Math.max(arenaBytes, this.bytes)))
      this.#slab = newSlab(size)
      this.#at = 0
      this.#end = size
    }
    return this.#slab
  }
}

function tooLong(length: number): DbError {
  return new DbError('program_limit_exceeded', `a key of ${length} bytes is above the limit of ${maxKeyBytes}`)
}

function newSlab(size: number): Slab {
  const bytes = new Uint8Array(size)
  return { bytes, view: new DataView(bytes.buffer) }
}

export function storageId(key: Uint8Array): number {
  return ((key[0] << 24) | (key[1] << 16) | (key[2] << 8) | key[3]) >>> 0
}

function visible(version: OverlayVersion | undefined, before: number): OverlayVersion | undefined {
  let v = version
  while (v !== undefined && v.statement >= before) v = v.older
  return v
}
