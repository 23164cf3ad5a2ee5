/** Gives each row that a transaction wrote to a stream table its new version, and puts it in the outbox. */
import { DbError, knobs } from '../../base/index.ts'
import type { ByteWriter } from '../../encoding/index.ts'
import {
  absentRow,
  afterWrite,
  type Row,
  type RowState,
  StateReader,
  type Version,
  writeState,
} from '../../replication/stream/index.ts'
import { pendingKey } from '../../sql/ddl/table/pending-key.ts'
import type { Writing } from '../../sql/execute/modify/row-writer.ts'
import type { TableAccess } from '../../sql/execute/tables.ts'
import type { Value } from '../../sql/types/type.ts'
import type { Found } from '../../storage/index.ts'
import { putOutboxEntry, type Transaction } from '../../transaction/index.ts'
import type { ChangeSink, Publisher } from '../replicate/publisher.ts'
import { type StreamTable, selectColumns, versionSpaces, withColumns } from './stream-table.ts'

const maxRowBytes = 16 * 1024 * 1024
const noVersions: readonly Version[] = []

/** Decodes a stored state. `self` is this peer's id, or 0 where it does not matter. */
export function foundState({ slab, valueStart, valueEnd, timestamp }: Found, self: number): RowState {
  return new StateReader(slab.bytes.subarray(valueStart, valueEnd), self).state(timestamp)
}

export class LocalWrites implements ChangeSink {
  readonly access: TableAccess
  rows = 0
  readonly #table: StreamTable
  readonly #tx: Transaction
  readonly #node: number
  readonly #restored: boolean
  readonly #entry: ByteWriter

  /** @param entry a buffer that nobody else uses until `flush` */
  constructor(table: StreamTable, tx: Transaction, node: number, entry: ByteWriter, restored: boolean) {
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
    // The applier has written it, with another peer's version.
    if (this.#tx.overlay.find(stateKey) >= 0) return
    const stored = yield* publisher.before(stateKey)
    const state = stored === undefined ? absentRow : foundState(stored, 0)
    const visible = table.visible(state)
    const resolves =
      state.siblings.length > 1 && this.#tx.overlay.find(table.versionKey(versionSpaces.conflicts, key)) >= 0
    const found = after === undefined || visible?.row !== undefined ? yield* publisher.before(key) : undefined
    const before = found && this.access.readRow(found)
    if (after === undefined) {
      const values = before ?? (resolves ? table.valuesOf(state.siblings[0].row!) : undefined)
      if (values !== undefined) this.#write(key, state, noVersions, true, table.keyRowOf(values))
      return
    }
    const row = table.rowOf(after)
    const extra = visible?.row && this.#carried(state, visible.row, before, row)
    const keeps = table.header.conflict === 'keep_both' && visible !== undefined && !resolves
    this.#write(key, state, keeps ? state.siblings.filter((v) => v !== visible) : noVersions, false, row, extra)
  }

  /**
   * Returns the stored columns that an update keeps: those that this peer lacks, and those that it has just added and not
   * yet filled, unless the update sets them.
   */
  #carried(state: RowState, stored: Row, before: Value[] | undefined, row: Row): Row | undefined {
    if (state.siblings.length > 1 || before === undefined) return this.#table.unknownPart(stored)
    const { texts } = this.#table.rowOf(before)
    const kept = selectColumns(
      stored,
      (name) => texts[row.columns.indexOf(name)] === row.texts[row.columns.indexOf(name)],
    )
    return kept.columns.length > 0 ? kept : undefined
  }

  #write(key: Uint8Array, before: RowState, kept: readonly Version[], deleted: boolean, row: Row, extra?: Row): void {
    const table = this.#table
    const out = this.#entry
    const write = { origin: 0, timestamp: 0, deleted, restored: this.#restored, row: withColumns(row, extra) }
    const after = afterWrite(before, write, kept)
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
    const stored = deleted || kept.length > 0 ? after : { ...after, siblings: [{ ...after.siblings[0], row: extra }] }
    table.putState(this.#tx, key, before, stored, 0)
    this.rows++
    if (out.length >= knobs.streamEntryBytes) this.flush()
  }

  flush(): void {
    if (this.#entry.length > 0) putOutboxEntry(this.#tx, this.#node, this.#entry.buffer, this.#entry.length)
    this.#entry.reset()
  }
}
