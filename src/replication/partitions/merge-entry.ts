/**
 * The log entries of a partition merge (docs/protocols.md).
 *
 *   u8 3 │ u32 generation │ u8 step │ fields
 *
 *   begin    left    u32 right partition │ u32 its epoch
 *   seal     right   u32 epoch
 *   commit   left    merged descriptor │ i64 index of the seal │ i64 timestamp │ block outcomes of the right side
 *   unseal   right   u32 epoch
 *   end      left
 */

import type { Timestamp } from '../../base/index.ts'
import { block, i64, struct } from '../../encoding/codec.ts'
import { ByteReader, ByteWriter } from '../../encoding/index.ts'
import { descriptorCodec, type PartitionDescriptor } from './descriptor.ts'
import { kindMerge } from './machine.ts'

export interface MergeCommit {
  readonly step: 'commit'
  readonly merged: PartitionDescriptor
  readonly sealIndex: number
  /** Above every read and write that either side has served. */
  readonly timestamp: Timestamp
  readonly outcomes: Uint8Array
}

export type MergeEntry =
  | { readonly step: 'begin'; readonly right: number; readonly epoch: number }
  | { readonly step: 'seal' | 'unseal'; readonly epoch: number }
  | MergeCommit
  | { readonly step: 'end' }

const steps = ['begin', 'seal', 'commit', 'unseal', 'end'] as const
const commitFields = struct({ merged: descriptorCodec, sealIndex: i64, timestamp: i64, outcomes: block })

export function encodeMerge(generation: number, entry: MergeEntry): Uint8Array {
  const out = new ByteWriter(64)
  out.u8(kindMerge)
  out.u32(generation)
  out.u8(steps.indexOf(entry.step))
  if (entry.step === 'begin') out.u32(entry.right)
  if ('epoch' in entry) out.u32(entry.epoch)
  if (entry.step === 'commit') commitFields.write(out, entry)
  return out.copy()
}

export function decodeMerge(payload: Uint8Array): MergeEntry {
  const read = new ByteReader(payload, 5)
  const step = steps[read.u8()]
  if (step === 'begin') return { step, right: read.u32(), epoch: read.u32() }
  if (step === 'commit') return { step, ...commitFields.read(read) }
  return step === 'end' ? { step } : { step, epoch: read.u32() }
}

/** Returns the entry if the payload is the commit of a merge. */
export function mergeCommitOf(payload: Uint8Array): MergeCommit | undefined {
  const entry = payload[0] === kindMerge ? decodeMerge(payload) : undefined
  return entry?.step === 'commit' ? entry : undefined
}
