/** Drives the Raft timers of a node's replicas from one timer. A replica with nothing outstanding is not ticked. */
import { PeriodicTask } from '../../io/index.ts'
import type { Host } from './host.ts'
import type { PartitionReplica } from './partition-replica.ts'

const tickMs = 25
/** The minimum election timeout in ticks, and its random spread, on a fast network and disk. */
const electionTicks = 2
const electionSpread = 8
/** Limit: one long stall must not delay the elections after it. */
const maxSyncMicros = 1_000_000
/** A replica that has no leader for this long may have been removed from its group. */
const orphanMs = 1_500

type TickerHost = Pick<Host, 'io' | 'now' | 'liveness' | 'health' | 'idle'>

export class RaftTicker {
  /** The smoothed duration of a durable log write, and the number of such writes. */
  syncMicros = 0
  syncs = 0
  readonly task: PeriodicTask
  readonly #host: TickerHost
  readonly #onOrphan: (replica: PartitionReplica) => void
  readonly #active = new Set<PartitionReplica>()
  /** By replica without a leader: when it lost it, or was last reported. */
  readonly #orphans = new Map<PartitionReplica, number>()
  #ticking = false

  constructor(host: TickerHost, onOrphan: (replica: PartitionReplica) => void) {
    this.#host = host
    this.#onOrphan = onOrphan
    const periodMs = (): number => (this.#ticking ? tickMs : Number.POSITIVE_INFINITY)
    this.task = new PeriodicTask(host.io, 'Raft ticks', periodMs, () => this.#tick())
  }

  noteSync(micros: number): void {
    this.syncs++
    this.#host.health.noteSync(micros)
    this.syncMicros += (micros - this.syncMicros) / 8
  }

  /**
   * Returns the next election timeout. A candidacy takes a round trip and a sync on each side. Where those are slow,
   * timeouts are longer and further apart, so that candidates do not keep preempting each other.
   */
  electionTicks(): number {
    const { liveness, health } = this.#host
    const syncMicros = Math.min(maxSyncMicros, Math.max(this.syncMicros, health.peerSyncMicros))
    const round = (2 * liveness.roundTripMicros + 2 * syncMicros) / (tickMs * 1000)
    const spread = electionSpread + Math.ceil(3 * round)
    return electionTicks + Math.ceil(round) + this.#host.io.random.below(spread)
  }

  /** Ticks the replica until nothing is outstanding in it. */
  activate(replica: PartitionReplica): void {
    this.#active.add(replica)
    this.#host.idle.wake(replica)
    if (this.#ticking) return
    this.#ticking = true
    this.task.start()
  }

  forget(replica: PartitionReplica): void {
    this.#active.delete(replica)
    this.#orphans.delete(replica)
  }

  #tick(): void {
    for (const replica of [...this.#active]) {
      if (replica.removed || replica.raft.quiet) {
        this.forget(replica)
        continue
      }
      replica.tick()
      this.#checkOrphan(replica)
    }
    this.#ticking = this.#active.size > 0
  }

  #checkOrphan(replica: PartitionReplica): void {
    if (replica.raft.leader !== 0) {
      this.#orphans.delete(replica)
      return
    }
    const since = this.#orphans.get(replica) ?? this.#host.now()
    this.#orphans.set(replica, since)
    if (this.#host.now() - since < orphanMs * 1000) return
    this.#orphans.set(replica, this.#host.now())
    this.#onOrphan(replica)
  }
}
