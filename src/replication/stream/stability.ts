/**
 * Causal stability: finds changes that every registered peer has applied, and to which no concurrent write can still
 * arrive. Their tombstones are safe to purge.
 *
 * A candidate is one of this peer's own acknowledgements, and is stable once all peers have acknowledged all of it. The
 * entry-wise minimum of their acknowledgements would be unsafe: it can mix the two branches of a restored peer's log.
 */
import type { Progress } from './progress.ts'
import type { Heartbeat, Peer } from './registry.ts'
import { dominates, emptyVector, type Vector } from './version-vector.ts'

export class Stability {
  #candidate: Vector | undefined
  /** By peer: a heartbeat whose `head` is still to be applied, and the last acknowledgement that counts. */
  readonly #waiting = new Map<number, Heartbeat>()
  readonly #acknowledged = new Map<number, Vector>()

  /** Returns a vector that has become stable. */
  advance(own: Vector, peers: readonly Peer[], progress: Progress): Vector | undefined {
    for (const { id, heartbeat } of peers) {
      const oldest = this.#waiting.get(id)
      for (const next of [oldest?.instance === heartbeat?.instance ? oldest : undefined, heartbeat]) {
        if (next === undefined) continue
        this.#waiting.set(id, next)
        if (progress.position(id).timestamp < next.head) break
        this.#acknowledged.set(id, next.acknowledged)
      }
    }
    const candidate = this.#candidate ?? own
    const stable = peers.every(({ id }) => dominates(this.#acknowledged.get(id) ?? emptyVector, candidate))
    this.#candidate = stable ? undefined : candidate
    return stable ? candidate : undefined
  }
}
