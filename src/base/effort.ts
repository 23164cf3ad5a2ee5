/**
 * The effort budget of a built-in call or of planning. Both block the event loop, so no timer fires. Loops whose
 * length a user controls `charge` their steps, and allocations `reserve` their bytes first. The budget enforces a fixed
 * number of steps, the statement's memory limit and its timeout.
 */
import { DbError } from './error.ts'

/** A few seconds. */
const maxCallSteps = 50_000_000
/** A few milliseconds. */
const stepsPerCheck = 100_000

/** The limits of the running statement. */
export interface CallLimits {
  /** Throws out_of_memory unless one call may allocate so many bytes. */
  requireMemory(bytes: number): void
  /** Throws if the statement is canceled or past its timeout. */
  checkInterrupt(): void
  /** The time until the statement's timeout, or Infinity. */
  remainingMs(): number
}

export function tooMuchForOneCall(): DbError {
  return new DbError('program_limit_exceeded', 'function call exceeds the work limit', {
    detail: 'Built-in functions block the event loop.',
    hint: 'Use shorter arguments, or compare them in parts.',
  })
}

let current: Effort | undefined

export class Effort {
  readonly limits: CallLimits | undefined
  readonly #maxSteps: number
  readonly #exceeded: () => DbError
  #steps = 0
  #bytes = 0
  /** Carries over between calls, so that many short ones are interrupted too. */
  #untilCheck = stepsPerCheck

  constructor(limits?: CallLimits, maxSteps = maxCallSteps, exceeded = tooMuchForOneCall) {
    this.limits = limits
    this.#maxSteps = maxSteps
    this.#exceeded = exceeded
  }

  /** Returns the budget of the running call. Outside a call, returns a new one that limits only steps. */
  static current(): Effort {
    return current ?? new Effort()
  }

  /** The steps that the running call has spent. */
  get steps(): number {
    return this.#steps
  }

  /** Starts a call, which `leave` ends. Returns false inside another call, whose budget is then shared. */
  enter(): boolean {
    if (current !== undefined) return false
    current = this
    this.restart()
    return true
  }

  /** Starts the next call of a series, between one `enter` and its `leave`. */
  restart(): void {
    this.#steps = 0
    this.#bytes = 0
  }

  leave(): void {
    current = undefined
  }

  /** Throws above the step limit, and query_canceled. */
  spend(steps: number): void {
    this.#steps += steps
    if (this.#steps > this.#maxSteps) throw this.#exceeded()
    this.progress(steps)
  }

  /** Counts work that is linear in the input, and so has no step limit. Throws query_canceled. */
  progress(steps: number): void {
    this.#untilCheck -= steps
    if (this.#untilCheck > 0) return
    this.limits?.checkInterrupt()
    this.#untilCheck = stepsPerCheck
  }

  /** Throws out_of_memory. */
  reserve(bytes: number): void {
    this.#bytes += bytes
    this.requireFit(this.#bytes)
    this.progress(bytes / 32)
  }

  /** Throws out_of_memory for a size above the limit. */
  requireFit(bytes: number): void {
    // No limit is below 1 MiB.
    if (bytes > 1 << 20) this.limits?.requireMemory(bytes)
  }
}

/** Runs code that charges its steps and may be called outside a built-in call. */
export function withEffort<T>(call: () => T): T {
  const effort = Effort.current()
  if (!effort.enter()) return call()
  try {
    return call()
  } finally {
    effort.leave()
  }
}

/** Counts steps of the running call, if there is one. See `Effort.spend`. */
export function charge(steps: number): void {
  current?.spend(steps)
}

/** Counts linear work of the running call, if there is one. See `Effort.progress`. */
export function progress(steps: number): void {
  current?.progress(steps)
}

/** Counts bytes that the running call is about to allocate. A value that appears several times counts each time. */
export function reserve(bytes: number): void {
  current?.reserve(bytes)
}
