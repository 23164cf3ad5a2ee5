/** One worker thread as the ordering thread sees it: it keeps the thread informed, and serves its calls. */
import { DbError } from '../../base/index.ts'
import { type Socket, type Thread, ThreadCalls } from '../../io/index.ts'
import { Diagnostics } from '../../operations/diagnostics/diagnostics.ts'
import { Exchange } from '../../sql/execute/distributed/exchange.ts'
import type { FragmentGrant } from '../../sql/ports/cluster.ts'
import type { ClientSession } from '../../sql/session/contexts.ts'
import type { Database } from '../../sql/session/database/database.ts'
import type { StoreState } from '../../transaction/store-state.ts'
import type { RelayPort } from '../../wire/pg/session-carrier.ts'
import type { ClusterSignals } from './cluster-signals.ts'
import { type Lender, LentSession } from './lent-session.ts'
import { type OrderingCalls, type Update, type WorkerCalls, type WorkerInput, workerEnded } from './protocol.ts'
import { RemoteSocket } from './remote-socket.ts'
import { SpreadSession } from './spread-session.ts'
import { addStatistics } from './statistics.ts'

export interface WorkerOwner extends Omit<Lender, 'calls'> {
  readonly database: Database
  readonly store: StoreState
  readonly cluster: ClusterSignals | undefined
  requests: number
}

const workerModule = new URL(`./worker-main${import.meta.url.slice(import.meta.url.lastIndexOf('.'))}`, import.meta.url)
  .href

export class WorkerThread {
  readonly calls: ThreadCalls<WorkerCalls>
  readonly sockets = new Map<number, RemoteSocket>()
  /** In a cluster: by the ids of the fragments that it runs. */
  readonly grants = new Map<string, FragmentGrant>()
  /** Rejects if the thread ends first. */
  readonly started: Promise<void>
  /** Resolves with the reason, once the thread's sessions have ended and the engine has its memory back. */
  readonly ended: Promise<unknown>
  isServing = false
  hasEnded = false
  readonly isForLongWork: boolean
  readonly spread = new Map<number, SpreadSession>()
  readonly #number: number
  readonly #thread: Thread
  readonly #owner: WorkerOwner
  #lastId = 0

  constructor(owner: WorkerOwner, input: WorkerInput) {
    const { database, store } = owner
    const { sockets } = this
    this.#owner = owner
    this.#number = input.number
    this.#thread = store.io.threads!.start(workerModule, input, input.isForLongWork ? 'low' : undefined)
    this.isForLongWork = input.isForLongWork
    this.calls = new ThreadCalls(this.#thread.calls)
    const views = store.engine.publishViews!((view) => this.post({ view }))
    const started = Promise.withResolvers<void>()
    this.started = started.promise
    const sessionOf = (id: number): LentSession | undefined => sockets.get(id)?.session
    this.calls.serve<OrderingCalls>({
      started: () => {
        this.isServing = true
        started.resolve()
      },
      log: (level, event, fields) => store.io.log[level](event, fields),
      report(statistics): void {
        owner.requests += statistics.requests
        addStatistics(database, store, statistics, input.number)
        owner.cluster?.countLoad(statistics)
      },
      reportSlow: (report) => database.service(Diagnostics).slowQueries.receive(report),
      releaseMemtable: (id) => views.releaseMemtable(id),
      releaseFile: (number) => views.releaseFile(number),
      readFile: (file, length, position) => views.read(file, length, position),
      exchange: (node, body) => database.service(Exchange).relay(node, body),
      readKey: (fragment, key) => this.grants.get(fragment)!.read(key),
      received: (id, bytes) => sockets.get(id)?.received(bytes),
      sent: (id, bytes) => sockets.get(id)?.sent(bytes),
      closed: (id) => this.#close(id),
      output: (id, bytes) => this.spread.get(id)?.port.send(bytes),
      drained: (id) => this.spread.get(id)?.port.drained(),
      pauseInput: (id, isPaused) => this.spread.get(id)?.port.pause(isPaused),
      giveBack: (id, session) => sessionOf(id)?.takeBack(session),
      cancel: (id) => sessionOf(id)?.cancel(),
      lockRow: (id, text, mode) => sessionOf(id)?.mirror.lockRow(text, mode) ?? false,
      unlockRow: (id, text) => sessionOf(id)?.mirror.unlockRow(text),
      unlockTable: (id, key, mode) => sessionOf(id)?.unlockTable(key, mode),
      commit: (id, image) => sessionOf(id)!.mirror.commit(image),
      rollback: (id) => sessionOf(id)?.mirror.rollback(),
      relay(id, request) {
        if (request.wantsQuiet) owner.cluster!.searchQuietSnapshot()
        return sessionOf(id)!.mirror.relay(request)
      },
      post: (id, request) => sessionOf(id)?.mirror.post(request),
      interrupt: (id, message) => sessionOf(id)?.mirror.interrupt(message),
      finish: (id) => sessionOf(id)?.mirror.finish(),
      commitOptimistic: (id, image, checks) => sessionOf(id)!.mirror.commitOptimistic(image, checks),
      lendCounter(storage, name) {
        if (name === undefined) return database.sequences.lendRowIds(storage)
        const sequence = database.catalog(name.database).relation(name.oid)
        return sequence?.storage === storage ? database.sequences.lendSequence(sequence) : undefined
      },
    })
    this.ended = this.#thread.ended.then((reason) => {
      this.isServing = false
      this.hasEnded = true
      database.memory.forgetThread(input.number)
      this.calls.close(workerEnded(input.number))
      for (const id of sockets.keys()) this.#close(id)
      views.close()
      started.reject(new DbError('insufficient_resources', `could not start a worker thread: ${reason}`))
      return reason
    })
  }

  post(update: Update): void {
    if (this.hasEnded) return
    this.#thread.updates.post(update)
    this.#owner.sessions.signals.noteUpdate()
  }

  /** Lets two workers send fragments to each other. A third thread in between would often put both on one core. */
  connect(other: WorkerThread): void {
    this.#thread.connect(this.#number, other.#thread, other.#number)
  }

  /** Returns undefined if the socket cannot move. */
  adopt(socket: Socket): RemoteSocket | undefined {
    const { remoteAddress } = socket
    const id = ++this.#lastId
    return this.#thread.sendSocket(socket, id) ? this.#addSocket(id, remoteAddress) : undefined
  }

  relay(port: RelayPort): SpreadSession {
    const id = ++this.#lastId
    this.spread.set(id, new SpreadSession(id, this.calls, this.#addSocket(id, ''), port))
    return this.spread.get(id)!
  }

  #addSocket(id: number, remoteAddress: string): RemoteSocket {
    const owner = this.#owner
    const lender: Lender = {
      calls: this.calls,
      sessions: owner.sessions,
      catalogAt: (...at) => owner.catalogAt(...at),
    }
    const remote = new RemoteSocket(
      id,
      remoteAddress,
      this.calls,
      (session) => new LentSession(id, session as ClientSession, lender),
    )
    this.sockets.set(id, remote)
    return remote
  }

  #close(id: number): void {
    const socket = this.sockets.get(id)
    this.sockets.delete(id)
    this.spread.delete(id)
    socket?.closed()
  }

  terminate(): void {
    this.isServing = false
    this.#thread.terminate()
  }
}
