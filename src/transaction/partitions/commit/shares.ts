/** Divides a commit's writes and checks by partition. Large write sets are sent ahead in chunks as they are divided. */
import { DbError, knobs, probe } from '../../../base/index.ts'
import { WriteSetBuilder } from '../../../encoding/index.ts'
import { isSegment } from '../../../storage/index.ts'
import { addToWriteSet, type Overlay } from '../../buffer/overlay.ts'
import { pieceBytesOf, type SortedWrites, sortedWrites } from '../../buffer/sorted-writes.ts'
import type { ClusterStore } from '../cluster-store.ts'
import { isUnknown } from '../recovery/resolution.ts'
import { recordKind, type TokenRecord, tokenKey } from '../recovery/token-keys.ts'
import type { Checks, KeyCheck, SpanCheck } from '../requests.ts'
import { chunkOperation } from '../routing.ts'
import { type Chunk, encodePointer, maxChunks } from './chunks.ts'
import { joinSets } from './early-install.ts'

/** One partition's part of a commit. */
export interface Share extends Checks {
  /** Addresses the partition. The first written key, if there is one. */
  readonly key: Uint8Array
  /** A write set, or a pointer to chunks. Undefined if the partition is only checked. */
  writes: Uint8Array | undefined
  chunks: number
  readonly keys: KeyCheck[]
  readonly spans: SpanCheck[]
  readonly tails: SpanCheck[]
}

export class Shares {
  readonly #store: ClusterStore
  readonly #transaction: number
  readonly #byPartition = new Map<number, Share>()

  constructor(store: ClusterStore, transaction: number) {
    this.#store = store
    this.#transaction = transaction
  }

  /** Written partitions come first. One that has only tails has nothing to check. */
  list(): Share[] {
    return [...this.#byPartition.values()].filter((s) => s.writes !== undefined || s.keys.length + s.spans.length > 0)
  }

  #of(key: Uint8Array): Share {
    const partition = this.#store.partitionOf(key)
    let share = this.#byPartition.get(partition)
    if (share === undefined) {
      share = { key: new Uint8Array(key), writes: undefined, chunks: 0, keys: [], spans: [], tails: [] }
      this.#byPartition.set(partition, share)
    }
    return share
  }

  /** A token's record is the last write of its share. */
  #place({ home, series, value }: TokenRecord): [Share, SortedWrites] {
    const { start } = this.#store.tokens.homeOf(home.key, home.start)
    const key = tokenKey(start, recordKind, series)
    const set = new WriteSetBuilder()
    set.put(key, value)
    return [this.#of(start), { low: key, high: key, writes: set.finish(0) }]
  }

  addWrites(overlay: Overlay, record: TokenRecord | undefined): void {
    const sets = new Map<Share, WriteSetBuilder>()
    overlay.forEach((entry) => {
      const share = this.#of(entry.slab.bytes.subarray(entry.keyStart, entry.keyEnd))
      if (!sets.has(share)) sets.set(share, new WriteSetBuilder())
      addToWriteSet(entry, sets.get(share)!)
    }, undefined)
    for (const [share, set] of sets) share.writes = set.finish(0)
    if (record !== undefined) append(...this.#place(record))
  }

  /** As `addWrites`, for a large overlay. Settles only when no chunk is in flight. */
  async sendWrites(overlay: Overlay, record: TokenRecord | undefined): Promise<void> {
    const store = this.#store
    const inFlight: Promise<unknown>[] = []
    const send = async (share: Share, piece: SortedWrites): Promise<void> => {
      if (share.chunks === maxChunks) throw tooManyChunks(store)
      const first = share.key
      const chunk = { transaction: this.#transaction, number: share.chunks++, gateway: store.nodeId, first, ...piece }
      share.writes = encodePointer({ first, count: share.chunks })
      const sent = sendChunk(store, chunk)
      // The error is thrown when the chunk's turn comes.
      sent.catch(() => {})
      if (inFlight.push(sent) >= knobs.chunksInFlight) await inFlight.shift()
    }
    // A partition's only piece travels with its prepare.
    const held = new Map<Share, SortedWrites>()
    const partitionEnd = (key: Uint8Array): Uint8Array | undefined => store.host.router.find(key)?.partition.end
    try {
      for await (const piece of sortedWrites(overlay, store, partitionEnd)) {
        const share = this.#of(piece.low)
        if (share.writes === undefined && piece.writes.length < pieceBytesOf(store) && !isSegment(piece.writes)) {
          share.writes = piece.writes
          held.set(share, piece)
          continue
        }
        if (share.chunks === 0 && held.has(share)) await send(share, held.get(share)!)
        await send(share, piece)
      }
      if (record !== undefined) {
        const [share, piece] = this.#place(record)
        if (share.chunks > 0) await send(share, piece)
        else append(share, piece)
      }
      await Promise.all(inFlight)
    } finally {
      await Promise.allSettled(inFlight)
    }
  }

  addChecks({ keys, spans, tails }: Checks): void {
    for (const check of keys) this.#of(check.key).keys.push(check)
    for (const group of this.#store.groupSpans(spans)) for (const span of group) this.#of(span.start).spans.push(span)
    for (const group of this.#store.groupSpans(tails)) for (const tail of group) this.#of(tail.start).tails.push(tail)
  }
}

/** A replica stores a chunk only once. So one that a slow disk has delayed is sent again, instead of the whole write set. */
async function sendChunk({ routing }: ClusterStore, chunk: Chunk): Promise<unknown> {
  for (let resends = 0; ; resends++) {
    try {
      return await routing.ask(chunkOperation, chunk.first, chunk)
    } catch (error) {
      if (!isUnknown(error) || resends === knobs.maxChunkResends) throw error
      probe('chunkResent')
    }
  }
}

function append(share: Share, { writes }: SortedWrites): void {
  share.writes = share.writes === undefined ? writes : new Uint8Array(joinSets([share.writes, writes], 0).buffer)
}

function tooManyChunks(store: ClusterStore): DbError {
  return new DbError('program_limit_exceeded', "the transaction's write set is too large", {
    detail: `The limit is about ${Math.floor((maxChunks * pieceBytesOf(store)) / 1e9)} GB in one partition.`,
    hint: 'Split the work into smaller transactions.',
  })
}
