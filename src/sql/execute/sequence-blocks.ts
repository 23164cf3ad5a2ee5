/** Decides how many values of a sequence a cluster node reserves. Statements wait for each reservation's commit. */
import type { SequenceInfo } from '../catalog/descriptors.ts'

const minValues = 32
const maxValues = 16_384
/** A block that lasts longer does not grow. */
const busyMicros = 1_000_000
/** A node's blocks do not grow beyond this share of a sequence, since a crash loses the rest of one. */
const maxShare = 1 / 1024

interface Block {
  readonly values: number
  readonly atMicros: number
  /** The transaction that asked for it. */
  readonly owner: number
  /** Another transaction waited for it too. */
  contended: boolean
}

export class SequenceBlocks {
  /** The last block of each sequence, by storage id. */
  readonly #last = new Map<number, Block>()
  readonly #byTransaction = new WeakMap<object, Map<number, number>>()

  noteWait(storage: number, transaction: number): void {
    const block = this.#last.get(storage)
    if (block !== undefined && block.owner !== transaction) block.contended = true
  }

  /** Blocks grow while concurrent transactions use them up quickly, or if each reservation crosses regions. */
  forNode(storage: number, info: SequenceInfo, transaction: number, nowMicros: number, isFar = false): number {
    const last = this.#last.get(storage)
    const limit = Math.floor(((Number(info.max) - Number(info.min)) / Math.abs(Number(info.increment))) * maxShare)
    const isBusy = last?.contended && nowMicros - last.atMicros < busyMicros
    const wanted = isFar ? minValues * (last?.values ?? minValues) : isBusy ? 2 * last.values : 0
    const values = Math.max(minValues, Math.min(maxValues, limit, wanted))
    this.#last.set(storage, { values, atMicros: nowMicros, owner: transaction, contended: false })
    return values
  }

  /** A transaction that uses up its own block gets a larger one next. */
  forTransaction(storage: number, transaction: object, rowsAhead: number): number {
    const sizes = this.#byTransaction.get(transaction) ?? new Map<number, number>()
    const values = Math.max(rowsAhead, Math.min(maxValues, minValues * (sizes.get(storage) ?? 1)))
    this.#byTransaction.set(transaction, sizes.set(storage, values))
    return values
  }

  forget(storage: number): void {
    this.#last.delete(storage)
  }
}
