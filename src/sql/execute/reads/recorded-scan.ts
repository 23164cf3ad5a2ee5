/** The operators that report a live query's reads to its `ReadRecorder`. */
import { DbError, ROW, type Step } from '../../../base/index.ts'
import type { Type, Value } from '../../types/type.ts'
import type { Eval, Execution, NodeDescription, Operator } from '../execution.ts'
import { union } from '../operators/basic.ts'
import { OneInput } from '../operators/one-input.ts'
import type { KeySet, Opening, ScanSite } from './read-predicate.ts'

export interface Argument {
  readonly eval: Eval
  readonly suspends: boolean
}

export interface Recording {
  readonly site: ScanSite
  readonly args: readonly Argument[]
}

/** Evaluates the arguments that `values` lacks, and records the pass. After a suspension, call it with the same array. */
export function recordOpening(x: Execution, { site, args }: Recording, values: Value[]): Opening {
  const reads = x.session.reads!
  while (values.length < args.length) {
    const arg = args[values.length]
    try {
      values.push(arg.suspends && !reads.runsSubplans ? undefined : arg.eval(x))
    } catch (error) {
      if (!(error instanceof DbError) || error.retryable || error.code === 'query_canceled') throw error
      if (arg.suspends) {
        reads.isSpoiled = true
        throw error
      }
      values.push(undefined)
    }
  }
  const opening: Opening = { args: values, last: undefined }
  reads.add(site, opening)
  return opening
}

/** Returns its input's rows unchanged, and reads some of their registers. */
abstract class Observer extends OneInput {
  protected readonly registers: readonly number[]

  constructor(input: Operator, registers: readonly number[]) {
    super(input)
    this.registers = registers
    this.estimate = typeof input.estimate === 'object' ? input.estimate : undefined
  }

  override require(needed: ReadonlySet<number>): void {
    this.input.require(union(needed, new Set(this.registers)))
  }

  describe(): NodeDescription {
    return { name: 'Record Reads' }
  }
}

export class RecordedScan extends Observer {
  readonly #recording: Recording
  #values: Value[] = []
  #last: Value[] | undefined
  #opening: Opening | undefined

  /** @param sortKey the registers of the columns by which the input is ordered */
  constructor(input: Operator, recording: Recording, sortKey: readonly number[]) {
    super(input, sortKey)
    this.#recording = recording
  }

  override open(x: Execution): void {
    this.#values = []
    this.#opening = this.#last = undefined
    this.input.open(x)
  }

  next(x: Execution): Step {
    const opening = (this.#opening ??= recordOpening(x, this.#recording, this.#values))
    const { registers } = this
    opening.last = undefined
    const step = this.input.next(x)
    if (step !== ROW || registers.length === 0) return step
    const last = (this.#last ??= [])
    for (let i = 0; i < registers.length; i++) last[i] = x.r[registers[i]]
    opening.last = last
    return ROW
  }
}

/** Collects the keys of one side of a hash join. A row of the other side matters only if it has one of them. */
export class RecordedKeys extends Observer {
  readonly #type: Type
  #keys: KeySet | undefined

  constructor(input: Operator, register: number, type: Type) {
    super(input, [register])
    this.#type = type
  }

  override open(x: Execution): void {
    this.#keys = x.session.reads!.keysOf(this)
    this.input.open(x)
  }

  next(x: Execution): Step {
    const keys = this.#keys!
    const step = this.input.next(x)
    const value = step === ROW ? x.r[this.registers[0]] : null
    if (value !== null) keys.include(this.#type.key(value))
    else if (keys.size === 0) keys.isKnown = true
    return step
  }
}
