/** Batched access on a cluster node's worker thread. The mirror transaction collects the items and sends the requests. */
import { leaveWorker, ROW, type Step, WAIT } from '../../base/index.ts'
import type { Span } from '../../storage/index.ts'
import { type BatchedAccess, deferred, type PendingUpdate, type Traffic } from '../batched-access.ts'
import type { Relay } from './relay.ts'
import type { RelayResponse } from './relay-protocol.ts'
import { relayedScan } from './relayed-cursor.ts'

export class RelayedBatch implements BatchedAccess {
  readonly traffic: Traffic = { requests: 0, bytes: 0 }
  /** Even a lock on this node takes a round trip between threads. */
  readonly prefersOptimism = true
  accesses = 0
  mode: BatchedAccess['mode'] = 'normal'
  usesReadLeases = true
  assumed = false
  mispredicted = false
  readonly #relay: Relay
  /** The statement that has no locking clause. */
  #plainStatement = -1
  #hasWanted = false

  constructor(relay: Relay) {
    this.#relay = relay
  }

  get remote(): boolean {
    const { store, statement } = this.#relay.tx
    return this.locksRemotely && !(store.signals.holdsAll && this.#plainStatement === statement)
  }

  get locksRemotely(): boolean {
    return this.mode !== 'optimistic' && !this.#relay.tx.store.signals.leadsAll
  }

  noteResponse({ requests, bytes, mispredicted, step, assumed }: RelayResponse): void {
    this.traffic.requests = requests
    this.traffic.bytes = bytes
    this.mispredicted = mispredicted
    this.#hasWanted ||= assumed || step === 'deferred'
  }

  notePlainReads(isReadOnly: boolean): void {
    this.#plainStatement = this.#relay.tx.statement
    if (isReadOnly) this.#relay.preferQuietSnapshot()
  }

  wantRead(key: Uint8Array): boolean {
    const { tx, snapshot } = this.#relay
    const text = tx.text(key)
    if (snapshot.isPinned(key) || snapshot.rows.get(text) !== undefined || tx.overlay.find(key, tx.statement) >= 0)
      return false
    this.#relay.tell(['wantRead', text])
    return (this.#hasWanted = true)
  }

  wantScan(span: Span, reverse: boolean, limit: number): boolean {
    if (this.#relay.snapshot.isPinned(span.start)) return false
    this.#relay.tell(['wantScan', relayedScan(span, reverse), limit])
    return (this.#hasWanted = true)
  }

  flush(): Step {
    if (this.mode === 'dry') throw deferred
    if (this.#hasWanted && this.#relay.ask('flush', ['flush']) === undefined) return WAIT
    this.#hasWanted = false
    return ROW
  }

  beginLocking(quota?: number): void {
    this.#relay.tell(['beginLocking', quota])
  }

  endLocking(): void {
    this.#relay.tell(['endLocking'])
  }

  forgetScans(): void {
    if (this.#relay.tx.isMirrored) this.#relay.tell(['forgetScans'])
  }

  commitOptimistic(update?: PendingUpdate): Step {
    return this.#relay.tx.commitOptimistic(update)
  }

  // Distributed queries, and tables outside the store, run on the ordering thread.
  readonly wantFetch = leave
  readonly countRequest = leave
  readonly passBarrier = leave
  readonly shareSnapshot = leave
  readonly joinSnapshot = leave
  readonly finalSpans = leave
}

function leave(): never {
  throw leaveWorker
}
