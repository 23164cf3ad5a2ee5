/**
 * A scan of a local table: pages of its event database, and what the transaction itself has written there.
 *
 *   next: rows of the page → WAIT for the next page → … → own rows that no page had → END
 *
 * Not here: where pages come from (row-source.ts).
 */
import { DbError, END, knobs, probe, ROW, type Step, WAIT } from '../../base/index.ts'
import type { Column, RelationDescriptor } from '../../sql/catalog/descriptors.ts'
import type { Execution, NodeDescription } from '../../sql/execute/execution.ts'
import type { Arena } from '../../sql/execute/vector/arena.ts'
import { BareBatch, type Batch } from '../../sql/execute/vector/batch.ts'
import { newValues, valueVector } from '../../sql/execute/vector/vector.ts'
import { portableContext, type Type, type TypeContext, type Value } from '../../sql/types/type.ts'
import { PagedScan, type PagedScanOptions } from '../paged-scan.ts'
import type { IndexSearch } from './index-search.ts'
import type { TermRange } from './local-index.ts'
import type { LocalSession } from './local-session.ts'
import { requireLocal } from './local-session.ts'
import { isContinuousView, isMerging } from './local-table.ts'
import type { OpenTable } from './local-tables.ts'
import { type LocalWrite, type LocalWrites, valuesAs } from './local-writes.ts'
import { RowJson } from './row-json.ts'
import {
  eventPages,
  type FoundRow,
  groupPages,
  mergedPages,
  pastPages,
  type RowPages,
  rowsByKey,
} from './row-source.ts'
import { StoredAnswer } from './stored-answer.ts'

/** Attribute numbers of the pseudo columns, as in plan/expressions/compile.ts. */
const rowKeyColumn = -101
const tableoidColumn = -6

export interface LocalScanOptions extends PagedScanOptions {
  readonly table: RelationDescriptor
  /** Name of the event database; of a view that of the view. */
  readonly store: string
  readonly alias: string
  /** The keys to look up; undefined: all rows are read. */
  readonly keys: { readonly values: (x: Execution) => readonly Value[]; readonly text: string } | undefined
  readonly index: IndexSearch | undefined
  /** The column that is the event's key or the row's, and its type; a continuous view has none. */
  readonly key: { readonly column: Column; readonly type: Type } | undefined
}

const encoder = new TextEncoder()

/** Returns a value's text at the key's scale or length, unless no key can equal it. */
function storedText(
  { column, type }: NonNullable<LocalScanOptions['key']>,
  value: Value,
  plain: TypeContext,
): string[] {
  try {
    const text = type.format(value, plain)
    return [column.typmod < 0 ? text : type.format(type.parse(text, column.typmod, plain), plain)]
  } catch (error) {
    if (error instanceof DbError && error.sqlstate.startsWith('22')) return []
    throw error
  }
}

/** A number is the offset of a decoded row in the scan's `#decoded`. */
type ScanRow = FoundRow | LocalWrite | number
type ScanPages = () => Promise<ScanRow[] | undefined>

/** Copies a row that was read in place. */
const retained = ({ key, row }: FoundRow): FoundRow => ({ key, row: row instanceof StoredAnswer ? row.copy() : row })

/** Replaces the rows that earlier statements wrote, and appends those of `keys` that no page had. */
function withOwnRows(
  pages: RowPages,
  writes: LocalWrites,
  store: string,
  statement: number,
  keys: Set<string>,
): ScanPages {
  let rest: string[] | undefined
  return async () => {
    const page = rest === undefined ? await pages() : undefined
    const wanted = page?.map(({ key }) => key) ?? (rest ??= [...keys]).splice(0, knobs.localPageRows)
    if (page === undefined && wanted.length === 0) return undefined
    const own = await writes.load(
      store,
      wanted.filter((key) => keys.delete(key)),
      statement,
    )
    return wanted.flatMap((key, i): ScanRow | [] => {
      const write = own.get(key)?.at(-1)
      return (write === undefined ? page?.[i] : write.values && write) ?? []
    })
  }
}

export class LocalScan extends PagedScan<LocalScanOptions> {
  readonly #columns: number[]
  /** The key's attribute number if it is read, and otherwise 0. */
  readonly #keyColumn: number
  readonly #merging: boolean
  #json: RowJson | undefined
  /** Identifies the session that `#json` serves. */
  #jsonTypes: Execution['types'] | undefined
  #pages: ScanPages | undefined
  #page: readonly ScanRow[] = []
  #at = 0
  /** For each decoded row of the page: its key, and then the values of `#columns`. */
  #decoded: Value[] = []
  #pending: Promise<void> | undefined
  #error: { readonly value: unknown } | undefined
  #started = false
  readonly #values: Value[] = []

  constructor(options: LocalScanOptions) {
    super(options)
    this.#columns = [...options.registers.keys()].filter((c) => c > 0)
    this.#keyColumn = this.#columns.find((number) => number === options.key?.column.number) ?? 0
    this.#merging = isMerging(options.table)
  }

  protected get isLong(): boolean {
    return this.options.keys === undefined && this.options.index === undefined
  }

  open(): void {
    super.close()
    this.#started = false
  }

  /** Not at the opening: the keys may have to be waited for, and then this is called again. */
  #start(x: Execution): void {
    const { table, store, keys, key } = this.options
    const local = requireLocal(x)
    local.checkReading(x.tx, table.name)
    if (this.#jsonTypes !== x.types) this.#json = undefined
    this.#jsonTypes = x.types
    this.#json ??= new RowJson(table, x.types, key?.column)
    const plain = portableContext(x.types)
    const wanted = keys?.values(x).filter((v) => v !== null)
    const texts = wanted && [...new Set(wanted.flatMap((v) => storedText(key!, v, plain)))]
    const ranges = this.options.index?.ranges(x)
    this.#started = true
    local.writes.noteScan(store)
    this.#page = []
    this.#at = 0
    this.#error = undefined
    this.#pages = undefined
    if (texts?.length === 0) this.#pages = async () => undefined
    else this.#read(x, this.#begin(local, x, texts, ranges), (pages) => (this.#pages = pages))
  }

  async #begin(local: LocalSession, x: Execution, given?: readonly string[], ranges?: TermRange[]): Promise<ScanPages> {
    const { table: relation, store, index: search } = this.options
    const [{ reads }, { statement }, { writes }] = [x.session, x.tx, local]
    const isView = isContinuousView(relation)
    const table: OpenTable = await (isView ? local.openView(relation) : local.tables.open(store, this.#merging))
    const bound = local.boundOf(x.tx, table)
    reads?.outside.set(table, (changed) => local.tables.watch(table, bound!, changed))
    const index = search && local.indexes.usable(table, search.index.storage, search.definition)
    const keys = index ? await index.candidates(ranges!, bound) : given
    if (index && keys) probe('localIndexSearched')
    let pages: RowPages | undefined
    if (isView) pages = groupPages(table, store, bound)
    else if (keys !== undefined) pages = rowsByKey(table, keys, bound)
    else if (!this.#merging) pages = eventPages(table, bound)
    else if (bound !== undefined) pages = pastPages(table, bound)
    const own = writes.length === 0 ? [] : (given ?? (await writes.keys(store, statement)))
    if (own.length === 0) return pages ?? this.#decodedPages(table)
    return withOwnRows(pages ?? mergedPages(table, retained, this.rowGoal), writes, store, statement, new Set(own))
  }

  /** Decodes the plain rows of each page at once, which spares a copy and an object for each. */
  #decodedPages(table: OpenTable): ScanPages {
    const [json, columns] = [this.#json!, this.#columns]
    const values: Value[] = []
    const decoded: Value[] = []
    let end = 0
    const take = (found: FoundRow): ScanRow => {
      if (!(found.row instanceof StoredAnswer && json.decodePlain(found.row, columns, values))) return retained(found)
      const start = end
      decoded[end++] = found.key
      for (const number of columns) decoded[end++] = values[number - 1]
      return start
    }
    const pages = mergedPages(table, take, this.rowGoal)
    return () => {
      this.#decoded = decoded
      end = 0
      return pages()
    }
  }

  /** The outcome is dropped if the scan has been closed meanwhile. */
  #read<T>(x: Execution, work: Promise<T>, use: (result: T) => unknown): void {
    const settle = (apply: () => unknown): void => {
      if (this.#pending !== pending) return
      this.#pending = undefined
      apply()
    }
    const pending: Promise<void> = work.then(
      (result) => settle(() => use(result)),
      (value) => settle(() => (this.#error = { value })),
    )
    this.#pending = pending
    x.blocker = { ready: () => pending }
  }

  protected fill(x: Execution): Step {
    if (!this.#started) this.#start(x)
    for (;;) {
      if (this.#pending !== undefined) {
        const pending = this.#pending
        x.blocker = { ready: () => pending }
        return WAIT
      }
      if (this.#error !== undefined) throw this.#error.value
      if (this.#at < this.#page.length) return ROW
      if (this.#pages === undefined) return END
      this.#read(x, this.#pages(), (page) => {
        if (page === undefined) this.#pages = undefined
        this.#page = page ?? []
        this.#at = 0
      })
    }
  }

  #keyOf(row: ScanRow): string {
    return typeof row === 'number' ? this.#decoded[row] : row.key
  }

  /** Returns a row's values by attribute number − 1, valid until the next call. */
  #valuesOf(found: ScanRow): readonly Value[] {
    const [columns, values] = [this.#columns, this.#values]
    if (typeof found === 'number')
      for (let k = 0; k < columns.length; k++) values[columns[k] - 1] = this.#decoded[found + 1 + k]
    else if ('values' in found) return valuesAs(this.#json!, found)!
    else this.#json!.decode(found, columns, values)
    if (this.#keyColumn > 0) values[this.#keyColumn - 1] = this.#json!.keyValue(this.#keyOf(found))
    return values
  }

  protected takeRows(x: Execution, most: number, arena: Arena): Batch {
    const numbers = this.#columns
    const size = Math.min(most, this.#page.length - this.#at)
    const columns = numbers.map(() => newValues(size))
    let count = 0
    try {
      for (; count < size; count++, this.#at++) {
        const values = this.#valuesOf(this.#page[this.#at])
        for (let k = 0; k < numbers.length; k++) columns[k][count] = values[numbers[k] - 1] ?? null
      }
    } catch (error) {
      // A value that does not fit is an error only if the consumer gets as far.
      if (count === 0) throw error
    }
    const vectors = columns.map((values) => valueVector(count < size ? values.slice(0, count) : values))
    return new BareBatch(count, arena, x.r, this.produces(), vectors)
  }

  protected takeRow(x: Execution): void {
    const found = this.#page[this.#at++]
    const values = this.#valuesOf(found)
    for (const [column, register] of this.options.registers) {
      if (column > 0) x.r[register] = values[column - 1] ?? null
      else if (column === rowKeyColumn) x.r[register] = encoder.encode(this.#keyOf(found))
      else if (column === tableoidColumn) x.r[register] = this.options.table.oid
      else x.r[register] = null
    }
  }

  override close(): void {
    super.close()
    this.#pending = undefined
    this.#pages = undefined
    this.#page = []
    this.#decoded = []
  }

  describe(): NodeDescription {
    const { table, alias, filter, keys, index } = this.options
    const details: [string, string][] = []
    if (keys !== undefined) details.push(['Key', keys.text])
    if (index !== undefined) details.push(['Index', index.index.name], ['Index Cond', index.text])
    if (filter !== undefined) details.push(['Filter', filter.text])
    return {
      name: 'Local Scan',
      on: { kind: 'Relation', name: table.name, schema: table.schema },
      alias,
      details,
    }
  }
}
