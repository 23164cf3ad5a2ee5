/**
 * A secondary index of a local table. Each node derives its own from the table's changes, wherever they come from, and keeps it
 * beside the event database's views.
 *
 *   20 │ u32 index │ 00                    {"source", "after"}: the definition and the store, and the last change indexed
 *   20 │ u32 index │ 01 │ row key          the key of the row's entry
 *   20 │ u32 index │ 02 │ term │ row key   the row key
 */

import { DbError, knobs, Mutex, sameBytes, successor } from '../../base/index.ts'
import { ByteWriter } from '../../encoding/index.ts'
import { rowsViewName } from '../../events/local-tables/rows-view.ts'
import type { Change, Entry, OrderedMap } from '../../events/store/ordered-map.ts'
import type { Catalog } from '../../sql/catalog/catalog.ts'
import type { RelationDescriptor } from '../../sql/catalog/descriptors.ts'
import { fenceKey } from '../../sql/catalog/schema-fence.ts'
import { typeDefinition } from '../../sql/catalog/type-definitions.ts'
import type { CatalogAccess } from '../../sql/session/contexts.ts'
import type { Type, Value } from '../../sql/types/type.ts'
import { prefixEnd } from '../../storage/index.ts'
import { keyColumn } from './local-table.ts'
import type { OpenTable } from './local-tables.ts'
import { memberName } from './member-names.ts'
import { parsed, RowJson, type RowText } from './row-json.ts'
import { type FoundRow, living } from './row-source.ts'

/** Limit: longer terms are truncated, and scans test the rows again. */
const maxTermBytes = 256
/** The term of a row whose values do not fit the columns. Every search returns those rows, so that it fails as a scan does. */
const unreadable = Uint8Array.of(2)
const indexSpace = 0x20
const [progressPart, rowPart, entryPart] = [0, 1, 2]

/** All terms from those that begin with `low` to those that begin with `high`. */
export interface TermRange {
  readonly low: Uint8Array
  readonly high: Uint8Array
}

interface Changes {
  readonly rows: readonly { readonly key: string; readonly row: RowText | undefined }[]
  readonly next: number
  readonly reset: boolean
  readonly hasMore: boolean
}

export function termOf(types: readonly Type[], values: readonly Value[]): Uint8Array {
  const out = new ByteWriter(32)
  for (const [i, value] of values.entries()) {
    out.u8(Number(value !== null))
    if (value !== null) types[i].encodeKey(value, out)
  }
  return out.bytes.subarray(0, maxTermBytes)
}

/** Changes whenever the same events would give other terms. */
export function indexDefinition(catalog: Catalog, table: RelationDescriptor, index: RelationDescriptor): string {
  const columns = index.index!.columns.map(({ column }) => table.columns[column - 1])
  const parts = columns.map((c) => [memberName(table, c.name), c.typmod, c.missing, typeDefinition(catalog, c.type)])
  return JSON.stringify({ columns: parts, unreadable: [...unreadable] })
}

const prefixOf = (id: number): Uint8Array => Buffer.concat([Uint8Array.of(indexSpace), fenceKey(id)])

async function* pagesOf(map: OrderedMap, from: Uint8Array, to: Uint8Array): AsyncGenerator<Entry[]> {
  while (Buffer.compare(from, to) < 0) {
    const page = await map.scan({ from, to, limit: knobs.localPageRows })
    if (page.length > 0) yield page
    from = page.length < knobs.localPageRows ? to : successor(page.at(-1)!.key)
  }
}

/** The progress goes first, so that a crash leaves no index that seems complete. */
async function clear(map: OrderedMap, from: Uint8Array, to: Uint8Array): Promise<void> {
  for await (const page of pagesOf(map, from, to)) await map.write(page.map(({ key }) => ({ key, value: undefined })))
}

export async function clearIndexesExcept(map: OrderedMap, kept: readonly number[]): Promise<void> {
  let first = 0
  for (const id of [...kept.toSorted((a, b) => a - b), 0xffff_ffff]) {
    await clear(map, prefixOf(first), prefixOf(id))
    first = id + 1
  }
}

export class LocalIndex {
  readonly table: OpenTable
  readonly definition: string
  /** Whether it has caught up once. Until then queries scan the table. */
  isBuilt = false
  readonly #id: number
  readonly #prefix: Uint8Array
  readonly #termOf: (row: FoundRow) => Uint8Array
  readonly #mutex = new Mutex()
  #progress: { readonly source: string; readonly after: number } | undefined
  #isClosed = false

  constructor(opened: OpenTable, { catalog, types }: CatalogAccess, index: RelationDescriptor) {
    const table = catalog.relationOf(index.index!.table)
    const json = new RowJson(table, types, keyColumn(table))
    const columns = index.index!.columns.map(({ column }) => column)
    const keyTypes = columns.map((number) => types.types.type(table.columns[number - 1].type))
    this.table = opened
    this.definition = indexDefinition(catalog, table, index)
    this.#id = index.storage
    this.#prefix = prefixOf(index.storage)
    this.#termOf = (row) => {
      try {
        const values = json.values(row, columns)
        return termOf(
          keyTypes,
          columns.map((number) => values[number - 1]),
        )
      } catch (error) {
        if (error instanceof DbError) return unreadable
        throw error
      }
    }
  }

  /** Indexes one page of changes. Returns whether there may be more. */
  advance(): Promise<boolean> {
    return this.#mutex.run(() => this.#advance())
  }

  async close(): Promise<void> {
    this.#isClosed = true
    await this.#mutex.settled()
  }

  /**
   * Returns the keys of all rows that may lie in the ranges, or undefined if the caller should scan the table.
   * @param bound the position at which the caller will read the rows
   */
  candidates(ranges: readonly TermRange[], bound: number | undefined): Promise<string[] | undefined> {
    const { store, derived, merging } = this.table
    return this.#mutex.run(async () => {
      while (this.isBuilt && (await this.#advance()));
      if (this.#isClosed || !this.isBuilt) return undefined
      const keys = new Set<string>()
      for (const { low, high } of [...ranges, { low: unreadable, high: unreadable }])
        for await (const page of pagesOf(derived, this.#key(entryPart, low), prefixEnd(this.#key(entryPart, high))!))
          for (const { value } of page)
            if (keys.add(Buffer.from(value).toString()).size > knobs.maxLocalIndexKeys) return undefined
      if (!merging || bound === undefined) return [...keys]
      // A row that has changed since the snapshot has its entry elsewhere.
      const { events, next } = await store.changes(bound, knobs.localPageRows)
      if (next < store.position || events.some(({ redacted }) => redacted)) return undefined
      for (const { value } of events) keys.add(String(parsed(value).$row))
      return [...keys]
    })
  }

  #key(part: number, ...rest: Uint8Array[]): Uint8Array {
    return Buffer.concat([this.#prefix, Uint8Array.of(part), ...rest])
  }

  async #changes(after: number): Promise<Changes> {
    const { store, views, merging } = this.table
    if (merging) {
      const page = await views.corrections(rowsViewName, after, knobs.localPageRows, knobs.localPageBytes)
      const rows = page.changes.map(({ key, new: value }) => ({ key, row: living(key, value)[0]?.row }))
      return {
        rows,
        next: page.next,
        reset: page.reset,
        hasMore: page.isTruncated ?? rows.length === knobs.localPageRows,
      }
    }
    const end = store.position
    const { events, next } = await store.changes(after, knobs.localPageRows)
    return {
      rows: events.map(({ key, value, redacted }) => ({ key, row: redacted ? undefined : value })),
      next,
      reset: false,
      hasMore: events.length > 0 && next < end,
    }
  }

  async #advance(): Promise<boolean> {
    if (this.#isClosed) return false
    const { store, derived } = this.table
    const source = `${store.identity.incarnation} ${this.definition}`
    this.#progress ??= JSON.parse(
      Buffer.from((await derived.get([this.#key(progressPart)]))[0] ?? Buffer.from('{}')).toString(),
    )
    const page = this.#progress!.source === source ? await this.#changes(this.#progress!.after) : undefined
    if (page === undefined || page.reset) {
      this.isBuilt = false
      await clear(derived, prefixOf(this.#id), prefixOf(this.#id + 1))
      this.#progress = { source, after: 0 }
      return true
    }
    if (page.rows.length > 0) await this.#write(page, { source, after: page.next })
    this.isBuilt ||= !page.hasMore
    return page.hasMore
  }

  async #write({ rows }: Changes, progress: { source: string; after: number }): Promise<void> {
    const { derived } = this.table
    const rowKeys = rows.map(({ key }) => this.#key(rowPart, Buffer.from(key)))
    const before = await derived.get(rowKeys)
    const changes: Change[] = [{ key: this.#key(progressPart), value: Buffer.from(JSON.stringify(progress)) }]
    for (const [i, { key, row }] of rows.entries()) {
      const [old, name] = [before[i], Buffer.from(key)]
      const entry = row && this.#key(entryPart, this.#termOf({ key, row }), name)
      if (old && entry && sameBytes(old, entry)) continue
      if (old) changes.push({ key: old, value: undefined })
      if (entry) changes.push({ key: entry, value: name })
      changes.push({ key: rowKeys[i], value: entry })
    }
    await derived.write(changes)
    this.#progress = progress
  }
}
