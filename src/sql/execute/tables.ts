/**
 * Tables as the executor uses them: row layouts, key codecs and index codecs, made once per descriptor.
 *
 * Row keys are `storage id │ primary key columns`, or `storage id │ row id` for a table without a primary key. A table
 * method may put a column in front. Index keys are `storage id │ index columns │ row key's tail (unless unique and without nulls)`, their value is that tail.
 * docs/formats/rows.md has the picture.
 */

import { assert, DbError } from '../../base/index.ts'
import { ByteWriter, layoutMask, outOfLineValues, RowLayout } from '../../encoding/index.ts'
import { type Found, prefixEnd, type Span } from '../../storage/index.ts'
import { rowsEnd } from '../../transaction/index.ts'
import type { Catalog } from '../catalog/catalog.ts'
import { withCollationKeys } from '../catalog/collation/collation-keys.ts'
import { builtinLocale } from '../catalog/collations.ts'
import type { IndexColumn, IndexInfo, RelationDescriptor } from '../catalog/descriptors.ts'
import { isCollated } from '../catalog/index-layout.ts'
import { indexTraits } from '../catalog/index-traits.ts'
import { renumberedIndex, seenFromAbove } from '../catalog/inheritance.ts'
import { storedTypeOf } from '../catalog/table-shapes.ts'
import { layoutOf, type TableLayout } from '../catalog/table-traits.ts'
import type { Type, TypeLookup, Value } from '../types/type.ts'

/** Markers before each key column; NULL sorts after values, or before them when the index says so. */
const nullFirst = 0
const present = 1
const nullLast = 2

export interface KeyColumn {
  readonly type: Type
  readonly descending: boolean
  readonly nullsFirst: boolean
}

export class KeyCodec {
  readonly storage: number
  readonly columns: readonly KeyColumn[]

  constructor(storage: number, columns: readonly KeyColumn[]) {
    this.storage = storage
    this.columns = columns
  }

  start(out: ByteWriter): void {
    out.reset()
    out.u32(this.storage)
  }

  /** Appends key column `i`. Returns whether it was NULL. */
  write(i: number, value: Value, out: ByteWriter): boolean {
    const column = this.columns[i]
    if (value === null || value === undefined) {
      out.u8(column.nullsFirst ? nullFirst : nullLast)
      return true
    }
    out.u8(present)
    const from = out.length
    column.type.encodeKey(value, out)
    if (column.descending) {
      const b = out.buffer
      for (let at = from; at < out.length; at++) b[at] ^= 0xff
    }
    return false
  }
}

export interface IndexAccess {
  readonly descriptor: RelationDescriptor
  readonly info: IndexInfo
  readonly codec: KeyCodec
  /** See `IndexTraits.ordered`. */
  readonly ordered: boolean
}

export class TableAccess {
  readonly descriptor: RelationDescriptor
  /** Undefined for a table in primary key order. */
  readonly tableLayout: TableLayout | undefined
  readonly types: readonly Type[]
  /** By layout id. */
  readonly layouts: readonly RowLayout[]
  readonly current: RowLayout
  /** Position in the current layout by attribute number − 1; -1 for dropped columns. */
  readonly positions: Int32Array
  /** positionsOf[layout][attribute − 1]. */
  readonly positionsOf: readonly Int32Array[]
  /** What rows older than a column hold, by attribute number − 1. */
  readonly missing: readonly Value[]
  /** The primary key's codec and columns; without a primary key the codec has no columns and rows get ids. */
  readonly key: KeyCodec
  readonly keyColumns: readonly number[]
  readonly primary: IndexAccess | undefined
  /** Of a table with a leading column and no primary key: the order of its rows, as an index that is not unique. */
  readonly leadingIndex: IndexAccess | undefined
  /** The ordered secondary indexes, in creation order. */
  readonly indexes: readonly IndexAccess[]
  /** The indexes whose methods supply their own writers. */
  readonly unordered: readonly IndexAccess[]
  /** The primary key, `indexes` and `unordered`. */
  readonly searchable: readonly IndexAccess[]
  /** Those of exclusion constraints (exclusion.ts). */
  readonly exclusions: readonly IndexAccess[]

  constructor(
    catalog: Pick<Catalog, 'relationOf'>,
    descriptor: RelationDescriptor,
    lookup: TypeLookup,
    context: { parse: (type: Type, text: string) => Value },
  ) {
    this.descriptor = descriptor
    this.types = descriptor.columns.map((c) => lookup.type(storedTypeOf(c), c.collation))
    this.layouts = descriptor.layouts.map((columns, id) => {
      const types = columns.map((n) => this.types[n - 1])
      return new RowLayout(
        id,
        types.map((t) => t.storage),
        types,
      )
    })
    this.current = this.layouts[this.layouts.length - 1]
    this.positionsOf = descriptor.layouts.map((columns) => {
      const out = new Int32Array(descriptor.columns.length).fill(-1)
      columns.forEach((n, i) => {
        out[n - 1] = i
      })
      return out
    })
    this.positions = this.positionsOf[this.positionsOf.length - 1]
    this.missing = descriptor.columns.map((c, i) =>
      c.missing === undefined || c.dropped ? null : context.parse(this.types[i], c.missing),
    )
    const all = descriptor.indexes.map((oid) => indexAccess(catalog.relationOf(oid), lookup))
    this.exclusions = all.filter((i) => i.info.exclusion !== undefined)
    const indexes = all.filter((i) => i.info.exclusion === undefined)
    const primary = indexes.find((i) => i.info.primary && i.descriptor.storage === descriptor.storage)
    this.tableLayout = layoutOf(descriptor)
    const leading = this.tableLayout && leadingOrder(descriptor, this.tableLayout, primary, lookup)
    this.primary = primary && (leading ?? primary)
    this.leadingIndex = primary ? undefined : leading
    this.indexes = indexes.filter((i) => i !== primary && i.ordered)
    this.unordered = indexes.filter((i) => !i.ordered)
    this.searchable = [...(this.primary ? [this.primary] : []), ...this.indexes, ...this.unordered]
    this.keyColumns = this.primary?.info.columns.map((c) => c.column) ?? []
    this.key = (leading ?? primary)?.codec ?? new KeyCodec(descriptor.storage, [])
  }

  /** Decodes all columns of the row that a point read found. `readFoundRow` also fetches its out-of-line values. */
  readRow({ slab, valueStart }: Found): Value[] {
    return this.descriptor.columns.map((c) =>
      c.dropped ? null : this.read(c.number, slab.bytes, slab.view, valueStart),
    )
  }

  /** Raises serialization_failure for a later one: DDL that could not lock this node out has overtaken the statement. */
  layout(id: number): RowLayout {
    if (id < this.layouts.length) return this.layouts[id]
    throw new DbError(
      'serialization_failure',
      `could not serialize access due to concurrent change of "${this.descriptor.name}"`,
    )
  }

  /** Decodes the column of attribute number `n` from a row of any layout. An out-of-line value comes as `OutOfLine`. */
  read(n: number, bytes: Uint8Array, view: DataView, start: number): Value {
    const id = (bytes[start] << 8) | bytes[start + 1]
    const layout = this.layout(id & layoutMask)
    const position = this.positionsOf[layout.id][n - 1]
    if (position < 0) return this.missing[n - 1]
    const isCandidate = id !== layout.id && layout.kinds[position] === 'bytes'
    return (
      (isCandidate && outOfLineValues(layout, bytes, start).get(position)) || layout.read(position, bytes, view, start)
    )
  }
}

function indexAccess(descriptor: RelationDescriptor, lookup: TypeLookup): IndexAccess {
  const info = descriptor.index
  assert(info !== undefined, 'an index has index information')
  const { ordered = false, keyTypes } = indexTraits.of(info)
  const columns =
    keyTypes?.map((type) => ({ type: lookup.type(type), descending: false, nullsFirst: false })) ??
    info.columns.map((c) => keyColumn(c, lookup))
  return { descriptor, info, codec: new KeyCodec(descriptor.storage, columns), ordered }
}

/** The row key: the leading column, then the other columns of the primary key. */
function leadingOrder(
  table: RelationDescriptor,
  layout: TableLayout,
  primary: IndexAccess | undefined,
  lookup: TypeLookup,
): IndexAccess {
  const { number: column, type, typmod } = table.columns[layout.leadingColumn - 1]
  const first: IndexColumn = { column, type, typmod, descending: false, nullsFirst: false, opclass: 0, collation: 0 }
  const columns = [first, ...(primary?.info.columns.filter((other) => other.column !== column) ?? [])]
  const plain = {
    table: table.oid,
    include: [],
    unique: false,
    nullsNotDistinct: false,
    primary: false,
    method: 'btree',
  }
  const codec = new KeyCodec(
    table.storage,
    columns.map((one) => keyColumn(one, lookup)),
  )
  return {
    descriptor: primary?.descriptor ?? table,
    info: { ...(primary?.info ?? plain), columns },
    codec,
    ordered: true,
  }
}

export function keyColumn(column: IndexColumn, lookup: TypeLookup): KeyColumn {
  const { collation, pivots, descending, nullsFirst } = column
  const type = lookup.type(column.type, collation)
  return {
    type: isCollated(column) ? withCollationKeys(type, column.locale ?? builtinLocale(collation)!, pivots!) : type,
    descending,
    nullsFirst,
  }
}

/** Table accesses of one catalog snapshot and its successors, by descriptor identity. */
export class Tables {
  #made = new WeakMap<RelationDescriptor, TableAccess>()
  /** The cached accesses hold the labels of enums. */
  #enumVersion: object | undefined
  readonly #lookup: () => TypeLookup
  readonly #parse: (type: Type, text: string) => Value

  constructor(lookup: () => TypeLookup, parse: (type: Type, text: string) => Value) {
    this.#lookup = lookup
    this.#parse = parse
  }

  access(catalog: Catalog, descriptor: RelationDescriptor): TableAccess {
    if (catalog.enumVersion !== this.#enumVersion) this.#made = new WeakMap()
    this.#enumVersion = catalog.enumVersion
    const made = this.#made.get(descriptor)
    if (made !== undefined && sameIndexes(catalog, made)) return made
    const access = new TableAccess(catalog, descriptor, this.#lookup(), { parse: this.#parse })
    this.#made.set(descriptor, access)
    return access
  }

  /** A table that inherits from another, with its columns' numbers there (catalog/inheritance.ts): to read its rows. */
  accessFromAbove(
    catalog: Catalog,
    above: RelationDescriptor,
    heir: RelationDescriptor,
    numbers: readonly number[],
  ): TableAccess {
    if (numbers.every((n, i) => n === i + 1)) return this.access(catalog, heir)
    const relationOf = (oid: number) => {
      const index = catalog.relationOf(oid)
      return { ...index, index: renumberedIndex(index.index!, (n) => numbers[n - 1]) }
    }
    const seen = seenFromAbove(above, heir, numbers)
    return new TableAccess({ relationOf }, seen, this.#lookup(), { parse: this.#parse })
  }
}

function sameIndexes(catalog: Catalog, access: TableAccess): boolean {
  for (const i of [...access.searchable, ...access.exclusions])
    if (catalog.relation(i.descriptor.oid) !== i.descriptor) return false
  return true
}

/** Where a storage's keys lie. The bare storage id below them is its fence (session/database/catalog-sync.ts). */
export function storageSpan(storage: number): { start: Uint8Array; end: Uint8Array | undefined } {
  const out = new ByteWriter(5)
  out.u32(storage)
  const end = prefixEnd(out.copy())
  out.u8(0)
  return { start: out.copy(), end }
}

/** The span of a table's rows, without those that its method has dropped. */
export function rowSpan(table: RelationDescriptor): Span {
  return { start: layoutOf(table)?.firstKey ?? storageSpan(table.storage).start, end: rowsEnd(table.storage) }
}

export { nullFirst, nullLast, present }
