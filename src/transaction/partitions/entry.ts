/**
 * What transactions replicate: the payloads of a partition's log entries.
 *
 *   write     u8 16 │ u32 generation │ write set, or what names chunks (chunks.ts)  a transaction of one partition
 *   prepare   u8 17 │ u32 generation │ i64 transaction │ u32 gateway │ block anchor │ write set at the prepare timestamp
 *   resolve   u8 18 │ u32 generation │ i64 transaction │ i64 commit timestamp, 0: aborted
 *   record    u8 19 │ u32 generation │ i64 transaction │ i64 commit timestamp │ block anchor │ u16 n │ n × block key
 *   fence     u8 20 │ u32 generation │ i64 transaction │ block anchor                aborts it unless it is known here
 *   forget    u8 21 │ u32 generation │ i64 transaction │ block anchor                every participant has resolved
 *   stage     u8 23 │ as prepare, with block key │ i64 valid to │ u16 n │ n × block key before the write set
 *   install   u8 24 │ u32 generation │ i64 transaction                               its staged rows have committed
 *   joint     u8 25 │ u32 generation │ announced │ siblings │ the fields of stage    a share of a joint commit
 *   settle    u8 26 │ u32 generation │ announced │ settled                           ends joint commits (settlement.ts)
 *
 * The anchor is the first key that the transaction wrote; its partition holds the commit record. The keys of a record
 * say where the other prepares are: addressed by key, they follow splits. Entries of an older generation are refused
 * by apply, deterministically.
 *
 * Not here: applying (machine.ts).
 */

import { assert, type Timestamp } from '../../base/index.ts'
import { block, type Codec, decode, i64, listOf, ownBlock, rest, struct, u16, u32 } from '../../encoding/codec.ts'
import { ByteWriter, stampSet, WriteSetReader } from '../../encoding/index.ts'
import type { PartitionReplica } from '../../replication/index.ts'
import { keyText } from '../buffer/key-text.ts'
import { addressOf } from './recovery/token-keys.ts'
import type { PrepareRequest } from './requests.ts'

export const kindWrite = 16
export const kindPrepare = 17
export const kindResolve = 18
export const kindRecord = 19
export const kindFence = 20
export const kindForget = 21
export const kindChunk = 22
export const kindStage = 23
export const kindInstall = 24
export const kindJoint = 25
export const kindSettle = 26

/** The length of an entry's kind and generation. A write entry's write set follows them. */
export const writeHeader = 5

/** @param bytes a write set, or what names chunks in its place */
export function encodeWrite(bytes: Uint8Array): Uint8Array {
  const out = new Uint8Array(writeHeader + bytes.length)
  out[0] = kindWrite
  out.set(bytes, writeHeader)
  return out
}

/** Fills in what only the leaseholder knows. */
export function stampWrite(payload: Uint8Array, generation: number, timestamp: Timestamp): void {
  const view = new DataView(payload.buffer, payload.byteOffset, payload.length)
  view.setUint32(1, generation)
  stampSet(view, writeHeader, timestamp)
}

export interface PrepareEntry {
  readonly transaction: number
  /** The node that coordinates. */
  readonly gateway: number
  readonly anchor: Uint8Array
  /** A write set; its timestamp is the prepare's. */
  readonly writes: Uint8Array
}

/** A prepare of a parallel commit. Its write set may be empty. A stored one has none once it is installed. */
export interface StageEntry extends PrepareEntry {
  readonly staging: {
    /** Addresses the share. */
    readonly key: Uint8Array
    /** The highest commit timestamp for which the leaseholder's checks hold. */
    readonly validTo: Timestamp
    /** The keys of all other staged shares. Only the anchor lists them. */
    readonly participants: readonly Uint8Array[]
  }
}

export interface JointHeader {
  /** Earlier joint commits in this partition that have committed. Their rows precede this entry's. */
  readonly announced: readonly number[]
  /** Where the leader has logged the transaction's other shares. */
  readonly siblings: readonly { readonly partition: number; readonly index: number }[]
}

export interface SettleEntry extends Pick<JointHeader, 'announced'> {
  /** Joint commits that all their partitions have announced. Their prepares are deleted. */
  readonly settled: readonly { readonly transaction: number; readonly timestamp: Timestamp }[]
}

export type AnyPrepare = PrepareEntry & Partial<StageEntry> & { readonly joint?: JointHeader }

export interface RecordEntry {
  readonly transaction: number
  readonly timestamp: Timestamp
  readonly anchor: Uint8Array
  /** A key of every other participant's writes. */
  readonly participants: readonly Uint8Array[]
}

// The fields after an entry's header. Stored prepares and records, and the record and forget requests, have the same layouts.
export const prepareEntry = struct<PrepareEntry>({ transaction: i64, gateway: u32, anchor: block, writes: rest })
const stageFields = {
  transaction: i64,
  gateway: u32,
  anchor: block,
  staging: struct({ key: ownBlock, validTo: i64, participants: listOf(ownBlock, u16) }),
  writes: rest,
}
export const stageEntry = struct<StageEntry>(stageFields)
const jointEntry = struct<StageEntry & { readonly joint: JointHeader }>({
  joint: struct({ announced: listOf(i64), siblings: listOf(struct({ partition: u32, index: i64 })) }),
  ...stageFields,
})
export const resolveEntry = struct({ transaction: i64, timestamp: i64 })
export const settleEntry = struct<SettleEntry>({ announced: listOf(i64), settled: listOf(resolveEntry) })
export const anchorEntry = struct({ transaction: i64, anchor: block })
export const recordEntry = struct<RecordEntry>({
  transaction: i64,
  timestamp: i64,
  anchor: ownBlock,
  participants: listOf(ownBlock, u16),
})

/** @param size the length of the entry's write set, if it has one */
export function encodeEntry<T>(kind: number, generation: number, codec: Codec<T>, fields: T, size = 0): Uint8Array {
  const out = new ByteWriter(size + 128)
  out.u8(kind)
  out.u32(generation)
  codec.write(out, fields)
  // A chunk is too large to copy.
  return kind === kindChunk ? out.take() : out.copy()
}

/** Stamps the request's write set, and returns its entry. */
export function encodePrepare({ partition }: PartitionReplica, request: PrepareRequest, at: Timestamp): Uint8Array {
  const { transaction, owner, anchor, writes } = request
  stampSet(new DataView(writes.buffer, writes.byteOffset, writes.length), 0, at)
  const fields = { transaction, gateway: owner.node, anchor, writes }
  return encodeEntry(kindPrepare, partition.generation, prepareEntry, fields, writes.length)
}

/** Stamps the entry's write set, and returns the entry. */
export function encodeStage(
  { partition: { generation } }: PartitionReplica,
  fields: StageEntry,
  at: Timestamp,
  joint: JointHeader | undefined,
): Uint8Array {
  const { transaction, gateway, anchor, staging, writes } = fields
  stampSet(new DataView(writes.buffer, writes.byteOffset, writes.length), 0, at)
  if (joint === undefined) return encodeEntry(kindStage, generation, stageEntry, fields, writes.length)
  const all = { joint, transaction, gateway, anchor, staging, writes }
  return encodeEntry(kindJoint, generation, jointEntry, all, writes.length)
}

export function isPrepare(payload: Uint8Array): boolean {
  return payload[0] === kindPrepare || payload[0] === kindStage || payload[0] === kindJoint
}

export function decodePrepare(payload: Uint8Array): AnyPrepare {
  if (payload[0] === kindJoint) return decodeEntry(jointEntry, payload)
  return payload[0] === kindStage ? decodeEntry(stageEntry, payload) : decodeEntry(prepareEntry, payload)
}

export function generationOf(payload: Uint8Array): number {
  return ((payload[1] << 24) | (payload[2] << 16) | (payload[3] << 8) | payload[4]) >>> 0
}

export function decodeEntry<T>(codec: Codec<T>, payload: Uint8Array): T {
  return decode(codec, payload, writeHeader)
}

/** The keys of the write set that starts at an offset. */
export function keysOf(bytes: Uint8Array, at: number): { keys: string[]; first: Uint8Array } {
  const set = bytes.subarray(at)
  const read = new WriteSetReader(set)
  const keys: string[] = []
  let first: Uint8Array | undefined
  while (read.next()) {
    first ??= addressOf(set.subarray(read.keyStart, read.keyEnd))
    keys.push(keyText(set, read.keyStart, read.keyEnd))
  }
  assert(first !== undefined, 'a transaction that commits has written')
  return { keys, first }
}
