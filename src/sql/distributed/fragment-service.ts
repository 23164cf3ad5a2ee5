/** Runs the plan fragments that gateways send to this node, until they are cancelled or no longer renewed. */
import { DbError, knobs, probe } from '../../base/index.ts'
import type { Timer } from '../../io/index.ts'
import { Exchange, type ExchangeRequest, type Pulled } from '../execute/distributed/exchange.ts'
import type { Fragment } from '../execute/distributed/fragment.ts'
import type { Database } from '../session/database/database.ts'
import type { DatabaseService } from '../session/modules.ts'
import { DelegatedFragment } from './delegated-fragment.ts'
import { FragmentRun, type RunningFragment } from './fragment-run.ts'

export class FragmentService extends Exchange implements DatabaseService {
  readonly running = new Map<string, { readonly run: RunningFragment; readonly isWhole?: boolean; expiry: Timer }>()
  readonly #database: Database
  #serving = false

  constructor(database: Database) {
    super(database.hosts!, database.io.tasks)
    this.#database = database
    this.serve((request) => this.#handle(request))
  }

  startOnStandby(): void {
    this.start()
  }

  start(): void {
    this.#serving = true
  }

  async stop(): Promise<void> {
    this.#serving = false
    const runs = Array.from(this.running.values(), ({ run }) => run.finished)
    for (const id of [...this.running.keys()]) this.#drop(id, 'the node is stopping')
    await Promise.all(runs)
  }

  async #handle(request: ExchangeRequest): Promise<Pulled | undefined> {
    if (request.kind === 'start') this.#start(request.id, request.fragment)
    else if (request.kind === 'pull') {
      const known = this.running.get(request.id)
      if (known === undefined) throw this.#lost('the fragment is unknown')
      const pulled = await known.run.pull(request.bucket)
      if (pulled.ended && known.isWhole) this.#drop(request.id, 'the query has ended')
      return pulled
    } else if (request.kind === 'cancel') for (const id of request.ids) this.#drop(id, 'the query has ended')
    else for (const id of request.ids) this.#renew(id)
    return undefined
  }

  #start(id: string, fragment: Fragment): void {
    if (!this.#serving) throw this.#lost('it is starting or stopping')
    const { threads, io } = this.#database
    const movesAway = knobs.movedQueries && fragment.readsLocally && threads !== undefined && io.scheduler.isContended()
    const workers = movesAway ? threads.request(knobs.threadDemandMicros / 2) : this.hosts.workers
    const limit = knobs.maxFragmentsPerThread * (this.hosts.workers?.count ?? 1)
    if (this.running.size >= limit) throw this.#lost(`it runs ${limit} fragments already`)
    probe('fragmentStarted')
    const runHere = (): FragmentRun => new FragmentRun(this.#database, id, fragment)
    const delegates = workers !== undefined && fragment.readsLocally
    if (delegates) probe('fragmentDelegated')
    const run = delegates ? new DelegatedFragment(this.#database, workers, id, fragment, runHere) : runHere()
    this.running.set(id, { run, isWhole: fragment.isWhole, expiry: this.#expiry(id) })
  }

  #expiry(id: string): Timer {
    return this.tasks.after(5 * knobs.fragmentRenewMs, () => this.#drop(id, 'its gateway has gone silent'))
  }

  #renew(id: string): void {
    const known = this.running.get(id)
    if (known === undefined) return
    known.expiry.cancel()
    known.expiry = this.#expiry(id)
    known.run.renew?.()
  }

  #drop(id: string, reason: string): void {
    const known = this.running.get(id)
    this.running.delete(id)
    known?.expiry.cancel()
    known?.run.cancel(this.#lost(reason))
  }

  #lost(reason: string): DbError {
    return new DbError('connection_failure', `node ${this.hosts.nodeId} does not run the fragment: ${reason}`)
  }
}
