/** Batched access on a cluster node's worker thread. The mirror transaction collects the items and sends the requests. */
import { leaveWorker, ROW, type Step, WAIT } from '../../base/index.ts'
import { type BatchedAccess, deferred, type KeyNeed, type WantedScan } from '../batched-access.ts'
import type { Relay } from './relay.ts'
import type { RelayResponse } from './relay-protocol.ts'
import { relayedScan } from './relayed-cursor.ts'

export class RelayedBatch implements BatchedAccess {
  mispredicted = false
  readonly #relay: Relay
  /** The statement that has no locking clause. */
  plainStatement = -1
  #hasWanted = false

  constructor(relay: Relay) {
    this.#relay = relay
  }

  get remote(): boolean {
    const { store, statement } = this.#relay.tx
    return this.locksRemotely && !(store.signals.holdsAll && this.plainStatement === statement)
  }

  get locksRemotely(): boolean {
    return this.#relay.tx.run.mode !== 'optimistic' && !this.#relay.tx.store.signals.leadsAll
  }

  noteResponse({ requests, bytes, mispredicted, step, assumed }: RelayResponse): void {
    this.#relay.tx.run.requests = requests
    this.#relay.tx.run.bytes = bytes
    this.mispredicted = mispredicted
    this.#hasWanted ||= assumed || step === 'deferred'
  }

  wantRead(key: Uint8Array): boolean {
    const { tx, snapshot } = this.#relay
    const text = tx.text(key)
    if (snapshot.isQuiet || snapshot.rows.get(text) !== undefined || tx.overlay.find(key, tx.statement) >= 0)
      return false
    this.#relay.tell(['wantRead', text])
    return (this.#hasWanted = true)
  }

  wantScan({ span, reverse = false, limit }: WantedScan): boolean {
    if (this.#relay.snapshot.isQuiet) return false
    this.#relay.tell(['wantScan', relayedScan(span, reverse), limit])
    return (this.#hasWanted = true)
  }

  flush(): Step {
    if (this.#relay.tx.run.mode === 'dry') throw deferred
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

  wantLocks(list: () => Iterable<KeyNeed>): () => void {
    return this.#relay.wantLocks([...list()])
  }

  forgetScans(): void {
    if (this.#relay.tx.isMirrored) this.#relay.tell(['forgetScans'])
  }

  /** Tables outside the store are read on the ordering thread. */
  wantFetch(): void {
    throw leaveWorker
  }
}
