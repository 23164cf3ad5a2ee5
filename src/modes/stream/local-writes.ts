/** Gives each row that a transaction wrote to a stream table its new version, and puts it in the outbox. */

import { DbError, knobs, maxSkewMicros } from '../../base/index.ts'
import type { ByteWriter } from '../../encoding/index.ts'
import { expiryColumn } from '../../models/ttl/expiry.ts'
import {
  absentRow,
  afterWrite,
  type Cells,
  cellsOf,
  editCells,
  isProvisional,
  type Row,
  type RowState,
  rowOfCells,
  StateReader,
  type Version,
  writeState,
} from '../../replication/stream/index.ts'
import { pendingKey } from '../../sql/ddl/table/pending-key.ts'
import type { Writing } from '../../sql/execute/modify/row-writer.ts'
import type { TableAccess } from '../../sql/execute/tables.ts'
import { microsTo2000 } from '../../sql/session/type-context.ts'
import type { Value } from '../../sql/types/type.ts'
import type { Found } from '../../storage/index.ts'
import { putOutboxEntry, type Transaction } from '../../transaction/index.ts'
import type { ChangeSink, Publisher } from '../replicate/publisher.ts'
import type { AssignedCells } from './assigned-cells.ts'
import { foundBaseline } from './baselines.ts'
import { type StreamTable, selectColumns, versionSpaces } from './stream-table.ts'
import { carriedPart, completedState, shownRow } from './version-fitting.ts'

const maxRowBytes = 16 * 1024 * 1024
const noVersions: readonly Version[] = []

/** Decodes a stored state. `self` is this peer's id, or 0 where it does not matter. */
export function foundState({ slab, valueStart, valueEnd, timestamp }: Found, self: number): RowState {
  return new StateReader(slab.bytes.subarray(valueStart, valueEnd), self).state(timestamp)
}

/** Describes a transaction that alters or backfills a table. */
export interface Migration {
  readonly altered: boolean
  /** Its rows may have baselines. */
  readonly converts: boolean
  /** The storage of the committed rows. */
  readonly storage: number
  readonly added: readonly string[]
  /** The columns of an UPDATE that fills NULLs. */
  readonly backfilled: readonly string[]
  /** The columns that only triggers can have changed, such as a time of the last update. */
  readonly triggered: readonly string[]
  /** False if some peer needs backfills as ordinary writes. */
  readonly amends: boolean
}

export class LocalWrites implements ChangeSink {
  readonly access: TableAccess
  rows = 0
  readonly #table: StreamTable
  readonly #tx: Transaction
  readonly #node: number
  readonly #restored: boolean
  readonly #entry: ByteWriter
  readonly #migration: Migration | undefined
  readonly #assigned: AssignedCells | undefined

  /** @param entry a buffer that nobody else uses until `flush` */
  constructor(
    table: StreamTable,
    tx: Transaction,
    node: number,
    entry: ByteWriter,
    restored: boolean,
    migration?: Migration,
    assigned?: AssignedCells,
  ) {
    this.#assigned = assigned
    this.#migration = migration
    this.access = table.access
    this.#table = table
    this.#tx = tx
    this.#node = node
    this.#entry = entry
    this.#restored = restored || pendingKey(table.descriptor) !== undefined
    entry.reset()
  }

  companionKey(key: Uint8Array): Uint8Array {
    return this.#table.versionKey(versionSpaces.states, key)
  }

  *change(key: Uint8Array, after: Value[] | undefined, publisher: Publisher): Writing {
    const table = this.#table
    const stateKey = this.companionKey(key)
    const migration = this.#migration
    // The applier has written it, with another peer's version.
    if (!migration?.altered && this.#tx.overlay.find(stateKey) >= 0) return
    const stored = yield* migration?.altered ? publisher.latest(stateKey) : publisher.before(stateKey)
    const state = stored === undefined ? absentRow : foundState(stored, 0)
    const visible = table.visible(state)
    const marker = state.siblings.length > 1 ? table.versionKey(versionSpaces.conflicts, key) : undefined
    const resolves = marker !== undefined && this.#tx.overlay.find(marker) >= 0 && !(yield* publisher.latest(marker))
    const byCell =
      visible !== undefined && (migration !== undefined || visible.row !== undefined || table.mergesColumns)
    const baseline = migration?.converts ? yield* this.#takeBaseline(key, publisher) : undefined
    const found =
      baseline === undefined && (after === undefined || byCell)
        ? yield* publisher.before(this.#committedKey(key))
        : undefined
    const before = found && this.access.readRow(found)
    if (after === undefined) {
      if (baseline !== undefined)
        return this.#write(
          key,
          state,
          noVersions,
          true,
          selectColumns(baseline, (name) => table.header.key.includes(name)),
        )
      const last = resolves ? table.valuesOf(shownRow(table, state.siblings[0].row!)) : undefined
      if (before ?? last)
        this.#write(key, state, noVersions, true, table.keyRowOf((before ?? last)!), this.#isExpired(before))
      return
    }
    const row = table.rowOf(after)
    const keeps = table.header.conflict === 'keep_both' && visible !== undefined && !resolves
    const kept = keeps ? state.siblings.filter((v) => v !== visible) : noVersions
    const old = baseline ?? (before && table.rowOf(before))
    if (!byCell || old === undefined)
      return this.#write(
        key,
        state,
        kept,
        false,
        table.mergesColumns
          ? rowOfCells(new Map([...cellsOf(row)].map(([name, cell]) => [name, { ...cell, at: 0 }])))
          : row,
      )
    const cells = table.cells(state)
    const isMerged = table.mergesRows && !table.mergesColumns && state.siblings.length > 1
    // DDL of this transaction may have copied a carried cell into the row.
    const isCopied = (name: string, i: number): boolean =>
      migration?.altered === true &&
      (!isMerged || migration.added.includes(name)) &&
      cells.get(name)?.form === undefined &&
      cells.get(name)?.text === row.texts[i]
    const isConfirmed = (name: string, i: number): boolean =>
      (cells.get(name)?.source ?? cells.get(name)?.form) !== undefined &&
      !migration?.added.includes(name) &&
      this.#assigned?.has(table.descriptor.oid, table.numbers[i], key) === true
    const changed = row.columns.filter(
      (name, i) => (row.texts[i] !== old.texts[i] || isConfirmed(name, i)) && !isCopied(name, i),
    )
    const isFill = (name: string): boolean =>
      migration!.added.includes(name) ||
      migration!.triggered.includes(name) ||
      (migration!.backfilled.includes(name) && old.texts[row.columns.indexOf(name)] === null)
    if (migration !== undefined && !resolves && changed.every(isFill) && (migration.amends || changed.length === 0))
      return this.#amend(key, state, row, changed)
    this.#write(key, state, kept, false, this.#updated(visible, cells, row, changed))
  }

  *#takeBaseline(key: Uint8Array, publisher: Publisher): Writing<Row | undefined> {
    const table = this.#table
    const baselineKey = table.versionKey(versionSpaces.baselines, key)
    const found = yield* publisher.latest(baselineKey)
    if (found === undefined) return undefined
    const baseline = foundBaseline(table, found)
    this.#tx.delete(baselineKey)
    return { columns: table.header.columns, texts: table.numbers.map((number) => baseline[number]) }
  }

  /** Another peer may have extended the row's life, so its deletion must yield. */
  #isExpired(values: readonly Value[] | undefined): boolean {
    const column = expiryColumn(this.#table.descriptor)
    const expiry = (column && values?.[column.number - 1]) ?? null
    return expiry !== null && expiry <= this.#tx.store.wallMicros() + maxSkewMicros - microsTo2000
  }

  #committedKey(key: Uint8Array): Uint8Array {
    if (this.#migration === undefined) return key
    const moved = Buffer.from(key)
    moved.writeUInt32BE(this.#migration.storage)
    return moved
  }

  /** Returns the row of an update's version. It keeps the carried cells, and provisional ones stay so, unless it changes them. */
  #updated(previous: Version, cells: Cells, row: Row, changed: readonly string[]): Row {
    for (const [name, cell] of cells)
      if (cell.source === 'filled' && cell.form !== undefined)
        cells.set(name, { ...cell, source: 'stale', since: previous.timestamp + 1 })
    for (const [i, name] of row.columns.entries()) {
      const cell = cells.get(name)
      const isChanged = changed.includes(name)
      // A write to a column that peers have dropped must not replace the value of its successor.
      if (cell?.form !== undefined && (!isChanged || (cell.drops ?? 0) > this.#table.dropsOf(name))) continue
      const at = !this.#table.mergesColumns ? undefined : isChanged ? 0 : cell?.at
      cells.set(name, { ...(isProvisional(cell) && !isChanged ? cell : undefined), text: row.texts[i], at })
    }
    return rowOfCells(cells)
  }

  /** Publishes a backfill as part of the version that it completes, so that any write of the row supersedes it. */
  #amend(key: Uint8Array, state: RowState, row: Row, changed: readonly string[]): void {
    const table = this.#table
    const { added, amends } = this.#migration!
    const visible = table.visible(state)
    let isAmended = false
    const amended = editCells(state, (cells, version) => {
      for (const [i, name] of version === visible || table.mergesRows ? row.columns.entries() : []) {
        const cell = cells.get(name)
        const fills = amends && (changed.includes(name) || (added.includes(name) && isProvisional(cell)))
        if (!fills || cell?.form !== undefined) continue
        cells.set(name, { text: row.texts[i], source: 'filled', at: cell?.at })
        isAmended = true
      }
    })
    if (!isAmended) return
    this.#publish(key, state, completedState(table, amended, row))
  }

  #write(
    key: Uint8Array,
    before: RowState,
    kept: readonly Version[],
    deleted: boolean,
    row: Row,
    yields = false,
  ): void {
    const write = { origin: 0, timestamp: 0, deleted, restored: this.#restored || yields, row }
    this.#publish(key, before, afterWrite(before, write, kept, this.#table.mergesColumns ? before.siblings : kept))
  }

  #publish(key: Uint8Array, before: RowState, after: RowState): void {
    const table = this.#table
    const out = this.#entry
    if (out.length === 0) out.block(table.headerBytes)
    const start = out.length
    writeState(out, after, 0, table.header.columns)
    if (out.length - start > maxRowBytes)
      throw new DbError(
        'program_limit_exceeded',
        `a row of stream table "${table.descriptor.name}" is too large: ${out.length - start} bytes, maximum ${maxRowBytes}`,
        { hint: 'Store large values elsewhere, or split them across rows.' },
      )
    // The table holds the values of a lone version.
    const [first] = after.siblings
    const isLone = after.siblings.length === 1 && !first.deleted
    const stored = isLone ? { ...after, siblings: [{ ...first, row: carriedPart(table, first.row!) }] } : after
    table.putState(this.#tx, key, before, stored, 0)
    this.rows++
    if (out.length >= knobs.streamEntryBytes) this.flush()
  }

  flush(): void {
    if (this.#entry.length > 0) putOutboxEntry(this.#tx, this.#node, this.#entry.buffer, this.#entry.length)
    this.#entry.reset()
  }
}
