/** Asks partition leaders to carry out what a planner has decided, one change per partition and a few per node. */
import { DbError } from '../../base/index.ts'
import type { Move, NodeId } from '../../cluster/index.ts'
import type { Change, Changes, Host } from '../../replication/index.ts'

/** A planning round plans at most this many moves for each node. */
export const movesPerNode = 2
/** Replica moves in flight to one node, and from one leader. */
const movesPerTarget = 2
const movesPerLeader = 4
/** A partition is left alone for this long after a change, until gossip shows the result, and after a failure. */
const settleMicros = 400_000
const backoffMicros = 1_000_000

export class ChangeRunner {
  /** Counts the changes that it has started. */
  started = 0
  readonly #host: Host
  readonly #changes: Changes
  readonly #running = new Map<number, { readonly change: Change; readonly leader: NodeId }>()
  readonly #restUntil = new Map<number, number>()
  /** By partition: moves that wait for a free slot, until the next round plans again. */
  #queued = new Map<number, () => void>()

  constructor(host: Host, changes: Changes) {
    this.#host = host
    this.#changes = changes
  }

  get running(): number[] {
    return [...this.#running.keys()]
  }

  get moves(): Move[] {
    return [...this.#running.values()].flatMap(({ change }) =>
      change.kind === 'replicas' ? { partition: change.partition, add: change.add, remove: change.remove } : [],
    )
  }

  dropQueued(): void {
    this.#queued.clear()
  }

  isBusy(partition: number): boolean {
    if (this.#host.now() >= (this.#restUntil.get(partition) ?? 0)) this.#restUntil.delete(partition)
    return this.#running.has(partition) || this.#queued.has(partition) || this.#restUntil.has(partition)
  }

  /** @param lease the added node then takes the lease */
  move({ partition, add, remove }: Move, { learner, lease }: { learner?: boolean; lease?: boolean } = {}): void {
    const route = this.#host.router.byId(partition)
    if (route === undefined || this.isBusy(partition)) return
    const change: Change = { kind: 'replicas', partition, add, remove, learner, expected: route.nodes }
    const next: Change | undefined =
      lease && remove !== route.leader ? { kind: 'transfer', partition, to: add! } : undefined
    const start = (): void => {
      const inFlight = [...this.#running.values()].filter((one) => one.change.kind === 'replicas')
      const incoming = this.moves.filter((move) => add !== undefined && move.add === add).length
      const outgoing = inFlight.filter(({ leader }) => leader === route.leader).length
      if (incoming >= movesPerTarget || outgoing >= movesPerLeader) this.#queued.set(partition, start)
      else this.#start('replica-move', change, { add, remove }, next)
    }
    start()
  }

  transfer(partition: number, to: NodeId, reason: string): void {
    this.#start('lease-move', { kind: 'transfer', partition, to }, { to, reason })
  }

  /** @param key in base64 */
  split(partition: number, key: string, reason: string): void {
    this.#start('partition-split', { kind: 'split', partition, key }, { reason })
  }

  merge(partition: number, right: number): void {
    this.#start('partition-merge', { kind: 'merge', partition, right }, { right })
  }

  #start(event: string, change: Change, fields: object, next?: Change): void {
    const host = this.#host
    const { io } = host
    const { partition } = change
    const leader = host.router.byId(partition)?.leader
    if (!leader || this.isBusy(partition)) return
    this.#running.set(partition, { change, leader })
    this.started++
    io.log.info(event, { partition, ...fields })
    const work = async (): Promise<number> => {
      try {
        await this.#changes.ask(leader, change)
        if (next !== undefined) await this.#changes.ask(leader, next)
        // A leader's own routes are current at once.
        return host.replicas.get(partition)?.serving ? 0 : settleMicros
      } catch (error) {
        if (!(error instanceof DbError)) throw error
        io.log.info(`${event}-failed`, { partition, error: error.message })
        return error.code === 'object_in_use' ? settleMicros : backoffMicros
      }
    }
    work().then(
      (restMicros) => {
        this.#running.delete(partition)
        this.#restUntil.set(partition, host.now() + restMicros)
        const queued = this.#queued
        this.#queued = new Map()
        for (const start of queued.values()) start()
      },
      (error: unknown) => io.fatal('partition change failed', error),
    )
  }
}
