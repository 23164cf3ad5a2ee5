/** Asks the leaseholders of a span for the records of a series. Concurrent searches of the whole keyspace share their requests. */
import { DbError, knobs, Mutex, storageOfKey, successor } from '../../../base/index.ts'
import { firstKey } from '../../../replication/index.ts'
import { compareKeys, type Span } from '../../../storage/index.ts'
import { storageEnd } from '../../transaction.ts'
import type { ClusterStore } from '../cluster-store.ts'
import { tokenOperation } from '../routing.ts'
import type { TokenHome } from './token-keys.ts'
import type { TokenQuery } from './token-records.ts'

export interface TokenFindings {
  readonly records: Uint8Array[]
  /** Of the series' fences. */
  readonly claims: Set<string>
  /** The spans that were neither searched nor fenced. */
  readonly missed: (Span & { readonly error: DbError })[]
}

interface Search extends TokenQuery, TokenFindings {
  readonly waits: boolean
}

export class TokenSearch {
  readonly #store: ClusterStore
  readonly #turn = new Mutex()
  /** The round that has not begun. */
  #next: { readonly searches: Search[]; readonly done: Promise<void> } | undefined

  constructor(store: ClusterStore) {
    this.#store = store
  }

  /** A series has one address for each table in a partition, so its commits overwrite one record there. */
  homeOf(key: Uint8Array, lowest: Uint8Array = storageEnd(storageOfKey(key) - 1)): TokenHome {
    const start = this.#store.host.router.find(key)?.partition.start ?? lowest
    return { key, start: compareKeys(start, lowest) > 0 ? start : lowest }
  }

  /**
   * @param home undefined searches every partition
   * @param waits false skips the partitions that have no reachable majority
   */
  async find(query: TokenQuery, home: TokenHome | undefined, waits: boolean): Promise<TokenFindings> {
    const search: Search = { ...query, waits, records: [], claims: new Set(), missed: [] }
    await (home ? this.#run({ start: home.start, end: successor(home.key) }, [search]) : this.#join(search))
    return search
  }

  #join(search: Search): Promise<void> {
    if (this.#next === undefined) {
      const searches: Search[] = []
      const begin = (): Promise<void> => {
        this.#next = undefined
        return this.#run({ start: firstKey, end: undefined }, searches)
      }
      this.#next = { searches, done: Promise.resolve().then(() => this.#turn.run(begin)) }
    }
    this.#next.searches.push(search)
    return this.#next.done
  }

  async #run(span: Span, searches: readonly Search[]): Promise<void> {
    const { router, directory } = this.#store.host
    if (!router.isComplete) await directory.cover([span])
    const parts = this.#store.splitSpan(span)
    const work = async (): Promise<void> => {
      for (let part = parts.pop(); part !== undefined; part = parts.pop()) {
        const end = await this.#ask(part, searches)
        if (end !== undefined && (part.end === undefined || compareKeys(end, part.end) < 0))
          parts.push({ start: end, end: part.end })
      }
    }
    await Promise.all(Array.from({ length: Math.min(parts.length, knobs.tokenSearchRequests) }, work))
  }

  /** Returns the key up to which the span needs no further request. */
  async #ask(span: Span, queries: readonly Search[]): Promise<Uint8Array | undefined> {
    const { routing } = this.#store
    try {
      if (!queries.some(({ waits }) => waits)) routing.requireMajority(span.start)
      const { end, results } = await routing.ask(tokenOperation, span.start, { key: span.start, queries })
      for (const [i, { records, claim }] of results.entries()) {
        queries[i].records.push(...records)
        queries[i].claims.add(claim)
      }
      return end
    } catch (error) {
      if (!(error instanceof DbError)) throw error
      for (const { missed } of queries) missed.push({ ...span, error })
      return span.end
    }
  }
}
