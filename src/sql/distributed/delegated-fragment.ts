/**
 * A fragment that a cluster node runs on a worker thread. A transaction on the ordering thread passes the read barrier, keeps
 * the snapshot from garbage collection, and reads the keys that the node does not hold.
 */
import { type DbError, ROW } from '../../base/index.ts'
import { copyOf } from '../../encoding/index.ts'
import { difference, type Span } from '../../storage/index.ts'
import { type ClusterTransaction, LockOwner, settle } from '../../transaction/index.ts'
import { emptyQuery } from '../bind/select.ts'
import { Exchange, type Pulled } from '../execute/distributed/exchange.ts'
import { type Fragment, spanOfText } from '../execute/distributed/fragment.ts'
import { merged } from '../plan/distributed/assignment.ts'
import { tableEntries } from '../plan/distributed/portable.ts'
import { storedSpans } from '../plan/heavy-reads.ts'
import { lockList } from '../plan/plan.ts'
import type { FragmentWorkers } from '../ports/cluster.ts'
import type { Entry } from '../query.ts'
import type { Database } from '../session/database/database.ts'
import { type FragmentQuery, queryOf } from './fragment-plans.ts'
import type { RunningFragment } from './fragment-run.ts'

export class DelegatedFragment implements RunningFragment {
  readonly finished: Promise<void>
  readonly #id: string
  readonly #workers: FragmentWorkers
  readonly #exchange: Exchange
  readonly #tx: ClusterTransaction
  readonly #started: Promise<RunningFragment>
  readonly #cancelled = Promise.withResolvers<DbError>()

  /**
   * Throws as `FragmentRun` does.
   * @param runHere starts it on this thread instead, if a worker would lack rows
   */
  constructor(
    database: Database,
    workers: FragmentWorkers,
    id: string,
    fragment: Fragment,
    runHere: () => RunningFragment,
  ) {
    const source = queryOf(database, fragment)
    this.#id = id
    this.#workers = workers
    this.#exchange = new Exchange(this.#workers.hosts, database.io.tasks)
    this.#tx = database.store.begin(new LockOwner(0), 'repeatable read', true) as ClusterTransaction
    this.#started = this.#start(source, fragment).then((run) => run ?? runHere())
    this.finished = Promise.all([this.#started, this.#cancelled.promise])
      .then(([run, error]) => {
        run.cancel(error)
        return run.finished
      })
      // A pull reports a failed start.
      .catch(() => {})
      .then(() => {
        this.#workers.release(id)
        this.#tx.rollback()
      })
  }

  async #start({ catalog, query }: FragmentQuery, fragment: Fragment): Promise<RunningFragment | undefined> {
    const tx = this.#tx
    const spansOf = (entries: Entry[]): Span[] =>
      storedSpans(catalog, lockList({ ...emptyQuery(), entries }, catalog).locks)
    const entries = tableEntries(query)
    const all = spansOf(entries)
    tx.readAt(fragment.at, this.#id)
    tx.startStatement()
    await settle(tx, () => tx.passBarrier(all))
    // There must be no await from here to `assign`, or a replica could go in between.
    const spans = merged(tx.current.finalSpans())
    const areHeld = (wanted: readonly Span[]): boolean => wanted.every((span) => difference(span, spans).length === 0)
    let { inputs } = fragment
    if (!areHeld(all)) {
      const whole = spansOf(entries.filter((_, i) => !inputs.some(({ entry }) => entry === i)))
      const slices = inputs.flatMap((input) => (input.kind === 'slice' ? input.spans.map(spanOfText) : []))
      if (!areHeld([...whole, ...slices])) return undefined
      // An index would lead to rows of other nodes.
      inputs = inputs.map((input) => (input.kind === 'slice' ? { ...input, required: true } : input))
    }
    const worker = this.#workers.assign(this.#id, { spans, read: (key) => this.#read(key) })
    if (worker === undefined) return undefined
    await this.#exchange.send(worker, { kind: 'start', id: this.#id, fragment: { ...fragment, inputs } })
    return this.#runningOn(worker)
  }

  #runningOn(worker: number): RunningFragment {
    const [id, exchange] = [this.#id, this.#exchange]
    const tell = (kind: 'renew' | 'cancel'): Promise<unknown> =>
      exchange.send(worker, { kind, ids: [id] }).catch(() => {})
    const { promise: finished, resolve } = Promise.withResolvers<void>()
    return {
      finished,
      pull: (bucket) => exchange.pull({ node: worker, fragment: id, bucket }),
      renew: () => void tell('renew'),
      cancel: () => void tell('cancel').then(() => resolve()),
    }
  }

  async #read(key: Uint8Array): Promise<Uint8Array | undefined> {
    const tx = this.#tx
    let value: Uint8Array | undefined
    await settle(tx, () => {
      const step = tx.get(key)
      if (step === ROW) value = copyOf(tx.found.slab.bytes, tx.found.valueStart, tx.found.valueEnd)
      return step
    })
    return value
  }

  async pull(bucket: number): Promise<Pulled> {
    return (await this.#started).pull(bucket)
  }

  renew(): void {
    this.#started.then(
      (run) => run.renew?.(),
      () => {},
    )
  }

  cancel(error: DbError): void {
    this.#cancelled.resolve(error)
    this.#tx.owner.remote?.abort(error)
  }
}
