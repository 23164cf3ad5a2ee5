/**
 * Ends joint commits in batches, at their leaseholder. Two entries in each partition serve a whole batch:
 *
 *   announce   every replica installs the rows, so each partition knows the outcome by itself
 *   settle     once all its partitions have announced a transaction, its prepares are deleted
 *
 * If a lease is lost on the way, a commit record ends the transaction instead (resolution.ts).
 */
import { DbError, knobs, probe } from '../../../base/index.ts'
import type { PartitionReplica } from '../../../replication/index.ts'
import { encodeEntry, kindSettle, type RecordEntry, settleEntry } from '../entry.ts'
import type { Leaseholder } from '../leaseholder.ts'
import type { Prepared } from '../partition-state.ts'

export interface JointCommit {
  readonly record: RecordEntry
  /** All are installed. The first is the anchor. */
  readonly shares: readonly { readonly replica: PartitionReplica; readonly prepared: Prepared }[]
}

export class Settlement {
  readonly #at: Pick<Leaseholder, 'host' | 'pending' | 'staging'>
  readonly #batch: JointCommit[] = []
  #timer: { cancel(): void } | undefined

  constructor(leaseholder: Pick<Leaseholder, 'host' | 'pending' | 'staging'>) {
    this.#at = leaseholder
  }

  /** Waits for more commits only if the nodes of all replicas can install the rows by themselves. */
  add(commit: JointCommit): void {
    const [{ replica: anchor }, ...others] = commit.shares
    for (const { replica } of others) anchor.load.partners.add(replica.partition.id)
    const nodes = anchor.nodes().join()
    const mayWait = others.every(({ replica }) => replica.nodes().join() === nodes)
    if (this.#batch.push(commit) >= knobs.settlementCommits || !mayWait) return this.flush()
    if (this.#timer !== undefined) return
    const timer = (this.#timer = this.#at.host.io.tasks.after(knobs.settlementDelayMs, () => this.flush()))
    timer.unref?.()
  }

  flush(): void {
    this.#timer?.cancel()
    this.#timer = undefined
    if (this.#batch.length > 0) this.#at.staging.resolution.background(this.#settle(this.#batch.splice(0)))
  }

  async #settle(batch: readonly JointCommit[]): Promise<void> {
    const { pending, staging } = this.#at
    const unannounced = batch.flatMap(({ shares }) => shares).filter(({ prepared }) => !prepared.isAnnounced)
    const lagging = new Set(unannounced.map(({ replica }) => replica).filter(({ serving }) => serving))
    // Even an empty entry is applied after the announcements that are in flight.
    await Promise.all(Array.from(lagging, (replica) => this.#log(replica, pending.toAnnounce(replica), [])))
    const ready = batch.filter(({ shares }) => shares.every(({ prepared }) => prepared.isAnnounced))
    const byReplica = Map.groupBy(
      ready.flatMap(({ shares }) => shares),
      ({ replica }) => replica,
    )
    const failed = new Set<PartitionReplica>()
    await Promise.all(
      Array.from(byReplica, async ([replica, shares]) => {
        const prepares = shares.map(({ prepared }) => prepared)
        if (!(await this.#log(replica, [], prepares))) failed.add(replica)
      }),
    )
    const settled = new Set(ready.filter(({ shares }) => !shares.some(({ replica }) => failed.has(replica))))
    for (const commit of batch) {
      if (settled.has(commit)) continue
      probe('settlementInterrupted')
      staging.resolution.background(staging.resolution.record(commit.record))
    }
  }

  /** Returns whether the entry was applied. */
  async #log(
    replica: PartitionReplica,
    installed: readonly Prepared[],
    settled: readonly Prepared[],
  ): Promise<boolean> {
    const announced = installed.map(({ transaction }) => transaction)
    const entry = encodeEntry(kindSettle, replica.partition.generation, settleEntry, { announced, settled })
    try {
      return (await this.#at.pending.propose(replica, entry, 0, 0, [], installed)) !== 'stale'
    } catch (error) {
      if (error instanceof DbError) return false
      throw error
    }
  }
}
