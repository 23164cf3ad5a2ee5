/**
 * The rows that have given values in the columns of a foreign key, in their newest versions: by an index that begins with
 * the columns, else by reading the table.
 *
 * Not here: what becomes of them (foreign-keys.ts).
 */

import { END, ROW, WAIT, YIELD } from '../../../base/index.ts'
import { ByteWriter, copyOf, OutOfLine } from '../../../encoding/index.ts'
import { UsageCounters } from '../../../monitoring/usage-counters.ts'
import { type EngineCursor, type EntryBatch, prefixEnd } from '../../../storage/index.ts'
import type { ScanOptions } from '../../../transaction/index.ts'
import { operatorByOid } from '../../functions/registry.ts'
import type { Expr, Func } from '../../query.ts'
import { int2Oid, int4Oid, int8Oid, textOid, uuidOid, varcharOid } from '../../types/oids.ts'
import type { Value } from '../../types/type.ts'
import type { Execution } from '../execution.ts'
import { suffixStart } from '../included-columns.ts'
import { foundHasLargeValues, LargeValueReader } from '../large-values.ts'
import { retry } from '../modify/row-locks.ts'
import type { Writing } from '../modify/row-writer.ts'
import { settled } from '../settled.ts'
import { type IndexAccess, rowSpan, type TableAccess } from '../tables.ts'

/** Where keys are put together, each within one step. */
const out = new ByteWriter(64)

export class ChildScan {
  readonly #x: Execution
  readonly #table: TableAccess
  readonly #columns: readonly number[]
  readonly #key: readonly Value[]
  readonly #index: IndexAccess | undefined
  readonly #cursor: EngineCursor
  #at = 0
  #count = 0
  #ended = false

  constructor(
    x: Execution,
    table: TableAccess,
    columns: readonly number[],
    key: readonly Value[],
    options: ScanOptions = { latest: true },
  ) {
    this.#x = x
    this.#table = table
    this.#columns = columns
    this.#key = key
    const index = childIndex(table, columns, (comparison) => compares(x, table, comparison, columns, key))
    this.#index = index?.info.predicate !== undefined && key.includes(null) ? undefined : index
    x.session.service(UsageCounters).scansOf((this.#index ?? table).descriptor.oid).count++
    this.#cursor = x.tx.cursor(this.#span(), options)
  }

  #span(): { start: Uint8Array; end: Uint8Array | undefined } {
    const index = this.#index
    if (index === undefined) return rowSpan(this.#table.descriptor)
    index.codec.start(out)
    for (let i = 0; i < this.#columns.length; i++)
      index.codec.write(i, this.#key[this.#columns.indexOf(index.info.columns[i].column)], out)
    const start = out.copy()
    return { start, end: prefixEnd(start) }
  }

  /** Returns the keys of the next candidates, up to `count`. Only `stillHas` shows that a row has the values now. */
  *take(count: number): Writing<Uint8Array[]> {
    const x = this.#x
    const keys: Uint8Array[] = []
    while (keys.length < count && !this.#ended) {
      if (this.#at < this.#count) {
        const key = this.#candidate(this.#cursor.batch, this.#at++)
        if (key !== undefined) keys.push(key)
        continue
      }
      if (x.spent) yield YIELD
      const step = this.#cursor.next()
      this.#at = 0
      this.#count = step === ROW ? this.#cursor.batch.count : 0
      this.#ended = step === END
      if (step !== WAIT) continue
      x.blocker = this.#cursor
      yield WAIT
    }
    return keys
  }

  #candidate(batch: EntryBatch, i: number): Uint8Array | undefined {
    const { bytes, view } = batch.slabs[batch.slab[i]]
    if (this.#index === undefined || this.#index === this.#table.primary)
      return this.#matches(bytes, view, batch.valueStart[i])
        ? copyOf(bytes, batch.keyStart[i], batch.keyEnd[i])
        : undefined
    out.reset()
    out.u32(this.#table.descriptor.storage)
    out.range(bytes, suffixStart(bytes, batch.valueStart[i]), batch.valueEnd[i])
    return out.copy()
  }

  /** Whether the newest version of a row has the values. It is then the transaction's `found`. */
  stillHas(key: Uint8Array): Writing<boolean> {
    const { tx } = this.#x
    const firstKey = this.#table.tableLayout?.firstKey
    const step = firstKey !== undefined && Buffer.compare(key, firstKey) < 0 ? END : tx.getLatest(key)
    if (step === WAIT) return retry(() => this.stillHas(key), this.#x)
    if (step === ROW && foundHasLargeValues(tx.found)) return this.#assembledMatches(key)
    return settled(step === ROW && this.#foundMatches())
  }

  *#assembledMatches(key: Uint8Array): Writing<boolean> {
    yield* new LargeValueReader(this.#x.tx, this.#x, this.#table, 'latest', this.#columns).assembleFound(key)
    return this.#foundMatches()
  }

  #foundMatches(): boolean {
    const { slab, valueStart } = this.#x.tx.found
    return this.#matches(slab.bytes, slab.view, valueStart)
  }

  #matches(bytes: Uint8Array, view: DataView, start: number): boolean {
    return this.#columns.every((c, i) => {
      const v = this.#table.read(c, bytes, view, start)
      if (v instanceof OutOfLine) return true
      const type = this.#table.types[c - 1]
      const wanted = this.#key[i]
      return v === null || wanted === null ? v === wanted : type.key(v) === type.key(wanted)
    })
  }

  close(): void {
    this.#cursor.close()
  }
}

/** Returns the value that a comparison has for the rows that are looked for, if that is known. */
type Decider = (comparison: Func) => boolean | undefined

/** Returns an index whose keys begin with the columns, in any order. `relyOn` has refused an outdated one that is not mixed. */
export function childIndex(table: TableAccess, columns: readonly number[], decide?: Decider): IndexAccess | undefined {
  return [table.primary, ...table.indexes].find(
    (i) => i !== undefined && !i.info.build && i.info.builtWith !== 'mixed' && covers(i, columns, decide),
  )
}

/** Whether every search for a key's children reads the whole table. A partial index may serve some keys. */
export function lacksChildIndex(table: TableAccess, columns: readonly number[]): boolean {
  return ![table.primary, ...table.indexes].some((index) => index !== undefined && beginsWith(index, columns))
}

function beginsWith({ info }: IndexAccess, columns: readonly number[]): boolean {
  const first = info.columns.slice(0, columns.length)
  return first.length === columns.length && first.every((c) => columns.includes(c.column))
}

function covers(index: IndexAccess, columns: readonly number[], decide?: Decider): boolean {
  const { predicate } = index.info
  return (predicate === undefined || isImplied(predicate, columns, decide)) && beginsWith(index, columns)
}

/** Whether a predicate holds for every row that has no NULL in the columns. */
function isImplied(predicate: Expr, columns: readonly number[], decide?: Decider, negated = false): boolean {
  if (predicate.kind === 'not') return isImplied(predicate.arg, columns, decide, !negated)
  if (predicate.kind === 'and' || predicate.kind === 'or')
    return predicate.args[(predicate.kind === 'and') === negated ? 'some' : 'every']((e) =>
      isImplied(e, columns, decide, negated),
    )
  if (predicate.kind === 'func') return decide?.(predicate) === !negated
  if (predicate.kind !== 'isnull' || predicate.row || predicate.negated === negated) return false
  return predicate.arg.kind === 'var' && columns.includes(predicate.arg.column)
}

/** Types whose equal values cannot be told apart, and whose constants mean the same in every session. */
const plainTypes = new Set([int2Oid, int4Oid, int8Oid, uuidOid, textOid, varcharOid])

/** Decides `column operator constant` for a key, as in an index that leaves out a placeholder: `parent <> 0`. */
function compares(
  x: Execution,
  table: TableAccess,
  { operator = 0, args: [left, right] }: Func,
  columns: readonly number[],
  key: readonly Value[],
): boolean | undefined {
  const column = left?.kind === 'relabel' && left.coerce === undefined ? left.arg : left
  if (column?.kind !== 'var' || right?.kind !== 'const' || right.text === undefined) return undefined
  const [type, value] = [table.types[column.column - 1], key[columns.indexOf(column.column)] ?? null]
  const name = operatorByOid(operator)?.name ?? ''
  if (value === null || ![type.oid, left.type, right.type].every((oid) => plainTypes.has(oid))) return undefined
  if (type.fold !== undefined || !(type.category === 'S' ? /^(=|<>)$/ : /^(=|<>|[<>]=?)$/).test(name)) return undefined
  const order = type.compare(value, x.types.types.type(right.type).parse(right.text, -1, x.types))
  return name.includes(order < 0 ? '<' : order > 0 ? '>' : '=')
}
