/**
 * Local secondary indexes: each replica indexes its own records, in the same write as the record. Entries are only
 * candidates, and the coordinator rechecks the reconciled rows. A replica builds an index when it learns the definition.
 */

import { DbError, getU32, sameBytes, successor } from '../../base/index.ts'
import { ByteWriter, type WriteSetBuilder } from '../../encoding/index.ts'
import { intersection } from '../../storage/index.ts'
import {
  type Entry,
  indexSpace,
  keyName,
  replicasOf,
  rowSpace,
  spaceSpan,
  startKey,
  startTable,
  stateSpace,
  tableOf,
  tableSpan,
  tokenAt,
} from './keys.ts'
import { firstEntries, type LocalStore } from './local-scan.ts'
import { assignedBy, cellOf, cellPart, decodeRecord, noBytes } from './record.ts'
import { insertsOf } from './replay.ts'
import type { Change, WriteQueue } from './write-queue.ts'

export interface IndexDefinition {
  readonly id: number
  readonly replicas: number
  readonly table: number
  readonly column: number
  /** Appends the order-preserving key of a cell. `value` is undefined in a row that is older than the column. */
  writeKey(value: Uint8Array | null | undefined, out: ByteWriter): void
}

export const indexState = 2
/** An entry keeps this many bytes of the value's key. */
export const maxIndexedBytes = 256

const building = Uint8Array.of(1)
const built = Uint8Array.of(2)
const scratch = new ByteWriter(512)

export class LocalIndexes {
  readonly #store: LocalStore
  readonly #queue: WriteQueue
  #wanted: readonly IndexDefinition[] = []
  /** The indexes that writes maintain, by table. */
  #maintained = new Map<number, IndexDefinition[]>()
  /** The indexes that have a state key, by id. */
  readonly #stored = new Map<number, { readonly replicas: number; readonly built: boolean }>()
  #restored = false

  constructor(store: LocalStore, queue: WriteQueue) {
    this.#store = store
    this.#queue = queue
  }

  restore({ key, record }: Entry): void {
    this.#stored.set(getU32(key, key.length - 4), { replicas: key[key.length - 5], built: record[0] === built[0] })
  }

  /** Replaces the definitions. The first call must precede the first write, or built indexes would miss it. */
  async define(indexes: readonly IndexDefinition[]): Promise<void> {
    this.#wanted = indexes
    if (this.#restored) return
    this.#restored = true
    this.#maintain(indexes.filter(({ id }) => this.#stored.has(id)))
    const unknown = [...this.#stored].filter(([id]) => !this.#isWanted(id))
    for (const [id, state] of unknown) this.#stored.set(id, { ...state, built: false })
    await Promise.all(unknown.map(([id, { replicas }]) => this.#setState(replicas, id, building)))
  }

  /** Throws object_not_in_prerequisite_state until the index is complete on this node. */
  requireBuilt(id: number): void {
    if (!this.#stored.get(id)?.built) throw new DbError('object_not_in_prerequisite_state', 'the index is being built')
  }

  get unbuilt(): number {
    return this.#wanted.filter(({ id }) => !this.#stored.get(id)?.built).length
  }

  derive({ key, before, after }: Change, set: WriteSetBuilder): void {
    for (const index of this.#maintained.get(tableOf(key)) ?? []) {
      const entries = entryKeys(index, key, after)
      for (const old of entryKeys(index, key, before))
        if (!entries.some((entry) => sameBytes(old, entry))) set.delete(old)
      for (const entry of entries) set.put(entry, suffixLength(key))
    }
  }

  /** Deletes the indexes that are no longer defined, and builds the new and the damaged ones. */
  async reconcile(stopped: () => boolean): Promise<void> {
    const { integrity } = this.#store.engine
    for (const span of integrity?.damaged().flatMap((one) => intersection(one, spaceSpan(indexSpace)) ?? []) ?? []) {
      for (const [id, { replicas }] of [...this.#stored])
        if (intersection(span, tableSpan(indexSpace, replicas, id))) await this.#setState(replicas, id, building)
      await integrity!.dropDamaged(span)
    }
    for (const [id, { replicas }] of [...this.#stored]) if (!this.#isWanted(id)) await this.#drop(replicas, id)
    for (const index of this.#wanted) if (!this.#stored.get(index.id)?.built) await this.#build(index, stopped)
  }

  #isWanted(id: number): boolean {
    return this.#wanted.some((index) => index.id === id)
  }

  #maintain(indexes: readonly IndexDefinition[]): void {
    this.#maintained = Map.groupBy(indexes, ({ table }) => table)
  }

  #others(id: number): IndexDefinition[] {
    return [...this.#maintained.values()].flat().filter((index) => index.id !== id)
  }

  async #setState(replicas: number, id: number, state: Uint8Array): Promise<void> {
    const key = startKey(new ByteWriter(16), stateSpace)
    key.u8(indexState)
    key.u8(replicas)
    key.u32(id)
    // A damaged index is marked before its block is dropped.
    await this.#queue.put([key.copy()], [state], state === building)
    if (state === noBytes) this.#stored.delete(id)
    else this.#stored.set(id, { replicas, built: state === built })
  }

  async #drop(replicas: number, id: number): Promise<void> {
    await this.#setState(replicas, id, building)
    await this.#queue.push({ run: () => undefined, committed: () => this.#maintain(this.#others(id)) })
    await this.#store.engine.discard([tableSpan(indexSpace, replicas, id)])
    await this.#setState(replicas, id, noBytes)
  }

  async #build(index: IndexDefinition, stopped: () => boolean): Promise<void> {
    const { id, replicas, table } = index
    await this.#setState(replicas, id, building)
    await this.#queue.push({ run: () => undefined, committed: () => this.#maintain([...this.#others(id), index]) })
    for (let { start, end } = tableSpan(rowSpace, replicas, table); ;) {
      if (stopped() || !this.#isWanted(id)) return
      const rows = await firstEntries(this.#store, { start, end }, 1024)
      if (rows.length === 0) break
      // Rewriting a record makes `derive` add its entry, whatever has been written since the scan.
      await this.#queue.push({
        keys: rows.map(({ key }) => key),
        run: (changes) => changes.forEach((change) => void (change.after = change.after.subarray())),
      })
      start = successor(rows[rows.length - 1].key)
    }
    await this.#setState(replicas, id, built)
  }
}

/** Only the reconciled record tells which insert or guarded cell applies, so each has an entry. */
function entryKeys(index: IndexDefinition, key: Uint8Array, bytes: Uint8Array): Uint8Array[] {
  const record = decodeRecord(bytes)
  const rows = insertsOf(record)
  if (record.cells === undefined && cellOf(record, index.column) !== undefined) rows.push(record)
  const keys = rows.map((row) => entryKey(index, key, cellOf(row, index.column)))
  for (const part of record.parts)
    if (part.guard !== undefined && part.kind === cellPart && part.column === index.column)
      keys.push(entryKey(index, key, assignedBy(part)))
  return keys.length < 2 ? keys : [...new Map(keys.map((entry) => [keyName(entry), entry])).values()]
}

function entryKey(index: IndexDefinition, key: Uint8Array, value: Uint8Array | null | undefined): Uint8Array {
  const { length } = startTable(scratch, indexSpace, index.replicas, index.id)
  index.writeKey(value, scratch)
  scratch.length = Math.min(scratch.length, length + maxIndexedBytes)
  scratch.range(key, tokenAt, key.length)
  return scratch.copy()
}

function suffixLength(key: Uint8Array): Uint8Array {
  return Uint8Array.of((key.length - tokenAt) >>> 8, key.length - tokenAt)
}

/** Returns the key of the row that an index entry points to. */
export function indexedRowKey({ key, record }: Entry, table: number): Uint8Array {
  startTable(scratch, rowSpace, replicasOf(key), table).range(
    key,
    key.length - ((record[0] << 8) | record[1]),
    key.length,
  )
  return scratch.copy()
}
