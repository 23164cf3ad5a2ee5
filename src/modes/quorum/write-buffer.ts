/** A transaction's quorum mutations, in order. Its later statements read them as the newest writes. */
import {
  type Consistency,
  keyName,
  type Mutation,
  mergeRecords,
  mutationBytes,
  type RowRecord,
  stamped,
} from '../../replication/quorum/index.ts'
import { compareKeys, inSpan, type Span } from '../../storage/index.ts'
import type { MutationRun } from '../../transaction/index.ts'

/** Above every real timestamp. */
export const uncommitted = 2 ** 52
/** The heap that the objects of one mutation, or of one of its parts, take. */
const overheadBytes = 320

const heapBytes = (mutation: Mutation): number =>
  mutationBytes(mutation) + overheadBytes * (1 + mutation.draft.parts.length)

export class WriteBuffer {
  bytes = 0
  readonly #mutations: Mutation[] = []
  readonly #statements: number[] = []
  readonly #levels: Consistency[] = []
  /** The positions of each key's mutations, for the first `#indexed`. Transactions that only write never need it. */
  readonly #positions = new Map<string, number[]>()
  #indexed = 0

  get length(): number {
    return this.#mutations.length
  }

  add(mutation: Mutation, statement: number, level: Consistency): void {
    this.#mutations.push(mutation)
    this.#statements.push(statement)
    this.#levels.push(level)
    this.bytes += heapBytes(mutation)
  }

  truncate(length: number): void {
    if (length >= this.length) return
    for (let i = length; i < this.length; i++) this.bytes -= heapBytes(this.#mutations[i])
    this.#mutations.length = this.#statements.length = this.#levels.length = length
    if (this.#indexed <= length) return
    this.#positions.clear()
    this.#indexed = 0
  }

  runs(): MutationRun[] {
    const runs: MutationRun[] = []
    for (let start = 0, end = 1; start < this.length; end++) {
      if (this.#levels[end] === this.#levels[start]) continue
      runs.push({ level: this.#levels[start], mutations: this.#mutations.slice(start, end) })
      start = end
    }
    return runs
  }

  has(key: Uint8Array): boolean {
    return this.#positionsOf(key).length > 0
  }

  writtenBy(key: Uint8Array, statement: number): boolean {
    return this.#positionsOf(key).some((i) => this.#statements[i] === statement)
  }

  /** Returns the record with the mutations of statements before `statement` applied. */
  overlay(key: Uint8Array, record: RowRecord, statement: number): RowRecord {
    if (this.length === 0 || this.#statements[0] >= statement) return record
    let merged = record
    for (const i of this.#positionsOf(key))
      if (this.#statements[i] < statement)
        merged = mergeRecords(merged, stamped(this.#mutations[i], { timestamp: uncommitted + i, writer: 0 }))
    return merged
  }

  /** Returns the distinct keys in the span that statements before `statement` wrote, ascending. */
  keysIn(span: Span, statement: number): Uint8Array[] {
    const keys = this.#mutations
      .filter(({ key }, i) => this.#statements[i] < statement && inSpan(span, key))
      .map(({ key }) => key)
    return keys.sort(compareKeys).filter((key, i) => i === 0 || compareKeys(key, keys[i - 1]) !== 0)
  }

  #positionsOf(key: Uint8Array): readonly number[] {
    if (this.length === 0) return []
    for (; this.#indexed < this.length; this.#indexed++) {
      const name = keyName(this.#mutations[this.#indexed].key)
      const positions = this.#positions.get(name)
      if (positions === undefined) this.#positions.set(name, [this.#indexed])
      else positions.push(this.#indexed)
    }
    return this.#positions.get(keyName(key)) ?? []
  }
}
