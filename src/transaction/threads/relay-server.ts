/** Makes the calls of a worker's transaction (relayed-transaction.ts) on its mirror, on a cluster node's ordering thread. */
import { DbError, END, ROW, type Step, WAIT } from '../../base/index.ts'
import { ByteWriter } from '../../encoding/index.ts'
import type { EngineCursor, Span } from '../../storage/index.ts'
import { abandoned, deferred, type KeyNeed } from '../batched-access.ts'
import { textKey } from '../buffer/key-text.ts'
import type { ClusterTransaction } from '../partitions/cluster-transaction.ts'
import { Snapshot } from '../partitions/reads/snapshot.ts'
import { rerunStatement } from '../transaction.ts'
import type { RelayedCall, RelayedScan, RelayRequest, RelayResponse } from './relay-protocol.ts'
import { encodeEntries } from './relayed-cursor.ts'

type Result = Pick<RelayResponse, 'step' | 'timestamp' | 'value' | 'isLocked'>

/** Limit: a cursor's response ends with the batch that reaches this size. */
const maxResponseBytes = 256 * 1024

const done: Result = { step: ROW }
const signals = new Map<unknown, Result>([
  [deferred, { step: 'deferred' }],
  [abandoned, { step: 'abandoned' }],
  [rerunStatement, { step: 'rerun' }],
])

const spanOf = ({ start, end }: RelayedScan): Span => ({
  start: textKey(start),
  end: end === undefined ? undefined : textKey(end),
})

export class RelayServer {
  readonly tx: ClusterTransaction
  readonly #snapshots = new Map<number, Snapshot>()
  readonly #cursors = new Map<number, EngineCursor>()
  readonly #lockBatches = new Map<number, (() => void) | undefined>()
  #request = 0

  constructor(tx: ClusterTransaction) {
    this.tx = tx
    tx.onEnd(() => this.#closeCursors())
  }

  serve(request: RelayRequest): RelayResponse | Promise<RelayResponse> {
    const { tx } = this
    if (request.request !== this.#request) this.#beginRequest(request)
    tx.isolation = request.isolation
    tx.enter(request.statement, this.#snapshotOf(request))
    tx.current.needsCertainty ||= request.needsCertainty
    return this.#attempt(request) ?? this.#retry(request)
  }

  /** The ordering thread continues the transaction. */
  close(): void {
    this.#closeCursors()
    this.tx.forgetRequests()
  }

  #beginRequest({ request }: RelayRequest): void {
    this.#request = request
    this.#snapshots.clear()
    this.#closeCursors()
  }

  #closeCursors(): void {
    for (const cursor of this.#cursors.values()) cursor.close()
    this.#cursors.clear()
    for (const release of this.#lockBatches.values()) release?.()
    this.#lockBatches.clear()
  }

  #snapshotOf({ snapshot: id, isolation }: RelayRequest): Snapshot {
    const { tx } = this
    if (isolation !== 'read committed') return tx.current
    if (!this.#snapshots.has(id)) {
      if (this.#snapshots.size > 0) tx.suspendStatement(true)
      this.#snapshots.set(id, new Snapshot(tx))
    }
    return this.#snapshots.get(id)!
  }

  async #retry(request: RelayRequest): Promise<RelayResponse> {
    const { tx } = this
    const { current } = tx
    for (;;) {
      await tx.blocker!.ready()
      if (tx.ended) throw new DbError('query_canceled', 'the transaction has ended')
      tx.enter(request.statement, current)
      const response = this.#attempt(request)
      if (response !== undefined) return response
    }
  }

  /** Returns undefined for WAIT. */
  #attempt(request: RelayRequest): RelayResponse | undefined {
    const { tx } = this
    const { run } = tx
    let result: Result
    tx.run.rerunnable = request.rerunnable
    run.mode = request.assumed === undefined ? 'normal' : 'dry'
    run.assumed = request.assumed === true
    try {
      result = this.#call(request.call)
    } catch (error) {
      if (!signals.has(error)) throw error
      result = signals.get(error)!
    } finally {
      tx.run.rerunnable = false
      run.mode = 'normal'
    }
    if (result.step === WAIT) return undefined
    const { call } = request
    if (call[0] === 'next' && result.step === END) this.#note(['close', call[1]])
    const { requests, bytes, assumed } = run
    return {
      ...result,
      at: tx.snapshot,
      isCertain: tx.current.isCertain,
      defersClaims: tx.defersClaims,
      requests,
      bytes,
      assumed,
      mispredicted: tx.batch.mispredicted,
    }
  }

  #call(call: RelayedCall): Result {
    const { tx } = this
    switch (call[0]) {
      case 'get':
        return this.#found(tx.get(textKey(call[1])))
      case 'claimAtCommit':
        return { step: tx.claimAtCommit(textKey(call[1])) }
      case 'getLatest':
        return this.#found(tx.getLatest(textKey(call[1]), call[2]))
      case 'getLocked': {
        const key = textKey(call[1])
        return { ...this.#found(tx.get(key, call[2])), isLocked: tx.rowLocks.modeOf(key) >= call[2] }
      }
      case 'newest': {
        const timestamp = tx.newest(textKey(call[1]), call[2])
        return { step: timestamp < 0 ? WAIT : ROW, timestamp }
      }
      case 'lockRow':
        return this.#lock(textKey(call[1]), call)
      case 'next':
        return this.#next(call)
      case 'fixSnapshot':
        return { step: tx.fixSnapshot(call[1]) }
      case 'flush':
        return { step: tx.batch.flush() }
      default:
        this.#note(call)
        return done
    }
  }

  #note(call: RelayedCall): void {
    const { tx } = this
    const { batch } = tx
    if (call[0] === 'close') {
      this.#cursors.get(call[1])?.close()
      this.#cursors.delete(call[1])
    } else if (call[0] === 'wantRead') batch.wantRead(textKey(call[1]))
    else if (call[0] === 'wantScan') batch.wantScan({ span: spanOf(call[1]), reverse: call[1].reverse, limit: call[2] })
    else if (call[0] === 'wantLocks') this.#wantLocks(call)
    else if (call[0] === 'releaseLocks') {
      this.#lockBatches.get(call[1])?.()
      this.#lockBatches.delete(call[1])
    } else if (call[0] === 'beginLocking') batch.beginLocking(call[1])
    else if (call[0] === 'endLocking') batch.endLocking()
    else if (call[0] === 'forgetScans') batch.forgetScans()
    else tx.forgetRequests()
  }

  #wantLocks([, id, locks]: RelayedCall & { 0: 'wantLocks' }): void {
    const list = (): KeyNeed[] => locks.map(([text, mode]) => ({ key: textKey(text), mode, use: 'read' }))
    this.#lockBatches.set(id, this.tx.batch.wantLocks(list))
  }

  #found(step: Step): Result {
    const { slab, valueStart, valueEnd, timestamp } = this.tx.found
    // A message would copy the whole buffer behind a view.
    return {
      step,
      timestamp,
      value: step === ROW ? new Uint8Array(slab.bytes.subarray(valueStart, valueEnd)) : undefined,
    }
  }

  /** A new lock brings the row's newest version along. */
  #lock(key: Uint8Array, [, , mode, policy]: RelayedCall & { 0: 'lockRow' }): Result {
    const { tx } = this
    const wasLocked = tx.rowLocks.modeOf(key) >= mode
    const step = tx.lockRow(key, mode, policy)
    if (step !== ROW || tx.run.mode === 'dry') return { step }
    if (wasLocked) return { step, isLocked: true }
    const { timestamp, value } = tx.locks.last!
    return { step, isLocked: true, timestamp, value: value && new Uint8Array(value) }
  }

  #next([, id, limit, scan]: RelayedCall & { 0: 'next' }): Result {
    const { tx } = this
    let cursor = this.#cursors.get(id)
    if (cursor === undefined) {
      const { reverse, latest, program } = scan!
      const span = spanOf(scan!)
      cursor = tx.cursor(span, latest ? { reverse, latest } : { reverse, program: program && (() => program) })
      this.#cursors.set(id, cursor)
    }
    const entries = new ByteWriter()
    let step: Step = ROW
    for (let count = 0; count < limit && entries.length < maxResponseBytes; count += cursor.batch.count) {
      if ((step = cursor.next(limit - count)) !== ROW) break
      encodeEntries(cursor.batch, entries)
    }
    if (step === WAIT && entries.length === 0) return { step: tx.waitUntil(cursor.ready()) }
    // A message would copy the whole buffer behind a view.
    return { step: step === END ? END : ROW, value: new Uint8Array(entries.copy()) }
  }
}
