/** Sends a worker's calls to the mirror transaction, one at a time, and adapts the responses to the WAIT protocol. */
import { knobs, leaveWorker, probe } from '../../base/index.ts'
import { abandoned, deferred, type KeyNeed } from '../batched-access.ts'
import { rerunStatement } from '../transaction.ts'
import type { RelayedCall, RelayRequest, RelayResponse } from './relay-protocol.ts'
import { RelayedSnapshot } from './relayed-snapshot.ts'
import type { RelayedTransaction } from './relayed-transaction.ts'
import type { SessionLink } from './session-link.ts'

/** Each call takes a round trip between threads, so a request with more is faster on the ordering thread. */
const maxCalls = 128
/** A request that can no longer leave goes on past `maxCalls`, but not past this many snapshots. */
const maxSnapshots = 4096

const signals: Partial<Record<RelayResponse['step'], symbol>> = { deferred, abandoned, rerun: rerunStatement }

type Result = RelayResponse | { readonly error: unknown }

export class Relay {
  readonly tx: RelayedTransaction
  /** The current statement's. */
  snapshot: RelayedSnapshot
  readonly #link: SessionLink
  /** Those that the client's request has used in a call. */
  readonly #snapshots = new Set<RelayedSnapshot>()
  /** Results that their callers have not taken yet. */
  readonly #results = new Map<string, Result>()
  /** Settles with the call in flight, and never rejects. */
  #inFlight: Promise<void> | undefined
  #calls = 0
  #wantsQuiet = false
  #lastId = 0

  constructor(tx: RelayedTransaction, link: SessionLink) {
    this.tx = tx
    this.#link = link
    this.snapshot = new RelayedSnapshot(0, tx.store)
  }

  newSnapshot(): void {
    this.snapshot = new RelayedSnapshot(++this.#lastId, this.tx.store)
  }

  /** Call when a statement that only reads has started. */
  preferQuietSnapshot(): void {
    if (!knobs.quietSnapshots) return
    const { snapshot, tx } = this
    if (tx.isolation !== 'read committed' || snapshot.at !== 0 || this.#snapshots.has(snapshot)) return
    if (snapshot.takeQuiet()) {
      probe('quietSnapshot')
      this.#snapshots.add(snapshot)
    } else this.#wantsQuiet = true
  }

  newCursorId(): number {
    return ++this.#lastId
  }

  /**
   * Returns the response, or undefined for WAIT. Throws what the mirror has thrown.
   * @param name identifies the call when it is repeated
   */
  ask(name: string, call: RelayedCall): RelayResponse | undefined {
    const { tx, snapshot } = this
    if (this.#inFlight !== undefined) return void tx.waitUntil(this.#inFlight)
    const id = this.#idOf(name)
    const known = this.#results.get(id)
    if (known !== undefined && this.#results.delete(id)) return this.#consume(known)
    if (++this.#calls > maxCalls && !this.#link.isStreaming) throw leaveWorker
    if (this.#snapshots.add(snapshot).size > maxSnapshots) throw leaveWorker
    const response = this.#link.relay(this.#request(call)).then((one) => this.#receive(one, call, snapshot))
    const settle = (result: Result): void => {
      if (this.#inFlight !== settled) return
      this.#inFlight = undefined
      if ('error' in result) this.#link.interrupt()
      // The transaction's own lock set answers for a granted lock.
      else if (call[0] === 'lockRow' && result.isLocked) return
      this.#results.set(id, result)
    }
    const locks = call[0] === 'lockRow' || call[0] === 'getLocked'
    const settled = tx.owner.interruptible(response, locks).then(settle, (error: unknown) => settle({ error }))
    return void tx.waitUntil((this.#inFlight = settled))
  }

  #idOf(name: string): string {
    return `${name} ${this.snapshot.id} ${this.tx.run.mode}`
  }

  /** Returns the step of a result that waits to be taken. */
  peek(name: string): RelayResponse['step'] | 'error' | undefined {
    const result = this.#results.size === 0 ? undefined : this.#results.get(this.#idOf(name))
    return result && ('error' in result ? 'error' : result.step)
  }

  /** See `Prefetcher.announce`. Each lock is a call of its own. */
  wantLocks(needs: readonly KeyNeed[]): () => void {
    if (this.#calls + needs.length > maxCalls && !this.#link.isStreaming) throw leaveWorker
    const id = ++this.#lastId
    this.tell(['wantLocks', id, needs.map(({ key, mode }) => [this.tx.text(key), mode])])
    return () => this.tell(['releaseLocks', id])
  }

  /** Sends a call that has no result. */
  tell(call: RelayedCall): void {
    if (!this.tx.ended) this.#link.post(this.#request(call))
  }

  #request(call: RelayedCall): RelayRequest {
    const { tx, snapshot } = this
    const { statement, isolation, run } = tx
    tx.isMirrored = true
    const assumed = run.mode === 'dry' ? run.assumed : undefined
    const { request } = this.#link.slot
    const wantsQuiet = this.#wantsQuiet
    this.#wantsQuiet = false
    return {
      call,
      request,
      statement,
      snapshot: snapshot.id,
      isolation,
      rerunnable: run.rerunnable,
      needsCertainty: snapshot.needsCertainty,
      assumed,
      wantsQuiet,
    }
  }

  /** Records the effects of a call, which hold even if nobody comes back for its result. */
  #receive(response: RelayResponse, call: RelayedCall, snapshot: RelayedSnapshot): RelayResponse {
    const { tx } = this
    if (tx.ended || !this.#snapshots.has(snapshot)) return response
    if (snapshot.at !== response.at) this.#link.slot.snapshot = response.at
    snapshot.moveTo(response.at)
    snapshot.isCertain ||= response.isCertain
    tx.defersClaims = response.defersClaims
    tx.batch.noteResponse(response)
    if (response.isLocked && (call[0] === 'lockRow' || call[0] === 'getLocked')) {
      // What was read without the lock may be out of date.
      for (const id of this.#results.keys()) if (!id.startsWith('next ')) this.#results.delete(id)
      tx.noteLocked(call[1], call[2], response)
    }
    return response
  }

  #consume(result: Result): RelayResponse {
    if ('error' in result) throw result.error
    this.tx.run.assumed ||= result.assumed
    const signal = signals[result.step]
    if (signal !== undefined) throw signal
    return result
  }

  /** Drops the call of a statement that has failed or starts over. */
  forget(): void {
    if (this.#inFlight !== undefined) this.#link.interrupt()
    this.#inFlight = undefined
    this.#results.clear()
    if (this.tx.isMirrored) this.tell(['forget'])
  }

  endRequest(): void {
    for (const snapshot of this.#snapshots) snapshot.release()
    this.#snapshots.clear()
    this.#inFlight = undefined
    this.#results.clear()
    this.#calls = 0
  }
}
