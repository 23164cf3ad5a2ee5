/**
 * What a partition is, and what a node keeps of its replica beside rows.
 *
 *   partition   id, [start, end) of the global keyspace, generation (one more with every split and merge)
 *   replica     id = node × 2³² + n, n above all earlier ones: says where it lives, and is never used twice in its group
 *
 * Keys of storage id 0 belong to the machinery, not to tables:
 *
 *   u32 0 │ u8 0 │ u32 stream                     state of the replica behind a log stream; this node's own
 *   u32 0 │ u8 1 │ escaped key, 0 0 │ suffix       replicated, addressed by a key, so that it follows splits
 *   u32 0 │ u8 2 │ …                              event stores; this node's own (node/events/event-databases.ts)
 *   u32 0 │ u8 4 │ escaped key, 0 0 │ suffix       commit tokens; replicated and addressed in the same way
 *
 * Not here: who leads and leases (replica), where others' replicas are (router).
 */

import { nodeLocalSpaces } from '../../base/index.ts'
import {
  type Codec,
  decode,
  encode,
  flag,
  i64,
  listOf,
  maybe,
  ownBlock,
  struct,
  trailing,
  u32,
} from '../../encoding/codec.ts'
import { ByteWriter, type WriteSetBuilder } from '../../encoding/index.ts'
import type { Span } from '../../storage/index.ts'
import { compareKeys } from '../../storage/index.ts'
import { type Configuration, decodeConfiguration, encodeConfiguration } from '../raft/index.ts'

export interface PartitionDescriptor {
  readonly id: number
  readonly start: Uint8Array
  /** undefined: to the end of the keyspace. */
  readonly end: Uint8Array | undefined
  readonly generation: number
}

/** A partition's replicated part in a merge. */
export interface MergeState {
  /** As a left side: the partition that it is absorbing, or 0, and that partition's epoch. */
  readonly right: number
  readonly rightEpoch: number
  /** As a right side: it serves nothing and accepts no entry. */
  readonly sealed: boolean
  /** Counts the abandoned merges in which it was the right side. */
  readonly epoch: number
}

export const noMerge: MergeState = { right: 0, rightEpoch: 0, sealed: false, epoch: 0 }

/** A partition's commits go into the log of its carrier. */
export interface Attachment {
  readonly carrier: number
  /** The carrier's term. Only its leader logs commits of this partition there. */
  readonly term: number
  /** Of the attach entry. It names the attachment. */
  readonly index: number
}

/** A carrier's replicated part in a shared log. */
export interface Carried {
  /** Every node applies the log up to this index, even after a crash. 0 at first. */
  readonly checkpoint: number
  /** Never empty. A partition stays until its detach entry is committed. */
  readonly partitions: readonly {
    readonly partition: number
    readonly attachIndex: number
    readonly carryIndex: number
  }[]
}

export interface ReplicaState {
  readonly partition: PartitionDescriptor
  readonly replica: number
  readonly configuration: Configuration
  /** The log begins behind this entry. */
  readonly baseIndex: number
  readonly baseTerm: number
  /** False until the first snapshot has arrived: the span says nothing yet. */
  readonly initialized: boolean
  /** Absent until the partition takes part in a merge. */
  readonly merge?: MergeState
  readonly attachment?: Attachment
  readonly carried?: Carried
}

const replicasPerNode = 0x1_0000_0000

export function nodeOfReplica(replica: number): number {
  return Math.floor(replica / replicasPerNode)
}

/** The index of the entry that a replica comes from. */
export function entryOfReplica(replica: number): number {
  return replica % replicasPerNode
}

/** The id of a replica on a node; `n` is the index of the entry that it comes from, so none is used twice. */
export function replicaOn(node: number, n: number): number {
  return node * replicasPerNode + n
}

/** All keys of tables lie above this. */
export const firstKey: Uint8Array = Uint8Array.of(0, 0, 0, 1)

/** The log index and term at which the replicas of a new partition begin. */
export const birthIndex = 10
export const birthTerm = 5

export function replicaStateKey(stream: number): Uint8Array {
  const out = new ByteWriter(9)
  out.u32(0)
  out.u8(0)
  out.u32(stream)
  return out.copy()
}

/** Records this node's last replica id in a partition, so that the replica is never created again. */
export function putTombstone(set: WriteSetBuilder, partition: number, replica: number): void {
  const key = new ByteWriter(13)
  key.raw(replicaStateKey(0))
  key.u32(partition)
  const value = new ByteWriter(8)
  value.i64(replica)
  set.put(key.copy(), value.copy())
}

export const replicaStates: Span = { start: Uint8Array.of(0, 0, 0, 0, 0), end: Uint8Array.of(0, 0, 0, 0, 1) }

/** Where the machinery keeps what it addresses by `key`. */
export function addressedKey(
  key: Uint8Array,
  suffix: Uint8Array,
  space: number = nodeLocalSpaces.transactions,
): Uint8Array {
  const out = addressedStart(key, space)
  out.raw(suffix)
  return out.copy()
}

function addressedStart(key: Uint8Array, space: number): ByteWriter {
  const out = new ByteWriter(key.length + 40)
  out.u32(0)
  out.u8(space)
  for (const byte of key) {
    out.u8(byte)
    if (byte === 0) out.u8(0xff)
  }
  out.u16(0)
  return out
}

/** The addressed keys of all keys in a partition. */
export function addressedSpan({ start, end }: Span, space: number = nodeLocalSpaces.transactions): Span {
  const last = end === undefined ? Uint8Array.of(0, 0, 0, 0, space + 1) : addressedStart(end, space).copy()
  return { start: addressedStart(start, space).copy(), end: last }
}

export function tokenSpan(partition: Span): Span {
  return addressedSpan(partition, nodeLocalSpaces.tokens)
}

/** All keys that a partition replicates, in ascending order. */
export function replicatedSpans(partition: PartitionDescriptor): Span[] {
  return [addressedSpan(partition), tokenSpan(partition), spanOf(partition)]
}

export function spanOf(partition: PartitionDescriptor): Span {
  return { start: partition.start, end: partition.end }
}

export function covers(partition: Span, key: Uint8Array): boolean {
  return compareKeys(partition.start, key) <= 0 && (partition.end === undefined || compareKeys(key, partition.end) < 0)
}

export function coversSpan(partition: Span, span: Span): boolean {
  if (compareKeys(partition.start, span.start) > 0) return false
  if (partition.end === undefined) return true
  return span.end !== undefined && compareKeys(span.end, partition.end) <= 0
}

export const descriptorCodec = struct<PartitionDescriptor>({
  id: u32,
  generation: u32,
  start: ownBlock,
  end: maybe(ownBlock),
})

export const configurationCodec: Codec<Configuration> = {
  write: (out, configuration) => out.block(encodeConfiguration(configuration)),
  read: (from) => decodeConfiguration(from.block()),
}

const mergeFields = struct<MergeState>({ right: u32, rightEpoch: u32, sealed: flag, epoch: u32 })

/** An optional last field of replica records and snapshot headers. */
export const mergeCodec: Codec<MergeState | undefined> = trailing(mergeFields)

const sharingFields = struct<Pick<ReplicaState, 'attachment' | 'carried'>>({
  attachment: maybe(struct({ carrier: u32, term: i64, index: i64 })),
  carried: maybe(
    struct({ checkpoint: i64, partitions: listOf(struct({ partition: u32, attachIndex: i64, carryIndex: i64 })) }),
  ),
})

const replicaFields = struct<Omit<ReplicaState, 'attachment' | 'carried'>>({
  partition: descriptorCodec,
  replica: i64,
  configuration: configurationCodec,
  baseIndex: i64,
  baseTerm: i64,
  initialized: flag,
  merge: mergeCodec,
})

/** The fields of a shared log follow only while there is one. */
const replicaState: Codec<ReplicaState> = {
  write(out, state) {
    if ((state.attachment ?? state.carried) === undefined) return replicaFields.write(out, state)
    replicaFields.write(out, { ...state, merge: state.merge ?? noMerge })
    sharingFields.write(out, state)
  },
  read: (from) => ({ ...replicaFields.read(from), ...(!from.done && sharingFields.read(from)) }),
}

export const encodeReplicaState = (state: ReplicaState): Uint8Array => encode(replicaState, state)
export const decodeReplicaState = (bytes: Uint8Array): ReplicaState => decode(replicaState, bytes)

/** Returns the distinct nodes of the replicas, ascending. */
export function nodesOf(replicas: readonly number[]): number[] {
  return [...new Set(replicas.map(nodeOfReplica))].sort((a, b) => a - b)
}
