/**
 * The encoding of row states, in storage and in messages (docs/formats/streams.md).
 *
 * Origin 0 stands for the peer that wrote the bytes, and timestamp 0 for the commit that carried them. A transaction can
 * therefore encode its writes before it knows either.
 */
import { DbError, type Timestamp } from '../../base/index.ts'
import { ByteReader, type ByteWriter } from '../../encoding/index.ts'
import type { Row, RowState, Version } from './row-state.ts'

/** A table's schema as peers compare it. */
export interface TableHeader {
  readonly name: string
  readonly conflict: string
  readonly columns: readonly string[]
  readonly types: readonly string[]
  readonly key: readonly string[]
  /** 2 if the peer maintains the annotations of cells. */
  readonly format?: number | undefined
  /** The columns whose form is not the name of their type. */
  readonly forms?: readonly (readonly [column: string, form: string])[] | undefined
  /** The columns that have another name in SQL. */
  readonly renames?: readonly (readonly [column: string, sqlName: string])[] | undefined
  /** How often each name has been dropped: those of current columns, and the most recent others. */
  readonly drops?: readonly (readonly [column: string, count: number])[] | undefined
}

const deletedFlag = 1
const restoredFlag = 2
const rankFlag = 4
const rowFlag = 8
const namesFlag = 16

/** A row whose `columns` is not the array `shared` carries its column names. */
export function writeState(out: ByteWriter, state: RowState, self: number, shared?: readonly string[]): void {
  const { vector, siblings } = state
  out.varint(vector.length / 2)
  for (let i = 0; i < vector.length; i += 2) {
    out.varint(vector[i] === self ? 0 : vector[i])
    out.varint(vector[i + 1])
  }
  out.varint(siblings.length)
  for (const { origin, timestamp, minRank, deleted, restored, row } of siblings) {
    const named = row !== undefined && row.columns !== shared
    const kind = (deleted ? deletedFlag : 0) | (restored ? restoredFlag : 0) | (minRank > 0 ? rankFlag : 0)
    out.u8(kind | (row === undefined ? 0 : rowFlag) | (named ? namesFlag : 0))
    out.varint(origin === self ? 0 : origin)
    out.varint(timestamp)
    if (minRank > 0) out.varint(minRank)
    if (row === undefined) continue
    if (named) {
      out.varint(row.columns.length)
      for (const name of row.columns) writeText(out, name)
    }
    for (const text of row.texts) writeText(out, text)
  }
}

function writeText(out: ByteWriter, text: string | null): void {
  if (text === null) return void out.u8(0)
  // A character takes at most three bytes, so the length of a short text fits the one byte reserved for it.
  const short = text.length < 42
  const at = out.length
  out.varint(short ? 0 : Buffer.byteLength(text) + 1)
  const length = out.utf8(text)
  if (short) out.buffer[at] = length + 1
}

/** Reads consecutive row states. Throws data_corrupted. */
export class StateReader extends ByteReader {
  readonly #buffer: Buffer
  readonly #self: number
  readonly #shared: readonly string[]

  constructor(bytes: Uint8Array, self: number, shared: readonly string[] = []) {
    super(bytes)
    this.#buffer = Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length)
    this.#self = self
    this.#shared = shared
  }

  state(commit: Timestamp): RowState {
    const vector: number[] = []
    for (let count = this.varint(); count > 0; count--)
      vector.push(this.varint() || this.#self, this.varint() || commit)
    const siblings: Version[] = []
    for (let count = this.varint(); count > 0; count--) {
      const flags = this.u8()
      siblings.push({
        origin: this.varint() || this.#self,
        timestamp: this.varint() || commit,
        minRank: flags & rankFlag ? this.varint() : 0,
        deleted: (flags & deletedFlag) !== 0,
        restored: (flags & restoredFlag) !== 0,
        row: flags & rowFlag ? this.#row((flags & namesFlag) !== 0) : undefined,
      })
    }
    return { vector, siblings }
  }

  #row(named: boolean): Row {
    const columns = named ? (this.#texts(this.varint()) as string[]) : this.#shared
    return { columns, texts: this.#texts(columns.length) }
  }

  #texts(count: number): (string | null)[] {
    const texts: (string | null)[] = []
    while (texts.length < count) {
      const length = this.varint() - 1
      if (this.at + length > this.bytes.length) throw new DbError('data_corrupted', 'truncated row')
      texts.push(length < 0 ? null : this.#decode(this.at, (this.at += length)))
    }
    return texts
  }

  /** A few ASCII characters are decoded before a native call would have begun. */
  #decode(start: number, end: number): string {
    const { bytes } = this
    let text = ''
    let at = start
    if (end - start <= 10) while (at < end && bytes[at] < 0x80) text += String.fromCharCode(bytes[at++])
    return at === end ? text : this.#buffer.toString('utf8', start, end)
  }
}

/** Throws data_corrupted. */
export function parseHeader(text: string): TableHeader {
  const isNames = (list: unknown): boolean => Array.isArray(list) && list.every((item) => typeof item === 'string')
  try {
    const header: TableHeader = JSON.parse(text)
    if (
      [
        [header.name, header.conflict],
        header.columns,
        header.types,
        header.key,
        ...(header.forms ?? []),
        ...(header.renames ?? []),
      ].every(isNames) &&
      (header.drops ?? []).every(Array.isArray)
    )
      return header
  } catch {}
  throw new DbError('data_corrupted', 'invalid table header')
}

/** Returns why rows with a peer's header cannot be applied to a table, if they cannot. Either may have more columns. */
export function schemaMismatch(own: TableHeader, other: TableHeader): string | undefined {
  const [column, renamed] = unknownRename(own, other) ?? unknownRename(other, own) ?? []
  if (column !== undefined)
    return `column "${renamed}" was renamed from "${column}" at only some peers: copy their option stream_columns`
  if (own.key.length !== other.key.length || own.key.some((name, i) => name !== other.key[i]))
    return `the primary key is (${own.key.join(', ')}) here and (${other.key.join(', ')}) at a peer`
  if (own.conflict !== other.conflict)
    return `the conflict policy is ${own.conflict} here and ${other.conflict} at a peer`
  for (const name of own.columns) {
    const [ours, theirs] = [columnForm(own, name)!, columnForm(other, name)]
    if (theirs !== undefined && !sameForm(ours, theirs)) return formMismatch(name, ours, theirs)
  }
  return undefined
}

/** Finds a column that `a` has renamed, and that `b` has created under its new name. */
function unknownRename(a: TableHeader, b: TableHeader): readonly [string, string] | undefined {
  const knows = ({ columns, drops }: TableHeader, name: string): boolean =>
    columns.includes(name) || drops?.some(([column]) => column === name) === true
  return a.renames?.find(([column, name]) => b.columns.includes(name) && !knows(b, column) && !knows(a, name))
}

/** Returns undefined if the table lacks the column. */
export function columnForm({ forms, types, columns }: TableHeader, name: string): string | undefined {
  return forms?.find(([column]) => column === name)?.[1] ?? types[columns.indexOf(name)]
}

/** A widened column also has its earlier forms. */
export const formSeparator = ' or '

/** A peer of format 1 names a composite type without its fields. */
export function sameForm(a: string, b: string): boolean {
  const bare = (form: string): string => form.replace(/\{.*\}$/, '')
  return (
    a === b ||
    a === bare(b) ||
    bare(a) === b ||
    a.split(formSeparator).some((form) => b.split(formSeparator).includes(form))
  )
}

export function formMismatch(column: string, ours: string, theirs: string): string {
  const remedy = / revision /.test(ours + theirs) ? ': run the same migrations on both' : ''
  return `column "${column}" has type ${ours} here and ${theirs} at a peer${remedy}`
}
