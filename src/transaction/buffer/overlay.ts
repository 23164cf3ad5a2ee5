/**
 * A transaction's write buffer. Every read of the transaction is merged with it.
 *
 * A version carries the number of the statement that wrote it: a statement sees only earlier statements' writes, and
 * rollback to a savepoint drops the later versions.
 *
 *   key id ──► newest version ──► older version ──► …
 *                   └─► slab │ key │ value │
 *
 * No write creates a heap object. Above `spillBytes`, each full slab is sorted and moved to a temporary file. Keys and
 * version records are paged (pager.ts). A long series of new keys or of index changes is staged instead (staged-writes.ts),
 * and needs neither.
 *
 * Not here: merging with the engine (../cursor.ts), locks.
 */
import { DbError, knobs, probe, ROW, storageOfKey, thread } from '../../base/index.ts'
import { copyBytes, type WriteSetBuilder } from '../../encoding/index.ts'
import {
  deletionTag,
  ExternalSorter,
  maxKeyBytes,
  type ShapeSource,
  type Slab,
  type SortSpace,
  type Span,
  SpillFile,
  slabOf,
} from '../../storage/index.ts'
import { IntColumn } from './columns.ts'
import { KeyTable, KeyView } from './key-table.ts'
import { Pager, type PageSpace } from './pager.ts'
import { fullRun, type KeyWalk, SortedKeys, sortIds } from './sorted-keys.ts'
import { StagedWrites } from './staged-writes.ts'

const minSlabBytes = 16 * 1024
const maxSlabBytes = 1024 * 1024
const blockBytes = 32 * 1024
/** Small transactions take their first bytes from a shared slab, because allocating one costs more than their writes. */
const smallBytes = 1024
const maxSmallBytes = 8 * 1024
const sharedBytes = 64 * 1024
let shared = slabOf(new Uint8Array(sharedBytes))
let sharedAt = 0

/** The fields of a version record. */
const storageField = 0
const keyField = 1
/** An index into the slabs, or the complement of a block number in the spill file. */
const slabField = 2
const startField = 3
/** -1 for a deletion. */
const valueLengthField = 4
const statementField = 5
const olderField = 6
const keyLengthField = 7
const fields = 8
const record = new Int32Array(fields)
/** Limit: a version's number is a 32-bit offset. */
const maxVersions = 250_000_000
/** The tombstones of a row with an integer key and of one index entry. */
const minRowChangeBytes = 23

export interface SpillPolicy extends SortSpace, PageSpace {
  /** New keys are staged after this many bytes of them in a row. */
  readonly largeBytes: number
  readonly spillBytes: number
}

/** A further limit on one transaction's buffered writes, such as its role's. */
export interface WriteCeiling {
  /** Values spill above this size. */
  readonly spillBytes: number
  /** Sets the bytes that the writes hold. Throws out_of_memory if they have grown past the limit. */
  holdWrites(bytes: number): void
}

/** A transaction's position in its change records (../feed/change-records.ts). Plain data, which moves with the transaction between threads. */
export interface ChangeLog {
  readonly id: number
  /** The next sequence number. Rollback leaves gaps. */
  next: number
  /** By table OID: whether the log has all the transaction's changes of the table. */
  readonly tables: Map<number, boolean>
}

/** The bytes of a version. The value follows the key. */
export interface OverlayEntry {
  slab: Slab
  keyStart: number
  keyEnd: number
  /** -1 for a deletion. */
  valueEnd: number
}

const entry: OverlayEntry = { slab: shared, keyStart: 0, keyEnd: 0, valueEnd: 0 }

/** The keys written under one storage id. */
class StorageWrites {
  readonly place: number
  readonly keys: KeyTable
  /** By key id; -1 once all versions of the key are rolled back. */
  readonly newest: IntColumn
  versions = 0
  /** Of those versions. */
  deletions = 0
  /** False while all of them are deletions. */
  hasValues = false
  /** The bytes of index changes that statement `changedIn` has made since the storage was last read. */
  changedBytes = 0
  changedIn = 0
  staged: StagedWrites | undefined
  /** The writes that `supersede` set aside, with its statement and the first version after it. */
  superseded: { readonly writes: StorageWrites; readonly statement: number; readonly version: number } | undefined
  #order: SortedKeys | undefined

  constructor(place: number, pager: Pager) {
    this.keys = new KeyTable(pager)
    this.newest = new IntColumn(pager)
    this.place = place
  }

  get order(): SortedKeys {
    this.#order ??= new SortedKeys(this.keys)
    return this.#order
  }
}

/** Shared by all transactions that have not written. */
const noStorages = new Map<number, StorageWrites>()

/** Versions are identified by numbers; -1 means none. */
export class Overlay {
  /** The `xmin` that new row versions carry once the transaction has a SQL transaction id, or 0. */
  rowStamp = 0
  /** Set once the transaction has written a published table or a message. */
  changeLog: ChangeLog | undefined
  /** Set before a commit that changes the catalog, whose tables the engine does not know yet. */
  shapeOf: ShapeSource | undefined
  /** Bytes and entries written, superseded versions included. */
  bytes = 0
  entries = 0
  /** Also holds the transaction's locks and queued checks. */
  readonly pager: Pager
  readonly #policy: SpillPolicy
  readonly #ceiling: WriteCeiling | undefined
  #storages = noStorages
  readonly #places: StorageWrites[] = []
  readonly #records: IntColumn
  /** The next version, which is also its offset in `#records`. */
  #next = 0
  #discarded = 0
  readonly #slabs: Slab[] = []
  /** The last slab's first version, and its free range. */
  #firstInSlab = 0
  #at = 0
  #end = 0
  #file: SpillFile | undefined
  /** The bytes of the memory pool that its slabs hold. */
  #charged = 0
  #staged: StagedWrites[] | undefined
  /** The bytes of new keys that one statement has written since the last savepoint. */
  #streak = 0
  #streakStatement = 0
  #hasSuperseded = false
  /** The bytes that statement `#expectedIn` is expected to write. */
  #expectedBytes = 0
  #expectedIn = 0

  constructor(policy: SpillPolicy, ceiling?: WriteCeiling) {
    this.#policy = policy
    this.#ceiling = ceiling
    this.pager = new Pager(policy, ceiling)
    this.#records = new IntColumn(this.pager)
  }

  get empty(): boolean {
    return this.#next <= this.#discarded * fields
  }

  get spilled(): boolean {
    return this.#file !== undefined || this.#staged !== undefined
  }

  /** Set while the writer should wait for its sorters or its temporary file. */
  get backlog(): Promise<void> | undefined {
    if (this.#staged !== undefined) for (const { open } of this.#staged) if (open?.backlog) return open.backlog
    return this.#file?.backlog(this.#policy.memory.limit / 8)
  }

  /** @param before the reader's statement */
  staged(storage: number, before = Number.POSITIVE_INFINITY): StagedWrites | undefined {
    return this.#staged && this.#seenBy(storage, before)?.staged
  }

  /** Whether it may have written a key in a span of one storage. */
  touches(span: Span): boolean {
    const storage = storageOfKey(span.start)
    return this.walk(storage, span) !== undefined || this.staged(storage)?.touches(span) === true
  }

  /** The position to roll back to. */
  get mark(): number {
    this.#endStreak()
    return this.#next
  }

  hasStorage(id: number): boolean {
    return this.#storages.has(id)
  }

  /** False if it has only deleted keys of the storage. */
  hasValues(storage: number): boolean {
    return this.#storages.get(storage)?.hasValues === true
  }

  /** Counts the versions that were written to a storage and not staged. */
  versionCount(storage: number): number {
    return this.#storages.get(storage)?.versions ?? 0
  }

  /** Estimates the keys that it adds to a storage, less those that it deletes. An updated key counts as added. */
  growth(storage: number): number {
    const writes = this.#storages.get(storage)
    if (writes === undefined) return 0
    const { keys, versions, deletions, staged } = writes
    return Math.min(keys.size, versions - deletions) - deletions + (staged?.count ?? 0)
  }

  /** Storage ids with writes. */
  storages(): Iterable<number> {
    return this.#storages.keys()
  }

  /** Returns a copy of the first key that was written to a storage and not rolled back. It ignores staged keys. */
  firstWritten(storage: number): Uint8Array | undefined {
    const keys = this.#seenBy(storage, Number.POSITIVE_INFINITY)?.keys
    for (let id = 0; keys !== undefined && id < keys.size; id++)
      if (this.versionOf(storage, id) >= 0) return keys.copy(id)
    return undefined
  }

  /** Returns the newest version of a key that was written before statement `before`. */
  find(key: Uint8Array, before = Number.POSITIVE_INFINITY): number {
    if (this.#next === 0) return -1
    const writes = this.#seenBy(storageOfKey(key), before)
    const id = writes === undefined ? -1 : writes.keys.find(key, 0, key.length)
    return id < 0 ? -1 : this.#visible(writes!.newest.get(id), before)
  }

  /** Walks the keys of a storage in order, rolled-back ones included. Returns undefined if there are none in the span. */
  walk(storage: number, span?: Span, reverse = false, before = Number.POSITIVE_INFINITY): KeyWalk | undefined {
    const writes = this.#seenBy(storage, before)
    if (writes === undefined) return undefined
    writes.changedBytes = 0
    const walk = writes.order.walk(span?.start, span?.end, reverse)
    return walk.id < 0 ? undefined : walk
  }

  /** As `find`, for the key id of a walk. */
  versionOf(storage: number, id: number, before = Number.POSITIVE_INFINITY): number {
    const writes = this.#seenBy(storage, before)
    return writes === undefined || id >= writes.keys.size ? -1 : this.#visible(writes.newest.get(id), before)
  }

  /** Returns the number of the last statement that wrote the key, or -1. A staged key must have just been read. */
  writtenBy(key: Uint8Array): number {
    const version = this.find(key)
    if (version >= 0) return this.statementOf(version)
    const staged = this.staged(storageOfKey(key))
    return staged?.find(key, Number.POSITIVE_INFINITY) === ROW ? staged.statement : -1
  }

  statementOf(version: number): number {
    return this.#records.get(version + statementField)
  }

  /** Returns a version's bytes in an object that the next call reuses, or undefined: await `ready()` and call again. */
  read(version: number): OverlayEntry | undefined {
    const records = this.#records
    const number = records.get(version + slabField)
    const slab = number >= 0 ? this.#slabs[number] : this.#file!.read(~number)
    if (slab === undefined) return undefined
    const valueLength = records.get(version + valueLengthField)
    entry.slab = slab
    entry.keyStart = records.get(version + startField)
    entry.keyEnd = entry.keyStart + records.get(version + keyLengthField)
    entry.valueEnd = valueLength < 0 ? -1 : entry.keyEnd + valueLength
    return entry
  }

  ready(): Promise<void> {
    return this.#file!.ready()
  }

  /**
   * Writes a version; an undefined value deletes. With `ifNew`, returns false instead if the key has a version.
   * Throws program_limit_exceeded, disk_full.
   */
  write(
    key: Uint8Array,
    keyLength: number,
    value: Uint8Array | undefined,
    valueStart: number,
    valueEnd: number,
    statement: number,
    ifNew: boolean,
  ): boolean {
    requireKeyLength(keyLength)
    const length = keyLength + valueEnd - valueStart
    if (this.#at + length > this.#end) this.#addSlab(length)
    const writes = this.#writesOf(storageOfKey(key))
    const { size } = writes.keys
    const id = writes.keys.intern(key, 0, keyLength)
    const older = id === size ? -1 : writes.newest.get(id)
    if (ifNew && older >= 0) return false
    if (id === size && (id + 1) % fullRun === 0) writes.order.seal()
    const slab = this.#slabs.length - 1
    const { bytes } = this.#slabs[slab]
    copyBytes(key, 0, keyLength, bytes, this.#at)
    if (value !== undefined) copyBytes(value, valueStart, valueEnd, bytes, this.#at + keyLength)
    const version = this.#next
    this.#next += fields
    record[storageField] = writes.place
    record[keyField] = id
    record[slabField] = slab
    record[startField] = this.#at
    record[valueLengthField] = value === undefined ? -1 : valueEnd - valueStart
    record[statementField] = statement
    record[olderField] = older
    record[keyLengthField] = keyLength
    this.#records.setAll(version, record)
    writes.newest.set(id, version)
    writes.versions++
    if (value === undefined) writes.deletions++
    writes.hasValues ||= value !== undefined
    this.#at += length
    this.bytes += length
    this.entries++
    return true
  }

  /**
   * Writes a key that nothing else has committed. Returns false instead if the transaction may have written it. Keys that
   * are staged out of order are not compared with each other: see `StagedWrites.isAscending`.
   * @param tag stays with a staged key. -1 says that the key is certainly new
   */
  add(
    key: Uint8Array,
    keyLength: number,
    value: Uint8Array,
    valueStart: number,
    valueEnd: number,
    statement: number,
    tag: number,
  ): boolean {
    if (statement !== this.#streakStatement) this.#endStreak()
    this.#streakStatement = statement
    const writes = this.#writesOf(storageOfKey(key))
    const { staged } = writes
    const length = keyLength + valueEnd - valueStart
    if (staged?.open !== undefined) {
      requireKeyLength(keyLength)
      const id = tag < 0 ? -1 : writes.keys.find(key, 0, keyLength)
      if (id >= 0 && writes.newest.get(id) >= 0) return false
      staged.open.add(key, keyLength, value, valueStart, valueEnd, Math.max(0, tag))
      staged.hasNewKeys = writes.hasValues = true
      this.bytes += length
      this.entries++
      return true
    }
    if (staged !== undefined) {
      if (tag >= 0 && staged.mayHave(key.subarray(0, keyLength))) return false
      // A read has ended the last batch. Reads between all keys must not make a batch of each.
      if (staged.wasRead) this.#streak = 0
      staged.wasRead = false
    }
    const version = this.#next
    if (!this.write(key, keyLength, value, valueStart, valueEnd, statement, true)) return false
    if ((this.#streak += length) <= this.#policy.largeBytes || (tag >= 0 && !this.#stagesRows(staged))) return true
    const sorter = new ExternalSorter(this.#policy)
    sorter.usesFilters = tag >= 0
    this.#stagedOf(writes).begin(sorter, statement, version)
    writes.staged!.hasNewKeys = true
    return true
  }

  /** A statement that will make the transaction large stages its index changes before it has. */
  expectRows(rows: number, statement: number): void {
    this.#expectedBytes = Math.min(2 ** 30, rows * minRowChangeBytes) | 0
    this.#expectedIn = statement
  }

  /** As `write`, for the first change of an index entry (`Transaction.delete`). A long series of them is staged. */
  change(
    key: Uint8Array,
    keyLength: number,
    value: Uint8Array | undefined,
    start: number,
    end: number,
    statement: number,
  ): void {
    if (statement !== this.#streakStatement) this.#endStreak()
    this.#streakStatement = statement
    const writes = this.#writesOf(storageOfKey(key))
    const { staged } = writes
    const length = keyLength + end - start
    // The transaction may have built the index, or given a unique key to another row. An entry that exists has no tombstone.
    const isLiveEntry = value === undefined && !writes.hasValues
    if (staged?.open !== undefined && !staged.hasNewKeys && (isLiveEntry || writes.keys.find(key, 0, keyLength) < 0)) {
      staged.open.add(key, keyLength, value ?? key, start, end, value === undefined ? deletionTag : 0)
      writes.hasValues ||= value !== undefined
      this.bytes += length
      this.entries++
      return
    }
    const version = this.#next
    this.write(key, keyLength, value, start, end, statement, false)
    if (staged?.wasRead) writes.changedBytes = 0
    if (staged !== undefined) staged.wasRead = false
    if (writes.changedIn !== statement) writes.changedBytes = 0
    writes.changedIn = statement
    if ((writes.changedBytes += length) < knobs.minSortedChangeBytes) return
    if (Math.max(this.bytes, statement === this.#expectedIn ? this.#expectedBytes : 0) <= this.#policy.largeBytes)
      return
    // A worker thread hands its writes over as one write set.
    if (thread.isWorker || staged?.hasNewKeys || staged?.open !== undefined) return
    if (staged !== undefined && staged.batchCount >= knobs.maxSortedChangeBatches) return
    probe('sortedIndexChanges')
    this.#stagedOf(writes).begin(new ExternalSorter(this.#policy), statement, version)
  }

  /** Stages a sorter's keys, which are new. Write one of them first: they follow that version, and share its storage. */
  adopt(sorter: ExternalSorter, statement: number): void {
    const version = this.#next - fields
    const staged = this.#stagedOf(this.#places[this.#records.get(version + storageField)])
    staged.seal()
    staged.begin(sorter, statement, version)
    staged.seal()
    staged.hasNewKeys = true
    this.bytes += sorter.bytes
    this.entries += sorter.count
  }

  #stagedOf(writes: StorageWrites): StagedWrites {
    if (writes.staged === undefined) this.#staged = [...(this.#staged ?? []), (writes.staged = new StagedWrites())]
    return writes.staged
  }

  /** Each statement that stages keys out of order reads all staged ones, so it must add a good share of them. */
  #stagesRows(staged: StagedWrites | undefined): boolean {
    const { spillBytes, memory } = this.#policy
    if (this.#streak < Math.min(spillBytes / 8, memory.limit / 16)) return false
    return staged === undefined || 8 * this.#streak > staged.bytes || staged.isAscending
  }

  #endStreak(): void {
    this.#streak = 0
    if (this.#staged !== undefined) for (const staged of this.#staged) staged.seal()
  }

  /** Drops the newest versions if more than a slice of them follow `mark`, and returns whether it did. */
  undoSlice(mark: number): boolean {
    const next = this.#next - fields * knobs.undoSliceItems
    if (next > mark) this.rollback(next)
    return next > mark
  }

  /** Drops every version written since `mark`. */
  rollback(mark: number): void {
    for (const staged of this.#staged ?? []) staged.rollback(mark)
    const records = this.#records
    while (this.#next > mark) {
      this.#next -= fields
      const writes = this.#places[records.get(this.#next + storageField)]
      writes.newest.set(records.get(this.#next + keyField), records.get(this.#next + olderField))
      if (records.get(this.#next + valueLengthField) < 0) writes.deletions--
      if (writes.versions > 0) writes.versions--
      else this.#discarded--
    }
    this.#firstInSlab = Math.min(this.#firstInSlab, this.#next)
    if (this.#hasSuperseded)
      for (let [storage, { superseded }] of this.#storages)
        for (; superseded !== undefined && superseded.version >= mark; superseded = superseded.writes.superseded)
          this.#storages.set(storage, superseded.writes)
  }

  /**
   * Sets aside all writes to a storage, so that a statement that rewrites it can stage its keys again. Earlier statements still
   * read them, and rollback restores them. Write some key before the next savepoint.
   */
  supersede(storage: number, statement: number): void {
    const writes = this.#storages.get(storage)
    if (writes === undefined) return
    probe('supersededWrites')
    this.#endStreak()
    this.#storages.delete(storage)
    const next = this.#writesOf(storage)
    next.superseded = { writes, statement, version: this.#next }
    next.hasValues = writes.hasValues
    this.#hasSuperseded = true
  }

  /** Returns a storage's writes as a statement reads them. */
  #seenBy(storage: number, statement: number): StorageWrites | undefined {
    let writes = this.#storages.get(storage)
    while (writes?.superseded !== undefined && statement < writes.superseded.statement)
      writes = writes.superseded.writes
    return writes
  }

  /** Drops all writes to a storage. Rollback does not restore them. */
  discard(storage: number): void {
    const writes = this.#storages.get(storage)
    if (writes === undefined) return
    writes.staged?.rollback(0)
    this.#storages.delete(storage)
    this.#discarded += writes.versions
    writes.versions = 0
  }

  /** Whether both overlays write some key of the storage. It ignores staged keys. */
  intersects(other: Overlay, storage: number): boolean {
    const ours = this.#storages.get(storage)
    const theirs = other.#storages.get(storage)
    if (ours === undefined || theirs === undefined) return false
    const { keys } = ours
    if (keys.size > theirs.keys.size) return other.intersects(this, storage)
    const view = new KeyView()
    for (let id = 0; id < keys.size; id++) {
      if (ours.newest.get(id) < 0) continue
      const { bytes, start, end } = keys.view(id, view)
      const match = theirs.keys.find(bytes, start, end)
      if (match >= 0 && theirs.newest.get(match) >= 0) return true
    }
    return false
  }

  /** Visits the newest version of each key, in no particular order. The overlay must not have spilled. */
  forEach<T>(visit: (entry: OverlayEntry, context: T) => void, context: T): void {
    for (const { keys, newest } of this.#storages.values())
      for (let id = 0; id < keys.size; id++) if (newest.get(id) >= 0) visit(this.read(newest.get(id))!, context)
  }

  close(): void {
    this.#file?.close()
    if (this.#staged !== undefined) for (const staged of this.#staged) staged.rollback(0)
    if (this.#charged > 0) this.#ceiling?.holdWrites(0)
    if (this.#charged > maxSlabBytes) this.#slabs.length = 0
    this.#charge(-this.#charged)
    this.pager.close()
  }

  #charge(bytes: number): void {
    this.#charged += bytes
    this.#policy.memory.charge(bytes)
  }

  #visible(newest: number, before: number): number {
    let version = newest
    while (version >= 0 && this.statementOf(version) >= before) version = this.#records.get(version + olderField)
    return version
  }

  #writesOf(storage: number): StorageWrites {
    let writes = this.#storages.get(storage)
    if (writes === undefined) {
      writes = new StorageWrites(this.#places.length, this.pager)
      this.#places.push(writes)
      if (this.#storages === noStorages) this.#storages = new Map()
      this.#storages.set(storage, writes)
    }
    return writes
  }

  #addSlab(length: number): void {
    if (this.bytes + length <= maxSmallBytes && this.bytes <= this.#policy.spillBytes) {
      const size = Math.max(length, smallBytes, this.bytes)
      if (sharedAt + size > sharedBytes) {
        shared = slabOf(new Uint8Array(sharedBytes))
        sharedAt = 0
      }
      this.#slabs.push(shared)
      this.#firstInSlab = this.#next
      this.#at = sharedAt
      this.#end = sharedAt += size
      return
    }
    const { spill, memory } = this.#policy
    const spillBytes = Math.min(this.#policy.spillBytes, this.#ceiling?.spillBytes ?? Number.POSITIVE_INFINITY)
    this.pager.check()
    if (this.#next > maxVersions * fields)
      throw new DbError('program_limit_exceeded', `the transaction has more than ${maxVersions} writes`, {
        hint: 'Split the work into smaller transactions.',
      })
    const spills =
      this.#charged > spillBytes || this.#file !== undefined || (memory.isExhausted && this.#charged > maxSlabBytes)
    if (spills && spill?.available) this.#spillLastSlab((this.#file ??= new SpillFile(spill)))
    this.#firstInSlab = this.#next
    this.#at = 0
    this.#end = Math.max(length, Math.min(maxSlabBytes, spillBytes, Math.max(minSlabBytes, this.bytes)))
    this.#slabs.push(slabOf(new Uint8Array(this.#end)))
    this.#charge(this.#end)
    this.#ceiling?.holdWrites(this.#charged + this.pager.bytes)
  }

  #spillLastSlab(file: SpillFile): void {
    file.check()
    const records = this.#records
    const run = new Uint8Array(this.#at)
    const ends: number[] = []
    let blockStart = 0
    let at = 0
    for (const version of this.#sortLastSlab()) {
      if (at - blockStart >= blockBytes) ends.push((blockStart = at))
      const { slab, keyStart, keyEnd, valueEnd } = this.read(version)!
      const end = Math.max(keyEnd, valueEnd)
      copyBytes(slab.bytes, keyStart, end, run, at)
      records.set(version + slabField, ~(file.blockCount + ends.length))
      records.set(version + startField, at - blockStart)
      at += end - keyStart
    }
    if (at > 0) file.append(run.subarray(0, at), [...ends, at])
    this.#charge(-this.#slabs.pop()!.bytes.length)
  }

  /** Returns the last slab's versions, by storage and key. */
  #sortLastSlab(): Int32Array {
    const records = this.#records
    const first = this.#firstInSlab
    const written = new Map<StorageWrites, number[]>()
    for (let version = first; version < this.#next; version += fields) {
      if (records.get(version + olderField) >= first) continue
      const writes = this.#places[records.get(version + storageField)]
      if (!written.has(writes)) written.set(writes, [])
      written.get(writes)!.push(records.get(version + keyField))
    }
    const versions = new Int32Array((this.#next - first) / fields)
    let count = 0
    for (const [{ keys, newest }, unsorted] of written) {
      const ids = new Int32Array(unsorted)
      if (!ids.every((id, i) => id < keys.ascending && (i === 0 || ids[i - 1] < id))) sortIds(keys, ids)
      for (const id of ids)
        for (let version = newest.get(id); version >= first; version = records.get(version + olderField))
          versions[count++] = version
    }
    return versions
  }
}

export function requireKeyLength(length: number): void {
  if (length > maxKeyBytes)
    throw new DbError('program_limit_exceeded', `a key of ${length} bytes is above the limit of ${maxKeyBytes}`)
}

export function addToWriteSet({ slab, keyStart, keyEnd, valueEnd }: OverlayEntry, set: WriteSetBuilder): void {
  if (valueEnd < 0) set.deleteEntry(slab, keyStart, keyEnd)
  else set.putEntry(slab, keyStart, keyEnd, valueEnd)
}
