/** Key ranges of a stream table with their checksums. Keys here omit the storage id, so they are equal on all peers. */
import { hash } from 'node:crypto'
import { ROW, successor } from '../../base/index.ts'
import { copyOf } from '../../encoding/index.ts'
import {
  absentRow,
  annotationColumn,
  cellsOf,
  isAnnotated,
  isProvisional,
  type Row,
  type RowState,
  StateReader,
} from '../../replication/stream/index.ts'
import { storageSpan } from '../../sql/execute/tables.ts'
import type { Span } from '../../storage/index.ts'
import { readPage, type StoredEntry, settle, type Transaction } from '../../transaction/index.ts'
import { type StreamTable, versionSpaces, withColumns } from './stream-table.ts'

export interface RangeRow {
  readonly key: Uint8Array
  /** Its live versions have all their columns. */
  readonly state: RowState
  /** It covers the key, the versions and the values that the table shows. */
  readonly checksum: string
  /** The table and the versions disagree on whether the row exists. */
  readonly damaged: boolean
}

export interface Range {
  readonly rows: readonly RangeRow[]
  /** The last key of the range, or undefined if it reaches the end of the table. */
  readonly end: Uint8Array | undefined
  /** A limit ended it before the requested end. */
  readonly truncated: boolean
}

export interface RangeLimits {
  readonly rows: number
  readonly bytes: number
}

/** Reads the rows in (after, upTo]. An empty `after` is the start of the table. */
export async function readRange(
  tx: Transaction,
  table: StreamTable,
  self: number,
  [after, upTo]: readonly [Uint8Array, Uint8Array | undefined],
  limits: RangeLimits,
): Promise<Range> {
  const stateKey = (key: Uint8Array): Uint8Array => table.versionKey(versionSpaces.states, table.rowKey(key))
  let [end, truncated] = [upTo, false]
  const read = async (keyOf: (key: Uint8Array) => Uint8Array, whole: Span, prefix: number): Promise<StoredEntry[]> => {
    const span = { start: successor(keyOf(after)), end: end === undefined ? whole.end : successor(keyOf(end)) }
    const { entries, more } = await readPage(tx, span, limits.rows, limits.bytes)
    if (more) [end, truncated] = [entries[entries.length - 1].key.subarray(prefix), true]
    return entries.map((entry) => ({ ...entry, key: entry.key.subarray(prefix) }))
  }
  const states = await read(stateKey, table.versionSpan(versionSpaces.states), 5)
  const values = await read((key) => table.rowKey(key), storageSpan(table.descriptor.storage), 4)
  while (end !== undefined && states.length > 0 && Buffer.compare(states[states.length - 1].key, end) > 0) states.pop()
  const rows: RangeRow[] = []
  for (let s = 0, v = 0; s < states.length || v < values.length;) {
    const order = s === states.length ? 1 : v === values.length ? -1 : Buffer.compare(states[s].key, values[v].key)
    const { key } = order <= 0 ? states[s] : values[v]
    rows.push(rangeRow(table, self, key, order <= 0 ? states[s++] : undefined, order >= 0 ? values[v++] : undefined))
  }
  return { rows, end, truncated }
}

/** Reads one row, which may be absent. */
export async function readRow(tx: Transaction, table: StreamTable, self: number, key: Uint8Array): Promise<RangeRow> {
  const read = async (at: Uint8Array): Promise<StoredEntry | undefined> => {
    if ((await settle(tx, () => tx.get(at))) !== ROW) return undefined
    const { slab, valueStart, valueEnd, timestamp } = tx.found
    return { key, value: copyOf(slab.bytes, valueStart, valueEnd), timestamp }
  }
  const rowKey = table.rowKey(key)
  return rangeRow(table, self, key, await read(table.versionKey(versionSpaces.states, rowKey)), await read(rowKey))
}

export function rangeChecksum({ rows }: Range): string {
  return hash('sha1', rows.map(({ checksum }) => checksum).join(), 'base64')
}

function rangeRow(
  table: StreamTable,
  self: number,
  key: Uint8Array,
  stored?: StoredEntry,
  value?: StoredEntry,
): RangeRow {
  let state = stored === undefined ? absentRow : new StateReader(stored.value, self).state(stored.timestamp)
  const visible = table.visible(state)
  let shown = value && table.rowOf(table.decode(value.value))
  if (shown !== undefined && visible !== undefined && state.siblings.length === 1) {
    shown = withColumns(shown, visible.row)
    state = { vector: state.vector, siblings: [{ ...visible, row: shown }] }
  }
  const versions = state.siblings.map(({ origin, timestamp, row }) => `${origin}:${timestamp}${provisional(row)}`)
  const checksum = hash('sha1', `${key} ${versions} ${shown ? canonical(shown) : ''}`, 'base64').slice(0, 16)
  return { key, state, checksum, damaged: (visible === undefined) !== (shown === undefined) }
}

/** Names the cells whose final values another peer may have. */
function provisional(row: Row | undefined): string {
  return isAnnotated({ row })
    ? String([...cellsOf(row)].flatMap(([name, cell]) => (isProvisional(cell) ? name : [])).sort())
    : ''
}

/** The same text for any order of columns, with or without columns that are NULL. */
function canonical({ columns, texts }: Row): string {
  const cells: string[] = []
  for (let i = 0; i < columns.length; i++)
    if (texts[i] !== null && columns[i] !== annotationColumn) cells.push(`${columns[i]}\0${texts[i]}`)
  return cells.sort().join('\0')
}
