/**
 * Applies joint commits (docs/protocols.md). A node that finds all shares of a transaction committed in its logs installs their
 * rows without another entry. A prepare without rows stays as evidence for recovery, until a settle entry deletes it.
 */
import { knobs, probe, type Timestamp } from '../../../base/index.ts'
import { encode } from '../../../encoding/codec.ts'
import { stampSet, WriteSetBuilder, WriteSetReader, writeSetHeader } from '../../../encoding/index.ts'
import type { PartitionReplica } from '../../../replication/index.ts'
import type { Engine } from '../../../storage/index.ts'
import type { RecentWrites } from '../../feed/recent-writes.ts'
import { type AnyPrepare, generationOf, kindJoint, stageEntry } from '../entry.ts'
import { type PartitionState, type Prepared, prepareKey } from '../partition-state.ts'
import type { PreparedKeys } from './prepared-keys.ts'

export const noRows = new Uint8Array(0)
const emptySet = new Uint8Array(writeSetHeader)

interface LocalShare {
  readonly state: PartitionState
  readonly prepared: Prepared
}

/**
 * Returns undefined unless this node's logs prove that the transaction commits with the share that `replica` is applying.
 * Otherwise returns the other shares that are applied here and not installed.
 */
export function committedSiblings(
  replica: PartitionReplica,
  { transaction, joint }: AnyPrepare,
  states: ReadonlyMap<PartitionReplica, PartitionState>,
): LocalShare[] | undefined {
  const waiting: LocalShare[] = []
  let found = 0
  let isKnown = false
  for (const { partition, index } of joint!.siblings) {
    const sibling = replica.localReplicaOf(partition)
    const state = sibling && states.get(sibling)
    // A snapshot may be replacing an unreadable replica's rows.
    if (state === undefined || !sibling!.isReadable) continue
    const prepared = state.prepared.get(transaction)
    if (prepared?.isInstalled) isKnown = true
    else if (prepared !== undefined) waiting.push({ state, prepared })
    if (prepared !== undefined || willBeStaged(sibling!, state, transaction, index)) found++
  }
  return isKnown || found === joint!.siblings.length ? waiting : undefined
}

/** Whether the share at `index` is committed and unapplied, and no entry before it can keep it from being staged. */
function willBeStaged(replica: PartitionReplica, state: PartitionState, transaction: number, index: number): boolean {
  const { applied, window, partition } = replica
  if (index <= applied || !replica.hasCommitted(index) || index - applied > knobs.unappliedEntries) return false
  if (!replica.isSteady || state.outcome(transaction) !== undefined) return false
  for (let before = applied + 1; before < index; before++)
    if (window.entry(before)!.transactionId === transaction) return false
  const { transactionId, payload } = window.entry(index)!
  return transactionId === transaction && payload[0] === kindJoint && generationOf(payload) === partition.generation
}

/** Gathers the write sets of one log entry, and applies them in one step. */
export class Installer {
  readonly #engine: Engine
  readonly #recent: RecentWrites
  readonly #blocked: PreparedKeys
  readonly #sets: Uint8Array[] = []
  readonly #builder = new WriteSetBuilder()

  constructor(engine: Engine, recent: RecentWrites, blocked: PreparedKeys) {
    this.#engine = engine
    this.#recent = recent
    this.#blocked = blocked
  }

  add(set: Uint8Array): void {
    this.#sets.push(set)
  }

  addRows(set: Uint8Array, timestamp: Timestamp): void {
    this.#sets.push(set)
    this.#recent.record(set, timestamp)
  }

  /** Makes the rows of a stored prepare visible. */
  install({ state, prepared }: LocalShare): void {
    probe('storedShareInstalled')
    this.addRows(prepared.writes, prepared.timestamp)
    this.#blocked.delete(prepared)
    prepared.markInstalled()
    state.unannounced.add(prepared)
  }

  /** Stores a staged prepare below its later versions: an equal timestamp would change a Raft snapshot in flight. */
  store(prepared: Prepared): void {
    const { transaction, gateway, anchor, staging, isInstalled, timestamp } = prepared
    const writes = isInstalled ? noRows : prepared.writes
    const set = this.#builder
    set.reset()
    set.put(prepareKey(prepared), encode(stageEntry, { transaction, gateway, anchor, staging: staging!, writes }))
    this.#sets.push(Buffer.from(set.finish(timestamp - (isInstalled ? 1 : 2))))
    prepared.isStoredWithoutRows = isInstalled
  }

  /** Installs the transactions that the log declares committed, where this node has not found that out itself. */
  announce(state: PartitionState, transactions: readonly number[]): void {
    for (const transaction of transactions) {
      const prepared = state.prepared.get(transaction)
      if (prepared === undefined) continue
      if (!prepared.isInstalled) this.install({ state, prepared })
      if (!prepared.isStoredWithoutRows) this.store(prepared)
      prepared.isAnnounced = true
      state.unannounced.delete(prepared)
    }
  }

  apply({ stream }: PartitionReplica, index: number): void {
    const sets = this.#sets
    if (sets.length <= 1) this.#engine.apply(sets[0] ?? emptySet, stream, index)
    else {
      const task = this.#engine.beginApply(sets, stream, index)
      while (!task.step(Number.MAX_SAFE_INTEGER));
    }
    sets.length = 0
  }
}

/** Returns the entries of all write sets in one. */
export function joinSets(sets: readonly Uint8Array[], timestamp: Timestamp): Uint8Array {
  const out = Buffer.allocUnsafeSlow(sets.reduce((bytes, set) => bytes + set.length - writeSetHeader, writeSetHeader))
  let [at, count] = [writeSetHeader, 0]
  for (const set of sets) {
    out.set(set.subarray(writeSetHeader), at)
    at += set.length - writeSetHeader
    count += new WriteSetReader(set).count
  }
  stampSet(new DataView(out.buffer), 0, timestamp)
  out.writeUInt32BE(count, 8)
  return out
}
