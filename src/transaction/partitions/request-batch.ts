/** The gateway's side of batched access: collects reads, scans and locks, and sends one request to each leaseholder. */

import { knobs, ROW, type Step, since, type Timestamp, WAIT } from '../../base/index.ts'
import { keySpan } from '../../replication/index.ts'
import { type BatchedAccess, deferred, type KeyNeed, type WantedFetch, type WantedScan } from '../batched-access.ts'
import type { ByteCache } from './byte-cache.ts'
import type { ClusterTransaction } from './cluster-transaction.ts'
import { lockBatchRequests } from './locks/lock-batch.ts'
import { type Page, pageName } from './reads/cluster-cursor.ts'
import { firstScannedKey } from './reads/scan-part.ts'
import type { Snapshot } from './reads/snapshot.ts'
import type { BatchRequest, LockItem, ScanItem } from './requests.ts'
import { batchOperation, nearBatchOperation } from './routing.ts'

/** Estimate: a request with no more locks serves a single row. */
const maxRowLocks = 8

interface WantedKey {
  readonly key: Uint8Array
  readonly text: string
}

export interface WantedLock extends WantedKey, LockItem {
  mode: number
  /** A dry run has gone on as if no row had the key. */
  assumedAbsent: boolean
}

interface WantedPage extends ScanItem {
  readonly name: string
  readonly cache: ByteCache<Page>
}

/** The items for one node. It is addressed by the key of the first. */
interface Group {
  readonly key: Uint8Array
  readonly locks: WantedLock[]
  readonly reads: WantedKey[]
  readonly scans: WantedPage[]
}

class Wanted {
  readonly locks = new Map<string, WantedLock>()
  readonly reads = new Map<string, WantedKey>()
  readonly scans = new Map<string, WantedPage>()
  readonly fetches = new Set<WantedFetch>()
}

export class RequestBatch implements BatchedAccess {
  mispredicted = false
  readonly #transaction: ClusterTransaction
  #wanted: Wanted | undefined

  constructor(transaction: ClusterTransaction) {
    this.#transaction = transaction
  }

  get remote(): boolean {
    return this.locksRemotely && !this.#transaction.current.readsLocally(this.#transaction.statement)
  }

  get locksRemotely(): boolean {
    return this.#transaction.run.mode !== 'optimistic' && !this.#transaction.store.leadsAll
  }

  get prefetchedLocks(): number {
    return this.#transaction.locks.spareCount + (this.#wanted?.locks.size ?? 0)
  }

  wantRead(key: Uint8Array): boolean {
    const transaction = this.#transaction
    const { current, overlay, statement } = transaction
    const text = transaction.text(key)
    if (current.rows.get(text) !== undefined || current.isLocal(key) || overlay.find(key, statement) >= 0) return false
    const { reads } = (this.#wanted ??= new Wanted())
    if (reads.size < knobs.fetchItems) reads.set(text, { key, text })
    return true
  }

  wantScan({ span, reverse = false, limit }: WantedScan): boolean {
    const { current, store } = this.#transaction
    if (current.isLocal(store.edge(span, reverse))) return false
    return this.wantPage({ span, reverse, limit, latest: false, program: undefined }, current.pages)
  }

  wantPage(item: ScanItem, cache: ByteCache<Page>): boolean {
    const name = pageName(item)
    if (cache.get(name) !== undefined) return false
    const { scans } = (this.#wanted ??= new Wanted())
    if (scans.size < knobs.fetchItems) scans.set(name, { ...item, name, cache })
    return true
  }

  wantFetch(fetch: WantedFetch): void {
    this.#wanted ??= new Wanted()
    this.#wanted.fetches.add(fetch)
  }

  wantLock(key: Uint8Array, text: string, mode: number): WantedLock {
    const { locks } = (this.#wanted ??= new Wanted())
    let lock = locks.get(text)
    if (lock === undefined) {
      if (locks.size >= knobs.fetchItems) throw deferred
      locks.set(text, (lock = { key, text, mode, assumedAbsent: false }))
    }
    lock.mode = Math.max(lock.mode, mode)
    this.#transaction.run.assumed = true
    return lock
  }

  beginLocking(quota?: number): void {
    this.#transaction.locks.begin(quota)
  }

  endLocking(): void {
    this.#transaction.locks.end()
  }

  wantLocks(list: () => Iterable<KeyNeed>): (() => void) | undefined {
    const { store, locks } = this.#transaction
    return store.versionGate.allows(since.lockBatches) ? locks.announce(list) : undefined
  }

  forgetScans(): void {
    this.#transaction.locks.forgetScans()
  }

  /** Forgets the items of a statement that has failed. */
  clear(): void {
    this.#wanted = undefined
  }

  flush(): Step {
    if (this.#transaction.run.mode === 'dry') throw deferred
    const { pending, current } = this.#transaction
    const wanted = this.#wanted
    if (
      wanted &&
      current.isUnproven &&
      (wanted.reads.size > 0 || [...wanted.scans.values()].some((scan) => !scan.latest)) &&
      current.prepare(false) === WAIT
    )
      return WAIT
    // A caller that finds its items cached does not come back for the result, so the first one may be an earlier fetch's.
    while (this.#wanted !== undefined || pending.byName.has('batch'))
      if (pending.get('batch', () => this.#send()) === undefined) return WAIT
    // A dry run has started these by itself.
    return pending.byName.has(lockBatchRequests) && !pending.get(lockBatchRequests, async () => {}) ? WAIT : ROW
  }

  async #send(): Promise<void> {
    const { current: snapshot, store } = this.#transaction
    const wanted = this.#wanted!
    const { fetches } = wanted
    this.#wanted = undefined
    this.mispredicted = false
    if (!store.host.router.isComplete) await this.#findRoutes(wanted)
    const groups = this.#group(wanted, snapshot.stale)
    const maxBytes = Math.ceil(knobs.fetchBytes / groups.length)
    if (snapshot.chosenBy === 0 && groups.filter(readsSnapshot).length > 1) {
      // Parallel reads need one timestamp. That of a sole leaseholder has no uncertainty.
      if (store.oneLeader) await this.#ask(groups.splice(groups.findIndex(readsSnapshot), 1)[0], snapshot, maxBytes)
      snapshot.chooseHere()
    }
    await Promise.all(groups.map((group) => this.#ask(group, snapshot, maxBytes)))
    for (const read of fetches) {
      const bytes = await read()
      this.#transaction.run.requests++
      this.#transaction.run.bytes += bytes
    }
  }

  #findRoutes({ locks, reads, scans }: Wanted): Promise<void> {
    const { router, directory } = this.#transaction.store.host
    const keys = [...locks.values(), ...reads.values()].map(({ key }) => key)
    for (const { span, reverse } of scans.values()) keys.push(firstScannedKey(router, span, reverse))
    return directory.cover(keys.filter((key) => router.find(key) === undefined).map(keySpan))
  }

  #group({ locks, reads, scans }: Wanted, byPartition: boolean): Group[] {
    const { store } = this.#transaction
    const groups = new Map<number, Group>()
    const groupOf = (key: Uint8Array): Group => {
      const id = (!byPartition && store.routing.leaderOf(key)) || -store.partitionOf(key)
      let group = groups.get(id)
      if (group === undefined) groups.set(id, (group = { key, locks: [], reads: [], scans: [] }))
      return group
    }
    for (const lock of locks.values()) groupOf(lock.key).locks.push(lock)
    for (const read of reads.values()) groupOf(read.key).reads.push(read)
    for (const scan of scans.values())
      groupOf(firstScannedKey(store.host.router, scan.span, scan.reverse)).scans.push(scan)
    return [...groups.values()]
  }

  async #ask(group: Group, snapshot: Snapshot, maxBytes: number): Promise<void> {
    const { store, ownerId: owner, locks } = this.#transaction
    const { at, uncertainTo, chosenBy } = snapshot
    const { key, reads, scans } = group
    const { quota, epoch } = locks
    const request: BatchRequest = {
      owner,
      at,
      uncertainTo,
      chosenBy,
      maxBytes,
      quota,
      locks: group.locks,
      reads,
      scans,
    }
    if (group.locks.length > 0) locks.noteLeaderOf(key)
    if (group.locks.length <= maxRowLocks) for (const lock of group.locks) locks.noteRequest(lock.key)
    const answer = await (snapshot.stale && !scans.some((scan) => scan.latest)
      ? store.askNear(nearBatchOperation, batchOperation, key, request, this.#transaction)
      : store.routing.ask(batchOperation, key, request, this.#transaction))
    if (readsSnapshot(group)) snapshot.choose(answer.at, answer.node)
    group.locks.forEach((wanted, i) => {
      const lock = answer.locks[i]
      if (lock === undefined) this.mispredicted ||= quota === undefined
      else {
        locks.prefetched(wanted.text, wanted.mode, lock, epoch)
        this.mispredicted ||= wanted.assumedAbsent ? lock.value !== undefined : at > 0 && lock.timestamp > at
      }
    })
    // The snapshot may have moved or become certain since the request. The items that this outdates are fetched again.
    const isCurrent = ({ uncertain }: { readonly uncertain: Timestamp }): boolean =>
      answer.at === snapshot.at && !(uncertain > 0 && snapshot.isCertain)
    answer.reads.forEach((read, i) => {
      if (read === undefined || !isCurrent(read)) return
      snapshot.newestUncertain = Math.max(snapshot.newestUncertain, read.uncertain)
      snapshot.rows.set(reads[i].text, read, read.value?.length ?? 0)
    })
    answer.scans.forEach((scan, i) => {
      if (scan === undefined || !(isCurrent(scan) || scans[i].latest)) return
      snapshot.newestUncertain = Math.max(snapshot.newestUncertain, scan.uncertain)
      scans[i].cache.set(scans[i].name, { answer: scan, reused: false }, scan.entries.length)
    })
  }
}

function readsSnapshot({ reads, scans }: Group): boolean {
  return reads.length > 0 || scans.some((scan) => !scan.latest)
}
