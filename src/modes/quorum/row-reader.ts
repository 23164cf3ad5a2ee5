/**
 * Reads a statement's rows, a page at a time: reconciled across replicas, with the transaction's own writes applied, and
 * without the deleted and expired ones. Filters, LIMIT and aggregates come after that.
 */
import { knobs, sameBytes } from '../../base/index.ts'
import { ByteReader } from '../../encoding/index.ts'
import {
  afterRanges,
  type Consistency,
  decodeRecord,
  type Entry,
  failedWith,
  indexedRowKey,
  isConditional,
  isLiveAt,
  isPartitionKey,
  keyName,
  noBytes,
  noParts,
  type Page,
  type PageRequest,
  type Part,
  partitionKeyOf,
  replayed,
  rowSpace,
  shardPart,
  tableSpan,
} from '../../replication/quorum/index.ts'
import { decodeLatin1 } from '../../sql/types/string/code-points.ts'
import { slabOf } from '../../storage/index.ts'
import { PlainRow, type Row } from './plain-rows.ts'
import type { QuorumSession } from './quorum-session.ts'
import type { QuorumTable } from './quorum-table.ts'
import { type QuorumWrite, withWrites } from './quorum-writes.ts'

export type { Row }

export interface RowSpan {
  readonly start: Uint8Array
  readonly end: Uint8Array
  /** The key of the partition's record, if the span lies within one partition. */
  readonly partition?: Uint8Array
}

/** `last` spares the scan a wait for the end. */
export type Pages = AsyncGenerator<{ readonly rows: Row[]; readonly last: boolean }, undefined, void>

type OwnWrites = ReadonlyMap<string, readonly QuorumWrite[]> | undefined

interface Candidates {
  readonly page: Page
  readonly keys: ReadonlyMap<string, Uint8Array>
  readonly early: Promise<Uint8Array[] | undefined> | undefined
}

/** Returns the keys of one request from `at` on, each partition's record before its rows. */
function requestedKeys(keys: readonly Uint8Array[], at: number): Uint8Array[] {
  const wanted: Uint8Array[] = []
  let last: Uint8Array = noBytes
  for (const key of keys.length === 1 ? keys : keys.slice(at, at + knobs.quorumKeysPerRequest)) {
    const partition = partitionKeyOf(key)
    if (partition !== undefined && !sameBytes(partition, last)) wanted.push((last = partition))
    wanted.push(key)
  }
  return wanted
}

const keyOfName = (name: string): Uint8Array => new Uint8Array(Buffer.from(name, 'latin1'))

export class RowReader {
  /** Counts the deleted and expired rows that were read. */
  tombstones = 0
  readonly #session: QuorumSession
  readonly #table: QuorumTable
  readonly #level: Consistency
  readonly #statement: number
  readonly #nowMicros: number
  /** The range tombstones of the last partition record. */
  #ranges: readonly Part[] = noParts

  constructor(
    session: QuorumSession,
    table: QuorumTable,
    statement: number,
    nowMicros: number,
    level: Consistency = session.level,
  ) {
    this.#session = session
    this.#table = table
    this.#level = level
    this.#statement = statement
    this.#nowMicros = nowMicros
  }

  /**
   * Reads rows by key, in the given order.
   * @param early the response to the first request, if that has been sent
   */
  async *byKeys(keys: readonly Uint8Array[], final = true, early?: Promise<Uint8Array[] | undefined>): Pages {
    const { quorum, writes } = this.#session
    if (quorum.node.replica.ring(this.#table.replicas) === undefined) await quorum.loadRing(this.#table.replicas)
    for (let at = 0; at < keys.length;) {
      const wanted = requestedKeys(keys, at)
      const records = (at === 0 && early && (await early)) || (await quorum.node.reads.get(wanted, this.#level))
      const own = writes.length === 0 ? undefined : await this.#ownWrites(wanted)
      const rows: Row[] = []
      for (let i = 0; i < records.length; i++) {
        this.#take(wanted[i], records[i], own, rows)
        if (!isPartitionKey(wanted[i])) at++
      }
      yield { rows, last: final && at === keys.length }
    }
  }

  /** Reads the spans in the given order. `wanted` is the number of rows that the statement may stop after. */
  async *bySpans(spans: readonly RowSpan[], reverse: boolean, wanted: number): Pages {
    const { quorum, writes } = this.#session
    await quorum.loadRing(this.#table.replicas)
    let limit = Math.min(knobs.maxQuorumPageRows, wanted)
    for (const span of spans) {
      const ownKeys = writes.length === 0 ? [] : await this.#ownKeys(span)
      if (!reverse) ownKeys.reverse()
      let { partition } = span
      for (
        let rest: RowSpan | undefined = span;
        rest !== undefined;
        limit = Math.min(knobs.maxQuorumPageRows, 4 * limit)
      ) {
        const page = await quorum.node.reads.scan(
          { start: rest.start, end: rest.end, partition, reverse, limit },
          this.#level,
        )
        rest = page.rest
        let head: Entry | undefined = partition && { key: partition, record: page.partition }
        const last = rest === undefined && span === spans[spans.length - 1]
        if (page.encoded !== undefined && writes.length === 0)
          yield { rows: this.#takeEncoded(head, page.encoded), last }
        else
          for (const [entries, isEnd] of withOwnKeys(page.entries, ownKeys, reverse, rest === undefined)) {
            const all: readonly Entry[] = head === undefined ? entries : [head, ...entries]
            const own = writes.length === 0 ? undefined : await this.#ownWrites(all.map(({ key }) => key))
            const rows: Row[] = []
            for (const { key, record } of all) this.#take(key, record, own, rows)
            head = undefined
            yield { rows, last: isEnd && last }
          }
        // The next page may come from other replicas, whose purging is at another stage.
        if (rest !== undefined) partition = partitionKeyOf(reverse ? rest.end : rest.start.subarray(0, -1))
      }
    }
  }

  /** Reads the candidates in spans of an index. While a replica is still building the index, it reads the whole table. */
  async *byIndex(spans: readonly RowSpan[], wanted: number): Pages {
    const { quorum, writes } = this.#session
    const { replicas, descriptor } = this.#table
    const table = (): RowSpan => tableSpan(rowSpace, replicas, descriptor.storage)
    const seen = new Set<string>()
    await quorum.loadRing(replicas)
    let limit = Math.min(knobs.maxQuorumPageRows, wanted)
    try {
      for (const span of spans) {
        for (
          let rest: RowSpan | undefined = span;
          rest !== undefined;
          limit = Math.min(knobs.maxQuorumPageRows, 4 * limit)
        ) {
          const { start, end }: RowSpan = rest
          const request = { start, end, table: descriptor.storage, partition: undefined, reverse: false, limit }
          const { page, keys, early } = await this.#candidates(request, seen)
          rest = page.rest
          const isLast = rest === undefined && span === spans.at(-1) && writes.length === 0
          for (const name of keys.keys()) seen.add(name)
          yield* this.byKeys([...keys.values()], isLast, early)
        }
      }
    } catch (error) {
      if (!failedWith(error, 'object_not_in_prerequisite_state')) throw error
      for await (const { rows, last } of this.bySpans([table()], false, wanted))
        yield { rows: rows.filter(({ key }) => !seen.has(keyName(key))), last }
      return
    }
    if (writes.length === 0) return
    for (const names = await this.#ownKeys(table()); names.length > 0;) {
      const keys = names
        .splice(-knobs.maxQuorumPageRows)
        .filter((name) => !seen.has(name))
        .map(keyOfName)
      yield* this.byKeys(
        keys.filter((key) => !isPartitionKey(key)),
        false,
      )
    }
  }

  /**
   * Reads a page of an index, and returns the row keys that are not `seen`, by name. The replicas usually agree, so the rows of this
   * node's own page are requested in the same round trip. `early` resolves to their records, or to undefined after a failure.
   */
  async #candidates(request: PageRequest, seen: ReadonlySet<string>): Promise<Candidates> {
    const { reads } = this.#session.quorum.node
    const keysOf = ({ entries }: Page): Map<string, Uint8Array> => {
      const keys = new Map<string, Uint8Array>()
      for (const entry of entries) {
        const key = indexedRowKey(entry, request.table!)
        const name = decodeLatin1(key)
        if (!seen.has(name)) keys.set(name, key)
      }
      return keys
    }
    let own: Candidates | undefined
    const page = await reads.scan(request, this.#level, (page) => {
      const keys = keysOf(page)
      const records = keys.size === 0 ? undefined : reads.get(requestedKeys([...keys.values()], 0), this.#level)
      own = { page, keys, early: records?.catch(() => undefined) }
    })
    if (own !== undefined && page.encoded !== undefined && sameBytes(page.encoded, own.page.encoded!))
      return { page, keys: own.keys, early: own.early }
    return { page, keys: keysOf(page), early: undefined }
  }

  /** Returns the names of the span's keys that earlier statements wrote, ascending. */
  async #ownKeys(span: RowSpan): Promise<string[]> {
    const [start, end] = [keyName(span.start), keyName(span.end)]
    const names = await this.#session.writes.keys(this.#table.descriptor.storage, this.#statement)
    return names.filter((name) => name >= start && name < end).sort()
  }

  #ownWrites(keys: readonly Uint8Array[]): Promise<OwnWrites> {
    return this.#session.writes.load(this.#table.descriptor.storage, keys.map(keyName), this.#statement)
  }

  #takeEncoded(head: Entry | undefined, encoded: Uint8Array): Row[] {
    const session = this.#session
    const rows: Row[] = []
    if (head !== undefined) this.#take(head.key, head.record, undefined, rows)
    let newest = 0
    const page = slabOf(encoded)
    for (const read = new ByteReader(encoded); !read.done;) {
      // A partition's record has no live base, so it is never a plain row.
      const row = this.#ranges.length === 0 ? PlainRow.read(page, read, this.#nowMicros) : undefined
      if (row === undefined) this.#take(read.block(), read.block(), undefined, rows)
      else {
        newest = Math.max(newest, row.timestamp)
        rows.push(row)
      }
    }
    session.seen = Math.max(session.seen, newest)
    session.newestBase = Math.max(session.newestBase, newest)
    return rows
  }

  #take(key: Uint8Array, bytes: Uint8Array, own: OwnWrites, rows: Row[]): void {
    const session = this.#session
    const stored = decodeRecord(bytes)
    if (stored.timestamp > session.seen) session.seen = stored.timestamp
    for (const { timestamp, kind } of stored.parts) {
      if (timestamp > session.seen) session.seen = timestamp
      if (kind === shardPart && (session.oldestShard === 0 || timestamp < session.oldestShard))
        session.oldestShard = timestamp
    }
    const merged = own?.size ? withWrites(stored, own.get(keyName(key)) ?? []) : stored
    if (isPartitionKey(key)) {
      this.#ranges = merged.parts
      return
    }
    const record = replayed(afterRanges(this.#ranges, key, merged))
    if (!isLiveAt(record, this.#nowMicros)) {
      if (bytes.length > 0) this.tombstones++
      return
    }
    if (record.timestamp > session.newestBase) session.newestBase = record.timestamp
    if (record !== merged && stored.parts.filter(isConditional).length > knobs.maxExactRenewals)
      session.busyRows.set(keyName(key), record.expires)
    rows.push({ key, record })
  }
}

/**
 * Merges into a page the keys that only the transaction has, and yields it in pieces.
 * @param own a stack of key names, from which it takes those up to the page's end
 */
function* withOwnKeys(
  entries: readonly Entry[],
  own: string[],
  reverse: boolean,
  isLast: boolean,
): Generator<[readonly Entry[], isEnd: boolean], void> {
  let merged: Entry[] = []
  let at = 0
  while (own.length > 0 && (isLast || at < entries.length)) {
    const [name, stored] = [own.at(-1)!, entries[at] && keyName(entries[at].key)]
    if (name === stored) own.pop()
    else if (stored !== undefined && stored < name !== reverse) merged.push(entries[at++])
    else merged.push({ key: keyOfName(own.pop()!), record: noBytes })
    if (merged.length < knobs.maxQuorumPageRows) continue
    yield [merged, false]
    merged = []
  }
  yield [merged.concat(entries.slice(at)), true]
}
