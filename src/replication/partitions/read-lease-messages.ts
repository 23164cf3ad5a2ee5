/**
 * The messages of read leases. They share the Raft channel, and so its order, under a partition id that no partition has.
 *
 *   request   u32 0 │ u8 1 │ f64 sent │ u32 n │ n × (u32 partition │ u32 reads) │ f64 held
 *   grant     u32 0 │ u8 2 │ f64 sent │ f64 since │ f64 written │ f64 closed │
 *             u32 n │ n × (u32 partition │ u32 generation │ f64 term │ f64 index)
 *   closing   u32 0 │ u8 3 │ f64 written │ f64 previous │ f64 closed │ u32 n │ n × (u32 partition │ f64 index) │
 *             the Raft message that it precedes
 *   extension u32 0 │ u8 4 │ f64 sent │ f64 held │ f64 written │ f64 closed │ u32 n │ n × (u32 partition │ f64 index)
 */
import type { Timestamp } from '../../base/index.ts'
import { type ByteWriter, beginMessage } from '../../encoding/index.ts'

export const readLeasePartition = 0
export const messageRequest = 1
export const messageGrant = 2
export const messageClosing = 3
export const messageExtension = 4

/** How long a leader honours a read lease after granting it. */
export const readLeaseMicros = 400_000
/** How much less the holder relies on, from the time of its request, for clocks that drift apart. */
export const readLeaseMarginMicros = 40_000
export const renewalMs = 100

/** The `previous` of a closing that closes nothing. */
export const unchained: Timestamp = 0

export function beginReadLeaseMessage(kind: number): ByteWriter {
  const out = beginMessage()
  out.u32(readLeasePartition)
  out.u8(kind)
  return out
}
