/**
 * Serializes a replica's read-merge-write steps. The steps that queue up during one log write form the next batch, so
 * each step sees all earlier ones and one sync serves them all.
 */
import { DbError, knobs, maxTimestamp, ROW, WAIT } from '../../base/index.ts'
import { copyOf, WriteSetBuilder } from '../../encoding/index.ts'
import type { Io } from '../../io/index.ts'
import type { Engine, Found } from '../../storage/index.ts'
import { keyName } from './keys.ts'
import type { QuorumLog } from './quorum-log.ts'
import { noBytes } from './record.ts'

export interface Change {
  readonly key: Uint8Array
  readonly before: Uint8Array
  /** Empty deletes the key. */
  after: Uint8Array
}

export interface Step<T> {
  /** The keys that `run` reads. */
  readonly keys?: readonly Uint8Array[]
  /** The stored values are unreadable or irrelevant, and count as absent. */
  readonly blind?: boolean
  /** Its batch is written even while damage stalls compaction, since a repair ends that stall. */
  readonly isRepair?: boolean
  /** Runs synchronously, and must throw before it changes anything. `changes[i]` belongs to `keys[i]`. */
  run(changes: readonly Change[]): T
  /** Runs when the batch is durable. It ends the batch, so later steps see its effect. */
  committed?(result: T): void
}

export interface BatchHooks {
  /** Adds derived keys, such as index entries, to the write set. */
  derive(change: Change, set: WriteSetBuilder): void
  applied(change: Change): void
}

interface Queued {
  readonly step: Step<unknown>
  readonly resolve: (result: unknown) => void
  readonly reject: (error: unknown) => void
  result?: unknown
}

const maxQueuedKeys = 200_000

export class WriteQueue {
  readonly #io: Io
  readonly #engine: Engine
  readonly #log: QuorumLog
  readonly #hooks: BatchHooks
  readonly #found: Found
  readonly #set = new WriteSetBuilder()
  #queue: Queued[] = []
  #queuedKeys = 0
  #draining: Promise<void> | undefined
  #closed = false

  constructor(io: Io, engine: Engine, log: QuorumLog, hooks: BatchHooks) {
    this.#io = io
    this.#engine = engine
    this.#log = log
    this.#hooks = hooks
    this.#found = engine.found()
  }

  /** Resolves when the step's changes are durable and applied. */
  push<T>(step: Step<T>): Promise<T> {
    if (this.#closed) return Promise.reject(new DbError('cannot_connect_now', 'the node is stopping'))
    if (this.#queuedKeys > maxQueuedKeys)
      return Promise.reject(new DbError('cannot_connect_now', 'the replica is overloaded with writes'))
    this.#queuedKeys += step.keys?.length ?? 0
    return new Promise<T>((resolve, reject) => {
      this.#queue.push({ step, resolve: resolve as Queued['resolve'], reject })
      this.#draining ??= this.#drain().catch((error) => this.#io.fatal('a quorum write failed', error))
    })
  }

  /** Sets keys whose old values do not matter. */
  put(keys: readonly Uint8Array[], values: readonly Uint8Array[], isRepair = false): Promise<void> {
    return this.push({
      keys,
      isRepair,
      run: (changes) => changes.forEach((change, i) => void (change.after = values[i] ?? noBytes)),
    })
  }

  async close(): Promise<void> {
    this.#closed = true
    await this.#draining
  }

  async #drain(): Promise<void> {
    // Requests that arrived together share a batch.
    await this.#io.tasks.yield()
    while (this.#queue.length > 0) await this.#batch()
    this.#draining = undefined
  }

  async #batch(): Promise<void> {
    const pending = new Map<string, Change>()
    const done: Queued[] = []
    let taken = 0
    for (
      let bytes = 0;
      taken < this.#queue.length && pending.size < knobs.maxQuorumBatchKeys && bytes < knobs.maxQuorumBatchBytes;
    ) {
      const queued = this.#queue[taken++]
      const { keys = [] } = queued.step
      this.#queuedKeys -= keys.length
      try {
        const changes: Change[] = []
        for (const key of queued.step.blind ? keys : [])
          if (!pending.has(keyName(key))) pending.set(keyName(key), { key, before: noBytes, after: noBytes })
        while (!this.#read(keys, pending, changes)) await this.#found.ready()
        queued.result = queued.step.run(changes)
        for (const { after } of changes) bytes += after.length
        done.push(queued)
      } catch (error) {
        if (!(error instanceof DbError)) throw error
        queued.reject(error)
      }
      if (queued.step.committed !== undefined) break
    }
    this.#queue = this.#queue.slice(taken)
    await this.#commit(
      [...pending.values()].filter(({ before, after }) => before !== after),
      done,
    )
  }

  /** Continues to fill `changes`. Returns false if a block has to be read first. */
  #read(keys: readonly Uint8Array[], pending: Map<string, Change>, changes: Change[]): boolean {
    const found = this.#found
    while (changes.length < keys.length) {
      const key = keys[changes.length]
      const name = keyName(key)
      let change = pending.get(name)
      if (change === undefined) {
        const step = this.#engine.get(key, maxTimestamp, found)
        if (step === WAIT) return false
        const before = step === ROW ? copyOf(found.slab.bytes, found.valueStart, found.valueEnd) : noBytes
        pending.set(name, (change = { key, before, after: before }))
      }
      changes.push(change)
    }
    return true
  }

  async #commit(changes: readonly Change[], done: readonly Queued[]): Promise<void> {
    const set = this.#set
    set.reset()
    try {
      for (const change of changes) {
        if (change.after.length === 0) set.delete(change.key)
        else set.put(change.key, change.after)
        this.#hooks.derive(change, set)
      }
      const isRepair = done.some(({ step }) => step.isRepair)
      if (set.count > 0) await this.#log.commit(set, isRepair)
    } catch (error) {
      if (!(error instanceof DbError)) throw error
      for (const { reject } of done) reject(error)
      return
    }
    for (const change of changes) this.#hooks.applied(change)
    for (const { step, result, resolve } of done) {
      step.committed?.(result)
      resolve(result)
    }
  }
}
