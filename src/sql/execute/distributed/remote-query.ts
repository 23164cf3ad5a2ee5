/** A Gather whose one fragment is the whole query, in the region of its rows (plan/distributed/remote-query.ts). */
import { type Step, WAIT } from '../../../base/index.ts'
import type { Span } from '../../../storage/index.ts'
import type { Execution } from '../execution.ts'
import { Gather, type GatherOptions } from './gather.ts'

export interface RemoteTarget {
  readonly node: number
  /** All that the query can read. */
  readonly spans: readonly Span[]
}

export class RemoteQuery extends Gather {
  /** Undefined if this execution stays here. */
  target: RemoteTarget | undefined
  readonly #findTarget: (x: Execution) => RemoteTarget | undefined
  #phase: 'new' | 'barrier' | 'running' = 'new'
  #at: number | undefined

  constructor(options: GatherOptions, findTarget: (x: Execution) => RemoteTarget | undefined) {
    super(options)
    this.#findTarget = findTarget
  }

  override open(x: Execution): void {
    super.open(x)
    this.#phase = 'new'
  }

  override next(x: Execution): Step {
    const { tx } = x
    if (this.#phase === 'new') {
      this.target = tx.run.mode === 'normal' && tx.overlay.empty ? this.#findTarget(x) : undefined
      // No other read shares the statement's snapshot, so the fragment may take its own.
      const isAlone = x.isStatement && tx.isolation === 'read committed' && tx.snapshot === 0
      this.#at = this.target !== undefined && isAlone ? 0 : undefined
      this.#phase = this.target === undefined || isAlone ? 'running' : 'barrier'
    }
    if (this.#phase === 'barrier') {
      if (tx.passBarrier(this.target!.spans, false) === WAIT) {
        x.blocker = tx.blocker
        return WAIT
      }
      this.#at = tx.shareSnapshot(this.target!.spans)
      this.#phase = 'running'
    }
    return super.next(x)
  }

  protected override snapshot(): number | string {
    return this.#at ?? 'its rows are not in one other region, or no other node can read its snapshot'
  }
}
