/** The values that a session has drawn from one sequence. After a rewind, nextval() returns them again in the same order. */
import type { RelationDescriptor } from '../catalog/descriptors.ts'

export class SequenceDraws {
  readonly sequence: RelationDescriptor
  /** The result of currval() before the first draw. */
  readonly before: number | bigint | undefined
  /** The number of values that have been returned. Lower it to rewind. */
  position = 0
  #count = 0
  readonly #increment: number
  /** Runs of consecutive values. */
  readonly #runs: { readonly position: number; readonly first: number | bigint }[] = []
  /** The run of the last replayed value. */
  #run = 0

  constructor(sequence: RelationDescriptor, before: number | bigint | undefined) {
    this.sequence = sequence
    this.before = before
    this.#increment = Number(sequence.sequence!.increment)
  }

  /** Returns undefined once all recorded values have been returned again. */
  replay(): number | bigint | undefined {
    if (this.position >= this.#count) return undefined
    const runs = this.#runs
    while (runs[this.#run].position > this.position) this.#run--
    while (this.#run + 1 < runs.length && runs[this.#run + 1].position <= this.position) this.#run++
    return this.#valueIn(this.#run, this.position++)
  }

  record(value: number | bigint): number | bigint {
    const runs = this.#runs
    if (runs.length === 0 || this.#valueIn(runs.length - 1, this.#count) !== value)
      runs.push({ position: this.#count, first: value })
    this.position = ++this.#count
    return value
  }

  #valueIn(run: number, at: number): number | bigint {
    const { position, first } = this.#runs[run]
    return typeof first === 'number'
      ? first + (at - position) * this.#increment
      : first + BigInt(at - position) * BigInt(this.#increment)
  }
}
