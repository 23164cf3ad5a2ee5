/** The choices of one seed: cluster size, replica counts, faults and ring changes. */
import type { SimRandom } from '../../../src/testing/sim-random.ts'

export const faultNames = ['crash', 'outage', 'partition', 'link', 'isolate', 'pause', 'skew'] as const
export type FaultName = (typeof faultNames)[number]
export type RingChange = 'join' | 'decommission' | 'lose'

export interface Plan {
  readonly nodes: number
  /** Of the tables `cells` and `counters`. */
  readonly replicas: number
  readonly receiptReplicas: number
  readonly faults: readonly FaultName[]
  /** The probability that all hints are deleted just before a fault ends. */
  readonly hintLoss: number
  readonly ringChanges: readonly RingChange[]
  /** The later replica counts of `cells` and `counters`. */
  readonly replicaChanges: readonly number[]
  /** Begins with two nodes down, if the tables have at least three replicas. */
  readonly twoDown: boolean
  readonly delayMicros: readonly [low: number, high: number]
  readonly memtableBytes: number | undefined
}

const ringChanges: readonly (readonly RingChange[])[] = [
  [],
  [],
  ['join'],
  ['join', 'join'],
  ['decommission'],
  ['decommission', 'join'],
  ['lose'],
  ['lose', 'join'],
]

/** Overrides leave the seed's other choices unchanged. */
export function drawPlan(random: SimRandom, overrides: Partial<Plan> = {}): Plan {
  const changes = random.pick(ringChanges)
  const replicas = random.pick(changes.includes('lose') ? [2, 3, 3, 3, 5] : [1, 2, 3, 3, 3, 3, 5])
  return {
    nodes: random.pick([3, 3, 3, 4, 4, 5]),
    replicas,
    receiptReplicas: random.chance(0.25) ? 3 : replicas,
    faults: [random.pick(['crash', 'partition'] as const), ...faultNames.filter(() => random.chance(0.6))],
    hintLoss: random.pick([0, 0.5, 1]),
    ringChanges: changes,
    twoDown: random.chance(0.4),
    delayMicros: random.pick([[50, 500] as const, [500, 10_000] as const]),
    memtableBytes: random.chance(0.25) ? 32 * 1024 : undefined,
    replicaChanges: Array.from({ length: random.pick([0, 0, 1, 2, 3]) }, () =>
      random.between(changes.includes('lose') ? 2 : 1, 5),
    ),
    ...overrides,
  }
}
