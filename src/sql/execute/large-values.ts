/**
 * Reads the values that a row keeps out of line (encoding/out-of-line.ts), and puts them back into its tuple.
 *
 * A transaction writes a value together with its row, so the same snapshot finds both, and MVCC collects the old ones.
 * modify/row-encoder.ts writes them.
 */
import { DbError, maxTimestamp, ROW, type Step, type Timestamp, WAIT } from '../../base/index.ts'
import {
  copyOf,
  hasOutOfLine,
  layoutMask,
  type OutOfLine,
  outOfLineValues,
  replaceValues,
  stampOf,
  valueKey,
} from '../../encoding/index.ts'
import { type Found, type Slab, slabOf } from '../../storage/index.ts'
import { abandoned, conflict, keyText, type Transaction } from '../../transaction/index.ts'
import type { Value } from '../types/type.ts'
import type { StatementMemory } from './session.ts'
import { settled } from './settled.ts'
import type { TableAccess } from './tables.ts'

interface MemoryUser {
  readonly memory: Pick<StatementMemory, 'requireForRead'>
}

/** An execution or a session, which gets the blocker of each WAIT and grants the memory. */
export type Waiter = { blocker: { ready(): Promise<void> } | undefined } & (
  | MemoryUser
  | { readonly session: MemoryUser }
)

/** How a row was read: at the transaction's snapshot, or in its newest version. */
export type ReadMode = 'snapshot' | 'latest'

const rowsSeen = new WeakMap<Transaction, Set<string>>()

/** Whether the transaction has read a version of the row with out-of-line values, in order to change it. */
export function mayHaveLargeValues(tx: Transaction, key: Uint8Array): boolean {
  return rowsSeen.get(tx)?.has(keyText(key, 0, key.length)) === true
}

export class LargeValueReader {
  readonly #tx: Transaction
  readonly #waiter: Waiter
  readonly #access: TableAccess
  readonly #mode: ReadMode
  /** The attribute numbers to fetch. Undefined means all. */
  readonly #columns: readonly number[] | undefined
  /** Whether the rows may be changed afterwards. */
  readonly #forWrite: boolean

  constructor(
    tx: Transaction,
    waiter: Waiter,
    access: TableAccess,
    mode: ReadMode,
    columns?: readonly number[],
    forWrite = true,
  ) {
    this.#tx = tx
    this.#waiter = waiter
    this.#access = access
    this.#mode = mode
    this.#columns = columns
    this.#forWrite = forWrite
  }

  /** Returns the values of a tuple that are to be fetched, by position. */
  wanted(bytes: Uint8Array, start: number): Map<number, OutOfLine> {
    const access = this.#access
    const layout = access.layout(((bytes[start] << 8) | bytes[start + 1]) & layoutMask)
    const values = outOfLineValues(layout, bytes, start)
    for (const position of values.keys()) {
      const number = access.descriptor.layouts[layout.id][position]
      if (access.positions[number - 1] < 0 || this.#columns?.includes(number) === false) values.delete(position)
    }
    return values
  }

  /** Adds a tuple's values to the transaction's next request, if other nodes hold them. */
  prefetch(key: Uint8Array, bytes: Uint8Array, start: number): void {
    if (this.#tx.isRemote('read') && this.#mode === 'snapshot')
      for (const { slot } of this.wanted(bytes, start).values()) this.#tx.want(valueKey(key, slot))
  }

  /** Returns the tuple with the wanted values inside, after `headroom` free bytes. It overwrites the transaction's `found`. */
  *assemble(key: Uint8Array, tuple: Uint8Array, timestamp: Timestamp, headroom = 0): Generator<Step, Slab, void> {
    const tx = this.#tx
    if (this.#forWrite && !tx.readOnly) {
      if (!rowsSeen.has(tx)) rowsSeen.set(tx, new Set())
      rowsSeen.get(tx)!.add(keyText(key, 0, key.length))
    }
    const wanted = this.wanted(tuple, 0)
    // The local replicas of a row and of its values may be at different points.
    if (wanted.size > 0 && tx.run.mode === 'optimistic') throw abandoned
    const values = new Map<number, Uint8Array>()
    const { memory } = 'session' in this.#waiter ? this.#waiter.session : this.#waiter
    let total = 0
    for (const [position, { slot, length }] of wanted) {
      // The stored value, the tuple, and the decoded value.
      memory.requireForRead(3 * (total += length))
      const step = yield* this.#read(key, valueKey(key, slot), timestamp)
      const { slab, valueStart, valueEnd } = tx.found
      if (step !== ROW || valueEnd - valueStart !== length) throw this.#missing()
      const isLast = values.size === wanted.size - 1
      values.set(
        position,
        isLast ? slab.bytes.subarray(valueStart, valueEnd) : copyOf(slab.bytes, valueStart, valueEnd),
      )
    }
    const layout = this.#access.layout(((tuple[0] << 8) | tuple[1]) & layoutMask)
    return slabOf(replaceValues(layout, tuple, 0, values, headroom, stampOf(layout, tuple, 0, tuple.length)))
  }

  /** As `assemble`, for the row that the transaction has just found. The result takes its place in `found`. */
  *assembleFound(key: Uint8Array): Generator<Step, void, void> {
    const { found } = this.#tx
    const { slab, valueStart, valueEnd, timestamp } = found
    found.slab = yield* this.assemble(key, copyOf(slab.bytes, valueStart, valueEnd), timestamp)
    found.valueStart = 0
    found.valueEnd = found.slab.bytes.length
    found.timestamp = timestamp
  }

  *readFound(key: Uint8Array): Generator<Step, Value[], void> {
    yield* this.assembleFound(key)
    return this.#access.readRow(this.#tx.found)
  }

  *#read(row: Uint8Array, key: Uint8Array, timestamp: Timestamp): Generator<Step, Step, void> {
    const tx = this.#tx
    for (;;) {
      // The row's writers change its values without locking them.
      const since = this.#mode === 'latest' && timestamp === maxTimestamp ? tx.newest(row) : timestamp
      const step = since < 0 ? WAIT : this.#mode === 'latest' ? tx.getLatest(key, since) : tx.get(key)
      if (step !== WAIT) return step
      this.#waiter.blocker = tx.blocker
      yield WAIT
    }
  }

  #missing(): unknown {
    if (this.#tx.run.mode === 'dry') return abandoned
    if (this.#mode === 'latest') return conflict('a row that it was reading was changed')
    return new DbError('data_corrupted', `a large value of table "${this.#access.descriptor.name}" is missing`, {
      hint: 'Restore the table from a backup.',
    })
  }
}

export function foundHasLargeValues({ slab, valueStart }: Found): boolean {
  return hasOutOfLine(slab.bytes, valueStart)
}

/** Decodes all columns of the row that the transaction has just found. */
export function readFoundRow(
  tx: Transaction,
  waiter: Waiter,
  access: TableAccess,
  key: Uint8Array,
  mode: ReadMode = 'latest',
): Generator<Step, Value[], void> {
  if (!foundHasLargeValues(tx.found)) return settled(access.readRow(tx.found))
  return new LargeValueReader(tx, waiter, access, mode).readFound(key)
}
