/** Opens the scratch copy of a surviving directory without a network, and applies every replica's whole log. */
import { HybridClock, logStreams, type Timestamp } from '../../base/index.ts'
import type { NodeIdentity, Transport } from '../../cluster/index.ts'
import type { Io } from '../../io/index.ts'
import { ClockGuard, Host, type PartitionReplica } from '../../replication/index.ts'
import {
  type CommitLog,
  type Engine,
  openCommitLog,
  openSelectedEngine,
  readKeyring,
  selectEngine,
} from '../../storage/index.ts'
import { TransactionMachine } from '../../transaction/index.ts'

export interface Survivor {
  /** The original directory. */
  readonly directory: string
  readonly identity: NodeIdentity
  readonly log: CommitLog
  readonly engine: Engine
  readonly machine: TransactionMachine
  readonly replicas: readonly PartitionReplica[]
  /** Log entries that were applied although this node did not know them to be committed. */
  readonly tailEntries: number
  /** The newest timestamp in its SSTables and logs. */
  readonly newest: Timestamp
}

export interface SurvivorAccess {
  /** The master keys of encrypted survivors, in any order. The first one also encrypts the target. */
  readonly masterKeys?: readonly Uint8Array[]
  /** The location of their cold store, which is only read. */
  readonly cold?: string
}

export type Closers = (() => Promise<void>)[]

export async function openSurvivor(
  io: Io,
  source: Pick<Survivor, 'directory' | 'identity'>,
  copy: string,
  closers: Closers,
  { masterKeys = [], cold: location }: SurvivorAccess = {},
): Promise<Survivor> {
  const keys = await readKeyring(io, copy, masterKeys)
  const cold = location === undefined ? undefined : { location, readOnly: true }
  const name = await selectEngine(io, copy, {})
  const log = await openCommitLog({ io, directory: copy, keys })
  closers.push(() => log.close())
  const engine = await openSelectedEngine(name, { io, directory: copy, ballast: log.ballast, keys, cold })
  closers.push(() => engine.close())
  const tailEntries = await commitTails(log, engine)
  // Without a wall clock it follows the replayed entries.
  const clock = new HybridClock(() => 0, engine.newestInTables)
  const machine = new TransactionMachine(engine, clock, io)
  machine.installsEarly = false
  machine.abortedPrepares = new Set()
  machine.events = {
    leaseAcquired() {},
    leaseLost() {},
    quiescent: () => false,
    prepareSplit: async () => false,
    exportLocks: () => new Uint8Array(0),
    importLocks() {},
  }
  const { nodeId: self, incarnation } = source.identity
  const host = new Host({
    io,
    log,
    engine,
    clock,
    clockGuard: new ClockGuard({ io, self, clusterSize: () => 3, isQuorum: () => false, suspended() {} }),
    transport: disconnected(self),
    machine,
    incarnation,
    fresh: false,
    newId: () => 0,
    peers: () => [],
    publish() {},
  })
  closers.push(() => host.close())
  await host.replayOffline()
  const replicas = [...host.replicas.values()].filter(({ state }) => state.initialized)
  return { ...source, log, engine, machine, replicas, tailEntries, newest: clock.last }
}

/** A lost leader may have acknowledged any entry that this node has, so all of them count as committed. */
async function commitTails(log: CommitLog, engine: Engine): Promise<number> {
  let entries = 0
  for (const stream of log.streams().filter((one) => one >= logStreams.firstReplica)) {
    const state = log.hardState(stream)
    const commit = log.lastIndex(stream)
    entries += Math.max(0, commit - Math.max(state.commit, engine.applied(stream)))
    log.saveHardState(stream, { ...state, commit }, undefined)
  }
  await log.sync()
  return entries
}

function disconnected(self: number): Transport {
  const ignore = (): void => {}
  return {
    self,
    send: ignore,
    request: () => Promise.reject(new Error('recovery sends no requests')),
    onMessage: ignore,
    onRequest: ignore,
    onPeer: ignore,
    setAddress: ignore,
    close: async () => {},
  }
}
