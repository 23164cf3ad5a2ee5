/**
 * The log entries of shared logs (docs/protocols.md): a carrier's log takes the commits of the partitions that are attached to it.
 *
 *   shared write   u8 5 │ u32 generation │ n × (u32 partition │ i64 index of its attach entry │ block write set)
 *   step           u8 6 │ u32 generation │ u8 step │ fields
 *
 *   attach       attached partition   u32 carrier │ i64 the carrier's term
 *   carry        carrier              u32 partition │ i64 index of its attach entry
 *   checkpoint   carrier              i64 index
 *   detach       attached partition   i64 checkpoint │ i64 timestamp │ n × (i64 index │ i64 transaction │ block shared write)
 *   release      carrier              as carry
 */
import type { Timestamp } from '../../../base/index.ts'
import { block, type Codec, decode, i64, listOf, struct, u32 } from '../../../encoding/codec.ts'
import { ByteWriter } from '../../../encoding/index.ts'
import { kindSharedWrite, kindSharing } from '../machine.ts'

/** One partition's rows in a shared write. The first part is the anchor's, which keeps the transaction's outcome. */
export interface SharedPart {
  readonly partition: number
  /** 0 for the carrier's own rows. */
  readonly attachIndex: number
  readonly set: Uint8Array
}

/** A shared write, with its place in the carrier's log. */
export interface CarriedCommit {
  readonly index: number
  readonly transaction: number
  readonly payload: Uint8Array
}

/** What a partition needs from its carrier to detach. */
export interface Handback {
  /** Every node applies the carrier's log up to this index, even after a crash. */
  readonly checkpoint: number
  /** Above every commit that the carrier has taken for the partition. */
  readonly timestamp: Timestamp
  /** The partition's commits after the checkpoint. */
  readonly commits: readonly CarriedCommit[]
}

export type SharingStep =
  | { readonly step: 'attach'; readonly carrier: number; readonly term: number }
  | { readonly step: 'carry' | 'release'; readonly partition: number; readonly attachIndex: number }
  | { readonly step: 'checkpoint'; readonly index: number }
  | ({ readonly step: 'detach' } & Handback)

const header = 5
const sharedParts = listOf(struct<SharedPart>({ partition: u32, attachIndex: i64, set: block }))
export const handback = struct<Handback>({
  checkpoint: i64,
  timestamp: i64,
  commits: listOf(struct<CarriedCommit>({ index: i64, transaction: i64, payload: block })),
})
const member = struct({ partition: u32, attachIndex: i64 })
/** A step's number is its position. */
const stepFields: Record<SharingStep['step'], Codec<object>> = {
  attach: struct({ carrier: u32, term: i64 }),
  carry: member,
  checkpoint: struct({ index: i64 }),
  detach: handback,
  release: member,
}
const steps = Object.keys(stepFields) as SharingStep['step'][]

export function encodeSharedWrite(generation: number, parts: readonly SharedPart[]): Uint8Array {
  const out = new ByteWriter(parts.reduce((bytes, { set }) => bytes + set.length + 16, 8))
  out.u8(kindSharedWrite)
  out.u32(generation)
  sharedParts.write(out, parts)
  return out.copy()
}

/** The write sets are views of the payload. */
export function decodeSharedWrite(payload: Uint8Array): readonly SharedPart[] {
  return decode(sharedParts, payload, header)
}

export function encodeSharingStep(generation: number, entry: SharingStep): Uint8Array {
  const out = new ByteWriter(64)
  out.u8(kindSharing)
  out.u32(generation)
  out.u8(steps.indexOf(entry.step))
  stepFields[entry.step].write(out, entry)
  return out.copy()
}

export function decodeSharingStep(payload: Uint8Array): SharingStep {
  const step = steps[payload[header]]
  return { step, ...decode(stepFields[step], payload, header + 1) } as SharingStep
}

/** Returns the entry's fields if the payload detaches a partition. */
export function handbackOf(payload: Uint8Array): Handback | undefined {
  const entry = payload[0] === kindSharing ? decodeSharingStep(payload) : undefined
  return entry?.step === 'detach' ? entry : undefined
}
