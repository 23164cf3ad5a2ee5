/** Presents a node's threads to the distributed planner as nodes that all hold every table. The ordering thread is 0. */
import { DbError, storageOfKey } from '../../base/index.ts'
import type { Clock } from '../../io/index.ts'
import { spanText } from '../../sql/execute/distributed/fragment.ts'
import type { FragmentHosts, ReplicatedSpan } from '../../sql/ports/cluster.ts'
import { compareKeys, type Engine, type Span } from '../../storage/index.ts'
import { rowsEnd } from '../../transaction/index.ts'

type Exchange = (worker: number, body: Uint8Array) => Promise<Uint8Array>

/** How long a span's split keys are used again. */
const splitMicros = 10_000_000

export class WorkerHosts implements FragmentHosts {
  readonly nodeId: number
  readonly hostKind = 'Worker'
  readonly exchange: Exchange
  /** Serves the requests that other threads send to this one. */
  handler: (body: Uint8Array) => Promise<Uint8Array> = () =>
    Promise.reject(new DbError('connection_failure', 'the worker thread is starting'))
  holds: (span: Span) => boolean = () => true
  readonly #workers: readonly number[]
  readonly #engine: Pick<Engine, 'estimate' | 'splitKeys'>
  readonly #clock: Clock
  readonly #splitKeys = new Map<string, readonly Uint8Array[]>()
  #splitMicros = 0
  #lastId: number

  constructor(
    nodeId: number,
    count: number,
    engine: Pick<Engine, 'estimate' | 'splitKeys'>,
    clock: Clock,
    exchange: Exchange,
  ) {
    this.nodeId = nodeId
    this.#workers = Array.from({ length: count }, (_, i) => i + 1)
    this.#engine = engine
    this.#clock = clock
    this.exchange = (worker, body) => exchange(worker, new Uint8Array(body))
    this.#lastId = clock.wallMicros()
  }

  newRowId(): number {
    return ++this.#lastId
  }

  onExchange(handler: (body: Uint8Array) => Promise<Uint8Array>): void {
    this.handler = handler
  }

  /** Divides a span of a table into one part for each worker. */
  replicasOver({ start, end }: Span): ReplicatedSpan[] {
    const lastRow = rowsEnd(storageOfKey(start))
    const rows = { start, end: compareKeys(end!, lastRow) < 0 ? end : lastRow }
    const bounds = [start, ...(compareKeys(start, lastRow) < 0 ? this.#keysOf(rows) : []), end!]
    return bounds.slice(1).map((bound, i) => ({ start: bounds[i], end: bound, nodes: this.#workers, bytes: 1 }))
  }

  #keysOf(rows: Span): readonly Uint8Array[] {
    const now = this.#clock.monotonicMicros()
    if (now - this.#splitMicros > splitMicros) {
      this.#splitKeys.clear()
      this.#splitMicros = now
    }
    const name = String(spanText(rows))
    if (!this.#splitKeys.has(name)) this.#splitKeys.set(name, this.#engine.splitKeys!(rows, this.#workers.length))
    return this.#splitKeys.get(name)!
  }

  roundTripMs(): number {
    return 0.1
  }

  estimate(span: Span): { bytes: number; entries: number } {
    return this.#engine.estimate(span)
  }
}
