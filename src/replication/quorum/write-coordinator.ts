/** Coordinates writes: stamps mutations, sends them to every replica, and waits for as many as the level needs. */
import { DbError, type Timestamp } from '../../base/index.ts'
import { type NodeId, RemoteFailure } from '../../cluster/index.ts'
import type { CellClock } from './cell-clock.ts'
import { type Consistency, firstUnmet, type Outcome, requirementsOf, unmetLevel } from './consistency.ts'
import { type GatherContext, gather, Shortfall, withRetries } from './gather.ts'
import type { Hints } from './hints.ts'
import { type Entry, rangeOf } from './keys.ts'
import { inBatches, operations, writeEntries } from './messages.ts'
import { CounterShards, hasIncrement, type Mutation, stampedEntry } from './mutation.ts'
import type { Stamp } from './record.ts'
import type { QuorumReplica } from './replica.ts'
import type { Placement, Ring } from './ring.ts'

export interface CoordinatorContext extends GatherContext {
  readonly replica: QuorumReplica
  readonly clock: CellClock
}

export function mutationBytes({ key, draft }: Mutation): number {
  return draft.parts.reduce(
    (sum, { value, guard }) => sum + value.length + (guard?.length ?? 0) + 32,
    key.length + (draft.cells?.length ?? 0) + 16,
  )
}

export class WriteCoordinator {
  readonly #context: CoordinatorContext
  readonly #hints: Hints
  readonly #shards = new CounterShards()

  constructor(context: CoordinatorContext, hints: Hints) {
    this.#context = context
    this.#hints = hints
  }

  /** Throws connection_failure if too few replicas of any mutation are up. The rings must be loaded. */
  checkAvailable(mutations: readonly Mutation[], level: Consistency): void {
    for (const [ring, group] of this.#byRing(mutations))
      this.#require(ring, placementsOf(ring, group), level, 'not written')
  }

  /**
   * Writes mutations in order, with timestamps above `seen`, and returns the last one. Throws connection_failure or disk_full if nothing was
   * written, and otherwise statement_completion_unknown.
   */
  async write(mutations: readonly Mutation[], level: Consistency, seen: Timestamp): Promise<Timestamp> {
    const { clock, io, peers } = this.#context
    this.checkAvailable(mutations, level)
    clock.observe(seen)
    let sent = false
    let last = seen
    for (const group of this.#byRing(mutations).values()) {
      for (const batch of inBatches(group, mutationBytes)) {
        const entries = batch.map((mutation) => {
          const timestamp = clock.next()
          if (timestamp > last)
            return stampedEntry(mutation, { timestamp: (last = timestamp), writer: peers.self }, this.#shards)
          // The transaction read a write from a clock that is far ahead. Other sessions may pick the same time.
          return stampedEntry(mutation, { timestamp: ++last, writer: 2 ** 32 + io.random.below(2 ** 32) })
        })
        try {
          await this.#send(entries, level)
        } catch (error) {
          throw (!sent && !batch.some(hasIncrement) && fullDisk(error)) || error
        }
        sent = true
      }
    }
    return last
  }

  /** Writes mutations with consecutive timestamps from `first` on. Repeating it changes nothing. */
  async writeAt(mutations: readonly Mutation[], level: Consistency, first: Stamp): Promise<void> {
    const entries = mutations.map((mutation, i) => stampedEntry(mutation, { ...first, timestamp: first.timestamp + i }))
    await this.writeEntries(entries, level)
  }

  /** Writes records that have their timestamps. The rings must be loaded. */
  async writeEntries(entries: readonly Entry[], level: Consistency): Promise<void> {
    // The table may have gone down to one replica since the write was accepted.
    for (const [{ count }, group] of this.#byRing(entries))
      for (const batch of inBatches(group, ({ record }) => record.length))
        await this.#send(batch, count === 1 && level === 'two' ? 'quorum' : level)
  }

  #byRing<T extends Pick<Entry, 'key'>>(items: readonly T[]): Map<Ring, T[]> {
    return Map.groupBy(items, ({ key }) => this.#context.replica.ringOf(key)!)
  }

  #require(
    ring: Ring,
    placements: Iterable<Placement>,
    level: Consistency,
    outcome: Outcome,
  ): ReturnType<typeof requirementsOf> {
    const { peers, stats } = this.#context
    const requirements = requirementsOf(ring, placements, level, peers.self)
    const isUp = (node: NodeId): boolean => peers.isUp(node)
    const unmet = firstUnmet(requirements, isUp)
    if (unmet === undefined) return requirements
    stats.unavailable++
    throw unmetLevel(level, unmet, isUp, outcome)
  }

  /** Retries reuse the entries, and so their timestamps. */
  #send(entries: readonly Entry[], level: Consistency): Promise<unknown> {
    const { io, peers, replica, stats } = this.#context
    const hinted: NodeId[] = []
    stats.writes++
    return withRetries(io, level, 'maybe written', (): Promise<unknown> => {
      const ring = replica.ringOf(entries[0].key)!
      // One of the tables has left the ring since the entries were grouped.
      if (entries.some(({ key }) => replica.ringOf(key) !== ring)) return this.writeEntries(entries, level)
      const placements = placementsOf(ring, entries)
      const requirements = this.#require(ring, placements, level, 'maybe written')
      const nodes = placements.length === 1 ? placements[0].nodes : [...new Set(placements.flatMap((p) => p.nodes))]
      const shareOf = (node: NodeId): readonly Entry[] =>
        placements.length === 1 ? entries : entries.filter(({ key }) => ring.of(rangeOf(key)).nodes.includes(node))
      const encode = (node: NodeId): Uint8Array =>
        peers.encode(operations.write, ring, (out) => writeEntries(out, shareOf(node)))
      const shared = placements.length === 1 ? encode(peers.self) : undefined
      const hint = (node: NodeId): void => {
        if (hinted.includes(node)) return
        hinted.push(node)
        this.#hints.store(node, shareOf(node))
      }
      for (const node of nodes) if (!peers.isUp(node)) hint(node)
      const up = nodes.filter((node) => peers.isUp(node))
      return gather(this.#context, requirements, up, (node) =>
        peers.send(node, ring, shared ?? encode(node)).catch((error) => {
          if (error instanceof RemoteFailure) hint(node)
          throw error
        }),
      )
    }).catch((error) => {
      // A hinted write will be delivered, so it no longer counts as refused.
      if (hinted.length > 0 && fullDisk(error)) error.cause = undefined
      throw error
    })
  }
}

/** Returns the replicas' error if all of them refused a write for lack of space. */
function fullDisk(error: unknown): DbError | undefined {
  const cause = error instanceof DbError ? error.cause : undefined
  if (!(cause instanceof Shortfall) || cause.responded.size > 0) return undefined
  const errors = [...cause.errors.values()]
  return errors.every(({ code }) => code === 'disk_full') ? errors[0] : undefined
}

function placementsOf(ring: Ring, items: readonly Pick<Entry, 'key'>[]): Placement[] {
  if (items.length === 1) return [ring.of(rangeOf(items[0].key))]
  return [...new Set(items.map(({ key }) => ring.of(rangeOf(key))))]
}
