/**
 * Applies the entries of shared logs (docs/protocols.md) on every replica.
 *
 * Invariant: while a local replica is attached, it has the rows of exactly those shared writes that the local carrier has
 * applied. So the carrier takes no snapshot and is not removed meanwhile.
 */
import { microtask, probe } from '../../../base/index.ts'
import { WriteSetBuilder } from '../../../encoding/index.ts'
import { type Carried, encodeReplicaState, replicaStateKey } from '../descriptor.ts'
import type { LocalNode } from '../host.ts'
import { kindSharedWrite, type SharedRows } from '../machine.ts'
import type { PartitionReplica } from '../partition-replica.ts'
import {
  decodeSharedWrite,
  decodeSharingStep,
  type Handback,
  handbackOf,
  type SharedPart,
  type SharingStep,
} from './shared-log-entries.ts'

export class SharedLogApplier {
  readonly #host: LocalNode

  constructor(host: LocalNode) {
    this.#host = host
  }

  /** Whether a local replica depends on this one's log. */
  isCarrying({ partition }: PartitionReplica): boolean {
    return [...this.#host.replicas.values()].some(({ state }) => state.attachment?.carrier === partition.id)
  }

  /**
   * Returns a promise if the entry follows one of another log that a restart has yet to replay, or if a snapshot is
   * replacing one of its partitions. The caller asks again when it resolves.
   */
  awaitOtherLog(replica: PartitionReplica, payload: Uint8Array): Promise<void> | undefined {
    if (payload[0] !== kindSharedWrite) {
      const checkpoint = handbackOf(payload)?.checkpoint ?? 0
      return checkpoint === 0 ? undefined : this.#awaitIndex(replica.state.attachment!.carrier, checkpoint)
    }
    if (!replica.state.carried!.partitions.some(this.#isBehind)) return undefined
    const behind = decodeSharedWrite(payload).find(this.#isBehind)
    return behind && this.#awaitIndex(behind.partition, behind.attachIndex)
  }

  readonly #isBehind = ({ partition, attachIndex }: Omit<SharedPart, 'set'>): boolean =>
    this.#lagging(partition, attachIndex) !== undefined

  /** A replica that is absent or empty was removed after it had applied the index. */
  #lagging(partition: number, index: number): PartitionReplica | undefined {
    const other = this.#host.replicas.get(partition)
    return other?.state.initialized && (other.installing || other.applied < index) ? other : undefined
  }

  #awaitIndex(partition: number, index: number): Promise<void> | undefined {
    const other = this.#lagging(partition, index)
    if (other === undefined) return undefined
    probe('sharedLogAwaited')
    if (other.installing) return other.settled()
    // Its entries may in turn wait for the caller, which is still applying.
    microtask(() => void (this.#host.io.dead || other.replay()))
    return other.appliedTo(index)
  }

  applyWrite(carrier: PartitionReplica, payload: Uint8Array, transaction: number, index: number): void {
    const parts = decodeSharedWrite(payload)
    const rows: SharedRows[] = []
    for (const part of parts) {
      const replica = part.attachIndex === 0 ? carrier : this.#host.replicas.get(part.partition)
      // A replica that has detached got these rows from its own log.
      if (replica === undefined || (replica !== carrier && !isAttachedAs(replica, part))) continue
      if (replica !== carrier) replica.writtenBytes += part.set.length
      rows.push({ replica, set: part.set, transaction: part === parts[0] ? transaction : 0 })
    }
    this.#host.machine.applyShared(carrier, rows, undefined, index)
  }

  applyStep(replica: PartitionReplica, payload: Uint8Array, index: number): void {
    const { clock, machine } = this.#host
    const entry = decodeSharingStep(payload)
    const rows = entry.step === 'detach' ? this.#missingRows(replica, entry) : []
    const { state } = replica
    if (entry.step === 'attach')
      replica.state = { ...state, attachment: { carrier: entry.carrier, term: entry.term, index } }
    else if (entry.step === 'detach') {
      clock.observe(entry.timestamp)
      replica.state = { ...state, attachment: undefined }
    } else replica.state = { ...state, carried: nextCarried(state.carried, entry, index) }
    const set = new WriteSetBuilder()
    set.put(replicaStateKey(replica.stream), encodeReplicaState(replica.state))
    machine.applyShared(replica, rows, set.finish(clock.next()), index)
  }

  /** Returns the rows of the commits that the local carrier has not applied. An absent one has applied all before it merged. */
  #missingRows(replica: PartitionReplica, { commits }: Handback): SharedRows[] {
    const installed = replica.carrier?.applied ?? Number.POSITIVE_INFINITY
    return commits
      .filter(({ index }) => index > installed)
      .map(({ transaction, payload }) => {
        probe('sharedRowsHandedBack')
        const parts = decodeSharedWrite(payload)
        const part = parts.find(({ partition }) => partition === replica.partition.id)!
        return { replica, set: part.set, transaction: part === parts[0] ? transaction : 0 }
      })
  }
}

function isAttachedAs({ state }: PartitionReplica, { attachIndex }: SharedPart): boolean {
  return state.attachment?.index === attachIndex
}

function nextCarried(
  carried: Carried | undefined,
  entry: Exclude<SharingStep, { step: 'attach' | 'detach' }>,
  index: number,
): Carried | undefined {
  const { checkpoint = 0, partitions = [] } = carried ?? {}
  if (entry.step === 'checkpoint') return carried && { partitions, checkpoint: Math.max(checkpoint, entry.index) }
  const { partition, attachIndex } = entry
  if (entry.step === 'carry') {
    const others = partitions.filter((one) => one.partition !== partition)
    return { checkpoint, partitions: [...others, { partition, attachIndex, carryIndex: index }] }
  }
  const rest = partitions.filter((one) => one.partition !== partition || one.attachIndex !== attachIndex)
  return rest.length === 0 ? undefined : { checkpoint, partitions: rest }
}
