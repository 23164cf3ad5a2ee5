/**
 * Streaming during a ring change. Each new replica syncs with every old one, which also makes those adopt the new ring
 * and reject writes that bypass it. Streaming is a sync, so after an interruption it transfers only the missing rows.
 */
import { DbError } from '../../base/index.ts'
import type { NodeId } from '../../cluster/index.ts'
import { absent, active, RangeStates } from './range-states.ts'
import { RangeSync, type SyncContext, seal } from './range-sync.ts'
import { type Placement, type Ring, selectRanges } from './ring.ts'

export class Streaming {
  readonly #context: SyncContext
  readonly #done = new WeakSet<Placement>()

  constructor(context: SyncContext) {
    this.#context = context
  }

  /** Returns the placements that this node has still to stream. */
  pending(ring: Ring): Placement[] {
    return ring.placements.filter(
      (placement) => placement.next?.includes(this.#context.peers.self) && !this.#done.has(placement),
    )
  }

  /** Starts to accept writes for the new ranges. The seal of any old replica is above every floor, so one suffices. */
  async activate(ring: Ring): Promise<void> {
    const { replica, peers } = this.#context
    for (const placement of this.pending(ring)) {
      const { status } = replica.statesAt(ring)
      const ranges = selectRanges((range) => placement.ranges[range] === 1 && status[range] === absent)
      if (!ranges.includes(1)) continue
      const sources = sourcesOf(ring, placement, peers.self)
      const source = sources.find((node) => peers.isUp(node))
      if (source === undefined && sources.length > 0) continue
      const theirs =
        source === undefined
          ? new RangeStates()
          : RangeStates.decode((await seal(peers, source, ring, { ranges, whole: false }, 0)).states)
      await replica.changeStates(ring, (states) =>
        states.changed(ranges, (own, range) => {
          own.status[range] = active
          own.seal[range] = theirs.seal[range]
        }),
      )
    }
  }

  /** Streams the placements whose old replicas are all up. */
  async run(ring: Ring): Promise<void> {
    const { peers } = this.#context
    for (const placement of this.pending(ring)) {
      const sources = sourcesOf(ring, placement, peers.self)
      if (sources.every((node) => peers.isUp(node))) await this.#stream(ring, placement, sources)
    }
  }

  async #stream(ring: Ring, placement: Placement, sources: readonly NodeId[]): Promise<void> {
    const { replica, peers } = this.#context
    const { status } = replica.statesAt(ring)
    if (placement.ranges.some((flag, range) => flag && status[range] !== active))
      throw new DbError('cannot_connect_now', 'the ranges are not active yet')
    const scope = { ranges: placement.ranges, whole: !placement.owners.includes(peers.self) }
    const reports: RangeStates[] = []
    for (const source of sources) {
      const { states, tables } = await seal(peers, source, ring, scope, 0)
      for (const [table, ranges] of tables)
        await new RangeSync(this.#context, ring, source).run(table, { ...scope, ranges })
      reports.push(RangeStates.decode(states))
    }
    await replica.changeStates(ring, (states) =>
      states.changed(placement.ranges, ({ floor }, range) => {
        floor[range] = Math.max(floor[range], ...reports.map((report) => report.floor[range]))
      }),
    )
    this.#done.add(placement)
  }
}

function sourcesOf(ring: Ring, { owners }: Placement, self: NodeId): NodeId[] {
  return owners.filter((node) => node !== self && !ring.node(node)?.lost)
}
