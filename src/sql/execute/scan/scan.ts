/**
 * Access to tables: what all scans do, and scans of whole tables.
 *
 * A scan decodes the columns the plan reads into their registers, tests its own condition, and remembers the row's key
 * for those above that lock or change it.
 *
 * Not here: scans of key ranges (index-scan.ts).
 */

import { DbError, END, knobs, probe, ROW, type Step, WAIT, YIELD } from '../../../base/index.ts'
import { copyOf, OutOfLine } from '../../../encoding/index.ts'
import type { EngineCursor, EntryBatch, Slab, Span } from '../../../storage/index.ts'
import { batchCapacity, gathered } from '../../../transaction/index.ts'
import type { RelationDescriptor } from '../../catalog/descriptors.ts'
import type { BatchFilter } from '../batch/batch-filter.ts'
import { SliceCursor } from '../distributed/slice-cursor.ts'
import { type Eval, type Execution, type NodeDescription, Operator } from '../execution.ts'
import { foundHasLargeValues, LargeValueReader } from '../large-values.ts'
import { rowSpan, type TableAccess } from '../tables.ts'
import { xmaxColumn, xminColumn, xminOf } from '../version-columns.ts'
import { AssemblingCursor, anyOutOfLine } from './assembling-cursor.ts'
import { RowDecoder } from './decoder.ts'

export interface ScanOptions {
  readonly access: TableAccess
  /** Alias shown by EXPLAIN. */
  readonly alias: string
  /** Register of each column read, by attribute number; filled while planning, final before the first open. */
  readonly registers: Map<number, number>
  readonly filter: Eval | undefined
  readonly filterText: string | undefined
  readonly filterUses: ReadonlySet<number>
  /** What other nodes that hold the rows may do with them before they answer. */
  readonly remote: ScanPushdown | undefined
  /** The condition may suspend (it has a sub-plan). */
  readonly filterSuspends: boolean
  /** The condition may be tested twice for one row. */
  readonly filterIsStable?: boolean
  /** The columns that the plan only hands to the table's writer. `isUnread`: the writer does not read them either. */
  readonly carried?: { columns(): readonly number[]; readonly isUnread?: boolean }
  /** What can be tested a batch at a time; undefined: nothing, or not worth it. */
  readonly batch: BatchFilter | undefined
  /** In a plan fragment: the only parts of the table that a sequential scan reads. */
  readonly slices?: readonly Span[]
  /** The caller reads the snapshot's rows from a replaced storage. */
  readonly mayBeUnfilled?: boolean
}

/** Attribute numbers of the pseudo columns, as in plan/expressions/compile.ts. */
export const presenceColumn = -100
export const keyColumn = -101
const tableoidColumn = -6

export abstract class TableScan extends Operator {
  readonly options: ScanOptions
  decoder: RowDecoder | undefined
  readonly keyRegister: () => number
  /** For EXPLAIN: the columns that are read later (late-fetch.ts). The scan then needs a row's key only for that. */
  lateColumns: string | undefined
  #xmin = -1
  #xmax = -1
  #tableoid = -1
  #key = -1
  #ready = false
  /** Whether the plan asks for pseudo columns; known once prepared. */
  protected wantsPseudo = false
  /** After a suspended condition: the same row is tested again. */
  protected held = false
  /** Whether the plan reads a column that may be out of line, or may change the row. */
  protected needsLargeValues = false
  /** The registers that are read above. */
  protected needed: ReadonlySet<number> | undefined
  #fetchedColumns: readonly number[] | undefined
  /** The fetch of a found row's out-of-line values. */
  #assembling: Generator<Step, void, void> | undefined

  constructor(options: ScanOptions) {
    super()
    this.options = options

    this.keyRegister = () => this.#key
  }

  produces(): readonly number[] {
    return [...this.options.registers.values()]
  }

  require(needed: ReadonlySet<number>): void {
    this.needed = this.needed === undefined ? needed : new Set([...this.needed, ...needed])
  }

  protected prepare(): void {
    this.#assembling = undefined
    if (this.#ready) return
    this.#ready = true
    const { access, registers, carried } = this.options
    const unread = carried?.isUnread
      ? carried.columns().filter((n) => access.types[n - 1].storage === 'bytes')
      : undefined
    this.decoder = RowDecoder.into(
      access,
      unread ? new Map([...registers].filter(([n]) => !unread.includes(n))) : registers,
    )
    this.#xmin = this.options.registers.get(xminColumn) ?? -1
    this.#xmax = registers.get(xmaxColumn) ?? -1
    this.#tableoid = this.options.registers.get(tableoidColumn) ?? -1
    this.#key = this.options.registers.get(keyColumn) ?? -1
    this.wantsPseudo =
      this.#key >= 0 ||
      this.#xmin >= 0 ||
      this.#xmax >= 0 ||
      this.#tableoid >= 0 ||
      this.options.registers.has(presenceColumn)
    const { types } = access
    this.needsLargeValues = this.#key >= 0 || this.decoder.columns.some((n) => types[n - 1].storage === 'bytes')
  }

  /** Returns a decoder of only those columns whose registers are needed. */
  decoderOf(needed: ReadonlySet<number>): RowDecoder {
    const { access, registers } = this.options
    return RowDecoder.into(access, new Map([...registers].filter(([, register]) => needed.has(register))))
  }

  #largeValueReader(x: Execution): LargeValueReader {
    if (this.#fetchedColumns === undefined) {
      const carried = this.options.carried?.columns()
      this.#fetchedColumns = this.decoder!.columns.filter((n) => !carried?.includes(n))
    }
    return new LargeValueReader(x.tx, x, this.options.access, 'snapshot', this.#fetchedColumns, this.#key >= 0)
  }

  /** Replaces a cursor whose current batch has rows with out-of-line values. */
  protected assembling(x: Execution, cursor: Omit<EngineCursor, 'seek'>): EngineCursor {
    const { filter, filterUses, filterIsStable } = this.options
    const rejects = ({ bytes, view }: Slab, start: number): boolean => {
      this.decoder!.decode(x.r, bytes, view, start)
      if (this.decoder!.registers.some((r) => filterUses.has(r) && x.r[r] instanceof OutOfLine)) return false
      try {
        return filter!(x) !== true
      } catch (error) {
        // It is raised if the scan gets as far as this row.
        if (error instanceof DbError) return false
        throw error
      }
    }
    const canReject = filterIsStable && !this.wantsPseudo
    return new AssemblingCursor(cursor, this.#largeValueReader(x), x, canReject ? rejects : undefined)
  }

  /** Puts the row with this key into the registers: ROW, END if it does not exist, or WAIT. */
  protected fetchRow(x: Execution, key: Uint8Array, lockMode = -1, decoder = this.decoder!): Step {
    const { tx } = x
    if (this.#assembling === undefined) {
      const step = tx.get(key, lockMode)
      if (step === WAIT) x.blocker = tx.blocker
      if (step !== ROW) return step
      if (this.needsLargeValues && foundHasLargeValues(tx.found))
        this.#assembling = this.#largeValueReader(x).assembleFound(key)
    }
    if (this.#assembling !== undefined) {
      // An exception ends the generator.
      const steps = this.#assembling
      this.#assembling = undefined
      if (!steps.next().done) {
        this.#assembling = steps
        return WAIT
      }
    }
    const { found } = tx
    decoder.decode(x.r, found.slab.bytes, found.slab.view, found.valueStart)
    if (this.wantsPseudo) this.pseudo(x, () => key, found.timestamp, found.slab, found.valueStart, found.valueEnd)
    return ROW
  }

  /** Sets the pseudo columns that the plan asks for. @param key stays as it is: sorted and hashed rows keep theirs. */
  protected pseudo(
    x: Execution,
    key: () => Uint8Array,
    timestamp: number,
    slab: Slab,
    start: number,
    end: number,
  ): void {
    const presence = this.options.registers.get(presenceColumn)
    if (presence !== undefined) x.r[presence] = true
    if (this.#xmin >= 0) x.r[this.#xmin] = xminOf(x, this.options.access, key, timestamp, slab, start, end)
    if (this.#xmax >= 0) x.r[this.#xmax] = 0
    if (this.#tableoid >= 0) x.r[this.#tableoid] = this.options.access.descriptor.oid
    if (this.#key >= 0) x.r[this.#key] = key()
  }

  protected details(): [string, string][] {
    const { batch, filterText, remote } = this.options
    const out: [string, string][] = filterText === undefined ? [] : [['Filter', filterText]]
    if (this.lateColumns !== undefined) out.push(['Late Columns', this.lateColumns])
    if (batch?.runtimeFilters.length) out.push(['Runtime Filter', batch.runtimeFilters.join(' AND ')])
    if (remote !== undefined && remote.text !== '') out.push(['Remote Filter', remote.text])
    return out
  }

  protected get label(): Pick<NodeDescription, 'on' | 'alias'> {
    const { access, alias } = this.options
    return { on: relationOf(access.descriptor), alias }
  }
}

/** The table, for EXPLAIN. */
export function relationOf({ name, schema }: RelationDescriptor): NodeDescription['on'] {
  return { kind: 'Relation', name, schema }
}

/** What stands for rows of a group: texts of its keys, saved states. */
export type GatheredRow = readonly [keys: readonly (string | null)[], states: readonly unknown[]]

/** A scan whose rows come in batches, which may be tested or taken together. */
export abstract class BatchedScan extends TableScan {
  /** Set when the current row is none, but stands for rows that were gathered elsewhere. */
  gathered: GatheredRow | undefined
  /** Records the read of a live query. */
  onOpen: ((x: Execution) => void) | undefined
  /** The next of `count` rows of the batch. */
  protected at = 0
  protected count = 0
  /** Rows of the batch are tested together; `at` and `count` then run over those that passed. */
  selects = false
  /** Rows of the batch after `count`, for `refill`. */
  #rest = 0
  /** For rows that have passed the whole filter: it leaves out the columns that only the filter reads. */
  #passedDecoder: RowDecoder | undefined
  /** The filter's columns and the others. Null if rows are decoded in one go. */
  #halves: readonly [tested: RowDecoder, rest: RowDecoder] | null | undefined
  /** The row of the batch that has only the filter's columns in the registers, or -1. */
  #halfLoaded = -1

  /** Brings the next batch. See `EngineCursor.next` for `acceptsColumns`. */
  abstract fill(x: Execution, acceptsColumns?: boolean): Step
  /** What `fill` has brought. */
  batch!: EntryBatch
  /** Puts row `i` of the batch into the registers. */
  abstract load(x: Execution, i: number, decoder?: RowDecoder): void

  /** The entries to ask for first, by the row goal. A LIMIT sets that only after `open`. */
  protected get firstBatch(): number {
    return Math.min(batchCapacity, Math.max(16, this.rowGoal))
  }

  /** To be called by `open`. */
  protected startBatches(x: Execution): void {
    const { batch } = this.options
    this.onOpen?.(x)
    this.at = 0
    this.count = 0
    this.#rest = 0
    this.selects = batch !== undefined && batch.tests.length > 0 && batch.open(x)
    this.held = false
    this.#halfLoaded = -1
  }

  /** Splitting pays if a rejected row would allocate a value or a copy of its key. */
  #splitDecoder(): readonly [RowDecoder, RowDecoder] | null {
    const { access, filter, filterUses, registers, remote } = this.options
    if (!knobs.lateColumns || filter === undefined || remote?.gathers) return null
    if ([...registers].some(([column, register]) => column <= 0 && filterUses.has(register))) return null
    const decoded = this.decoder!.registers
    const rest = this.decoderOf(new Set(decoded.filter((register) => !filterUses.has(register))))
    if (this.keyRegister() < 0 && !rest.columns.some((n) => access.types[n - 1].storage === 'bytes')) return null
    probe('testedColumnsFirst')
    return [this.decoderOf(new Set(decoded.filter((register) => filterUses.has(register)))), rest]
  }

  /** As `load`, but only the filter's columns may be set until `passed` is called. */
  protected loadToTest(x: Execution, i: number): void {
    if (this.#halves === undefined) this.#halves = this.#splitDecoder()
    const halves = this.#halves
    if (halves === null) return this.load(x, i)
    const { batch } = this
    const slab = batch.slabs[batch.slab[i]]
    halves[0].decode(x.r, slab.bytes, slab.view, batch.valueStart[i])
    this.#halfLoaded = i
  }

  /** Completes the row that has passed the filter. Returns ROW. */
  protected passed(x: Execution): Step {
    if (this.#halfLoaded >= 0) this.load(x, this.#halfLoaded, this.#halves![1])
    this.#halfLoaded = -1
    return ROW
  }

  /** Rows for `next`: as many of the batch as may pass between two looks at the clock, or of the next one. */
  protected refill(x: Execution): Step {
    if (this.#rest === 0) {
      const step = this.fill(x)
      if (step !== ROW) return step
      this.#rest = this.count
      this.count = 0
    } else if (x.spent) return YIELD
    const more = Math.min(this.#rest, x.pace)
    this.#rest -= more
    this.count += more
    return ROW
  }

  /** Returns the batch's row that `next` would return after `ahead` others, or -1 if that takes a test or another batch. */
  passedRow(ahead: number): number {
    const at = this.at + ahead
    if (at >= this.count) return -1
    const { filter, batch, remote } = this.options
    if (!this.selects) return filter === undefined ? at : -1
    return batch!.whole && !remote?.gathers ? Math.max(-1, batch!.rows[at]) : -1
  }

  /** Rows that need no further test are counted, and neither fetched nor decoded. */
  override skip(rows: number): number {
    let skipped = 0
    if (this.selects) while (skipped < rows && this.passedRow(skipped) >= 0) skipped++
    else if (this.options.filter === undefined) skipped = Math.min(rows, this.count - this.at)
    this.at += skipped
    return skipped
  }

  /** Whoever has read batches so far leaves the rest of the current one, from row `i` on, to `next`. */
  resume(i: number): void {
    this.selects = false
    this.at = i
  }

  /** As `next`, by way of the batch's tests. */
  protected nextSelected(x: Execution): Step {
    const { batch, filter, filterSuspends } = this.options
    const { whole } = batch!
    for (;;) {
      if (!this.held) {
        while (this.at >= this.count) {
          const step = this.#select(x, batch!)
          if (step !== ROW) return step
        }
        const row = batch!.rows[this.at]
        this.#halfLoaded = -1
        if (whole && row >= 0) this.load(x, row, (this.#passedDecoder ??= this.#decoderOfPassed()))
        else this.loadToTest(x, row < 0 ? ~row : row)
        this.at++
        if (this.gathered !== undefined || (whole && row >= 0)) return ROW
      }
      this.held = filterSuspends
      const pass = filter === undefined || filter(x)
      this.held = false
      if (pass === true) return this.passed(x)
    }
  }

  #decoderOfPassed(): RowDecoder {
    const { needed, options } = this
    if (needed === undefined || this.wantsPseudo) return this.decoder!
    return this.decoderOf(new Set(this.decoder!.registers.filter((r) => needed.has(r) || !options.filterUses.has(r))))
  }

  #select(x: Execution, filter: BatchFilter): Step {
    const step = this.fill(x)
    if (step === ROW) this.count = filter.select(this.batch, x.types)
    return step
  }

  /** "Batch Index Scan" of "Index Scan". */
  protected scanName(plain: string): string {
    return this.options.batch?.tests.length || this.batches !== undefined ? `Batch ${plain}` : plain
  }
}

export class SeqScan extends BatchedScan {
  #cursor: EngineCursor | undefined
  #ended = false
  #pseudo = false
  #gathers = false
  #isFirst = true

  open(x: Execution): void {
    this.prepare()
    this.#pseudo = this.wantsPseudo
    const { access, remote } = this.options
    if (!this.options.mayBeUnfilled) x.session.requireFilled(access.descriptor)
    this.#gathers = remote?.gathers === true
    this.gathered = undefined
    const program = remote === undefined || remote.empty ? undefined : () => remote.program(x)
    const table = rowSpan(access.descriptor)
    const open = (span: Span): EngineCursor => x.tx.cursor(span, { program })
    this.#cursor = this.options.slices === undefined ? open(table) : new SliceCursor(table, this.options.slices, open)
    this.#isFirst = true
    this.#ended = false
    this.startBatches(x)
  }

  next(x: Execution): Step {
    if (this.selects) return this.nextSelected(x)
    const filter = this.options.filter
    const suspends = this.options.filterSuspends
    for (;;) {
      if (!this.held) {
        if (this.at >= this.count) {
          const step = this.refill(x)
          if (step !== ROW) return step
        }
        this.loadToTest(x, this.at++)
      }
      if (filter === undefined || this.gathered !== undefined) return ROW
      this.held = suspends
      const pass = filter(x)
      this.held = false
      if (pass === true) return this.passed(x)
    }
  }

  load(x: Execution, i: number, decoder = this.decoder!): void {
    const { batch } = this
    const slab = batch.slabs[batch.slab[i]]
    if (this.#gathers) {
      const value = () => Buffer.from(slab.bytes.subarray(batch.valueStart[i], batch.valueEnd[i])).toString()
      this.gathered = batch.timestamps[i] === gathered ? JSON.parse(value()) : undefined
      if (this.gathered !== undefined) return
    }
    decoder.decode(x.r, slab.bytes, slab.view, batch.valueStart[i])
    if (this.#pseudo)
      this.pseudo(
        x,
        () => copyOf(slab.bytes, batch.keyStart[i], batch.keyEnd[i]),
        batch.timestamps[i],
        slab,
        batch.valueStart[i],
        batch.valueEnd[i],
      )
  }

  fill(x: Execution, acceptsColumns = false): Step {
    if (this.#ended) return END
    if (x.spent) return YIELD
    const cursor = this.#cursor!
    const step = cursor.next(this.#isFirst ? this.firstBatch : batchCapacity, acceptsColumns)
    if (step === WAIT) {
      x.blocker = cursor
      return WAIT
    }
    if (step === ROW && this.needsLargeValues && !(cursor instanceof AssemblingCursor) && anyOutOfLine(cursor.batch)) {
      this.#cursor = this.assembling(x, cursor)
      return this.fill(x)
    }
    this.#isFirst = false
    this.batch = cursor.batch
    this.at = 0
    this.count = step === ROW ? this.batch.count : 0
    this.#ended = step === END
    return step
  }

  close(): void {
    this.#cursor?.close()
    this.#cursor = undefined
  }

  describe(): NodeDescription {
    return { name: this.scanName('Seq Scan'), ...this.label, details: this.details() }
  }
}

/** The filters and aggregates that a scan sends to the leaseholder. */
export interface ScanPushdown {
  /** For EXPLAIN. */
  readonly text: string
  readonly empty: boolean
  readonly gathers: boolean
  program(x: Execution): Uint8Array | undefined
}
