/**
 * Coordinates reads: merges the records of as many replicas as the level needs, and repairs those that were stale before
 * it returns, so that a later quorum read cannot see an older value.
 */
import { getOrInsert, sameBytes, successor } from '../../base/index.ts'
import type { NodeId } from '../../cluster/index.ts'
import { ByteReader, type ByteWriter } from '../../encoding/index.ts'
import { compareKeys } from '../../storage/index.ts'
import { type Consistency, firstUnmet, type Requirement, requirementsOf, unmetLevel } from './consistency.ts'
import { gather, nearestQuorum, Shortfall, withRetries } from './gather.ts'
import { type Entry, indexSpace, lastRangeOf, rangeOf, spaceOf } from './keys.ts'
import { operations, readBlocks, readEntries, writeBlocks, writeEntries } from './messages.ts'
import { mergeEncoded, noBytes } from './record.ts'
import type { Placement, Ring } from './ring.ts'
import type { CoordinatorContext } from './write-coordinator.ts'

export interface PageRequest {
  /** Rows of one table, or entries of one index. */
  readonly start: Uint8Array
  readonly end: Uint8Array
  /** For an index: its table's storage id. */
  readonly table?: number
  /** The record of the partition in which the page begins. */
  readonly partition: Uint8Array | undefined
  readonly reverse: boolean
  readonly limit: number
}

export interface Page {
  /** Reconciled records in scan order, tombstones included. */
  readonly entries: readonly Entry[]
  /** The same as `writeEntries` has them, if all replicas agreed. `entries` is then decoded on demand. */
  readonly encoded?: Uint8Array
  /** The reconciled record of the request's `partition`. */
  readonly partition: Uint8Array
  /** The rest of the span; undefined at its end. */
  readonly rest: Pick<PageRequest, 'start' | 'end'> | undefined
}

interface ReplicaPage {
  readonly complete: boolean
  readonly partition: Uint8Array
  readonly encoded: Uint8Array
}

export class ReadCoordinator {
  readonly #context: CoordinatorContext

  constructor(context: CoordinatorContext) {
    this.#context = context
  }

  /** Returns the requirements of a request, and the replicas that it would ask first. The ring must be loaded. */
  plan(
    ring: Ring,
    placements: Iterable<Placement>,
    level: Consistency,
  ): { requirements: Requirement[]; nodes: NodeId[] } {
    const { peers } = this.#context
    const requirements = requirementsOf(ring, placements, level, peers.self)
    return { requirements, nodes: nearestQuorum(peers, requirements) }
  }

  /** Returns the records of a prefix of one table's keys: all of them unless they are large. Throws connection_failure. */
  get(keys: readonly Uint8Array[], level: Consistency): Promise<Uint8Array[]> {
    const { io, replica } = this.#context
    return withRetries(io, level, 'read', async () => {
      const ring = replica.ringOf(keys[0])!
      const placements = new Set(keys.map((key) => ring.of(rangeOf(key))))
      const responses = await this.#ask(
        ring,
        placements,
        level,
        operations.get,
        (out) => writeBlocks(out, keys),
        readBlocks,
      )
      const lists = [...responses.values()]
      if (lists.length === 1) return lists[0]
      const repairs = new Repairs(ring, [...responses.keys()])
      const count = Math.min(...lists.map((records) => records.length))
      const merged = keys.slice(0, count).map((key, i) =>
        repairs.reconcile(
          key,
          lists.map((records) => records[i]),
        ),
      )
      if (repairs.stale.size > 0) await this.#repair(ring, repairs, level)
      return merged
    })
  }

  /**
   * Throws connection_failure.
   * @param preview receives this node's own page, if other replicas have yet to respond
   */
  scan(request: PageRequest, level: Consistency, preview?: (page: Page) => void): Promise<Page> {
    const { io, replica } = this.#context
    const { start, end, partition, reverse, limit } = request
    const isIndex = spaceOf(start) === indexSpace
    const body = (out: ByteWriter): void => {
      for (const key of [start, end, partition ?? noBytes]) out.block(key)
      out.u8(reverse ? 1 : 0)
      out.varint(limit)
    }
    const decode = (read: ByteReader): ReplicaPage => ({
      complete: read.u8() === 1,
      partition: read.block(),
      encoded: read.rest(),
    })
    return withRetries(io, level, 'read', async () => {
      const ring = replica.ringOf(start, request.table)!
      const placements = isIndex ? ring.placements : ring.between(rangeOf(start), lastRangeOf(request))
      const responses = await this.#ask(
        ring,
        placements,
        level,
        operations.scan,
        body,
        decode,
        preview && ((page) => preview(new AgreedPage(request, page))),
      )
      const pages = [...responses.values()]
      if (pages.every((other) => isSamePage(pages[0], other))) return new AgreedPage(request, pages[0])
      const repairs = new Repairs(ring, [...responses.keys()])
      const page = mergePages(request, pages, isIndex ? anyRecord : (key, records) => repairs.reconcile(key, records))
      if (repairs.stale.size > 0) await this.#repair(ring, repairs, level)
      return page
    })
  }

  #ask<T>(
    ring: Ring,
    placements: Iterable<Placement>,
    level: Consistency,
    operation: number,
    body: (out: ByteWriter) => void,
    decode: (read: ByteReader) => T,
    preview?: (own: T) => void,
  ): Promise<Map<NodeId, T>> {
    const { peers, stats } = this.#context
    const { requirements, nodes } = this.plan(ring, placements, level)
    const unmet = firstUnmet(requirements, (node) => nodes.includes(node))
    if (unmet !== undefined) {
      stats.unavailable++
      throw unmetLevel(level, unmet, (node) => peers.isUp(node), 'read')
    }
    stats.reads++
    const request = peers.encode(operation, ring, body)
    return gather(this.#context, requirements, nodes, async (node) => {
      const response = decode(await peers.send(node, ring, request))
      if (node === peers.self && nodes.length > 1) preview?.(response)
      return response
    })
  }

  /**
   * Repairs the stale replicas. If one refuses, the other replicas get the records instead. The read succeeds even if
   * too few of them have free space: the write that it returns was never acknowledged at this level.
   */
  async #repair(ring: Ring, { stale }: Repairs, level: Consistency): Promise<void> {
    const { peers, stats } = this.#context
    const send = async (node: NodeId, entries: readonly Entry[]): Promise<void> => {
      stats.readRepairs += entries.length
      const request = peers.encode(operations.repair, ring, (out) => writeEntries(out, entries))
      if (entries.length > 0) await peers.send(node, ring, request)
    }
    const nodes = [...stale.keys()]
    try {
      await gather(this.#context, [{ nodes, needed: nodes.length }], nodes, (node) => send(node, stale.get(node)!))
    } catch (error) {
      if (!isRefusal(error)) throw error
      const refused = [...error.errors.keys()].flatMap((node) => stale.get(node)!)
      const placementOf = ({ key }: Entry): Placement => ring.of(rangeOf(key))
      const requirements = requirementsOf(ring, new Set(refused.map(placementOf)), level, peers.self)
      const live = [...new Set(requirements.flatMap((one) => one.nodes))].filter((node) => peers.isUp(node))
      const shareOf = (node: NodeId): Entry[] => refused.filter((entry) => placementOf(entry).nodes.includes(node))
      await gather(this.#context, requirements, live, (node) => send(node, shareOf(node))).catch((cause: unknown) => {
        if (!isRefusal(cause)) throw cause
      })
    }
  }
}

/** Whether the only obstacles were replicas that cannot store anything. */
function isRefusal(error: unknown): error is Shortfall {
  if (!(error instanceof Shortfall) || error.errors.size === 0) return false
  return [...error.errors.values()].every(({ code }) => code === 'disk_full' || code === 'data_corrupted')
}

/** Collects, for each responding node, the records that it lacks. */
class Repairs {
  readonly stale = new Map<NodeId, Entry[]>()
  readonly #ring: Ring
  readonly #nodes: readonly NodeId[]

  constructor(ring: Ring, nodes: readonly NodeId[]) {
    this.#ring = ring
    this.#nodes = nodes
  }

  /** @param records one per node */
  reconcile(key: Uint8Array, records: readonly Uint8Array[]): Uint8Array {
    let merged = records[0]
    for (let i = 1; i < records.length; i++) merged = mergeEncoded(merged, records[i])
    for (let i = 0; i < records.length; i++) {
      const node = this.#nodes[i]
      if (records[i] === merged || sameBytes(records[i], merged) || !this.#ring.of(rangeOf(key)).nodes.includes(node))
        continue
      getOrInsert(this.stale, node, () => []).push({ key, record: merged })
    }
    return merged
  }
}

type Reconcile = (key: Uint8Array, records: readonly Uint8Array[]) => Uint8Array

const anyRecord: Reconcile = (_key, records) => records.find(({ length }) => length > 0) ?? noBytes

function isSamePage(a: ReplicaPage, b: ReplicaPage): boolean {
  return (
    a === b ||
    (a.complete === b.complete && sameBytes(a.partition, b.partition) && Buffer.compare(a.encoded, b.encoded) === 0)
  )
}

class AgreedPage implements Page {
  readonly encoded: Uint8Array
  readonly partition: Uint8Array
  readonly rest: Page['rest']
  #entries: Entry[] | undefined

  constructor(request: PageRequest, { complete, partition, encoded }: ReplicaPage) {
    const read = new ByteReader(encoded)
    let last = 0
    for (let isKey = true; !complete && !read.done; isKey = !isKey) {
      if (isKey) last = read.at
      const length = read.varint()
      read.at += length
    }
    this.encoded = encoded
    this.partition = partition
    this.rest = complete ? undefined : restAfter(request, new ByteReader(encoded, last).block())
  }

  get entries(): readonly Entry[] {
    return (this.#entries ??= readEntries(new ByteReader(this.encoded)))
  }
}

function restAfter({ start, end, reverse }: PageRequest, last: Uint8Array): Page['rest'] {
  return reverse ? { start, end: last } : { start: successor(last), end }
}

/** Merges up to the last key that every replica has covered; beyond it, one of them may have more. */
function mergePages(request: PageRequest, responses: readonly ReplicaPage[], reconcile: Reconcile): Page {
  const pages = responses.map((page) => ({ ...page, entries: readEntries(new ByteReader(page.encoded)), at: 0 }))
  const sign = request.reverse ? -1 : 1
  const partition =
    request.partition === undefined
      ? noBytes
      : reconcile(
          request.partition,
          pages.map((page) => page.partition),
        )
  const entries: Entry[] = []
  const records = pages.map(() => noBytes as Uint8Array)
  while (pages.every((page) => page.complete || page.at < page.entries.length)) {
    let key: Uint8Array | undefined
    for (const page of pages) {
      const next = page.entries[page.at]?.key
      if (next !== undefined && (key === undefined || sign * compareKeys(next, key) < 0)) key = next
    }
    if (key === undefined) return { entries, partition, rest: undefined }
    for (let i = 0; i < pages.length; i++) {
      const entry = pages[i].entries[pages[i].at]
      const matches = entry !== undefined && (entry.key === key || sameBytes(entry.key, key))
      records[i] = matches ? entry.record : noBytes
      if (matches) pages[i].at++
    }
    entries.push({ key, record: reconcile(key, records) })
  }
  return { entries, partition, rest: restAfter(request, entries[entries.length - 1].key) }
}
