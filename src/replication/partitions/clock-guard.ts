/**
 * Clock offset monitoring: a node uses its wall clock only after checking it against the clocks of other nodes.
 *
 *   start, or a clock step ─► unverified ─► trusted ⇄ skewed
 *
 * Each heartbeat response bounds the offset of one peer (Cristian, 1989). The largest group of clocks within
 * `maxSkewMicros` of each other is the reference. Unless the state is trusted, `wallMicros` stands still, so a wrong clock
 * never reaches a timestamp or the GC threshold, and the node holds no lease and does not vote.
 */
import { DbError, maxSkewMicros, probe, type Timestamp } from '../../base/index.ts'
import type { Io } from '../../io/index.ts'
import { ClockWatch } from './clock-watch.ts'

export type ClockState = 'unverified' | 'trusted' | 'skewed'

/** A node's clocks at the moment that it responds to a heartbeat. */
export interface ClockReading {
  readonly wallMicros: number
  readonly hybrid: Timestamp
  readonly trusted: boolean
}

interface Sample extends Omit<ClockReading, 'wallMicros'> {
  readonly node: number
  /** Bounds of the node's wall clock minus our monotonic clock. */
  readonly low: number
  readonly high: number
  readonly sentMicros: number
}

export interface ClockGuardOptions {
  readonly io: Pick<Io, 'clock' | 'log'>
  readonly self: number
  /** Returns the number of nodes in the cluster, up or down. */
  readonly clusterSize: () => number
  /** Returns whether the nodes are a quorum of a partition that has a replica here. */
  readonly isQuorum: (nodes: readonly number[]) => boolean
  /** Called when the clock stops being trusted. */
  readonly suspended: () => void
}

/** How long a sample counts, and how long an unverified node waits for more of them. */
const sampleMicros = 1_000_000
/** The monotonic clock is read only when the wall clock has moved this far. */
const stepCheckMicros = 10_000
const hint = 'Correct the clock, for example with NTP. The node resumes by itself.'

export class ClockGuard {
  /** This node's wall clock minus the median of the reachable peers' clocks. */
  offsetMicros = 0
  /** The highest hybrid clock in the reference group. */
  groupClock: Timestamp = 0
  /** Monotonic time of the last start, step or suspension. Responses to earlier heartbeats are void. */
  resetMicros: number
  readonly #options: ClockGuardOptions
  readonly #watch: ClockWatch
  readonly #samples = new Map<number, Sample>()
  #state: ClockState = 'unverified'
  #trustedWall = 0
  #checkedWall = 0

  constructor(options: ClockGuardOptions) {
    this.#options = options
    this.#watch = new ClockWatch(options.io.clock)
    this.resetMicros = options.io.clock.monotonicMicros()
  }

  /** Returns the wall clock while it is trusted, and otherwise its last trusted value, initially 0. */
  wallMicros(): number {
    const wall = this.#options.io.clock.wallMicros()
    if (wall < this.#checkedWall || wall > this.#checkedWall + stepCheckMicros) this.#checkStep(wall)
    if (this.#state === 'trusted') this.#trustedWall = wall
    return this.#trustedWall
  }

  get trusted(): boolean {
    this.wallMicros()
    return this.#state === 'trusted'
  }

  /** Why this node does not serve; undefined while its clock is trusted. */
  get problem(): string | undefined {
    if (this.trusted) return undefined
    const clock = `the clock of node ${this.#options.self}`
    if (this.#state === 'unverified') return `${clock} has not been checked against a majority of the cluster`
    const offset = `${Math.round(Math.abs(this.offsetMicros) / 1000)} ms ${this.offsetMicros > 0 ? 'ahead of' : 'behind'}`
    return `${clock} is ${offset} the other nodes; at most ${maxSkewMicros / 1000} ms is allowed`
  }

  /** Throws cannot_connect_now if the clock is known to be out of bounds. */
  check(): void {
    if (this.#state === 'skewed') throw new DbError('cannot_connect_now', this.problem!, { hint })
  }

  /** Records the response to a heartbeat that was sent at monotonic time `sentMicros`. */
  record(node: number, sentMicros: number, { wallMicros, hybrid, trusted }: ClockReading): void {
    const wasTrusted = this.trusted
    const now = this.#options.io.clock.monotonicMicros()
    if (sentMicros < this.resetMicros || sentMicros > now || now - sentMicros > maxSkewMicros) return
    this.#samples.set(node, { node, low: wallMicros - now, high: wallMicros - sentMicros, sentMicros, hybrid, trusted })
    if (!wasTrusted) this.evaluate()
  }

  /** Updates the state from recent samples. Call it once per heartbeat interval. */
  evaluate(): void {
    const { io, self, clusterSize, isQuorum } = this.#options
    const before = io.clock.monotonicMicros()
    const wall = io.clock.wallMicros()
    const now = io.clock.monotonicMicros()
    this.#checkStep(wall)
    const own: Sample = { node: self, low: wall - now, high: wall - before, sentMicros: now, hybrid: 0, trusted: false }
    const peers = [...this.#samples.values()].filter(({ sentMicros }) => now - sentMicros <= sampleMicros)
    const offsets = peers.map(({ low, high }) => own.low - (low + high) / 2).sort((a, b) => a - b)
    this.offsetMicros = offsets[offsets.length >> 1] ?? this.offsetMicros
    const group = largestGroup([own, ...peers])
    if (group.length <= (peers.length + 1) / 2) {
      // Without a majority, a node yields to a trusted peer that disagrees with it.
      if (peers.some((peer) => peer.trusted && largestGroup([own, peer]).length === 1)) this.#enter('skewed')
      return
    }
    const authoritative =
      group.some(({ trusted }) => trusted) ||
      group.length > clusterSize() / 2 ||
      (this.#state === 'unverified' &&
        now - this.resetMicros >= sampleMicros &&
        isQuorum(group.map(({ node }) => node)))
    if (!authoritative) return
    this.groupClock = Math.max(...group.map(({ hybrid }) => hybrid))
    this.#enter(group.includes(own) ? 'trusted' : 'skewed')
  }

  #checkStep(wall: number): void {
    this.#checkedWall = wall
    const step = this.#watch.jumpMicros()
    if (step === undefined) return
    const { io } = this.#options
    probe('clockStepped')
    io.log.warn('clock-stepped', { ms: Math.round(step / 1000) })
    // After a machine has slept, its monotonic clock no longer dates the samples.
    this.#samples.clear()
    this.resetMicros = io.clock.monotonicMicros()
    this.#enter('unverified')
  }

  #enter(state: ClockState): void {
    const previous = this.#state
    if (state === previous) return
    this.#state = state
    const { io, suspended } = this.#options
    if (previous === 'trusted') {
      this.resetMicros = io.clock.monotonicMicros()
      suspended()
    }
    if (state === 'skewed') io.log.error('clock-out-of-bounds', { reason: this.problem, hint })
    if (state === 'trusted') io.log.info('clock-verified', { offsetMs: Math.round(this.offsetMicros / 1000) })
  }
}

/** Returns the most samples that fit one window of `maxSkewMicros`. Every node breaks ties toward the earliest window. */
function largestGroup(samples: readonly Sample[]): Sample[] {
  let largest: Sample[] = []
  for (const { high: start } of samples.toSorted((a, b) => a.high - b.high)) {
    const group = samples.filter(({ low, high }) => high >= start && low <= start + maxSkewMicros)
    if (group.length > largest.length) largest = group
  }
  return largest
}
