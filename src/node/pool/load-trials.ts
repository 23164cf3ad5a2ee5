/**
 * Checks the splits and lease moves that a balancer makes for load, and undoes them if throughput has fallen.
 *
 * A trial collects a series of changes, and compares the transactions per second before and after it. The workload may
 * have changed by itself, so balancing resumes after a pause, which doubles with every failed trial in a row.
 */
import type { Membership, NodeId } from '../../cluster/index.ts'
import type { Host } from '../../replication/index.ts'
import type { ChangeRunner } from './change-runner.ts'

/** The gossip key that asks the controller to merge a split again. The split key is in base64. */
export const harmfulSplitKey = (key: string): string => `harmful split ${key}`

/** A trial ends so long after its last change, or so long after its first. */
const settleMicros = 8_000_000
const longestMicros = 30_000_000
const firstPauseMicros = 60_000_000
const longestPauseMicros = 3_600_000_000
/** Throughput below this share of the earlier one is a loss. Below the second share, the clients have left. */
const harmShare = 0.8
const idleShare = 0.15

interface Trial {
  readonly before: number
  readonly startMicros: number
  lastMicros: number
  /** By partition: its leader before the trial. */
  readonly leaders: Map<number, NodeId>
  readonly splits: string[]
}

export class LoadTrials {
  readonly #host: Pick<Host, 'io' | 'now' | 'router'>
  readonly #membership: Pick<Membership, 'publish'>
  #throughput = 0
  #open: Trial | undefined
  #failed: Trial | undefined
  #pauseMicros = firstPauseMicros
  #resumeMicros = 0

  constructor(host: Pick<Host, 'io' | 'now' | 'router'>, membership: Pick<Membership, 'publish'>) {
    this.#host = host
    this.#membership = membership
  }

  /** Whether nothing may split or move for load. */
  get isPaused(): boolean {
    return this.#failed !== undefined
  }

  get isOpen(): boolean {
    return this.#open !== undefined
  }

  noteMove(partition: number, from: NodeId): void {
    const { leaders } = this.#trial()
    if (!leaders.has(partition)) leaders.set(partition, from)
  }

  noteSplit(key: string): void {
    this.#trial().splits.push(key)
  }

  /** Call before each round of balancing. */
  check(throughput: number, runner: Pick<ChangeRunner, 'transfer'>): void {
    const now = this.#host.now()
    const trial = this.#open
    this.#throughput = throughput
    if (trial !== undefined && now >= Math.min(trial.lastMicros + settleMicros, trial.startMicros + longestMicros))
      this.#judge(trial)
    if (this.#failed === undefined) return
    const { leaders, splits } = this.#failed
    for (const [partition, to] of leaders) {
      const route = this.#host.router.byId(partition)
      if (route?.leader !== to && route?.nodes.includes(to)) runner.transfer(partition, to, 'undo')
      else leaders.delete(partition)
    }
    if (now < this.#resumeMicros) return
    for (const key of splits) this.#membership.publish(harmfulSplitKey(key), null)
    this.#failed = undefined
  }

  #trial(): Trial {
    const now = this.#host.now()
    this.#open ??= { before: this.#throughput, startMicros: now, lastMicros: now, leaders: new Map(), splits: [] }
    this.#open.lastMicros = now
    return this.#open
  }

  #judge(trial: Trial): void {
    const [before, after] = [trial.before, this.#throughput]
    this.#open = undefined
    // The square root allows for the noise in counting random arrivals.
    if (after + Math.sqrt(before) >= before * harmShare || after < before * idleShare) {
      this.#pauseMicros = firstPauseMicros
      return
    }
    this.#host.io.log.info('balancing-undone', { before: Math.round(before), after: Math.round(after) })
    for (const key of trial.splits) this.#membership.publish(harmfulSplitKey(key), true)
    this.#failed = trial
    this.#resumeMicros = this.#host.now() + this.#pauseMicros
    this.#pauseMicros = Math.min(2 * this.#pauseMicros, longestPauseMicros)
  }
}
