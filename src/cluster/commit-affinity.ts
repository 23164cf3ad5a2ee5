/** Which partitions commit together, and what a lease move does to the commits that span several leaders. */
import type { NodeId } from './transport.ts'

export interface CommittingPartition {
  readonly id: number
  readonly leader: NodeId
  /** Commits per second that write it. */
  readonly commits?: number
  /** Commits per second that it anchors, by the other partitions that take part. */
  readonly partners?: readonly (readonly [partition: number, rate: number])[]
}

/** A move matters once it joins or separates this share of a partition's commits, and this many per second. */
const significantShare = 0.2
const significantRate = 2

export class CommitAffinity {
  readonly #leaders = new Map<number, NodeId>()
  readonly #rates = new Map<number, Map<number, number>>()

  constructor(partitions: readonly CommittingPartition[]) {
    for (const { id, leader, partners = [] } of partitions) {
      this.#leaders.set(id, leader)
      for (const [other, rate] of partners) {
        if (other === id) continue
        this.#add(id, other, rate)
        this.#add(other, id, rate)
      }
    }
  }

  /** Returns how many more commits per second would stay within one leader; 0 if the difference is insignificant. */
  gain({ id, commits = 0 }: CommittingPartition, to: NodeId): number {
    let gain = 0
    for (const [other, rate] of this.#rates.get(id) ?? []) {
      if (this.#leaders.get(other) === to) gain += rate
      if (this.#leaders.get(other) === this.#leaders.get(id)) gain -= rate
    }
    return Math.abs(gain) >= Math.max(significantRate, commits * significantShare) ? gain : 0
  }

  noteMove(partition: number, to: NodeId): void {
    this.#leaders.set(partition, to)
  }

  #add(partition: number, other: number, rate: number): void {
    const rates = this.#rates.get(partition) ?? new Map<number, number>()
    this.#rates.set(partition, rates.set(other, (rates.get(other) ?? 0) + rate))
  }
}
