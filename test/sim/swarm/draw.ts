/**
 * Draws a seed's configuration. Each seed omits many faults, so that the remaining ones meet often (swarm testing: Groce et
 * al., 2012). Every choice has its own generator, so overriding one changes no other.
 */

import { chooseKnobs, type Knobs } from '../../../src/base/index.ts'
import { replicationKnobs } from '../../../src/base/knobs/replication.ts'
import { transactionKnobs } from '../../../src/base/knobs/transaction.ts'
import type { SimRandom } from '../../../src/testing/sim-random.ts'
import { defaultKnobs, drawKnobs } from '../../knobs/configurations.ts'
import { type Shape, type WorkloadName, workloadNames } from '../workloads/index.ts'
import { type FaultName, faultNames, isCompound, maintenance } from './nemesis.ts'
import type { NodeOptions } from './sim-nodes.ts'

/** What the command line and planted bugs decide instead of the seed. */
export interface Wishes {
  /** Routes come from the directory. */
  readonly directory?: boolean
  /** Heartbeats go only where they are needed. */
  readonly sparseMesh?: boolean
  readonly readLeases?: boolean
  readonly threads?: number
  readonly skewMs?: number
  readonly initialSplits?: number
  /** One node begins with all leases, and its partitions attach at their first joint commit. */
  readonly sharesLogs?: boolean
  /** Replaces all drawn knobs. */
  readonly knobs?: Partial<Knobs>
  /** Only maintenance happens, so no fault explains any error. */
  readonly healthy?: boolean
  readonly workloads?: readonly WorkloadName[]
  readonly faults?: readonly FaultName[]
  readonly isolation?: Shape['isolation']
  readonly nodes?: number
  readonly clients?: number
  readonly splitBytes?: number
  readonly segmentBytes?: number
  readonly memtableBytes?: number
  readonly logBudgetBytes?: number
  readonly keptEntries?: number
  /** 0 keeps the default. */
  readonly largeBytes?: number
  readonly retentionMs?: number
  readonly delayMicros?: NodeOptions['delayMicros']
  readonly keys?: number
  readonly bulkBytes?: number
  /** Of a client between two operations, on average. */
  readonly pauseMs?: number
}

export interface Plan {
  readonly nodes: NodeOptions
  readonly shape: Shape
  readonly workloads: readonly WorkloadName[]
  readonly faults: readonly FaultName[]
  readonly clients: number
  readonly pauseMs: number
  readonly readLeases: boolean
  /** Splits and lease transfers before the clients start. */
  readonly initialSplits: number
  readonly initialTransfers: number
  readonly knobs: Partial<Knobs>
}

const isolations = ['read committed', 'repeatable read', 'serializable'] as const
const delays: readonly (readonly [number, number])[] = [
  [50, 500],
  [50, 500],
  [200, 3_000],
  [1_000, 2_000],
  [50, 20_000],
]
/** Most other faults need a second node. */
const singleNodeFaults: readonly FaultName[] = ['crash', 'kill', 'outage', 'pause', 'slowDisk', 'failSync', 'fillDisk']
/** Together the clients ask about so often, whatever their number. */
const operationMs = 20

/** With tiny pages on a slow network, reading the catalog would outlast its lease. */
const { remotePageEntries, scanResponseBytes, fetchBytes } = defaultKnobs
const fullPages = { remotePageEntries, scanResponseBytes, fetchBytes }

/** The clients commit too rarely for partitions to share a log by default. */
const eagerSharing = { sharedLogCommits: 1, sharedLogPauseMicros: 5_000 }

/** Turns off the optional mechanisms, which could hide a planted bug that is not about them. */
export const plainWishes: Wishes = {
  directory: false,
  sparseMesh: false,
  readLeases: false,
  threads: 1,
  skewMs: 0,
  initialSplits: 0,
  sharesLogs: false,
  knobs: {},
  healthy: false,
  largeBytes: 0,
}

export function draw(random: SimRandom, wishes: Wishes): Plan {
  const pick = <T>(name: string, values: readonly T[]): T => random.fork(name).pick(values)
  const chance = (name: string, probability: number): boolean => random.fork(name).chance(probability)
  const count = wishes.nodes ?? pick('nodes', [1, 3, 3, 3, 3, 3, 3, 4, 5, 5])
  const bulkBytes = wishes.bulkBytes ?? (chance('wide rows', 0.04) ? 3_000 : 120)
  // Small sizes make segments, memtables and logs turn over within a run. Wide rows fill even the largest.
  const leastBytes = bulkBytes > 1_000 ? 1024 * 1024 : 0
  const segmentBytes = Math.max(leastBytes, pick('segment', [128, 256, 1024]) * 1024)
  const nodes: NodeOptions = {
    count,
    replicas: count === 5 && chance('five replicas', 0.4) ? 5 : 3,
    zones: pick('zones', [0, 0, 2, 3]),
    splitBytes: wishes.splitBytes ?? pick('split', [undefined, 100_000, 200_000, 400_000]),
    meshNodes: (wishes.sparseMesh ?? chance('mesh', 0.4)) ? 0 : undefined,
    cachedRoutes: (wishes.directory ?? chance('directory', 0.25)) ? 0 : undefined,
    threads: wishes.threads ?? (chance('threads', 0.2) ? 2 : 1),
    skewMs: wishes.skewMs ?? pick('skew', [0, 0, 5, 150]),
    delayMicros: wishes.delayMicros ?? pick('delay', delays),
    segmentBytes: wishes.segmentBytes ?? segmentBytes,
    memtableBytes: wishes.memtableBytes ?? Math.max(leastBytes, pick('memtable', [64, 256, 1024]) * 1024),
    logBudgetBytes: wishes.logBudgetBytes ?? pick('log budget', [undefined, 4 * segmentBytes]),
    keptEntries: wishes.keptEntries ?? pick('kept entries', [undefined, 200, 20]),
    // A node announces its old snapshots every 5 s. Three quarters of the retention must cover that and the gossip.
    retentionMs: wishes.retentionMs ?? pick('retention', [undefined, 9_000]),
    largeBytes: (wishes.largeBytes ?? (chance('large', 0.2) ? 4_000 : 0)) || undefined,
  }
  const shape: Shape = {
    isolation: wishes.isolation ?? pick('isolation', isolations),
    keys: wishes.keys ?? random.fork('keys').between(4, 23),
    accounts: random.fork('accounts').between(4, 11),
    bulkBytes,
  }
  // With few workloads, each has more conflicts and more partitions.
  const share = pick('workload share', [0.12, 0.25, 0.5])
  const some = workloadNames.filter((name) => chance(`workload ${name}`, share))
  const isHealthy = wishes.healthy ?? chance('healthy', 0.2)
  const drawn = faultNames.filter((name) => chance(`fault ${name}`, isCompound(name) ? 0.2 : 0.5))
  const suffices = drawn.length > 2 && (count > 1 || drawn.some((name) => singleNodeFaults.includes(name)))
  const clients = wishes.clients ?? random.fork('clients').between(4, 11)
  const sharesLogs = wishes.sharesLogs ?? chance('shared logs', 0.3)
  const initialSplits = wishes.initialSplits ?? (sharesLogs ? 6 : pick('initial splits', [0, 3, 6]))
  return {
    nodes,
    shape,
    workloads: wishes.workloads ?? (some.length > 1 ? some : [...new Set([...some, 'lists', 'bank'] as const)]),
    faults: wishes.faults ?? (isHealthy ? maintenance : suffices ? drawn : [...drawn, 'crash', 'cut', 'pause']),
    clients,
    pauseMs: wishes.pauseMs ?? clients * operationMs,
    readLeases: wishes.readLeases ?? chance('read leases', 0.75),
    initialSplits,
    initialTransfers: sharesLogs ? 0 : initialSplits,
    knobs: wishes.knobs ?? {
      ...drawClusterKnobs(random.fork('knobs')),
      ...(nodes.delayMicros![1] > 10_000 && fullPages),
      ...(sharesLogs && eagerSharing),
      ...(sharesLogs && chance('small shared log', 0.2) && { sharedLogBytes: 512 }),
    },
  }
}

/** One seed in four keeps the defaults. Knobs outside the cluster's layers have other tests, and get a smaller share. */
export function drawClusterKnobs(random: SimRandom): Knobs {
  const share = random.pick([0, 0.15, 0.3, 0.5])
  const seed = random.below(2 ** 32)
  const [many, few] = [drawKnobs(seed, share), drawKnobs(seed, share / 4)]
  return chooseKnobs(
    (_, name) => (name in replicationKnobs || name in transactionKnobs ? many : few)[name as keyof Knobs],
  )
}
