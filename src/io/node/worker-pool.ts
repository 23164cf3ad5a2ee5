/**
 * A few worker threads for CPU-bound pure jobs, started when first needed. A job is the name of a function exported by
 * a module that the worker imports; SharedArrayBuffers in its input are shared, buffers in `transfer` move, the rest
 * is copied. Large buffers of the answer move back. Idle ones end after a while: each keeps a heap of its own.
 *
 * Not here: what runs there (compaction, parsing, …).
 */
import { closeSync, openSync } from 'node:fs'
import { devNull } from 'node:os'
import { Worker } from 'node:worker_threads'
import { assert, DbError, type ErrorCode, isErrorCode, knobs } from '../../base/index.ts'
import { noteInput } from './input-watchers.ts'
import { type RealTimer, realTimeout } from './real-timers.ts'
import { crowding } from './run-delay.ts'

export interface JobMessage {
  readonly id: number
  readonly module: string
  readonly name: string
  readonly input: unknown
}

export interface JobAnswer {
  readonly id: number
  readonly output?: unknown
  readonly failure?: {
    readonly code: string | undefined
    readonly message: string
    readonly detail: string | undefined
    readonly stack: string | undefined
  }
}

interface Job {
  readonly message: JobMessage
  readonly transfer: ArrayBuffer[]
  readonly endsWorker: boolean
  readonly done: (output: unknown) => void
  readonly fail: (error: Error) => void
}

interface Slot {
  readonly worker: Worker
  job: Job | undefined
  /** Ends the idle worker. */
  timer: RealTimer | undefined
}

const defaultIdleMs = 30_000
/** More file descriptors than a worker needs to start and to load a module. */
const workerDescriptors = 16

/** Chains of operators of some ten thousand terms are parsed by functions that call each other as deep. */
const stackSizeMb = 16

export class WorkerPool {
  /** A worker that starts from now on collects its whole heap after at most so many bytes of garbage. */
  maxGarbageBytes = Number.POSITIVE_INFINITY
  readonly #size: number
  readonly #idleMs: number
  readonly #slots: Slot[] = []
  readonly #queue: Job[] = []
  #nextId = 1
  #stopped = false

  /** @param idleMs how long a worker waits for another job before it ends. */
  constructor(size: number, idleMs = defaultIdleMs) {
    this.#size = size
    this.#idleMs = idleMs
  }

  /** Workers that run or wait. */
  get workers(): number {
    return this.#slots.length
  }

  run(
    module: string,
    name: string,
    input: unknown,
    transfer: readonly ArrayBufferLike[],
    endsWorker = false,
  ): Promise<unknown> {
    return new Promise((done, fail) => {
      assert(!this.#stopped, 'no job starts after the node has stopped')
      const movable = transfer.filter((buffer) => buffer instanceof ArrayBuffer)
      this.#queue.push({
        message: { id: this.#nextId++, module, name, input },
        transfer: movable,
        endsWorker,
        done,
        fail,
      })
      this.#dispatch()
    })
  }

  async stop(): Promise<void> {
    this.#stopped = true
    for (const slot of this.#slots) slot.timer?.close()
    await Promise.all(this.#slots.map((slot) => slot.worker.terminate()))
  }

  #dispatch(): void {
    while (this.#queue.length > 0) {
      let slot = this.#slots.find((candidate) => candidate.job === undefined)
      if (slot === undefined) {
        if (this.#slots.length === this.#size) return
        slot = this.#start()
      }
      const job = this.#queue.shift()!
      try {
        slot.worker.postMessage(job.message, job.transfer)
      } catch (error) {
        job.fail(error as Error) // an input that cannot be sent: a bug of the caller, not of the worker
        continue
      }
      slot.job = job
      slot.timer?.close()
      slot.worker.ref()
    }
  }

  #start(): Slot {
    // Beside us lies cpu-worker.ts in a checkout and cpu-worker.js in the package.
    const extension = import.meta.url.slice(import.meta.url.lastIndexOf('.'))
    const body = new URL(`./cpu-worker${extension}`, import.meta.url)
    // Workers inherit --input-type from a program that was given as text, and then refuse to begin with a file.
    const worker = new Worker(`import(${JSON.stringify(body)})`, {
      eval: true,
      workerData: { knobs, crowding: crowding.cell, maxGarbageBytes: this.maxGarbageBytes },
      resourceLimits: { stackSizeMb },
    })
    const slot: Slot = { worker, job: undefined, timer: undefined }
    worker.on('message', (answer: JobAnswer) => {
      noteInput()
      const error = answer.failure && revive(answer.failure)
      if (error !== undefined && !(error instanceof DbError)) {
        // It would remember a module that it could not load.
        void worker.terminate()
        return this.#lost(slot, error)
      }
      const job = slot.job!
      const settle = (): void => (error ? job.fail(error) : job.done(answer.output))
      slot.job = undefined
      if (job.endsWorker) return void this.#end(slot).then(settle)
      this.#rest(slot)
      settle()
      this.#dispatch()
    })
    worker.on('error', (error) => this.#lost(slot, error as Error))
    worker.on('exit', (code) => {
      if (!this.#stopped) this.#lost(slot, new Error(`a worker thread ended with code ${code}`))
    })
    this.#slots.push(slot)
    return slot
  }

  /** An idle worker does not keep the process alive. */
  #rest(slot: Slot): void {
    slot.worker.unref()
    slot.timer = realTimeout(() => void this.#end(slot), this.#idleMs).unref()
  }

  #end(slot: Slot): Promise<unknown> {
    this.#slots.splice(this.#slots.indexOf(slot), 1)
    return slot.worker.terminate()
  }

  #lost(slot: Slot, error: Error): void {
    slot.timer?.close()
    const index = this.#slots.indexOf(slot)
    if (index >= 0) this.#slots.splice(index, 1)
    const job = slot.job
    slot.job = undefined
    job?.fail(explained(error))
    if (!this.#stopped) this.#dispatch()
  }
}

/** Loaders report a lack of file descriptors in many ways, also as a missing module: we see for ourselves. */
function explained(error: Error): Error {
  if (!/\bE[MN]FILE\b/.test(error.message) && hasDescriptors()) return error
  return new DbError('insufficient_resources', 'could not run a worker thread: too many open files', { cause: error })
}

function hasDescriptors(): boolean {
  const taken: number[] = []
  try {
    while (taken.length < workerDescriptors) taken.push(openSync(devNull, 'r'))
    return true
  } catch {
    return false
  } finally {
    for (const descriptor of taken) closeSync(descriptor)
  }
}

function revive(failure: NonNullable<JobAnswer['failure']>): Error {
  if (failure.code !== undefined && isErrorCode(failure.code)) {
    return new DbError(failure.code as ErrorCode, failure.message, { detail: failure.detail })
  }
  const error = new Error(failure.message)
  if (failure.stack !== undefined) error.stack = failure.stack
  return error
}
