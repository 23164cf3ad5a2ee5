/**
 * The cluster's unreliability score for each node. The controller takes the median of its observers' scores, so that a
 * flapping observer blames nobody, and gossips it with a history and a verdict.
 */
import { type Json, type Membership, median, type NodeId } from '../../cluster/index.ts'

export interface Health {
  readonly score: number
  readonly shuns?: 'leases' | 'replicas'
  /** Earlier scores, 10 seconds apart, the oldest first. */
  readonly history: readonly number[]
}

/** Each verdict begins at its threshold and ends at half of it. */
const leaseThreshold = 0.1
const replicaThreshold = 0.25
/** Replicas move only after this many samples in a row above their threshold. */
const replicaSamples = 6
const sampleMicros = 10_000_000
const keptSamples = 30

const healthKey = (node: NodeId): string => `health ${node}`

export function healthOf(membership: Membership, node: NodeId): Health {
  const health = membership.info(healthKey(node)) as Partial<Health> | undefined
  return typeof health?.score === 'number' && Array.isArray(health.history)
    ? (health as Health)
    : { score: 0, history: [] }
}

export function nextHealth(known: Health, score: number, isSample: boolean): Health {
  const history = isSample ? [...known.history, score].slice(-keptSamples) : known.history
  const recent = history.slice(-replicaSamples)
  const sustained = recent.length === replicaSamples && Math.min(score, ...recent) >= replicaThreshold
  if (sustained || (known.shuns === 'replicas' && score >= replicaThreshold / 2))
    return { score, shuns: 'replicas', history }
  if (score >= leaseThreshold / (known.shuns === undefined ? 1 : 2)) return { score, shuns: 'leases', history }
  return { score, history: history.some((one) => one > 0) ? history : [] }
}

export class HealthScores {
  readonly #membership: Membership
  #sampledMicros = 0

  constructor(membership: Membership) {
    this.#membership = membership
  }

  /** @param observations `[observer, subject, score]`. A node's score of itself is that of its disk. */
  update(observations: readonly (readonly [NodeId, NodeId, number])[], nowMicros: number): void {
    const membership = this.#membership
    const isSample = nowMicros - this.#sampledMicros >= sampleMicros
    if (isSample) this.#sampledMicros = nowMicros
    for (const [node, seen] of Map.groupBy(observations, ([, subject]) => subject)) {
      const { own = [], others = [] } = Object.groupBy(seen, ([observer]) => (observer === node ? 'own' : 'others'))
      // One observer alone cannot tell the node's fault from its own.
      const shared = others.length < 2 ? 0 : median(others.map(([, , score]) => score))
      const known = healthOf(membership, node)
      const next = nextHealth(known, Math.max(own[0]?.[2] ?? 0, shared), isSample)
      const value = next as unknown as Json
      if (next.shuns !== known.shuns) membership.publish(healthKey(node), value)
      else if (isSample && next.history.length + known.history.length > 0)
        membership.publishLazily(healthKey(node), value)
    }
  }
}
