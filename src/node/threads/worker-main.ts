/** A worker thread of a store: its view of the engine, its copy of the SQL layer, and its clients. */
import { thread } from '../../base/index.ts'
import { type DatabaseOptions, openWorkerDatabase } from '../../database/index.ts'
import {
  type Log,
  type LogFields,
  PeriodicTask,
  ThreadCalls,
  type ThreadParent,
  type TlsServerOptions,
} from '../../io/index.ts'
import { SlowQueryRelay } from '../../operations/diagnostics/slow-query-relay.ts'
import { BorrowedCounters } from '../../sql/execute/borrowed-counters.ts'
import { ViewReader } from '../../storage/index.ts'
import { PinnedReads } from '../../transaction/threads/pinned-reads.ts'
import { StoreSignals } from '../../transaction/threads/store-signals.ts'
import { WorkerStore } from '../../transaction/threads/worker-store.ts'
import { Rounds } from '../../wire/index.ts'
import { MemoryGuard } from '../memory-guard.ts'
import type { Worker } from './borrowed-session.ts'
import {
  type OrderingCalls,
  type PeerCalls,
  type Update,
  type WorkerCalls,
  type WorkerInput,
  workerEnded,
  workerStarting,
} from './protocol.ts'
import { RelayedSocket } from './relayed-socket.ts'
import { takeStatistics } from './statistics.ts'
import { WorkerConnection } from './worker-connection.ts'
import { WorkerHosts } from './worker-hosts.ts'
import { catalogChanged, WorkerQuery } from './worker-query.ts'

const reportMs = 250

export async function main(parent: ThreadParent, input: WorkerInput): Promise<void> {
  thread.isWorker = true
  const calls = new ThreadCalls<OrderingCalls>(parent.calls)
  const io = parent.io(relayedLog(calls, { thread: input.number }))
  const source: ConstructorParameters<typeof ViewReader>[1] = {
    releaseMemtable: (id) => calls.tell('releaseMemtable', id),
    releaseFile: (number) => calls.tell('releaseFile', number),
    read: (file, length, position) => calls.call('readFile', file, length, position),
  }
  const reader = new ViewReader(io, source, input.cache, input.number)
  const store = new WorkerStore(io, reader, new StoreSignals(input.signals), () => parent.updates.drain())
  const { isInCluster } = store.signals
  store.adopt(input.budget)
  store.catalogSerial = input.catalogSerial
  // In a cluster, hosts are nodes. None has the id 0, so every request goes through the ordering thread.
  const peers = new Map<number, ThreadCalls<PeerCalls>>()
  const hosts = new WorkerHosts(isInCluster ? 0 : input.number, input.count, reader, io.clock, (to, body) => {
    if (isInCluster) return calls.call('exchange', to, body)
    return peers.get(to)?.call('exchange', body) ?? Promise.reject(workerStarting(to))
  })
  if (isInCluster) hosts.holds = () => store.signals.holdsAll
  const { temporaryDirectory, encryptsSpill } = input
  const options = { io, store, workers: hosts, temporaryDirectory, encryptsSpill }
  // Statements that need more than these leave the thread.
  const database = await openWorkerDatabase(options as unknown as DatabaseOptions)
  database.loadCopy(input.catalogs)
  database.memory.share(input.memoryCounters, input.number)
  const fences = new Map(input.fences)
  if (isInCluster) database.fenceOf = (table) => fences.get(table) ?? 0
  database.sequences.borrowed = new BorrowedCounters((...counter) => calls.call('lendCounter', ...counter))
  database.monitor.slowQueries = new SlowQueryRelay(database, (report) => calls.tell('reportSlow', report))
  parent.updates.onMessage((update: Update) => {
    if ('view' in update) {
      return reader.install(update.view)
    }
    if ('fragment' in update) {
      const { fragment, spans } = update
      if (spans === undefined) return store.takePinned(fragment)?.release()
      const read = (key: Uint8Array): Promise<Uint8Array | undefined> => calls.call('readKey', fragment, key)
      return void store.pinned.set(fragment, new PinnedReads(reader.pin(), spans, read))
    }
    for (const [table, at] of update.fences) fences.set(table, at)
    database.install(update.database, update.changes)
    for (const { kind, oid, descriptor } of update.changes) if (kind === 'relation' && !descriptor) fences.delete(oid)
    store.catalogSerial++
  })
  store.refresh()

  const connections = new Map<number, WorkerConnection>()
  const queries = new Map<string, WorkerQuery>()
  let hasFragments = false
  const worker: Worker = {
    io,
    calls,
    store,
    database,
    connections,
    rounds: new Rounds(io.scheduler),
    requests: 0,
    reportStatistics(): void {
      if (worker.requests > 0 || hasFragments) calls.tell('report', takeStatistics(database, store, worker.requests))
      worker.requests = 0
      hasFragments = store.active.size > 0
    },
  }
  new PeriodicTask(io, 'statistics', reportMs, () => worker.reportStatistics()).start()
  /** The network parses a certificate once for each object that has it. */
  let tls: TlsServerOptions | undefined
  parent.onSocket((socket, id) => connections.set(id, new WorkerConnection(id, socket, worker)))
  const exchange = (body: Uint8Array): Promise<Uint8Array> => {
    store.refresh()
    hasFragments = true
    return hosts.handler(body)
  }
  parent.onPeer((port, number, closed) => {
    const peer = new ThreadCalls<PeerCalls>(port)
    peer.serve<PeerCalls>({ exchange })
    peers.set(number, peer)
    void closed.then(() => peer.close(workerEnded(number)))
  })
  calls.serve<WorkerCalls>({
    exchange,
    startQuery(id, image, catalogSerial, grant) {
      store.refresh()
      hasFragments = true
      if (store.catalogSerial !== catalogSerial) throw catalogChanged()
      queries.set(id, new WorkerQuery(database, store, id, image))
      return queries.get(id)!.pull(grant)
    },
    pullQuery(id, grant) {
      store.refresh()
      return queries.get(id)!.pull(grant)
    },
    closeQuery(id): void {
      void queries.get(id)?.close()
      queries.delete(id)
    },
    relay: (id) => connections.set(id, new WorkerConnection(id, new RelayedSocket(id, calls), worker)),
    input: (id, bytes) => connections.get(id)?.input(bytes),
    write: (id, bytes) => connections.get(id)?.write(bytes),
    consumed: (id, bytes) => connections.get(id)?.consumed(bytes),
    secure(id: number, wanted: TlsServerOptions, begun: Uint8Array | undefined) {
      if (JSON.stringify(wanted) !== JSON.stringify(tls)) tls = wanted
      return connections.get(id)!.secure(tls!, begun)
    },
    end: (id) => connections.get(id)?.end(),
    destroy: (id) => connections.get(id)?.destroy(),
    lend: (id, ...offer) => connections.get(id)?.lend(...offer),
    recall: (id, interrupts) => connections.get(id)?.recall(interrupts),
    cancel: (id, request) => connections.get(id)?.cancel(request),
  })
  if (io.machine !== undefined) {
    const { machine, scheduler } = io
    const guard = new MemoryGuard(io, database.store.budget)
    guard.attach(database)
    if (database.memory.guard !== undefined) machine.watchInput(guard.check)
    if (input.isForLongWork) scheduler.crowdedShare = 1 / 3
    else machine.watchStalls(io)
    scheduler.onTurn = () => {
      if (input.isForLongWork) scheduler.isCrowded = machine.isCrowded()
      guard.check()
    }
  }
  calls.tell('started')
}

function relayedLog(calls: ThreadCalls<OrderingCalls>, common: LogFields): Log {
  const at =
    (level: Parameters<OrderingCalls['log']>[0]) =>
    (event: string, fields?: LogFields): void =>
      calls.tell('log', level, event, JSON.parse(JSON.stringify({ ...common, ...fields })))
  const child = (fields: LogFields): Log => relayedLog(calls, { ...common, ...fields })
  return { debug: at('debug'), info: at('info'), warn: at('warn'), error: at('error'), child }
}
