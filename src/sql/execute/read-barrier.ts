/** The root of a heavy query in a cluster: passes a read barrier, after which this node's replicas serve the query. */
import { type Step, WAIT } from '../../base/index.ts'
import type { Span } from '../../storage/index.ts'
import type { Execution, NodeDescription, Operator } from './execution.ts'
import { OneInput } from './operators/one-input.ts'

/** Names the spans that the execution's fragments may read. */
export function noteSharedSpans(x: Execution, spans: readonly Span[]): void {
  x.shared.set(ReadBarrier, spans)
}

/** Returns the timestamp at which other nodes or threads may read the execution's tables, if there is one. */
export function sharedSnapshot(x: Execution): number | undefined {
  const spans: readonly Span[] | undefined = x.shared.get(ReadBarrier)
  return spans && x.tx.shareSnapshot(spans)
}

export class ReadBarrier extends OneInput {
  readonly #spans: readonly Span[]
  #opened = false

  constructor(input: Operator, spans: readonly Span[]) {
    super(input)
    this.#spans = spans
  }
  override open(): void {
    this.#opened = false
  }
  /** Returns false if the statement must wait. */
  #pass(x: Execution): boolean {
    if (x.tx.passBarrier(this.#spans) === WAIT) {
      x.blocker = x.tx.blocker
      return false
    }
    x.tx.run.barrierRequests = x.tx.run.requests
    noteSharedSpans(x, this.#spans)
    this.#opened = true
    this.input.open(x)
    return true
  }
  next(x: Execution): Step {
    return this.#opened || this.#pass(x) ? this.input.next(x) : WAIT
  }
  override get hasBatches(): boolean {
    return this.input.hasBatches
  }
  override nextBatch(x: Execution): Step {
    const step = this.#opened || this.#pass(x) ? this.input.nextBatch(x) : WAIT
    this.batch = this.input.batch
    return step
  }
  override close(x: Execution): void {
    if (this.#opened) this.input.close(x)
    this.#opened = false
    this.batch = undefined
  }
  describe(): NodeDescription {
    return { name: 'Read Barrier' }
  }
}
