/**
 * Requests to leaseholders and their answers as bytes.
 *
 *   request   u8 operation │ fields as below, in the order of their declaration    answer   u8 status │ fields
 *   status    0 done · 1 misrouted, followed by the route that the node knows, if any
 *   span      block start │ u8 has end │ block end        timestamps i64        keys and values are blocks
 *
 * Not here: framing, errors of other kinds (the transport carries DbErrors).
 */

import {
  block,
  type Codec,
  flag,
  i64,
  listOf,
  maybe,
  optionalBlock,
  struct,
  trailing,
  u8,
  u32,
  varint,
} from '../../encoding/codec.ts'
import type { Span } from '../../storage/index.ts'
import type {
  BatchAnswer,
  BatchRequest,
  Checks,
  CommitRequest,
  HandoverRequest,
  KeyCheck,
  LeaseId,
  LockAnswer,
  LockItem,
  LockRequest,
  OutcomeRequest,
  OwnerId,
  PrepareRequest,
  ProbeRequest,
  ReadAnswer,
  ReadRequest,
  ReleaseRequest,
  ResolveRequest,
  RetakeRequest,
  RetakeResponse,
  ScanAnswer,
  ScanItem,
  SpanCheck,
  StageRequest,
  StageShare,
  UnlockRequest,
  ValidateRequest,
  Validity,
} from './requests.ts'

const policies = ['wait', 'nowait', 'skip'] as const

export const span = struct<Span>({ start: block, end: maybe(block) })
export const spanChecks = listOf(struct<SpanCheck>({ start: block, end: maybe(block), at: i64 }))
export const ownerId = struct<OwnerId>({ node: u32, session: i64 })

const policy: Codec<LockRequest['policy']> = {
  write: (out, value) => out.u8(policies.indexOf(value)),
  read: (from) => policies[from.u8()],
}

// ---- once per row, and therefore written by hand

const keyCheck: Codec<KeyCheck> = {
  write(out, { key, at, mode, optimistic }) {
    out.block(key)
    out.i64(at)
    out.u8(mode === undefined ? 255 : mode)
    out.u8(optimistic ? 1 : 0)
  },
  read(from) {
    const key = from.block()
    const at = from.i64()
    const mode = from.u8()
    return { key, at, mode: mode === 255 ? undefined : mode, optimistic: from.u8() === 1 }
  },
}

export const readAnswer: Codec<ReadAnswer> = {
  write(out, a) {
    out.i64(a.at)
    out.u32(a.node)
    out.i64(a.uncertain)
    out.i64(a.timestamp)
    optionalBlock.write(out, a.value)
  },
  read(from) {
    const at = from.i64()
    const node = from.u32()
    const uncertain = from.i64()
    const timestamp = from.i64()
    return { at, node, uncertain, timestamp, value: optionalBlock.read(from) }
  },
}

export const leaseId = struct<LeaseId>({ partition: varint, generation: varint, term: varint })

export const lockAnswer: Codec<LockAnswer> = {
  write(out, a) {
    out.u8(a.lease !== undefined ? (a.hasWaited ? 3 : 2) : a.granted ? 1 : 0)
    if (a.lease !== undefined) leaseId.write(out, a.lease)
    out.u32(a.node)
    out.i64(a.at)
    out.i64(a.since)
    out.i64(a.timestamp)
    optionalBlock.write(out, a.value)
  },
  read(from) {
    const status = from.u8()
    const lease = status >= 2 ? leaseId.read(from) : undefined
    const node = from.u32()
    const at = from.i64()
    const since = from.i64()
    const timestamp = from.i64()
    const value = optionalBlock.read(from)
    return { granted: status > 0, node, lease, hasWaited: status === 3, at, since, timestamp, value }
  },
}

const lockItems = listOf<LockItem>({
  write(out, { key, mode }) {
    out.block(key)
    out.u8(mode)
  },
  read: (from) => ({ key: from.block(), mode: from.u8() }),
})
const readItems = listOf<{ readonly key: Uint8Array }>({
  write: (out, { key }) => out.block(key),
  read: (from) => ({ key: from.block() }),
})

// ---- once per request or scan

const checks = struct<Checks>({ keys: listOf(keyCheck), spans: spanChecks, tails: spanChecks })
const scanItem = struct<ScanItem>({ span, latest: flag, reverse: flag, limit: varint, program: optionalBlock })
const scanAnswer = struct<ScanAnswer>({ at: i64, uncertain: i64, entries: block, resume: maybe(span) })

export const readRequest = struct<ReadRequest>({ key: block, at: i64, uncertainTo: i64, chosenBy: u32 })
export const lockRequest = struct<LockRequest>({
  owner: ownerId,
  transaction: i64,
  key: block,
  mode: u8,
  policy,
  ifExists: trailing(flag),
})
export const releaseRequest = struct<ReleaseRequest>({
  owner: ownerId,
  keys: maybe(listOf(block)),
  keptMode: trailing(u32),
})
export const unlockRequest = struct<UnlockRequest>({ owner: ownerId, keys: listOf(keyCheck) })
export const retakeRequest = struct<RetakeRequest>({ owner: ownerId, lease: leaseId, keys: listOf(keyCheck) })
export const retakeResponse = struct<RetakeResponse>({ lease: leaseId, held: listOf(flag) })
const started = trailing(i64)
export const commitRequest = struct<CommitRequest>({
  owner: ownerId,
  transaction: i64,
  checks,
  payload: block,
  started,
})
export const resolveRequest = struct<ResolveRequest>({ transaction: i64, timestamp: i64, key: block })
export const outcomeRequest = struct<OutcomeRequest>({ transaction: i64, fence: flag, key: block, started })

export const batchRequest = struct<BatchRequest>({
  owner: ownerId,
  at: i64,
  uncertainTo: i64,
  chosenBy: u32,
  maxBytes: u32,
  quota: maybe(i64),
  locks: lockItems,
  reads: readItems,
  scans: listOf(scanItem),
})

export const batchAnswer = struct<BatchAnswer>({
  at: i64,
  node: u32,
  locks: listOf(maybe(lockAnswer)),
  reads: listOf(maybe(readAnswer)),
  scans: listOf(maybe(scanAnswer)),
})

export const prepareRequest = struct<PrepareRequest>({
  owner: ownerId,
  transaction: i64,
  anchor: block,
  checks,
  writes: block,
  started,
})

export const validateRequest = struct<ValidateRequest>({
  owner: ownerId,
  transaction: i64,
  upTo: i64,
  wait: flag,
  checks,
})

export const stageRequest = struct<StageRequest>({
  owner: ownerId,
  transaction: i64,
  anchor: block,
  participants: listOf(block),
  windowMicros: u32,
  shares: listOf(struct<StageShare>({ key: block, writes: optionalBlock, checks })),
  started,
})
export const probeRequest = struct<ProbeRequest>({ transaction: i64, key: block, above: i64 })
export const validity = struct<Validity>({ timestamp: i64, validTo: i64 })
export const handoverRequest = struct<HandoverRequest>({ partition: u32, term: i64, key: block, locks: block })
