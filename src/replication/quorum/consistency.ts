/** Consistency levels, and the responses that a level needs from a set of placements. */
import { DbError } from '../../base/index.ts'
import type { NodeId } from '../../cluster/index.ts'
import type { Placement, Ring } from './ring.ts'

export const consistencyLevels = ['one', 'two', 'quorum', 'local_quorum', 'all'] as const
export type Consistency = (typeof consistencyLevels)[number]

/** At least `needed` of the nodes must respond. */
export interface Requirement {
  readonly nodes: readonly NodeId[]
  readonly needed: number
}

/** A moving placement yields two requirements: one for the old replicas and one for the new. */
export function requirementsOf(
  ring: Ring,
  placements: Iterable<Placement>,
  level: Consistency,
  self: NodeId,
): Requirement[] {
  const requirements: Requirement[] = []
  for (const { owners, next } of placements) {
    requirements.push(requirement(ring, owners, level, self))
    if (next !== undefined) requirements.push(requirement(ring, next, level, self))
  }
  return requirements
}

function requirement(ring: Ring, nodes: readonly NodeId[], level: Consistency, self: NodeId): Requirement {
  if (level === 'one') return { nodes, needed: 1 }
  if (level === 'two') return { nodes, needed: 2 }
  if (level === 'all') return { nodes, needed: nodes.length }
  if (level === 'local_quorum') {
    const region = ring.node(self)?.locality.region
    const local = nodes.filter((node) => ring.node(node)?.locality.region === region)
    // A region without a replica of the range falls back to a quorum of all replicas.
    if (local.length > 0) return { nodes: local, needed: (local.length >> 1) + 1 }
  }
  return { nodes, needed: (nodes.length >> 1) + 1 }
}

/** Returns the first requirement that the nodes for which `counts` holds do not meet. */
export function firstUnmet(
  requirements: readonly Requirement[],
  counts: (node: NodeId) => boolean,
): Requirement | undefined {
  for (const requirement of requirements) {
    let count = 0
    for (const node of requirement.nodes) if (counts(node)) count++
    if (count < requirement.needed) return requirement
  }
  return undefined
}

export type Outcome = 'read' | 'not written' | 'maybe written'

/** Explains an unmet level. `reasons` holds the errors of the nodes that were asked and failed. */
export function unmetLevel(
  level: Consistency,
  { nodes, needed }: Requirement,
  counts: (node: NodeId) => boolean,
  outcome: Outcome,
  reasons?: ReadonlyMap<NodeId, DbError>,
): DbError {
  const missing = nodes.filter((node) => !counts(node))
  const causes = missing.map((node) => `node ${node}: ${reasons?.get(node)?.message ?? 'down'}`)
  const shortfall = `${needed} needed, ${nodes.length - missing.length} of ${nodes.length} replicas available`
  return new DbError(
    outcome === 'maybe written' ? 'statement_completion_unknown' : 'connection_failure',
    `consistency level ${level} cannot be met: ${shortfall}${causes.length > 0 ? ` (${causes.join('; ')})` : ''}`,
    {
      detail: {
        read: undefined,
        'not written': 'Nothing was written.',
        'maybe written': 'The write may have happened, and will then reach all replicas.',
      }[outcome],
      hint: 'Retry when the nodes are back, or lower lattice.consistency.',
    },
  )
}
