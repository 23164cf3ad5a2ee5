/**
 * What all scans of tables do.
 *
 * A scan decodes the columns the plan reads into their registers, tests its own condition, and remembers the row's key
 * for those above that lock or change it.
 *
 * Not here: scans of whole tables (seq-scan.ts) and of key ranges (index-scan.ts).
 */

import { DbError, ROW, type Step, WAIT } from '../../../base/index.ts'
import { OutOfLine } from '../../../encoding/index.ts'
import type { ColumnsRead, EngineCursor, Slab, Span } from '../../../storage/index.ts'
import type { RelationDescriptor } from '../../catalog/descriptors.ts'
import { type Eval, type Execution, type NodeDescription, Operator } from '../execution.ts'
import { foundHasLargeValues, LargeValueReader } from '../large-values.ts'
import type { TableAccess } from '../tables.ts'
import { xmaxColumn, xminColumn, xminOf } from '../version-columns.ts'
import { workOf } from '../work.ts'
import { AssemblingCursor } from './assembling-cursor.ts'
import { RowDecoder } from './decoder.ts'
import type { ScanFilter } from './scan-filter.ts'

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
  /** Set if the scan is long enough to read vectors. */
  batch: ScanFilter | undefined
  /** Makes `batch` for a short scan that runs for many outer rows. */
  readonly vectorize?: (() => ScanFilter) | undefined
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
  /** Set by an UPDATE that reads the scan directly: the columns that it takes as `ValueSlice`s. */
  copiedColumns: ReadonlySet<number> | undefined
  #xmin = -1
  #xmax = -1
  #tableoid = -1
  #key = -1
  #ready = false
  /** Whether the plan asks for pseudo columns; known once prepared. */
  protected wantsPseudo = false
  /** Whether it asks for the key or the version of a row. */
  protected hasRowColumns = false
  /** Whether it needs the rows of column blocks as tuples, whose stamps have their versions. */
  protected readsTuples = false
  /** Set once prepared, unless an operator above may read more of the stored rows. */
  columnsRead: ColumnsRead | undefined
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
      this.copiedColumns,
    )
    this.#xmin = this.options.registers.get(xminColumn) ?? -1
    this.#xmax = registers.get(xmaxColumn) ?? -1
    this.#tableoid = this.options.registers.get(tableoidColumn) ?? -1
    this.#key = this.options.registers.get(keyColumn) ?? -1
    this.readsTuples = this.#xmin >= 0
    this.hasRowColumns = this.#key >= 0 || this.readsTuples
    this.wantsPseudo = this.hasRowColumns || this.#xmax >= 0 || this.#tableoid >= 0 || registers.has(presenceColumn)
    const { types, positionsOf } = access
    const { columns } = this.decoder
    if (!this.hasRowColumns || (this.lateColumns !== undefined && !this.readsTuples))
      this.columnsRead = positionsOf.map((positions) => columns.map((n) => positions[n - 1]).filter((at) => at >= 0))
    this.needsLargeValues = this.#key >= 0 || this.decoder.columns.some((n) => types[n - 1].storage === 'bytes')
  }

  /** Returns a decoder of only those columns whose registers are needed. */
  decoderOf(needed: ReadonlySet<number>): RowDecoder {
    const { access, registers } = this.options
    return RowDecoder.into(
      access,
      new Map([...registers].filter(([, register]) => needed.has(register))),
      this.copiedColumns,
    )
  }

  #largeValueReader(x: Execution): LargeValueReader {
    if (this.#fetchedColumns === undefined) {
      const carried = this.options.carried?.columns()
      this.#fetchedColumns = this.decoder!.columns.filter((n) => !carried?.includes(n))
    }
    return new LargeValueReader(x.tx, x, this.options.access, 'snapshot', this.#fetchedColumns, this.#key >= 0)
  }

  /** Replaces a cursor whose current batch has rows with out-of-line values. `mayTest`: the filter's outer registers are set. */
  protected assembling(x: Execution, cursor: Omit<EngineCursor, 'seek'>, mayTest = true): EngineCursor {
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
    const canReject = mayTest && filterIsStable && !this.wantsPseudo
    return new AssemblingCursor(cursor, this.#largeValueReader(x), x, canReject ? rejects : undefined)
  }

  /** Puts the row with this key into the registers: ROW, END if it does not exist, or WAIT. */
  protected fetchRow(x: Execution, key: Uint8Array, lockMode = -1, decoder = this.decoder!): Step {
    const { tx } = x
    if (this.#assembling === undefined) {
      const step = this.#get(x, key, lockMode)
      if (step === WAIT) x.blocker = tx.blocker
      if (step !== ROW) return step
      x.session.work += workOf.lookup
      if (this.needsLargeValues && tx.found.slab.columns === undefined && foundHasLargeValues(tx.found))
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
    decoder.read(x.r, found.slab, found.valueStart)
    if (this.wantsPseudo) this.pseudo(x, () => key, found.timestamp, found.slab, found.valueStart, found.valueEnd)
    return ROW
  }

  #get({ tx }: Execution, key: Uint8Array, lockMode: number): Step {
    tx.found.acceptsColumns = !this.readsTuples && lockMode < 0
    try {
      return tx.get(key, lockMode)
    } finally {
      tx.found.acceptsColumns = false
    }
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
    this.tableColumns(x)
    if (this.#xmin >= 0) x.r[this.#xmin] = xminOf(x, this.options.access, key, timestamp, slab, start, end)
    if (this.#key >= 0) x.r[this.#key] = key()
  }

  /** Sets the pseudo columns that are the same for all rows. */
  protected tableColumns(x: Execution): void {
    const presence = this.options.registers.get(presenceColumn)
    if (presence !== undefined) x.r[presence] = true
    if (this.#xmax >= 0) x.r[this.#xmax] = 0
    if (this.#tableoid >= 0) x.r[this.#tableoid] = this.options.access.descriptor.oid
  }

  protected details(): [string, string][] {
    const { batch, filterText, remote } = this.options
    const out: [string, string][] = filterText === undefined ? [] : [['Filter', filterText]]
    if (this.lateColumns !== undefined) out.push(['Late Columns', this.lateColumns])
    if (batch?.runtimeFilters.length)
      out.push(['Runtime Filter', batch.runtimeFilters.map((f) => f.text).join(' AND ')])
    if (remote !== undefined && remote.text !== '') out.push(['Remote Filter', remote.text])
    return out
  }

  protected get label(): Pick<NodeDescription, 'on' | 'alias' | 'isVectorized'> {
    const { access, alias, batch } = this.options
    return { on: relationOf(access.descriptor), alias, isVectorized: batch !== undefined }
  }
}

/** The table, for EXPLAIN. */
export function relationOf({ name, schema }: RelationDescriptor): NodeDescription['on'] {
  return { kind: 'Relation', name, schema }
}

/** The filters and aggregates that a scan sends to the leaseholder. */
export interface ScanPushdown {
  /** For EXPLAIN. */
  readonly text: string
  readonly empty: boolean
  readonly gathers: boolean
  program(x: Execution): Uint8Array | undefined
}
