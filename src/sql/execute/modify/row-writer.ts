/**
 * Writes single rows of one table: keys, uniqueness, constraints and index entries.
 *
 * Its methods are generators that yield WAIT when a lock or a block must be waited for, with `x.blocker` set. A key is
 * locked before it is looked up, and looked up in its newest version: so two inserts of one key meet at the lock. A row that
 * is there already is in the way only if nobody is about to take it away: who changes it is waited for, who refers to it not.
 */
import { DbError, END, knobs, ROW, type Step, sameBytes, storageOfKey, WAIT } from '../../../base/index.ts'
import { ByteWriter, copyOf } from '../../../encoding/index.ts'
import { maxKeyBytes } from '../../../storage/index.ts'
import {
  compareRanges,
  forNoKeyUpdate,
  forShare,
  forUpdate,
  conflict as serializationFailure,
} from '../../../transaction/index.ts'
import { isDeleteOnly } from '../../catalog/descriptors.ts'
import { rejectsNull } from '../../catalog/not-null.ts'
import { namesRegions } from '../../catalog/regional-tables.ts'
import type { Value } from '../../types/type.ts'
import { checkLater } from '../constraints/deferred-unique.ts'
import { failingRow } from '../constraints/disclosure.ts'
import { describeKey, duplicateKey } from '../constraints/duplicate-key.ts'
import { deleteExcluded, excludedValues, findExcluding, putExcluded, updateExcluded } from '../constraints/exclusion.ts'
import { lockParentsEarly } from '../constraints/foreign-keys.ts'
import { findRepeatedRow, type RepeatedRow } from '../constraints/staged-keys.ts'
import { type Execution, patiently } from '../execution.ts'
import { suffixStart, writeIncluded } from '../included-columns.ts'
import { foundHasLargeValues, mayHaveLargeValues, readFoundRow } from '../large-values.ts'
import type { RowDecoder } from '../scan/decoder.ts'
import { settled } from '../settled.ts'
import { isDry, requireRealRun } from '../speculation.ts'
import type { IndexAccess } from '../tables.ts'
import { RowRecorder } from './change-recorder.ts'
import type { IndexWriter } from './index-writer.ts'
import { markMoved } from './moved-rows.ts'
import { type LargeValues, RowEncoder, type RowFormat } from './row-encoder.ts'
import { isBacklogged, latest, latestEntry, lock, newest } from './row-locks.ts'
import { assignsAny, isUnconstrained, unchanged } from './write-inputs.ts'
import type { CompiledIndex, WriterOptions } from './writer-options.ts'

export type { CompiledIndex, WriterOptions }

export type Writing<T = void> = Generator<Step, T, void>

/** A row's entry in an index. */
export interface IndexEntry {
  readonly key: Uint8Array
  /** No other row can have the key. */
  readonly unique: boolean
  /** What begins the keys of rows that are equal, where there must be none once the constraint is checked. */
  readonly alone: Uint8Array | undefined
}

/** What stands in the way of an insert: the key of the row that is there, and the index that says so. */
export interface ConflictingRow {
  readonly key: Uint8Array
  readonly index: IndexAccess | undefined
  /** Of an exclusion constraint: the values that the row has in its index. */
  readonly excluding?: readonly Value[]
  /** The row is the transaction's last read. */
  readonly isRead?: boolean
}

/** Locks and reads a unique key that no transaction has locked: END if it is free, ROW if it is taken, or WAIT to use `#claim`. */
function claimNow({ tx }: Execution, key: Uint8Array): Step {
  return !tx.hasLocked(key) && tx.lockRow(key, forNoKeyUpdate, 'new') === ROW ? tx.getLatest(key) : WAIT
}

/** Whether the transaction has not written the row, and hence none of its index entries. */
export function isUnwritten({ tx: { overlay } }: Execution, key: Uint8Array): boolean {
  return overlay.find(key) < 0 && overlay.staged(storageOfKey(key)) === undefined
}

/** What came of claiming a unique key; `again`: others have changed something meanwhile. */
type Claim = 'free' | 'taken' | 'again'

export class RowWriter {
  readonly options: WriterOptions
  readonly #key = new ByteWriter(64)
  /** The result of `writeEntryKey`. */
  readonly entryKey = new ByteWriter(64)
  readonly #oldEntryKey = new ByteWriter(64)
  readonly #entryValue = new ByteWriter(64)
  readonly #encoder: RowEncoder
  readonly #format: RowFormat
  readonly #recorder: RowRecorder | undefined
  readonly #suspending: readonly CompiledIndex[]
  readonly #deletionMayLock: boolean
  /** Whether a deletion may have to read or lock something first. */
  readonly deletionWaits: boolean
  readonly #secondaryIndexes: ReadonlySet<number>

  constructor(options: WriterOptions, format: RowFormat = 1) {
    this.#encoder = new RowEncoder(options.access, format, options.isRecorded)
    this.options = options
    this.#format = format
    this.#recorder = options.isRecorded ? new RowRecorder(options.access) : undefined
    const { indexes, unordered, exclusions } = options
    this.#suspending = [...indexes, ...unordered.map((w) => w.index), ...exclusions].filter((i) => i.suspends)
    this.#deletionMayLock = this.#suspending.length > 0 || indexes.some(({ access }) => access.info.build !== undefined)
    this.deletionWaits = this.#deletionMayLock || unordered.some((index) => index.deleteWaiting !== undefined)
    this.#secondaryIndexes = new Set([...indexes, ...exclusions].map(({ access }) => access.descriptor.oid))
  }

  /** Whether `delete` reads only the columns of keys and indexes. Published rows are needed whole. */
  get deletesByKey(): boolean {
    return this.#format === 2 && this.#recorder === undefined
  }

  /** Whether nothing shows the order in which rows are deleted, and `delete` waits for no other transaction. */
  get deletesInAnyOrder(): boolean {
    return this.deletesByKey && !this.#deletionMayLock && this.options.triggers === undefined
  }

  /** Whether the batch writer may stand in for this one, as far as the table's method and indexes decide. */
  get takesBatches(): boolean {
    const { indexes, unordered, exclusions } = this.options
    const isPlain = ({ access, inputs, suspends }: CompiledIndex): boolean =>
      access.info.build === undefined && !suspends && inputs.every((n) => n > 0)
    const all = [...indexes, ...unordered.map(({ index }) => index)]
    if (!knobs.batchExecution || !this.deletesByKey || !this.locks) return false
    return exclusions.length === 0 && all.every(isPlain)
  }

  /** Whether `findConflict` reports every row that has one of the unique keys. A table method may let expired rows give way. */
  get conflictsByKey(): boolean {
    return true
  }

  /** Rows are locked before they are changed. */
  get locks(): boolean {
    return true
  }

  /**
   * Returns the row that `findConflict` has found. With locks, it must be the transaction's last read.
   * @param decoder decodes by position
   */
  conflictingValues(x: Execution, key: Uint8Array, decoder?: RowDecoder): Writing<Value[] | undefined> {
    const { found } = x.tx
    if (decoder === undefined || foundHasLargeValues(found)) return readFoundRow(x.tx, x, this.options.access, key)
    const values: Value[] = new Array(this.options.registers.length).fill(null)
    decoder.read(values, found.slab, found.valueStart)
    return settled(values)
  }

  /**
   * True when the running statement itself has written the row already: a join found it twice. Raises
   * triggered_data_change_violation when a function or trigger that it has called did.
   */
  wrote(x: Execution, key: Uint8Array, verb: 'updated' | 'deleted'): boolean {
    const statement = x.tx.overlay.writtenBy(key)
    if (statement <= x.tx.statement) return statement === x.tx.statement
    throw new DbError(
      'triggered_data_change_violation',
      `tuple to be ${verb} was already modified by an operation triggered by the current command`,
      { hint: 'Consider using an AFTER trigger instead of a BEFORE trigger to propagate changes to other rows.' },
    )
  }

  /** Puts a row's values where compiled expressions read them. */
  load(x: Execution, values: readonly Value[]): void {
    const { registers, tableoid, access } = this.options
    for (let i = 0; i < registers.length; i++) x.r[registers[i]] = values[i] ?? null
    if (tableoid !== undefined) x.r[tableoid] = access.descriptor.oid
  }

  /** `complete` as a step of writing. Only expressions can suspend it. */
  completing(x: Execution, values: Value[], before?: readonly Value[], assigned?: readonly number[]): Writing {
    const { generated, checks, belongs } = this.options
    if (generated.length + checks.length === 0 && belongs === undefined)
      return settled(this.complete(x, values, before, assigned))
    return patiently(x, () => this.complete(x, values, before, assigned))
  }

  /** Lets users' functions compute what indexes have of a row, beforehand: the writing of its entries cannot be suspended. */
  #indexing(x: Execution, values: readonly Value[], indexes = this.#suspending): Writing {
    return patiently(x, () => {
      for (const index of indexes) this.evaluate(x, index, values)
    })
  }

  /** Evaluates an index's predicate and expressions, which remember their results for the row. May be suspended. */
  evaluate(x: Execution, { predicate, exprs }: CompiledIndex, values: readonly Value[]): void {
    this.load(x, values)
    if (predicate === undefined || predicate(x, values) === true) for (const e of exprs) e?.(x, values)
  }

  /**
   * Computes generated columns, then tests NOT NULL and CHECK constraints. May be suspended.
   * @param before the row that an update replaces
   * @param assigned the columns of its SET
   */
  complete(x: Execution, values: Value[], before?: readonly Value[], assigned?: readonly number[]): void {
    const { generated, checks, access, belongs, triggers } = this.options
    if (generated.length > 0 || checks.length > 0) this.load(x, values)
    for (const g of generated) {
      // Assigning an input recomputes the column even if the value is the same: a function may have been replaced.
      const isKept =
        before !== undefined &&
        !assignsAny(assigned!, g.column, g.inputs) &&
        !triggers?.has('before', 'update') &&
        unchanged(g.inputs, before, values)
      values[g.column - 1] = isKept ? before[g.column - 1] : g.value(x, values)
      x.r[this.options.registers[g.column - 1]] = values[g.column - 1]
    }
    if (isDry(x)) return
    const { columns } = access.descriptor
    for (let i = 0; i < columns.length; i++) {
      if (
        (values[i] === null || values[i] === undefined) &&
        (columns[i].notNull || (rejectsNull(columns[i]) && !this.options.isReplica)) &&
        !columns[i].virtual &&
        !columns[i].dropped
      )
        throw this.nullValue(x, values, columns[i].name)
    }
    for (const check of checks) {
      if (check.test(x, values) === false) {
        if (check.isNotNull) throw this.nullValue(x, values, check.name)
        throw new DbError(
          'check_violation',
          `new row for relation "${access.descriptor.name}" violates check constraint "${check.name}"`,
          {
            detail: failingRow(x, this.options.access, values),
            ...this.where(x),
            constraint: check.name,
          },
        )
      }
    }
    if (belongs !== undefined && !belongs(x, values)) {
      throw new DbError(
        'check_violation',
        `new row for relation "${access.descriptor.name}" violates partition constraint`,
        { detail: failingRow(x, this.options.access, values), ...this.where(x) },
      )
    }
  }

  /** The row's key; a table without a primary key gives it a new id. */
  keyOf(x: Execution, values: readonly Value[]): Uint8Array {
    return this.#writeKey(x, values).copy()
  }

  #writeKey(x: Execution, values: readonly Value[]): ByteWriter {
    const { access } = this.options
    const key = this.#key
    access.key.start(key)
    if (access.tableLayout !== undefined) this.checkLeadingColumn(x, values)
    if (access.leadingIndex !== undefined) access.key.write(0, values[access.tableLayout!.leadingColumn - 1], key)
    const columns = access.keyColumns
    if (columns.length === 0) key.i64(x.session.sequences.nextRowId(x.tx, access.descriptor.storage))
    else for (let i = 0; i < columns.length; i++) access.key.write(i, values[columns[i] - 1], key)
    if (key.length > maxKeyBytes) throw this.#tooLong(key.length, access.primary!)
    return key
  }

  /** Lets a table method reject a row before the row gets its key. */
  protected checkLeadingColumn(_x: Execution, _values: readonly Value[]): void {}

  /**
   * Looks for a row in the way of the values; without one their unique keys are locked. `only` limits the search to some
   * indexes. The row that is found is locked if it is to be changed, and nothing else is.
   */
  *findConflict(
    x: Execution,
    values: readonly Value[],
    key: Uint8Array,
    only: ReadonlySet<number> | undefined,
    toChange = false,
  ): Writing<ConflictingRow | undefined> {
    const { access, indexes } = this.options
    if (this.#suspending.length > 0) yield* this.#indexing(x, values)
    const locks = x.tx.lockCount
    again: for (;;) {
      const primary = access.primary !== undefined && (only === undefined || only.has(access.primary.descriptor.oid))
      const step = primary ? claimNow(x, key) : END
      if (step === ROW) {
        if (!toChange) x.tx.unlockSince(locks)
        return { key, index: access.primary, isRead: true }
      }
      if (step !== END) {
        const claim = yield* this.#claim(x, key, toChange, locks)
        if (claim === 'again') continue
        if (claim === 'taken') return { key, index: access.primary }
      }
      for (const index of indexes) {
        if (!index.access.info.unique || (only !== undefined && !only.has(index.access.descriptor.oid))) continue
        // Its entries may be those of an earlier snapshot.
        if (isDeleteOnly(index.access.info)) continue
        const entry = this.indexEntry(x, index, values, key)
        if (entry === undefined || !entry.unique || claimNow(x, entry.key) === END) continue
        const there = yield* this.#claimEntry(x, entry.key, toChange, locks)
        if (there === 'free') continue
        if (there === 'again') continue again
        x.tx.unlockSince(locks, toChange ? there : undefined)
        return { key: there, index: index.access }
      }
      for (const e of this.options.exclusions) {
        if (e.deferrable || (only !== undefined && !only.has(e.access.descriptor.oid))) continue
        const excluded = excludedValues(x, this, e, values)
        const there = excluded === undefined ? undefined : yield* findExcluding(x, this, e, excluded, undefined)
        if (there === undefined) continue
        x.tx.unlockSince(locks)
        return { key: there.key, index: e.access, excluding: there.values }
      }
      for (const index of this.options.unordered) if (index.prepare) yield* index.prepare(x, this, values)
      return undefined
    }
  }

  /**
   * Claims a unique key for a new row, unless a row has it, which is locked if it is to be changed. Who adds, changes or takes
   * away a row with the key is waited for, who refers to it is not. `locks`: see `#lockAlone`.
   */
  *#claim(x: Execution, key: Uint8Array, toChange: boolean, locks: number): Writing<Claim> {
    const { tx } = x
    const ours = tx.hasLocked(key)
    const there = ours && (yield* latest(x, key)) === ROW
    if (!there && !(yield* this.#lockAlone(x, key, forNoKeyUpdate, locks))) return 'again'
    if (!there && (yield* latest(x, key)) !== ROW) return 'free'
    if (!toChange) tx.unlockSince(locks)
    else if (ours) yield* lock(x, key, forNoKeyUpdate)
    return 'taken'
  }

  /** The same for a key in an index; when it is taken, the key of the row that has it. */
  *#claimEntry(
    x: Execution,
    entry: Uint8Array,
    toChange: boolean,
    locks: number,
  ): Writing<Uint8Array | 'free' | 'again'> {
    const before = x.tx.lockCount
    const claim = yield* this.#claim(x, entry, true, locks)
    if (claim !== 'taken') return claim
    const row = this.#rowFound(x)
    x.tx.unlockSince(before)
    if (!toChange && x.tx.hasLocked(row)) return row
    // Who moves or deletes the row has not locked its entry.
    if (!(yield* this.#lockAlone(x, row, toChange ? forNoKeyUpdate : forShare, locks))) return 'again'
    if ((yield* latestEntry(x, entry, row)) === ROW && sameBytes(this.#rowFound(x), row)) return row
    requireRealRun(x)
    return 'again'
  }

  /**
   * Locks a key at once, or else waits for it without the other locks taken since there were `locks`, which somebody may
   * wait for who is waited for; false: they are to be taken again.
   */
  *#lockAlone(x: Execution, key: Uint8Array, mode: number, locks: number): Writing<boolean> {
    if (yield* lock(x, key, mode, 'skip')) return true
    x.tx.unlockSince(locks)
    yield* lock(x, key, mode)
    return false
  }

  /** Returns the key of the row that a locked unique entry points to. */
  *entryOwner(x: Execution, entry: Uint8Array): Writing<Uint8Array | undefined> {
    return (yield* latest(x, entry)) === ROW ? this.#rowFound(x) : undefined
  }

  /** While a unique index is being built, a row's entry may belong to a duplicate of the row, and must then stay. */
  *#owns(x: Execution, entry: IndexEntry, row: Uint8Array): Writing<boolean> {
    if (!entry.unique) return true
    yield* lock(x, entry.key, forNoKeyUpdate)
    const owner = yield* this.entryOwner(x, entry.key)
    return owner === undefined || sameBytes(owner, row)
  }

  #rowFound({ tx: { found } }: Execution): Uint8Array {
    return this.rowKey(found.slab.bytes, found.valueStart, found.valueEnd)
  }

  rowKey(bytes: Uint8Array, start: number, end: number): Uint8Array {
    const key = this.#key
    key.reset()
    key.u32(this.options.access.descriptor.storage)
    key.range(bytes, suffixStart(bytes, start), end)
    return key.copy()
  }

  /**
   * Inserts a complete row. Raises unique_violation.
   * @param isGenerated the key has a new value of a sequence or a random UUID, which no other transaction is expected to write
   */
  *insert(x: Execution, values: readonly Value[], key: Uint8Array, isGenerated = false): Writing {
    while (isBacklogged(x)) yield WAIT
    // A row id is new: nobody else can have it.
    if (this.options.access.keyColumns.length === 0 && this.appendable && this.append(x, values, key)) return
    let claim: Step = END
    while (isGenerated && (claim = x.tx.lockRow(key, forNoKeyUpdate, 'generated')) === WAIT) {
      x.blocker = x.tx.blocker
      yield WAIT
    }
    const conflict = yield* this.findConflict(x, values, key, claim === ROW ? this.#secondaryIndexes : undefined)
    if (conflict !== undefined) throw yield* this.#violation(x, values, conflict)
    if (this.#locksParents && x.tx.isRemote('lock')) yield* lockParentsEarly(x, this.options.access.descriptor, values)
    this.put(x, values, key)
  }

  /** A serializable transaction that has looked for the key, and could not see the row, gets an error that it can retry. */
  *#violation(x: Execution, values: readonly Value[], { key, index, excluding }: ConflictingRow): Writing<DbError> {
    requireRealRun(x)
    const looked = [this.options.access, index].some((one) => one !== undefined && x.tx.hasRead(one.descriptor.storage))
    if (looked && (yield* newest(x, key)) > x.tx.snapshot)
      return serializationFailure('another transaction inserted a key that it had read as absent')
    return this.duplicate(x, values, index, excluding)
  }

  /** Whether a row has more than one key to lock. */
  get locksSeveralKeys(): boolean {
    return this.#locksParents || this.options.indexes.some((i) => i.access.info.unique)
  }

  /** A regional table's request may cross regions, so a new row's parents are locked in the same one. */
  get #locksParents(): boolean {
    const { descriptor } = this.options.access
    return namesRegions(descriptor) && descriptor.constraints.some(({ type }) => type === 'f')
  }

  /**
   * Appends a row above all committed ones, without a lock: true when done. Only for tables without other unique
   * keys, whose tail the transaction has claimed (a table of row ids needs no claim).
   */
  append(x: Execution, values: readonly Value[], key: Uint8Array, line = 0): boolean {
    const row = this.#encoder
    row.encode(x, values, key.length)
    const isRecorded = this.#recorder?.isActive(x)
    if (!x.tx.append(key, key.length, row.bytes, row.length, line)) return false
    if (isRecorded) this.#recorder!.add(x, undefined, values)
    row.putMoved(x, key)
    this.#putEntries(x, values, key, true)
    this.noteAppended(x)
    return true
  }

  /** Lets the caller of `append` report a duplicate key in its own words. */
  onRepeatedRow = (x: Execution, { values }: RepeatedRow): DbError =>
    this.duplicate(x, values, this.options.access.primary)

  /** Staged keys are compared with each other at the statement's end. */
  noteAppended(x: Execution): void {
    if (!x.tx.overlay.spilled || x.shared.has(this)) return
    const { access } = this.options
    const errorOf = this.onRepeatedRow
    x.shared.set(this, true)
    if (access.keyColumns.length === 0) return
    x.afterStatement.unshift(function* (y) {
      const row = yield* findRepeatedRow(y, access)
      if (row !== undefined) throw errorOf(y, row)
    })
  }

  /** Call before each `append`: ROW or WAIT. */
  claimTail(x: Execution): Step {
    const { keyColumns, descriptor } = this.options.access
    const { backlog } = x.tx.overlay
    const step = backlog !== undefined ? WAIT : keyColumns.length === 0 ? ROW : x.tx.claimTail(descriptor.storage)
    if (step !== ROW) x.blocker = backlog === undefined ? x.tx.blocker : { ready: () => backlog }
    return step
  }

  /** Whether `append` may be used at all. */
  get appendable(): boolean {
    const { exclusions, unordered, indexes } = this.options
    return (
      exclusions.length + this.#suspending.length === 0 &&
      unordered.every((i) => i.prepare === undefined) &&
      indexes.every((i) => !i.access.info.unique)
    )
  }

  /** The row's key as a view that the next call overwrites. */
  keyView(x: Execution, values: readonly Value[]): Uint8Array {
    return this.#writeKey(x, values).bytes
  }

  /** Writes the row and its index entries, unchecked: after `findConflict`, unless the table is `appendable`. */
  put(x: Execution, values: readonly Value[], key: Uint8Array): void {
    if (isDry(x)) return
    this.#recorder?.add(x, undefined, values)
    this.#putRow(x, values, key)
    this.#putEntries(x, values, key)
  }

  /** @param isNew the row's key has never been written, so neither have its entries */
  #putEntries(x: Execution, values: readonly Value[], key: Uint8Array, isNew = false): void {
    for (const index of this.options.indexes) {
      const entry = this.indexEntry(x, index, values, key)
      if (entry !== undefined && !isDeleteOnly(index.access.info)) this.putEntry(x, index, entry, values, key, isNew)
    }
    for (const index of this.options.unordered) index.insert(x, this, values, key, isNew)
    for (const e of this.options.exclusions) putExcluded(x, this, e, values, key)
  }

  indexWriter(oid: number): IndexWriter | undefined {
    return this.options.unordered.find(({ index }) => index.access.descriptor.oid === oid)
  }

  putEntry(
    x: Execution,
    index: CompiledIndex,
    entry: IndexEntry,
    values: readonly Value[],
    key: Uint8Array,
    isNew = false,
  ): void {
    const { buffer, length } = this.entryValue(index, values, key)
    x.tx.put(entry.key, buffer, 0, length, isNew)
    if (entry.alone !== undefined) checkLater(x, this, index, entry.alone, values)
  }

  /** Returns the value of a row's index entry, in a writer that the next call reuses. */
  entryValue(
    { access: { info } }: CompiledIndex,
    values: readonly Value[],
    key: Uint8Array,
    keyStart = 0,
    keyEnd = key.length,
  ): ByteWriter {
    const out = this.#entryValue
    out.reset()
    if (info.include.length > 0 && this.#encoder.usesFormat2)
      writeIncluded(info.include, this.options.access.types, values, out)
    out.range(key, keyStart + 4, keyEnd)
    return out
  }

  /** @param _assigned the columns of an UPDATE's SET, for table methods that write cells */
  *update(
    x: Execution,
    oldKey: Uint8Array,
    oldValues: readonly Value[],
    values: readonly Value[],
    _assigned?: readonly number[],
  ): Writing {
    const { access, indexes } = this.options
    // A dry run has not checked NOT NULL.
    const differs = (c: number) =>
      values[c - 1] === null || access.types[c - 1].key(oldValues[c - 1]) !== access.types[c - 1].key(values[c - 1])
    const keyChanged = access.leadingIndex
      ? differs(access.leadingIndex.info.columns[0].column)
      : access.keyColumns.some(differs)
    // An index that is being built may lack the row's entry.
    const isAffected = ({ inputs, access }: CompiledIndex): boolean =>
      keyChanged || access.info.build !== undefined || !unchanged(inputs, oldValues, values)
    if (this.#suspending.some(isAffected))
      for (const row of [oldValues, values]) yield* this.#indexing(x, row, this.#suspending.filter(isAffected))
    const key = keyChanged ? this.keyOf(x, values) : oldKey
    if (keyChanged) {
      // Who refers to the row, or is about to, does so by its key.
      yield* lock(x, oldKey, forUpdate)
      const locks = x.tx.lockCount
      let claim: Claim = 'again'
      while (claim === 'again') claim = yield* this.#claim(x, key, false, locks)
      if (claim === 'taken') throw yield* this.#violation(x, values, { key, index: access.primary })
    }
    for (const index of indexes) {
      if (!isAffected(index)) continue
      if (!keyChanged && isUnconstrained(index)) {
        this.#moveEntry(x, index, key, oldValues, values)
        continue
      }
      const before = this.indexEntry(x, index, oldValues, oldKey)
      const { info } = index.access
      let after = this.indexEntry(x, index, values, key)
      let moved = before === undefined || after === undefined ? before !== after : !sameBytes(before.key, after.key)
      const includedChanged = !unchanged(info.include, oldValues, values)
      if (info.build !== undefined) {
        moved ||= keyChanged || includedChanged
        if (isDeleteOnly(info)) after = undefined
      }
      if (moved && index.access.info.unique) yield* lock(x, oldKey, forUpdate)
      if (moved && after?.unique) {
        const locks = x.tx.lockCount
        let owner: Uint8Array | 'free' | 'again' = 'again'
        while (owner === 'again') owner = yield* this.#claimEntry(x, after.key, false, locks)
        // The entry may be this row's own, when only its case or the like changed and back.
        if (owner !== 'free' && !sameBytes(owner, oldKey))
          throw yield* this.#violation(x, values, { key: owner, index: index.access })
      }
      if (moved && before !== undefined && (!info.build || (yield* this.#owns(x, before, oldKey))))
        x.tx.delete(before.key)
      if (after !== undefined && (moved || keyChanged || includedChanged)) this.putEntry(x, index, after, values, key)
    }
    for (const index of this.options.unordered)
      if (isAffected(index.index)) yield* index.update(x, this, { key: oldKey, row: oldValues }, { key, row: values })
    for (const e of this.options.exclusions)
      if (isAffected(e)) yield* updateExcluded(x, this, e, { key: oldKey, row: oldValues }, { key, row: values })
    const large = mayHaveLargeValues(x.tx, oldKey)
      ? yield* this.#encoder.release(x, oldKey, (n) => !keyChanged && values[n - 1] === oldValues[n - 1])
      : undefined
    this.#recorder?.add(x, oldValues, values, large?.stored)
    if (keyChanged) {
      x.tx.delete(oldKey)
      markMoved(x, oldKey, 'key')
    }
    if (large === undefined || !isDry(x)) this.#putRow(x, values, key, large?.kept)
  }

  #moveEntry(
    x: Execution,
    index: CompiledIndex,
    key: Uint8Array,
    before: readonly Value[],
    after: readonly Value[],
  ): void {
    if (isDry(x)) return
    const old = this.#oldEntryKey
    const entry = this.entryKey
    const had = this.writeEntryKey(x, index, before, key, 0, key.length, old) >= 0
    const has = this.writeEntryKey(x, index, after, key, 0, key.length) >= 0
    const stays = had && has && compareRanges(old.buffer, 0, old.length, entry.buffer, 0, entry.length) === 0
    if (stays && unchanged(index.access.info.include, before, after)) return
    const isFirst = isUnwritten(x, key)
    if (had && !stays) x.tx.delete(old.buffer, old.length, isFirst)
    if (!has) return
    const value = this.entryValue(index, after, key)
    x.tx.put(entry.copy(), value.buffer, 0, value.length, false, isFirst)
  }

  /** Begins when it is called (../settled.ts). */
  delete(x: Execution, key: Uint8Array, values: readonly Value[]): Writing {
    if (this.deletionWaits || mayHaveLargeValues(x.tx, key)) return this.#deleteSlowly(x, key, values)
    if (!isDry(x)) {
      this.#recorder?.add(x, values, undefined)
      this.#deleteEntries(x, key, values)
      x.tx.delete(key)
    }
    return settled(undefined)
  }

  *#deleteSlowly(x: Execution, key: Uint8Array, values: readonly Value[]): Writing {
    yield* this.deleteEntries(x, key, values)
    const large = mayHaveLargeValues(x.tx, key) ? yield* this.#encoder.release(x, key) : undefined
    this.#recorder?.add(x, values, undefined, large?.stored)
    if (!isDry(x)) x.tx.delete(key)
  }

  *deleteEntries(x: Execution, key: Uint8Array, values: readonly Value[]): Writing {
    const building = this.options.indexes.filter((i) => i.access.info.build)
    const waiting = this.options.unordered.filter((i) => i.deleteWaiting !== undefined)
    if (isDry(x) && building.length + waiting.length === 0) return
    if (this.#suspending.length > 0) yield* this.#indexing(x, values)
    for (const index of waiting) yield* index.deleteWaiting!(x, this, values, key)
    for (const index of building) {
      const entry = this.indexEntry(x, index, values, key)
      if (entry !== undefined && (yield* this.#owns(x, entry, key))) x.tx.delete(entry.key)
    }
    if (!isDry(x)) this.#deleteEntries(x, key, values, false)
  }

  /** Deletes a row's entries, except those that `deleteEntries` waits for. @param goes the row is deleted too */
  #deleteEntries(x: Execution, key: Uint8Array, values: readonly Value[], goes = true): void {
    const { indexes, unordered, exclusions } = this.options
    const isFirst = goes && indexes.length > 0 && (!x.tx.overlay.hasValues(storageOfKey(key)) || isUnwritten(x, key))
    for (let i = 0; i < indexes.length; i++)
      if (!indexes[i].access.info.build && this.writeEntryKey(x, indexes[i], values, key, 0, key.length) >= 0)
        x.tx.delete(this.entryKey.buffer, this.entryKey.length, isFirst)
    for (let i = 0; i < unordered.length; i++)
      if (unordered[i].deleteWaiting === undefined) unordered[i].delete(x, this, values, key)
    for (let i = 0; i < exclusions.length; i++) deleteExcluded(x, this, exclusions[i], values, key)
  }

  #putRow(x: Execution, values: readonly Value[], key: Uint8Array, kept?: LargeValues): void {
    const row = this.#encoder
    row.encode(x, values, key.length, kept)
    x.tx.put(key, row.bytes, 0, row.length)
    row.putMoved(x, key)
  }

  /** The entry of a row in an index, undefined when its predicate leaves the row out. */
  indexEntry(x: Execution, index: CompiledIndex, values: readonly Value[], key: Uint8Array): IndexEntry | undefined {
    const compared = this.writeEntryKey(x, index, values, key, 0, key.length)
    if (compared < 0) return undefined
    const { info } = index.access
    const out = this.entryKey
    const alone = info.deferrable && compared > 0 ? copyOf(out.buffer, 0, compared) : undefined
    return { key: out.copy(), unique: info.unique && compared > 0, alone }
  }

  /**
   * Writes the key of a row's entry into `out`. The row's key is a range of `bytes`. Returns the length of the prefix that
   * a unique constraint compares, 0 if none does, or -1 if the predicate leaves the row out.
   */
  writeEntryKey(
    x: Execution,
    index: CompiledIndex,
    values: readonly Value[],
    bytes: Uint8Array,
    keyStart: number,
    keyEnd: number,
    out = this.entryKey,
  ): number {
    if (index.needsRegisters) this.load(x, values)
    if (index.predicate !== undefined && index.predicate(x, values) !== true) return -1
    const { codec, info } = index.access
    codec.start(out)
    let hasNull = false
    for (let i = 0; i < info.columns.length; i++) {
      const e = index.exprs[i]
      const value = e === undefined ? values[info.columns[i].column - 1] : e(x, values)
      if (codec.write(i, value, out)) hasNull = true
    }
    const compared = (info.unique || info.deferrable) && (!hasNull || info.nullsNotDistinct) ? out.length : 0
    if (!info.unique || compared === 0) out.range(bytes, keyStart + 4, keyEnd)
    if (out.length > maxKeyBytes) throw this.#tooLong(out.length, index.access)
    return compared
  }

  #tooLong(length: number, { descriptor: { name } }: IndexAccess): DbError {
    return new DbError(
      'program_limit_exceeded',
      `index row size ${length} exceeds maximum ${maxKeyBytes} for index "${name}"`,
      { hint: 'Consider a function index of an MD5 hash of the value, or use full text indexing.' },
    )
  }

  /** @param excluding of an exclusion constraint: what the row that is in the way has in its index. */
  duplicate(
    x: Execution,
    values: readonly Value[],
    index: IndexAccess | undefined,
    excluding?: readonly Value[],
  ): DbError {
    return duplicateKey(this, x, values, index, excluding)
  }

  /** @param indexed the values of the index's columns, where they are not those of the row. */
  describeKey(x: Execution, index: IndexAccess, values: readonly Value[], indexed?: readonly Value[]): string {
    return describeKey(this, x, index, values, indexed)
  }

  protected nullValue(x: Execution, values: readonly Value[], column: string): DbError {
    return new DbError(
      'not_null_violation',
      `null value in column "${column}" of relation "${this.options.access.descriptor.name}" violates not-null constraint`,
      {
        detail: failingRow(x, this.options.access, values),
        ...this.where(x),
        column,
      },
    )
  }

  protected where(x: Execution): { schema: string | undefined; table: string } {
    const { descriptor } = this.options.access
    return { schema: x.session.catalog.schema(descriptor.schema)?.name, table: descriptor.name }
  }
}
