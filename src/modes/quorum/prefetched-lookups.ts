/**
 * Batches the lookups that a join or a correlated subquery makes into a quorum table (transaction/prefetcher.ts). Dry runs
 * record their keys and partitions, one fetch reads them together, and the real runs find the rows here.
 */
import { knobs } from '../../base/index.ts'
import { keyName } from '../../replication/quorum/index.ts'
import { deferred, type Transaction } from '../../transaction/index.ts'
import type { Row, RowReader, RowSpan } from './row-reader.ts'

const rowOverhead = 128

/** Belongs to one scan in one execution. */
export class PrefetchedLookups {
  readonly #reader: RowReader
  readonly #reverse: boolean
  /** Null marks a lookup whose result was too large to keep. */
  readonly #found = new Map<string, readonly Row[] | null>()
  readonly #keys = new Map<string, Uint8Array>()
  readonly #spans = new Map<string, RowSpan>()
  #bytes = 0

  constructor(reader: RowReader, reverse: boolean) {
    this.#reader = reader
    this.#reverse = reverse
  }

  /** Returns undefined unless all rows were prefetched. In a dry run, it records what is missing and throws `deferred`. */
  rows(tx: Transaction, lookups: readonly (Uint8Array | RowSpan)[]): Row[] | undefined {
    const rows: Row[] = []
    let missing = false
    for (const lookup of lookups) {
      const isKey = lookup instanceof Uint8Array
      const name = isKey ? keyName(lookup) : `${lookup.start.length} ${keyName(lookup.start)}${keyName(lookup.end)}`
      const found = this.#found.get(name)
      if (found === null || (found === undefined && tx.run.mode !== 'dry')) return undefined
      if (found !== undefined) rows.push(...found)
      else if (isKey) this.#keys.set(name, lookup)
      else this.#spans.set(name, lookup)
      missing ||= found === undefined
    }
    if (!missing) return rows
    tx.want(this.#fetch)
    throw deferred
  }

  readonly #fetch = async (): Promise<number> => {
    const [keys, spans] = [new Map(this.#keys), [...this.#spans]]
    this.#keys.clear()
    this.#spans.clear()
    if (this.#bytes > knobs.maxQuorumPrefetchBytes / 2) {
      this.#found.clear()
      this.#bytes = 0
    }
    const before = this.#bytes
    await this.#fetchKeys(keys)
    while (spans.length > 0)
      await Promise.all(
        spans.splice(0, knobs.quorumPrefetchConcurrency).map(([name, span]) => this.#fetchSpan(name, span)),
      )
    return this.#bytes - before
  }

  async #fetchKeys(keys: Map<string, Uint8Array>): Promise<void> {
    let complete = true
    for await (const { rows } of this.#reader.byKeys([...keys.values()])) {
      for (const row of rows) {
        keys.delete(keyName(row.key))
        this.#keep(keyName(row.key), [row])
      }
      complete = this.#bytes <= knobs.maxQuorumPrefetchBytes
      if (!complete) break
    }
    for (const name of keys.keys()) this.#keep(name, complete ? [] : null)
  }

  async #fetchSpan(name: string, span: RowSpan): Promise<void> {
    if (this.#bytes > knobs.maxQuorumPrefetchBytes) return this.#keep(name, null)
    const { value: page } = await this.#reader.bySpans([span], this.#reverse, knobs.maxQuorumPrefetchRows).next()
    this.#keep(name, page?.last ? page.rows : null)
  }

  #keep(name: string, rows: readonly Row[] | null): void {
    this.#found.set(name, rows)
    this.#bytes += name.length + rowOverhead
    for (const { key, record } of rows ?? []) {
      this.#bytes += key.length + record.cells!.length + rowOverhead
      for (const { value } of record.parts) this.#bytes += value.length
    }
  }
}
