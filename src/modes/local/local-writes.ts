/**
 * What a transaction has written to local tables: kept here until it commits, seen by its own later statements.
 *
 * Not here: what becomes of it at the commit (local-commit.ts).
 */

import { DbError, knobs } from '../../base/index.ts'
import type { RowStep } from '../../events/local-tables/row-step.ts'
import type { StatementMemory } from '../../sql/execute/session.ts'
import type { Value } from '../../sql/types/type.ts'
import { rowBytes } from '../../sql/types/value-bytes.ts'

export interface LocalWrite {
  /** Name of the event database. */
  readonly store: string
  /** Of the event, or of the row of a merging table: as text. */
  readonly key: string
  /** Of the transaction: later ones see it. */
  readonly statement: number
  /** The row as it is now, by attribute number − 1; undefined: it is deleted. */
  readonly values: readonly Value[] | undefined
  /** The JSON text of the event; of a merging table what was done to the row. */
  readonly what: Uint8Array | RowStep
  /** Its statement has ON CONFLICT, and would act otherwise if the key were taken. */
  readonly isConditional: boolean
}

/** Inserted rows that have left memory for the transaction's outbox entries. */
export interface Spill {
  readonly store: string
  readonly statement: number
  readonly entries: Uint8Array[]
  /** The keys that a later insert could repeat. */
  readonly keys: Set<string>
}

/** Estimate: the objects of one write, of each of its values, and of a spilled key. */
const [writeBytes, cellBytes, keyBytes] = [512, 256, 64]

/** Its values are also held encoded, and once more during the commit. */
function bytesOf({ values = [], what }: LocalWrite): number {
  return writeBytes + 3 * rowBytes(values) + (what instanceof Uint8Array ? 0 : cellBytes * values.length)
}

export class LocalWrites {
  /** Each also takes one place among the marks. */
  readonly spills: (Spill & { readonly mark: number; bytes: number })[] = []
  bytes = 0
  /** The newest writes, if they are one statement's inserts of new keys into one table. */
  readonly run = { count: 0, bytes: 0 }
  readonly #session: { readonly memory: StatementMemory }
  #reserved = 0
  readonly #list: LocalWrite[] = []
  readonly #byKey = new Map<string, Map<string, LocalWrite[]>>()

  constructor(session: { readonly memory: StatementMemory }) {
    this.#session = session
  }

  get mark(): number {
    return this.#list.length + this.spills.length
  }

  /** Throws out_of_memory. */
  #grow(bytes: number): void {
    const missing = this.bytes + bytes - this.#reserved
    if (missing > knobs.memoryQuantumBytes) this.#session.memory.reserve(missing)
    else if (missing < 0) this.#session.memory.release(-missing)
    if (missing > knobs.memoryQuantumBytes || missing < 0) this.#reserved += missing
    this.bytes += bytes
  }

  endRun(): void {
    this.run.count = this.run.bytes = 0
  }

  /** Removes the run's writes, and returns them with the record for their outbox entries. */
  takeRun(keepsKeys: boolean): [LocalWrite[], Spill] {
    const writes = this.#list.slice(-this.run.count)
    const [{ store, statement }] = writes
    this.rollbackTo(this.mark - writes.length)
    if (this.spills.at(-1)?.statement !== statement || this.spills.at(-1)?.store !== store)
      this.spills.push({ store, statement, entries: [], keys: new Set(), mark: this.mark, bytes: 0 })
    const spill = this.spills.at(-1)!
    for (const { key } of keepsKeys ? writes : []) {
      this.#grow(keyBytes + key.length)
      spill.bytes += keyBytes + key.length
      spill.keys.add(key)
    }
    return [writes, spill]
  }

  hasSpilled(store: string, key: string): boolean {
    return this.spills.some((spill) => spill.store === store && spill.keys.has(key))
  }

  /** Throws if the statement should see spilled rows. */
  requireReadable(store: string, statement = Number.POSITIVE_INFINITY): void {
    if (this.spills.some((spill) => spill.store === store && spill.statement < statement))
      throw new DbError(
        'program_limit_exceeded',
        `this transaction has inserted too many rows into "${store}" to read them back`,
        {
          hint: 'Commit first, or raise --memory.',
        },
      )
  }

  /** @param isNew it inserts a key that the transaction has not written */
  add(write: LocalWrite, isNew = false): void {
    const [bytes, last] = [bytesOf(write), this.#list.at(-1)]
    this.#grow(bytes)
    if (!isNew || last?.store !== write.store || last.statement !== write.statement) this.endRun()
    if (isNew) {
      this.run.count++
      this.run.bytes += bytes
    }
    this.#list.push(write)
    let rows = this.#byKey.get(write.store)
    if (rows === undefined) {
      rows = new Map()
      this.#byKey.set(write.store, rows)
    }
    const row = rows.get(write.key)
    if (row === undefined) rows.set(write.key, [write])
    else row.push(write)
  }

  rollbackTo(mark: number): void {
    this.endRun()
    while (this.mark > mark) {
      if (this.spills.at(-1)?.mark === this.mark - 1) {
        this.#grow(-this.spills.pop()!.bytes)
        continue
      }
      this.#grow(-bytesOf(this.#list.at(-1)!))
      const { store, key } = this.#list.pop()!
      const rows = this.#byKey.get(store)!
      const row = rows.get(key)!
      row.pop()
      if (row.length === 0) rows.delete(key)
    }
  }

  clear(): void {
    if (this.#byKey.size === 0) return
    this.#list.length = this.spills.length = 0
    this.endRun()
    this.#grow(-this.bytes)
    this.#byKey.clear()
  }

  /** In the order of writing. */
  get all(): readonly LocalWrite[] {
    return this.#list
  }

  /** The newest write of a row by statements before `statement`. */
  find(store: string, key: string, statement = Number.POSITIVE_INFINITY): LocalWrite | undefined {
    return this.#byKey
      .get(store)
      ?.get(key)
      ?.findLast((w) => w.statement < statement)
  }

  /** The newest write of each row that statements before `statement` have written, in the order of first writes. */
  rows(store: string, statement: number): LocalWrite[] {
    const out: LocalWrite[] = []
    for (const row of this.#byKey.get(store)?.values() ?? []) {
      const last = row.findLast((w) => w.statement < statement)
      if (last !== undefined) out.push(last)
    }
    return out
  }
}
