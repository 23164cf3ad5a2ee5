/**
 * Early installation (docs/protocols.md): a node that has applied all staged shares of a transaction knows that it has
 * committed, and installs its rows without another log entry. The prepares stay as evidence for recovery.
 */
import type { Timestamp } from '../../base/index.ts'
import { encode } from '../../encoding/codec.ts'
import { stampSet, WriteSetBuilder, WriteSetReader, writeSetHeader } from '../../encoding/index.ts'
import type { PartitionReplica } from '../../replication/index.ts'
import { compareKeys } from '../../storage/index.ts'
import { stageEntry } from './entry.ts'
import { type Prepared, prepareKey } from './partition-state.ts'

export interface LocalShare {
  readonly replica: PartitionReplica
  readonly prepared: Prepared
}

const noRows = new Uint8Array(0)

/** The staged shares on this node that allow only one commit timestamp, as those of a sole leaseholder do. */
export class StagedShares {
  readonly #byTransaction = new Map<number, LocalShare[]>()

  /** Returns the shares to install if this one is the last of its transaction, and otherwise none. */
  add(share: LocalShare): LocalShare[] {
    const { transaction, timestamp, staging, anchor } = share.prepared
    if (staging?.validTo !== timestamp) return []
    const shares = [...(this.#byTransaction.get(transaction) ?? []), share]
    this.#byTransaction.set(transaction, shares)
    const shareAt = (key: Uint8Array): Prepared | undefined =>
      shares.find(({ prepared }) => prepared.timestamp === timestamp && compareKeys(prepared.firstKey, key) === 0)
        ?.prepared
    if (!shareAt(anchor)?.staging?.participants.every(shareAt)) return []
    // A snapshot may be replacing an unreadable replica's rows.
    return shares.filter(({ replica, prepared }) => replica.isReadable && !prepared.isInstalled)
  }

  delete(prepared: Prepared): void {
    const rest = this.#byTransaction.get(prepared.transaction)?.filter((one) => one.prepared !== prepared)
    if (rest?.length) this.#byTransaction.set(prepared.transaction, rest)
    else this.#byTransaction.delete(prepared.transaction)
  }
}

/** Returns the write set that removes the rows from a stored prepare. It lies between the prepare and its deletion. */
export function withoutRows(prepared: Prepared): Uint8Array {
  const { transaction, gateway, anchor, staging } = prepared
  const set = new WriteSetBuilder()
  set.put(prepareKey(prepared), encode(stageEntry, { transaction, gateway, anchor, staging: staging!, writes: noRows }))
  return set.finish(prepared.timestamp - 1)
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
