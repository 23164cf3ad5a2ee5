/** Reads a table that was rebuilt after the snapshot: the replaced storage, then the transaction's own rows in the new one. */
import { DbError, END, probe, ROW, type Step } from '../../../base/index.ts'
import type { Catalog } from '../../catalog/catalog.ts'
import { readCatalog } from '../../catalog/catalog-history.ts'
import { decodeStoredChange, descriptorKey } from '../../catalog/catalog-store.ts'
import type { RelationDescriptor } from '../../catalog/descriptors.ts'
import type { Value } from '../../types/type.ts'
import { awaited, awaitedStep } from '../awaited.ts'
import { type Execution, type NodeDescription, Operator } from '../execution.ts'
import type { Writing } from '../modify/row-writer.ts'
import type { SeqScan } from './seq-scan.ts'

export function concurrentRebuild(name: string): DbError {
  return new DbError('serialization_failure', `could not serialize access due to concurrent rebuilding of "${name}"`, {
    hint: 'The transaction might succeed if retried.',
  })
}

export function notPopulated(name: string): DbError {
  return new DbError('object_not_in_prerequisite_state', `materialized view "${name}" has not been populated`, {
    hint: 'Read it at a new snapshot.',
  })
}

export interface ReplacedRows {
  readonly scan: SeqScan
  /** Give the registers of a replaced row the values of the present definition. */
  readonly conversions: readonly (readonly [register: number, convert: (value: Value) => Value])[]
}

export interface ReplacedScanOptions {
  /** The catalog that the session noted shortly before it took its snapshot. */
  readonly past: Catalog
  /** Plans the scan of the storage that the table has in a past catalog. */
  replacedAt(catalog: Catalog): ReplacedRows
  readonly present: SeqScan
  /** The plan locks or changes the rows, which replaced rows do not allow. */
  readonly locksRows: boolean
}

export class ReplacedScan extends Operator {
  readonly #options: ReplacedScanOptions
  #scan: SeqScan | undefined
  #rows: ReplacedRows | undefined
  #choosing: Writing<ReplacedRows> | undefined

  constructor(options: ReplacedScanOptions) {
    super()
    this.#options = options
  }

  produces(): readonly number[] {
    return this.#options.present.produces()
  }

  require(): void {}

  open(): void {
    this.close()
  }

  next(x: Execution): Step {
    const { present } = this.#options
    if (this.#rows === undefined) {
      const chosen = (this.#choosing ??= this.#choose(x)).next()
      if (!chosen.done) return chosen.value
      this.#rows = chosen.value
    }
    const { scan, conversions } = this.#rows
    if (this.#scan === undefined) this.#switchTo(x, scan)
    const step = this.#scan!.next(x)
    if (this.#scan === present) return step
    if (step === ROW) for (const [register, convert] of conversions) x.r[register] = convert(x.r[register])
    if (step !== END) return step
    this.#switchTo(x, present)
    return present.next(x)
  }

  /** Finds the storage that the table had at the snapshot. The plan serves only this snapshot. */
  *#choose(x: Execution): Writing<ReplacedRows> {
    const { past, replacedAt, present, locksRows } = this.#options
    const { oid, name, storage } = present.options.access.descriptor
    const key = descriptorKey(past.databaseOid, 'relation', oid, 0)
    const step = yield* awaitedStep(x, x.tx, () => x.tx.get(key))
    const { slab, valueStart, valueEnd } = x.tx.found
    const value = step === ROW ? slab.bytes.subarray(valueStart, valueEnd) : undefined
    const stored = decodeStoredChange(key, value).descriptor as RelationDescriptor | undefined
    if (stored?.storage === storage) return { scan: present, conversions: [] }
    if (stored === undefined || locksRows) throw concurrentRebuild(name)
    if (stored.unpopulated) throw notPopulated(name)
    const noted = past.relationOf(oid)
    if (stored.storage === noted.storage && stored.columns.length === noted.columns.length) return replacedAt(past)
    // DDL committed between the session's note and its snapshot.
    probe('snapshotCatalogRead')
    return replacedAt(yield* awaited(x, readCatalog(x.tx, past.databaseOid)))
  }

  #switchTo(x: Execution, scan: SeqScan): void {
    this.close()
    this.#scan = scan
    scan.open(x)
  }

  close(): void {
    this.#scan?.close()
    this.#scan = undefined
    this.#choosing = undefined
  }

  describe(): NodeDescription {
    return this.#options.present.describe()
  }
}
