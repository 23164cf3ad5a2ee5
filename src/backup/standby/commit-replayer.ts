/**
 * Replays a primary's transactions through a standby's commit log. Each is one atomic commit with its original
 * timestamp, so `store.visible` is both the readers' snapshot and the point at which replay resumes after a crash.
 */
import { knobs, logStreams, maxTimestamp, storageIds, storageOfKey, type Timestamp } from '../../base/index.ts'
import { WriteSetBuilder } from '../../encoding/index.ts'
import { partsOf } from '../../replication/solo.ts'
import type { CommitLog } from '../../storage/index.ts'
import type { StandaloneStore } from '../../transaction/index.ts'
import { withoutNodeId } from '../stream/engine-loader.ts'
import { EntryReader } from '../stream/entries.ts'
import { applyQuorumEntries } from '../stream/quorum-entries.ts'
import type { QuorumTables } from '../stream/source.ts'
import { encodePosition, positionKey, type StandbyPosition } from './position.ts'
import type { Replayer } from './replayer.ts'

export type ReplayedWrite = readonly [key: Uint8Array, value: Uint8Array | undefined]

export interface ReplayTarget {
  readonly store: StandaloneStore
  readonly log: CommitLog
  readonly quorum: QuorumTables
  /** Receives a commit's writes to the catalog and to sequences as it becomes visible. */
  replayed(writes: readonly ReplayedWrite[]): void
}

export class CommitReplayer implements Replayer {
  lastCommit: Timestamp | undefined
  highestStorage = 0
  readonly #target: ReplayTarget
  /** The open transaction. It may continue in the next batch. */
  #timestamp: Timestamp = 0
  #set = new WriteSetBuilder()
  #parts = 0
  #metadata: ReplayedWrite[] = []
  #transactionId = 1
  #inFlight = 0
  #applied = Promise.resolve()

  constructor(target: ReplayTarget) {
    this.#target = target
  }

  get visible(): Timestamp {
    return this.#target.store.visible
  }

  mergeQuorumEntries(bytes: Uint8Array): Promise<void> {
    return applyQuorumEntries(this.#target.quorum, bytes, maxTimestamp)
  }

  async addChanges(bytes: Uint8Array): Promise<void> {
    const { store } = this.#target
    for (const entry = new EntryReader(bytes); entry.next();) {
      const { key, value, timestamp } = entry
      const storage = storageOfKey(key)
      if (storage > this.highestStorage) this.highestStorage = storage
      if (timestamp <= store.visible) continue
      if (timestamp !== this.#timestamp) await this.commitBefore(timestamp)
      else if (this.#set.writer.length >= knobs.replayPartBytes) await this.#addPart()
      this.#timestamp = timestamp
      if (value === undefined) this.#set.delete(withoutNodeId(key))
      else this.#set.put(withoutNodeId(key), value)
      if (storage === storageIds.catalog || storage === storageIds.sequences) this.#metadata.push([key, value])
    }
  }

  async commitBefore(timestamp: Timestamp): Promise<void> {
    if (this.#timestamp > 0 && this.#timestamp < timestamp) await this.#commit(true)
  }

  async finish(position: StandbyPosition): Promise<void> {
    const [open, end] = [this.#timestamp, position.next]
    await this.commitBefore(end)
    this.#timestamp = end
    this.#set.put(positionKey, encodePosition({ ...position, lastCommit: open || this.lastCommit }))
    await this.#commit(open === end)
    await this.#applied
  }

  async abandon(): Promise<undefined> {
    if (this.#parts > 0) this.#target.store.dropParts(this.#transactionId)
    this.#reset()
    await this.#applied
  }

  async #addPart(): Promise<void> {
    const { store } = this.#target
    const part = this.#set.finish(this.#timestamp)
    await store.makeRoom(part.length)
    await store.replayPart(part, this.#transactionId)
    this.#parts++
    this.#set = new WriteSetBuilder()
  }

  async #commit(isPrimarys: boolean): Promise<void> {
    const { store, log } = this.#target
    if (this.#parts > 0) await this.#addPart()
    if (store.engine.stalled) await store.engine.unstalled()
    await store.makeRoom(this.#set.writer.length)
    const [timestamp, metadata, transactionId] = [this.#timestamp, this.#metadata, this.#transactionId]
    const { promise, resolve } = Promise.withResolvers<void>()
    const applied = (): void => {
      if (isPrimarys) this.lastCommit = timestamp
      if (metadata.length > 0) this.#target.replayed(metadata)
      this.#inFlight--
      resolve()
    }
    if (this.#parts === 0) store.replay(this.#set.finish(timestamp), transactionId, applied)
    else {
      const payload = store.standIn(timestamp, this.#parts)
      const stream = logStreams.node
      const entry = {
        stream,
        index: log.lastIndex(stream) + 1,
        term: log.hardState(stream).term,
        transactionId,
        payload,
      }
      const parts = partsOf(entry, { log, machine: store, partStream: logStreams.commitParts })
      store.replay(payload, transactionId, applied, parts)
    }
    this.#applied = promise
    this.#reset()
    if (++this.#inFlight >= knobs.maxReplayedCommitsInFlight) await promise
  }

  #reset(): void {
    this.#timestamp = 0
    this.#set = new WriteSetBuilder()
    this.#parts = 0
    this.#metadata = []
    this.#transactionId++
  }
}
