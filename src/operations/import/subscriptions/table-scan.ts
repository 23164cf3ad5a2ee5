/** Reads a published table in an order that a later snapshot can continue: by its key, or else by physical position. */
import { DbError } from '../../../base/index.ts'
import { ByteWriter } from '../../../encoding/index.ts'
import { copyOptions, TextReader } from '../../../sql/copy/format.ts'
import { quoteLiteral } from '../../../sql/functions/string/quote.ts'
import type { PublisherConnection } from '../../../sql/ports/publisher.ts'
import { type PublishedTable, qualified, quoted } from './publisher-queries.ts'
import type { Tuple } from './replication-stream.ts'

interface OrderColumn {
  readonly name: string
  readonly type: string
  /** The schema of its comparison operators. */
  readonly schema: string
}

const position: OrderColumn = { name: 'ctid', type: 'tid', schema: 'pg_catalog' }
const tab = 9

const compared = ({ name, schema }: OrderColumn, operator: string, value: string): string =>
  `${quoted(name)} operator(${quoted(schema)}.${operator}) ${value}`

export class TableScan {
  readonly table: PublishedTable
  /** The columns that identify a row in a change: the key, or else all. */
  readonly identity: readonly string[]
  /** A scan can continue another of the same shape. Undefined if the rows have no lasting order. */
  readonly shape: string | undefined
  readonly hasKey: boolean
  /** Rows read since `start`. */
  rows = 0
  readonly #publisher: PublisherConnection
  readonly #types: ReadonlyMap<string, string>
  readonly #order: readonly OrderColumn[]
  readonly #out = new ByteWriter(1 << 16)
  #lastLine: Uint8Array = new Uint8Array(0)

  private constructor(
    publisher: PublisherConnection,
    table: PublishedTable,
    types: ReadonlyMap<string, string>,
    order: readonly OrderColumn[],
    file: string | null,
  ) {
    this.#publisher = publisher
    this.table = table
    this.#types = types
    this.#order = order
    this.hasKey = order.length > 0 && order[0] !== position
    this.identity = this.hasKey ? order.map(({ name }) => name) : table.columns
    this.shape = order.length === 0 ? undefined : JSON.stringify([table, file, order])
  }

  /** The connection must be in a snapshot. The table stays locked until `close`. */
  static async open(publisher: PublisherConnection, table: PublishedTable): Promise<TableScan> {
    const { oid, from } = table
    await publisher.query(`savepoint scan; select from ${from} limit 0; set local max_parallel_workers_per_gather = 0`)
    const [[file, isHeap]] = await publisher.query(`select relfilenode,
      relkind = 'r' and to_regclass('pg_catalog.lattice_jobs') is null from pg_class where oid = ${oid}`)
    if (isHeap === 't') {
      // A table that was rewritten after the snapshot looks empty.
      const [[present]] = await publisher.query(
        `select pg_relation_filenode(${quoteLiteral(from.slice('only '.length))})`,
      )
      if (present !== file)
        throw new DbError('serialization_failure', `table ${qualified(table)} was rewritten before its copy`)
    }
    const types = new Map(
      (await publisher.query(`select attname, format_type(atttypid, atttypmod) from pg_attribute
        where attrelid = ${oid} and attnum > 0 and not attisdropped`)) as [string, string][],
    )
    const key = (await publisher.query(`select a.attname, n.nspname
      from pg_class c join pg_index i on i.indrelid = c.oid, generate_series(0, i.indnkeyatts - 1) k, pg_attribute a, pg_opclass o, pg_namespace n
      where c.oid = ${oid} and case c.relreplident when 'i' then i.indisreplident else i.indisprimary end and not i.indisexclusion
        and a.attrelid = c.oid and a.attnum = i.indkey[k] and o.oid = i.indclass[k] and n.oid = o.opcnamespace order by k`)) as string[][]
    let order = key.map(([name, schema]) => ({ name, schema, type: types.get(name)! }))
    // A sort would fill the publisher's disk.
    if (key.length > 0 && key.every(([name]) => table.columns.includes(name)))
      await publisher.query('set local enable_sort = off')
    else if (isHeap === 't' && table.columns.length > 0) {
      order = [position]
      await publisher.query(
        'set local synchronize_seqscans = off; set local enable_indexscan = off; set local enable_bitmapscan = off; set local enable_seqscan = on',
      )
    } else order = []
    return new TableScan(publisher, table, types, order, file)
  }

  async close(): Promise<void> {
    await this.#publisher.query('rollback to scan; release scan')
  }

  /** Starts on the rows after a cursor, or on all rows. */
  start(cursor?: readonly string[]): Promise<void> {
    const order = this.hasKey ? ` order by ${this.identity.map(quoted)}` : ''
    return this.#start(`${cursor === undefined ? 'true' : this.#after(cursor)}${order}`)
  }

  /** Starts on the rows up to a cursor that have one of these identities. */
  startMatching(identities: readonly Tuple[], cursor: readonly string[]): Promise<void> {
    const list = `jsonb_array_elements(${quoteLiteral(JSON.stringify(identities))}) k (v)`
    const values = this.identity.map((name, i) => `(k.v ->> ${i})::${this.#types.get(name)}`)
    const matches = this.hasKey
      ? `exists (select from ${list} where ${this.#order.map((c, i) => `t.${compared(c, '=', values[i])}`).join(' and ')})`
      : `row(${this.identity.map(quoted)})::text in (select row(${values})::text from ${list})`
    return this.#start(`${matches} and not (${this.#after(cursor)})`)
  }

  /** Returns whole rows in COPY's text format, or undefined after the last. */
  async read(): Promise<Uint8Array | undefined> {
    const out = this.#out
    const hasPosition = this.#order[0] === position
    let last: Buffer | undefined
    let [lastStart, lastEnd] = [0, 0]
    out.reset()
    await this.#publisher.readCopy((buffer, start, end) => {
      out.reserve(end - start)
      out.length += buffer.copy(out.buffer, out.length, hasPosition ? buffer.indexOf(tab, start) + 1 : start, end)
      last = buffer
      lastStart = start
      lastEnd = end
      this.rows++
    })
    if (last === undefined) return undefined
    this.#lastLine = Buffer.from(last.subarray(lastStart, lastEnd))
    return out.copy()
  }

  /** The place of the last row read. */
  get cursor(): string[] {
    const reader = new TextReader(copyOptions([], 'from', ''))
    reader.push(this.#lastLine)
    reader.end()
    const cells = reader.next()!
    return this.#order.map(({ name }) => cells[this.hasKey ? this.table.columns.indexOf(name) : 0]!)
  }

  #start(condition: string): Promise<void> {
    const { columns, from, filter } = this.table
    const list = [...(this.#order[0] === position ? [position.name] : []), ...columns].map(quoted)
    this.rows = 0
    return this.#publisher.startCopy(
      `copy (select ${list} from ${from} t where (${filter}) and ${condition}) to stdout`,
    )
  }

  /** A row comparison would look for its operators in the search path. */
  #after(cursor: readonly string[], i = 0): string {
    const column = this.#order[i]
    const is = (operator: string): string => compared(column, operator, `${quoteLiteral(cursor[i])}::${column.type}`)
    return i === cursor.length - 1 ? is('>') : `${is('>=')} and (${is('>')} or ${this.#after(cursor, i + 1)})`
  }
}
