/** The keys of the rows that a search finds in an inverted index, in key order. */
import { knobs, ROW, type Step, YIELD } from '../../../base/index.ts'
import type { WantedScan } from '../../../transaction/index.ts'
import type { Execution, NodeDescription } from '../../execute/execution.ts'
import { KeyScan, keyScanDescription } from '../../execute/scan/key-scan.ts'
import type { IndexAccess } from '../../execute/tables.ts'
import { ChunkReader, markSpan, tokenSpan } from './list-format.ts'
import { ListPostings } from './list-postings.ts'
import {
  Intersection,
  KeptSuffix,
  type Postings,
  PrefixIntersection,
  PrefixPostings,
  TokenPostings,
  Union,
} from './postings.ts'
import type { TokenQuery, TokenSearch } from './token-query.ts'

export class TokenScan extends KeyScan {
  /** Whether the rows so far satisfy the condition without a recheck. */
  isExact = false
  readonly #index: IndexAccess
  readonly #search: (x: Execution) => TokenSearch
  readonly #text: string
  readonly #target = new KeptSuffix()
  #postings: Postings | undefined
  #firstBatch = 0

  constructor(index: IndexAccess, search: (x: Execution) => TokenSearch, text: string) {
    super()
    this.#index = index
    this.#search = search
    this.#text = text
  }

  open(x: Execution): void {
    x.session.requireFilled(this.#index.descriptor)
    this.close(x)
    this.#target.end = 0
  }

  next(x: Execution): Step {
    if (this.#postings === undefined) this.#start(x)
    const postings = this.#postings!
    if (x.tick()) return YIELD
    const step = postings.advance(x, this.#target)
    if (step !== ROW) return step
    this.#target.setAfter(postings)
    this.bytes = postings.bytes
    this.start = postings.start
    this.end = postings.end
    return ROW
  }

  /** The first entries of all tokens are requested from other nodes together. */
  #start(x: Execution): void {
    const { query, isExact } = this.#search(x)
    const first: WantedScan[] = []
    const onDrop = (): void => void (this.isExact = false)
    this.isExact = isExact
    this.#firstBatch = Math.min(knobs.maxPostingBatch, Math.max(16, x.tx.isRemote('read') ? this.rowGoal : 0))
    this.#postings = this.#postingsOf(query, false, first, onDrop)
    if (this.#index.info.postingLists) {
      const marks = markSpan(this.#index.descriptor.storage)
      const listed = this.#postingsOf(query, true, first, onDrop)
      const current = new Intersection([listed], [new TokenPostings(marks, this.#firstBatch)], undefined, false)
      first.push({ span: marks, limit: this.#firstBatch })
      this.#postings = new Union([this.#postings, current])
    }
    if (first.length > 1) for (const scan of first) x.tx.want(scan)
  }

  /** Searches the posting lists or the loose entries. No row has tokens in both. */
  #postingsOf(query: TokenQuery, inLists: boolean, first: WantedScan[], onDrop: (() => void) | undefined): Postings {
    if (query.kind === 'any')
      return new Union(query.parts.map((part) => this.#postingsOf(part, inLists, first, onDrop)))
    if (query.kind === 'all') {
      const lists = query.parts.map((part) => this.#postingsOf(part, inLists, first, onDrop))
      const prefixes = lists.length === 1 ? [] : lists.filter((list) => list instanceof PrefixPostings)
      const others = lists.filter((list) => prefixes.length === 0 || !(list instanceof PrefixPostings))
      const without = query.without.map((part) => this.#postingsOf(part, inLists, first, undefined))
      const known =
        others.length === 0
          ? undefined
          : new Intersection(others, without, onDrop, onDrop !== undefined && !this.isExact)
      return prefixes.length === 0 ? known! : new PrefixIntersection(known, prefixes)
    }
    const span = tokenSpan(this.#index, query.token, inLists, query.kind === 'prefix')
    if (query.kind === 'prefix') {
      const postings = new PrefixPostings(span, inLists ? new ChunkReader() : undefined)
      first.push({ span, limit: postings.limit })
      return postings
    }
    const limit = inLists ? Math.min(knobs.maxChunkBatch, 1 + (this.#firstBatch >> 5)) : this.#firstBatch
    first.push({ span, limit })
    return inLists ? new ListPostings(span, limit) : new TokenPostings(span, limit)
  }

  close(x: Execution): void {
    this.#postings?.close(x)
    this.#postings = undefined
  }

  describe(): NodeDescription {
    return keyScanDescription(this.#index.descriptor.name, this.#text)
  }
}
