/** Reads a table that was rebuilt after the snapshot: the replaced storage, then the transaction's own rows in the new one. */
import { DbError, END, ROW, type Step, WAIT } from '../../../base/index.ts'
import { decodeStoredChange } from '../../catalog/catalog-store.ts'
import type { RelationDescriptor } from '../../catalog/descriptors.ts'
import type { Value } from '../../types/type.ts'
import { type Execution, type NodeDescription, Operator } from '../execution.ts'
import type { SeqScan } from './scan.ts'

export function concurrentRebuild(name: string): DbError {
  return new DbError('serialization_failure', `could not serialize access due to concurrent rebuilding of "${name}"`, {
    hint: 'The transaction might succeed if retried.',
  })
}

export interface ReplacedScanOptions {
  /** Returns the scan of the storage that the table had at the snapshot, if its layout is known. */
  replaced(stored: RelationDescriptor): SeqScan | undefined
  readonly present: SeqScan
  readonly descriptorKey: Uint8Array
  /** Give the registers of a replaced row the values of the present definition. */
  readonly conversions: readonly (readonly [register: number, convert: (value: Value) => Value])[]
  /** The plan locks or changes the rows, which replaced rows do not allow. */
  readonly locksRows: boolean
}

export class ReplacedScan extends Operator {
  readonly #options: ReplacedScanOptions
  #scan: SeqScan | undefined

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
    const { present, conversions } = this.#options
    if (this.#scan === undefined && this.#start(x) === WAIT) return WAIT
    const step = this.#scan!.next(x)
    if (this.#scan === present) return step
    if (step === ROW) for (const [register, convert] of conversions) x.r[register] = convert(x.r[register])
    if (step !== END) return step
    this.#switchTo(x, present)
    return present.next(x)
  }

  /** The stored descriptor decides, because a session notes its catalog shortly before it takes its snapshot. */
  #start(x: Execution): Step {
    const { replaced, present, descriptorKey, locksRows } = this.#options
    const step = x.tx.get(descriptorKey)
    if (step === WAIT) {
      x.blocker = x.tx.blocker
      return WAIT
    }
    const { slab, valueStart, valueEnd } = x.tx.found
    const value = step === ROW ? slab.bytes.subarray(valueStart, valueEnd) : undefined
    const stored = decodeStoredChange(descriptorKey, value).descriptor as RelationDescriptor | undefined
    const scan = stored?.storage === present.options.access.descriptor.storage ? present : stored && replaced(stored)
    if (scan === undefined || (scan !== present && locksRows))
      throw concurrentRebuild(present.options.access.descriptor.name)
    this.#switchTo(x, scan)
    return ROW
  }

  #switchTo(x: Execution, scan: SeqScan): void {
    this.close()
    this.#scan = scan
    scan.open(x)
  }

  close(): void {
    this.#scan?.close()
    this.#scan = undefined
  }

  describe(): NodeDescription {
    return this.#options.present.describe()
  }
}
