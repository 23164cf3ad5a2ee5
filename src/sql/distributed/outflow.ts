/** The output of a running fragment: one buffer per consumer. The fragment pauses while any of them is full. */
import { knobs } from '../../base/index.ts'
import { ByteWriter } from '../../encoding/index.ts'
import type { Tasks } from '../../io/index.ts'
import type { Pulled } from '../execute/distributed/exchange.ts'
import type { FragmentSummary } from '../execute/distributed/fragment.ts'
import type { RowSerializer } from '../execute/spill.ts'
import type { Value } from '../types/type.ts'

class Bucket {
  readonly out = new ByteWriter(1024)
  rows = 0
  bytes = 0
  /** Wakes the pull that waits. */
  wake: (() => void) | undefined
}

export class Outflow {
  readonly #tasks: Tasks
  readonly #buckets: readonly Bucket[]
  readonly #limit: number
  #end: Pick<FragmentSummary, 'micros' | 'plan'> | undefined
  #failure: { readonly error: unknown } | undefined
  /** Wakes the fragment. */
  #resume: (() => void) | undefined

  constructor(tasks: Tasks, buckets: number) {
    this.#tasks = tasks
    this.#buckets = Array.from({ length: Math.max(1, buckets) }, () => new Bucket())
    this.#limit = Math.max(knobs.minFragmentBucketBytes, knobs.fragmentOutputBytes / this.#buckets.length)
  }

  get bufferedBytes(): number {
    return this.#buckets.reduce((sum, { out }) => sum + out.length, 0)
  }

  /** Returns false if the fragment must wait for `drained` before it adds more. */
  add(number: number, serializer: RowSerializer, values: readonly Value[]): boolean {
    const bucket = this.#buckets[number]
    serializer.write(values, bucket.out)
    bucket.rows++
    if (4 * bucket.out.length >= this.#limit) bucket.wake?.()
    return bucket.out.length < this.#limit
  }

  async drained(): Promise<void> {
    while (this.#failure === undefined && this.#buckets.some(({ out }) => out.length >= this.#limit))
      await new Promise<void>((done) => (this.#resume = done))
  }

  end(summary: Pick<FragmentSummary, 'micros' | 'plan'>): void {
    this.#end = summary
    for (const bucket of this.#buckets) bucket.wake?.()
  }

  fail(error: unknown): void {
    this.#failure ??= { error }
    this.#resume?.()
    for (const bucket of this.#buckets) bucket.wake?.()
  }

  async pull(number: number): Promise<Pulled> {
    const bucket = this.#buckets[number]
    if (this.#end === undefined && this.#failure === undefined && 4 * bucket.out.length < this.#limit) {
      await new Promise<void>((done) => {
        const timer = this.#tasks.after(knobs.fragmentPollMs, () => bucket.wake?.())
        bucket.wake = () => {
          bucket.wake = undefined
          timer.cancel()
          done()
        }
      })
    }
    if (this.#failure !== undefined) throw this.#failure.error
    const rows = bucket.out.copy()
    bucket.out.reset()
    bucket.bytes += rows.length
    this.#resume?.()
    const summary = this.#end && { ...this.#end, rows: bucket.rows, bytes: bucket.bytes }
    return { rows, ended: summary !== undefined, summary }
  }
}
