/**
 * Incremental anti-entropy. The first live replica of a placement runs a round when any replica has unrepaired writes:
 *
 *   seal all replicas at the horizon ─► sync the writes above the floor ─► raise the floor to the horizon
 *
 * While a replica is down or the ranges are moving, the live replicas only sync, and tombstones stay.
 */
import { DbError, knobs, probe, type Timestamp } from '../../base/index.ts'
import type { NodeId } from '../../cluster/index.ts'
import type { Io } from '../../io/index.ts'
import { rangeCount } from './keys.ts'
import { operations, writeBits } from './messages.ts'
import { RangeSync, type SyncContext, seal } from './range-sync.ts'
import { WrongEpoch } from './replica.ts'
import type { Placement, RangeSet, Ring } from './ring.ts'

/** How long a write may take to reach a replica. The horizon stays this far behind the present. */
export const sealLagMicros = 10_000_000

/** Returns a time at or below which no write will be sent any more; undefined if that cannot be known now. */
export type Horizon = () => Promise<Timestamp | undefined>

export class AntiEntropy {
  readonly #io: Io
  readonly #context: SyncContext
  readonly #horizon: Horizon
  readonly #nudged = new WeakSet<Placement>()
  /** The circumstances of each placement's last round without all replicas. */
  readonly #partial = new WeakMap<Placement, string>()

  constructor(io: Io, context: SyncContext, horizon: Horizon) {
    this.#io = io
    this.#context = context
    this.#horizon = horizon
  }

  nudge(replicas: number, range: number): void {
    const placement = this.#context.replica.ring(replicas)?.of(range)
    if (placement !== undefined) this.#nudged.add(placement)
  }

  /** Runs the rounds that are due. A failed round is retried next time. */
  async run(ring: Ring): Promise<void> {
    const { peers, replica } = this.#context
    const due = this.#dueRanges(ring)
    let horizon: Promise<Timestamp | undefined> | undefined
    for (const placement of ring.placements) {
      if (!placement.owners.includes(peers.self)) continue
      const live = placement.owners.filter((node) => peers.isUp(node))
      const complete = live.length === placement.owners.length && placement.next === undefined
      const circumstances = `${live} ${replica.changes} ${Math.floor(this.#io.clock.monotonicMicros() / knobs.idleAntiEntropyMicros)}`
      const isDue =
        placement.ranges.some((flag, range) => flag && due[range]) &&
        (complete || this.#partial.get(placement) !== circumstances)
      if (!this.#nudged.delete(placement) && !isDue) continue
      try {
        if (live[0] === peers.self)
          await this.#round(ring, placement, live, complete ? await (horizon ??= this.#horizon()) : undefined)
        else await peers.call(live[0], operations.nudge, ring, (out) => out.varint(placement.ranges.indexOf(1)))
        this.#partial.set(placement, circumstances)
      } catch (error) {
        if (error instanceof WrongEpoch || !(error instanceof DbError)) throw error
        probe('antiEntropyInterrupted')
        this.#io.log.info('repair-failed', { replicas: live.join(), reason: error.message })
      }
    }
  }

  /** Returns the ranges with a write above the floor, or with something to purge once the floor rises. */
  #dueRanges(ring: Ring): RangeSet {
    const { replica } = this.#context
    const { floor } = replica.statesAt(ring)
    const horizon = this.#io.clock.wallMicros() - sealLagMicros
    const due = new Uint8Array(rangeCount)
    for (const { span, newest, purgeable } of replica.tables.values()) {
      if (replica.ringOf(span.start) !== ring) continue
      for (let range = 0; range < rangeCount; range++)
        if (newest[range] > floor[range] || (purgeable[range] > floor[range] && purgeable[range] <= horizon))
          due[range] = 1
    }
    return due
  }

  async #round(
    ring: Ring,
    { ranges }: Placement,
    live: readonly NodeId[],
    horizon: Timestamp | undefined,
  ): Promise<void> {
    const { peers, stats } = this.#context
    const reports = await Promise.all(
      live.map((node) => seal(peers, node, ring, { ranges, whole: false }, horizon ?? 0)),
    )
    const tables = new Map<number, RangeSet>()
    for (const [table, unrepaired] of reports.flatMap((report) => [...report.tables]))
      tables.set(
        table,
        unrepaired.map((flag, range) => flag | (tables.get(table)?.[range] ?? 0)),
      )
    const others = live.filter((node) => node !== peers.self)
    // After the first pass this node and the last peer have everything. The second pass gives it to the others.
    for (const [table, unrepaired] of tables)
      for (const peer of [...others, ...others.slice(0, -1)])
        await new RangeSync(this.#context, ring, peer).run(table, { ranges: unrepaired, whole: false })
    stats.repairRounds++
    if (horizon === undefined) return
    await Promise.all(
      live.map((node) =>
        peers.call(node, operations.floor, ring, (out) => {
          writeBits(out, ranges)
          out.varint(horizon)
        }),
      ),
    )
  }
}
