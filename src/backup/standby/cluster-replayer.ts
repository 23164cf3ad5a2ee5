/**
 * Replays a primary's transactions into a cluster. Several whole ones commit as one transaction of the cluster, which also
 * advances the position. That transaction fails if another node has advanced it, so nodes may take over from each other.
 *
 * It ends after each change to the catalog, which every node loads before any later write is replayed.
 */
import { DbError, knobs, storageIds, storageOfKey, type Timestamp } from '../../base/index.ts'
import { replicasOf } from '../../replication/quorum/index.ts'
import { type ClusterStore, LockOwner, type OwnedTransaction, readForUpdate } from '../../transaction/index.ts'
import { settle } from '../../transaction/transact.ts'
import { withoutNodeId } from '../stream/engine-loader.ts'
import { EntryReader } from '../stream/entries.ts'
import type { QuorumTables } from '../stream/source.ts'
import { encodePosition, positionKey, readPosition, reseedHint, type StandbyPosition } from './position.ts'
import type { Replayer } from './replayer.ts'

export interface ClusterTarget {
  readonly store: ClusterStore
  readonly quorum: QuorumTables
  /** The cluster's own identifiers start here. */
  readonly firstIdentifier: number
  /** Resolves once every node has loaded the catalog, or has lost its lease on it. */
  syncCatalog(): Promise<void>
}

export class ClusterReplayer implements Replayer {
  lastCommit: Timestamp | undefined
  highestStorage = 0
  readonly #target: ClusterTarget
  #stored!: StandbyPosition
  #tx: OwnedTransaction | undefined
  /** Of the primary's last transaction in `#tx`. */
  #timestamp: Timestamp = 0
  /** Set at first, because the previous replayer may have failed just after a commit. */
  #isCatalogChanged = true

  constructor(target: ClusterTarget, position: StandbyPosition) {
    this.#target = target
    this.#adopt(position)
  }

  #adopt(position: StandbyPosition): void {
    this.#stored = position
    this.lastCommit = position.lastCommit
    this.highestStorage = position.highestStorage
  }

  get visible(): Timestamp {
    return Math.max(this.#stored.next, this.#stored.visible ?? 0)
  }

  async addChanges(bytes: Uint8Array): Promise<void> {
    for (const entry = new EntryReader(bytes); entry.next();) {
      const { key, value, timestamp } = entry
      const storage = storageOfKey(key)
      if (storage >= this.#target.firstIdentifier) throw idsOverlap()
      if (storage > this.highestStorage) this.highestStorage = storage
      if (timestamp <= this.visible) continue
      const isDue = this.#isCatalogChanged || (this.#tx?.overlay.bytes ?? 0) >= knobs.clusterReplayBytes
      if (timestamp !== this.#timestamp && isDue) await this.commitBefore(timestamp)
      const tx = this.#tx ?? (await this.#begin())
      this.#timestamp = timestamp
      if (value === undefined) tx.delete(withoutNodeId(key))
      else tx.put(withoutNodeId(key), value)
      this.#isCatalogChanged ||= storage === storageIds.catalog
      while (tx.overlay.backlog !== undefined) await tx.overlay.backlog
    }
  }

  async commitBefore(timestamp: Timestamp): Promise<void> {
    if (this.#tx === undefined) await this.#syncCatalog()
    else if (this.#timestamp < timestamp) await this.#commit({ ...this.#stored, visible: this.#timestamp })
  }

  finish(position: StandbyPosition): Promise<void> {
    return this.#commit(position)
  }

  async abandon(): Promise<Timestamp | undefined> {
    if (this.#tx?.ended === false) this.#tx.rollback()
    this.#tx = undefined
    this.#timestamp = 0
    this.#isCatalogChanged = true
    try {
      this.#adopt(await readPosition(this.#target.store))
    } catch (error) {
      // The next transaction compares the positions again.
      if (!(error instanceof DbError)) throw error
    }
    return this.#stored.next
  }

  async mergeQuorumEntries(bytes: Uint8Array): Promise<void> {
    const { quorum } = this.#target
    const entries: { key: Uint8Array; record: Uint8Array }[] = []
    for (const entry = new EntryReader(bytes); entry.next();) entries.push({ key: entry.key, record: entry.value! })
    for (const replicas of new Set(entries.map(({ key }) => replicasOf(key)))) await quorum.loadRing(replicas)
    await quorum.node.writes.writeEntries(entries, 'quorum')
  }

  async #begin(): Promise<OwnedTransaction> {
    const tx = (this.#tx = this.#target.store.begin(new LockOwner(0), 'read committed'))
    tx.startStatement()
    const found: StandbyPosition = JSON.parse(Buffer.from((await readForUpdate(tx, positionKey))!).toString())
    if (found.promoted || found.next !== this.#stored.next || found.visible !== this.#stored.visible)
      throw new DbError('serialization_failure', 'another node has replayed this part of the archive')
    return tx
  }

  async #commit(at: StandbyPosition): Promise<void> {
    const tx = this.#tx ?? (await this.#begin())
    const position = { ...at, lastCommit: this.#timestamp || this.lastCommit, highestStorage: this.highestStorage }
    tx.put(positionKey, encodePosition(position))
    await settle(tx, () => tx.commit())
    this.#tx = undefined
    this.#timestamp = 0
    this.#adopt(position)
    await this.#syncCatalog()
  }

  async #syncCatalog(): Promise<void> {
    if (this.#isCatalogChanged) await this.#target.syncCatalog()
    this.#isCatalogChanged = false
  }
}

function idsOverlap(): DbError {
  const message = 'this standby has diverged: the primary now uses object ids that the standby keeps for itself'
  return new DbError('object_not_in_prerequisite_state', message, { hint: reseedHint })
}
