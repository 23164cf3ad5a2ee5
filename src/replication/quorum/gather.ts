/** Asks replicas until their responses meet a consistency level, with speculative retry and retries within a deadline. */
import { DbError, type ErrorCode, knobs } from '../../base/index.ts'
import type { NodeId } from '../../cluster/index.ts'
import { Backoff, type Io, sleep, type Timer } from '../../io/index.ts'
import { type Consistency, firstUnmet, type Requirement, unmetLevel } from './consistency.ts'
import type { Peers } from './peers.ts'
import { WrongEpoch } from './replica.ts'
import type { QuorumStats } from './stats.ts'

/** How long a request is retried. It must stay well below the seal's lag. */
const deadlineMicros = 4_000_000

export interface GatherContext {
  readonly io: Io
  readonly peers: Peers
  readonly stats: QuorumStats
}

/** Every live replica was asked, and too few responded. */
export class Shortfall {
  readonly unmet: Requirement
  readonly responded: ReadonlyMap<NodeId, unknown>
  readonly errors: ReadonlyMap<NodeId, DbError>

  constructor(unmet: Requirement, responded: ReadonlyMap<NodeId, unknown>, errors: ReadonlyMap<NodeId, DbError>) {
    this.unmet = unmet
    this.responded = responded
    this.errors = errors
  }

  /** Timeouts and temporary refusals may pass. A full disk or a sealed timestamp will not. */
  get transient(): boolean {
    return [...this.errors.values()].some(
      ({ retryable, code }) => retryable && code !== 'disk_full' && code !== 'snapshot_too_old',
    )
  }

  error(level: Consistency, outcome: 'read' | 'maybe written'): DbError {
    return unmetLevel(level, this.unmet, (node) => this.responded.has(node), outcome, this.errors)
  }
}

/** Returns whether a level was not met because a replica responded with this error. */
export function failedWith(error: unknown, code: ErrorCode): boolean {
  const cause = error instanceof DbError ? error.cause : undefined
  return cause instanceof Shortfall && [...cause.errors.values()].some((reason) => reason.code === code)
}

/** Returns the fewest and nearest live nodes that meet the requirements. */
export function nearestQuorum(peers: Peers, requirements: readonly Requirement[]): NodeId[] {
  const chosen: NodeId[] = []
  for (const { nodes, needed } of requirements) {
    const missing = needed - nodes.filter((node) => chosen.includes(node)).length
    if (missing <= 0) continue
    const others = nodes.filter((node) => peers.isUp(node) && !chosen.includes(node))
    chosen.push(...others.sort((a, b) => peers.roundTripMs(a) - peers.roundTripMs(b)).slice(0, missing))
  }
  return chosen
}

/**
 * Asks the `first` nodes, and the other live replicas once one of those fails or is slow. Resolves as soon as the
 * requirements are met. Rejects with a Shortfall, or with WrongEpoch.
 */
export function gather<T>(
  { io, peers, stats }: GatherContext,
  requirements: readonly Requirement[],
  first: readonly NodeId[],
  ask: (node: NodeId) => Promise<T>,
): Promise<Map<NodeId, T>> {
  return new Promise((resolve, reject) => {
    const responses = new Map<NodeId, T>()
    const errors = new Map<NodeId, DbError>()
    const asked: NodeId[] = []
    let timer: Timer | undefined
    let settled = false
    const unasked = (): NodeId[] =>
      [...new Set(requirements.flatMap(({ nodes }) => nodes))].filter(
        (node) => !asked.includes(node) && peers.isUp(node),
      )
    const settle = (error?: unknown): void => {
      settled = true
      timer?.cancel()
      if (error === undefined) resolve(responses)
      else reject(error)
    }
    const check = (): void => {
      const unmet = firstUnmet(requirements, (node) => responses.has(node))
      if (unmet === undefined) settle()
      else if (responses.size + errors.size === asked.length) settle(new Shortfall(unmet, responses, errors))
    }
    const start = (node: NodeId): void => {
      asked.push(node)
      ask(node).then(
        (response) => {
          if (settled) return
          responses.set(node, response)
          check()
        },
        (error) => {
          if (settled) return
          if (error instanceof WrongEpoch || !(error instanceof DbError)) return settle(error)
          errors.set(node, error)
          unasked().forEach(start)
          check()
        },
      )
    }
    first.forEach(start)
    if (first.length === 0) return check()
    const hasSpare = requirements.some(({ nodes }) => nodes.some((node) => !first.includes(node)))
    if (!hasSpare || first.every((node) => node === peers.self)) return
    const slowest = Math.max(...first.map((node) => peers.roundTripMs(node)))
    timer = io.tasks.after(Math.max(knobs.minQuorumSpeculationMs, 4 * slowest), () => {
      const spare = unasked()
      if (spare.length > 0) stats.speculativeRetries++
      spare.forEach(start)
    })
  })
}

/** Repeats an attempt after a ring change or a transient shortfall, until the deadline. */
export async function withRetries<T>(
  io: Io,
  level: Consistency,
  outcome: 'read' | 'maybe written',
  attempt: () => Promise<T>,
): Promise<T> {
  const deadline = io.clock.monotonicMicros() + deadlineMicros
  const backoff = new Backoff(5, 200)
  for (;;) {
    const pauseMs = backoff.next()
    try {
      return await attempt()
    } catch (error) {
      if (error instanceof WrongEpoch) continue
      if (!(error instanceof Shortfall)) throw error
      if (!error.transient || io.clock.monotonicMicros() > deadline)
        throw Object.assign(error.error(level, outcome), { cause: error })
    }
    await sleep(io.tasks, pauseMs)
  }
}
