/** Rows from elsewhere than tables: functions in FROM and system relations. */

import { hash } from 'node:crypto'
import { crc32 } from 'node:zlib'
import { DbError, END, getOrInsert, ROW, type Step, YIELD } from '../../../base/index.ts'
import { type ColumnBound, type Rows, systemRelation } from '../../catalog/system-schema.ts'
import { withQuoting } from '../../functions/string/quote.ts'
import { SqlArray } from '../../types/container/array.ts'
import { requireShape, type SqlRecord } from '../../types/container/record.ts'
import type { Type, Value } from '../../types/type.ts'
import { type Execution, type NodeDescription, Operator } from '../execution.ts'
import type { Condition } from '../operators/basic.ts'
import { SetCursor } from '../operators/set-cursor.ts'
import { xmaxColumn, xminColumn } from '../version-columns.ts'
import { keyColumn, presenceColumn } from './scan.ts'

export interface TableFunction {
  /** All rows of one call: values, or arrays of column values for composite results. */
  readonly iterate: (x: Execution) => Iterable<Value>
  readonly composite: boolean
  /** Of records whose columns the query defines. */
  readonly shape: readonly Type[] | undefined
  /** Register of each column, -1 when unused. */
  readonly registers: readonly number[]
  readonly uses: ReadonlySet<number>
}

export class FunctionScan extends Operator {
  readonly functions: readonly TableFunction[]
  readonly ordinality: number
  /** Of the function; of several the alias. */
  readonly name: string
  readonly alias: string
  readonly #cursor: SetCursor
  /** Types that records have had, and may have. */
  #checked: readonly Type[] | undefined

  constructor(functions: readonly TableFunction[], ordinality: number, name: string, alias: string) {
    super()
    this.functions = functions
    this.#cursor = new SetCursor(functions.map((f) => f.iterate))
    this.ordinality = ordinality
    this.name = name
    this.alias = alias
  }
  produces(): readonly number[] {
    return [...this.functions.flatMap((f) => f.registers), this.ordinality].filter((r) => r >= 0)
  }
  require(): void {}
  open(_x: Execution): void {
    this.#cursor.close()
  }
  next(x: Execution): Step {
    const cursor = this.#cursor
    if (cursor.position < 0) cursor.start(x)
    if (x.tick()) return YIELD
    if (!cursor.next()) return END
    for (let i = 0; i < this.functions.length; i++) {
      const f = this.functions[i]
      if (!f.composite) {
        if (f.registers[0] >= 0) x.r[f.registers[0]] = cursor.values[i]
        continue
      }
      const record = cursor.values[i] as SqlRecord | null
      if (f.shape !== undefined && record !== null && record.types !== this.#checked) {
        requireShape(record, f.shape, x.types)
        this.#checked = record.types
      }
      const { registers } = f
      for (let k = 0; k < registers.length; k++)
        if (registers[k] >= 0) x.r[registers[k]] = record === null ? null : (record.values[k] ?? null)
    }
    if (this.ordinality >= 0) x.r[this.ordinality] = cursor.position
    return ROW
  }
  /** The count of the remaining rows if they are in an array and need no check, and otherwise -1. */
  get #ready(): number {
    const { array, position } = this.#cursor
    return array === undefined || this.functions[0].shape !== undefined ? -1 : array.length - position
  }
  /** Makes the calls, and may be suspended. Returns how many rows remain for `copyAhead`, or -1 if `next` must return them. */
  start(x: Execution): number {
    if (this.#cursor.position < 0) this.#cursor.start(x)
    return this.#ready
  }
  /** Writes the next rows into columns from `at` on. The caller must then `skip` them. */
  copyAhead(registers: readonly number[], columns: readonly Value[][], at: number, count: number): void {
    const { array, position } = this.#cursor
    const { composite, registers: own } = this.functions[0]
    for (let k = 0; k < registers.length; k++) {
      const [column, field] = [columns[k], own.indexOf(registers[k])]
      // The other registers are the ordinality, and the row's presence.
      const isOrdinal = registers[k] === this.ordinality
      for (let i = 0; i < count; i++) {
        const row = array![position + i]
        column[at + i] = field < 0 ? !isOrdinal || position + i + 1 : ((composite ? row?.values[field] : row) ?? null)
      }
    }
  }
  override skip(rows: number): number {
    const skipped = Math.min(rows, Math.max(0, this.#ready))
    this.#cursor.position += skipped
    return skipped
  }
  close(): void {
    this.#cursor.close()
  }
  describe(): NodeDescription {
    return { name: 'Function Scan', on: { kind: 'Function', name: this.name }, alias: this.alias }
  }
}

/** A virtual relation; an equality condition on one column goes through an index made once per catalog version. */
export class SystemScan extends Operator {
  readonly relation: number
  readonly columns: readonly number[]
  readonly registers: readonly number[]
  readonly name: string
  readonly filter: Condition | undefined
  #rows: readonly (readonly Value[])[] | undefined
  #at = 0
  #held = false
  readonly lookup: { readonly column: number; readonly value: (x: Execution) => Value; readonly type: Type } | undefined
  readonly bounds: readonly (Omit<ColumnBound, 'value'> & {
    readonly value: (x: Execution) => Value
    /** Set for an equality on a key column. */
    readonly key?: { readonly number: number; readonly type: Type }
  })[]

  constructor(
    relation: number,
    name: string,
    byColumn: ReadonlyMap<number, number>,
    filter: Condition | undefined,
    lookup: SystemScan['lookup'],
    bounds: SystemScan['bounds'],
  ) {
    super()
    this.relation = relation
    this.name = name
    this.columns = [...byColumn.keys()]
    this.registers = [...byColumn.values()]
    this.filter = filter
    this.lookup = lookup
    this.bounds = bounds
  }
  produces(): readonly number[] {
    return this.registers
  }
  require(): void {}
  open(): void {
    this.#rows = undefined
    this.#at = 0
    this.#held = false
  }
  /** Not at the opening: the value that is looked up may have to be waited for. */
  #find(x: Execution): readonly (readonly Value[])[] {
    const { lookup } = this
    const bounds = this.bounds.map((bound) => ({ ...bound, value: bound.value(x) }))
    const value = lookup?.value(x)
    const parts = withQuoting(x.types, () => systemRows(x, this.relation, bounds)).map((rows) => {
      let fewest = lookup === undefined ? rows : indexed(rows, lookup.column, lookup.type, value)
      // The reader may return all rows, and a nested loop must not test them all each time.
      for (const { key, value: wanted } of bounds) {
        if (key === undefined || fewest.length <= 1) continue
        const find = (one: Value): Rows => indexed(rows, key.number, key.type, one)
        const found = wanted instanceof SqlArray ? [...new Set(wanted.items)].flatMap(find) : find(wanted)
        if (found.length < fewest.length) fewest = found
      }
      return fewest
    })
    return parts.length === 1 ? parts[0] : parts[0].concat(...parts.slice(1))
  }
  next(x: Execution): Step {
    this.#rows ??= this.#find(x)
    for (;;) {
      if (!this.#held) {
        if (this.#at >= this.#rows.length) return END
        if (x.tick()) return YIELD
        const row = this.#rows[this.#at++]
        for (let i = 0; i < this.columns.length; i++) {
          const c = this.columns[i]
          x.r[this.registers[i]] = c > 0 ? (row[c - 1] ?? null) : systemValue(this.relation, row, c)
        }
      }
      if (this.filter === undefined) return ROW
      this.#held = this.filter.suspends
      const pass = this.filter.eval(x)
      this.#held = false
      if (pass === true) return ROW
    }
  }
  close(): void {
    this.#rows = []
  }
  describe(): NodeDescription {
    return {
      name: 'Seq Scan',
      on: { kind: 'Relation', name: systemRelation(this.relation)?.descriptor.name ?? this.name },
      alias: this.name,
      details: this.filter === undefined ? [] : [['Filter', this.filter.text]],
    }
  }
}

function systemRows(x: Execution, oid: number, bounds: readonly ColumnBound[]): readonly Rows[] {
  const cached = x.session.systemRows.get(oid)
  if (cached !== undefined) return cached(bounds)
  const relation = systemRelation(oid)
  const sequence = relation === undefined ? x.session.catalog.relation(oid) : undefined
  if (sequence?.sequence !== undefined) {
    const { last, called } = x.session.sequences.reached(x, sequence)
    return [[[last, 0, called]]]
  }
  if (relation?.rows === undefined) throw new DbError('undefined_table', `relation with OID ${oid} does not exist`)
  const reader = relation.reader?.(x.session)
  if (reader === undefined) return [relation.rows(x.session, bounds)]
  x.session.systemRows.set(oid, reader)
  return reader(bounds)
}

const indexes = new WeakMap<readonly (readonly Value[])[], Map<number, Map<any, Value[][]>>>()

function indexed(
  rows: readonly (readonly Value[])[],
  column: number,
  type: Type,
  value: Value,
): readonly (readonly Value[])[] {
  if (value === null) return []
  const byColumn = getOrInsert(indexes, rows, () => new Map())
  let index = byColumn.get(column)
  if (index === undefined) {
    index = new Map()
    for (const row of rows) {
      const v = row[column - 1]
      if (v === null || v === undefined) continue
      const key = type.key(v)
      const list = index.get(key)
      if (list === undefined) index.set(key, [row as Value[]])
      else list.push(row as Value[])
    }
    byColumn.set(column, index)
  }
  return index.get(type.key(value)) ?? []
}

/** Catalog rows are computed, so their contents serve as their version and their key. */
function systemValue(relation: number, row: readonly Value[], column: number): Value {
  if (column === presenceColumn) return true
  if (column !== xminColumn && column !== keyColumn) return column === xmaxColumn ? 0 : relation
  const contents = JSON.stringify(row, (_, value) => (typeof value === 'bigint' ? String(value) : value))
  return column === xminColumn ? 4 + (crc32(contents) >>> 2) : hash('sha1', contents, 'buffer')
}
