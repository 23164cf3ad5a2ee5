/**
 * What gateways ask of leaseholders, and the answers. Plain data: a gateway that holds the lease itself passes the
 * objects, others send them (codec.ts).
 *
 * Not here: bytes, routing (routing.ts), doing (leaseholder.ts).
 */
import { DbError, type Timestamp } from '../../base/index.ts'
import type { Slab, Span } from '../../storage/index.ts'
import type { KeyCheck, Version } from '../read-set.ts'

/** A session of a gateway, as lock owners are known to other nodes. */
export interface OwnerId {
  readonly node: number
  readonly session: number
}

/** Choose the timestamp at the leaseholder. */
export const chooseTimestamp: Timestamp = 0
/** Read the newest committed version, at a timestamp above all that the leaseholder has seen. */
export const latestTimestamp: Timestamp = -1

export interface ReadRequest {
  readonly key: Uint8Array
  readonly at: Timestamp
  /** Versions in (at, uncertainTo] may have committed before the reader began. See uncertainty.ts. */
  readonly uncertainTo: Timestamp
  /** The node that chose the timestamp. */
  readonly chosenBy: number
}

export interface ReadAnswer extends Version {
  readonly at: Timestamp
  /** The node that answered. */
  readonly node: number
  /** A version in the uncertain interval: the reader must move up to it. 0: none. */
  readonly uncertain: Timestamp
}

export interface ScanRequest extends ScanItem, Omit<ReadRequest, 'key'> {
  readonly maxBytes: number
}

export interface ScanItem {
  readonly span: Span
  /** Reads at `latestTimestamp` instead of the batch's timestamp. */
  readonly latest: boolean
  readonly reverse: boolean
  readonly limit: number
  /** What is to be done with rows, in a form that whoever asks and whoever answers agree on above this layer; a hint: see RowProgram. */
  readonly program: Uint8Array | undefined
}

/** Made of a request's program where rows are. The asker tests for itself again what it gets. */
export interface RowProgram {
  /**
   * Returns false for a row that the asker has no use for. Any row may be let through.
   * @param at the start of a tuple, or a row of the slab's column block
   */
  test(slab: Slab, at: number): boolean
  /** Absent: rows are answered as they are. */
  readonly gatherer: (() => RowGatherer) | undefined
}

/** Makes few entries of many rows. They are answered with the timestamp `gathered` and the key that was looked at last. */
export interface RowGatherer {
  /** Takes the row in that was tested last; false: it cannot, and the row itself is answered. */
  add(): boolean
  /** Entries that there would be. */
  readonly size: number
  finish(): Uint8Array[]
}

/** The timestamp of an entry that stands for rows, in place of a version's. */
export const gathered = 0

export interface ScanAnswer {
  readonly at: Timestamp
  readonly uncertain: Timestamp
  /** For each entry: i64 timestamp │ varint key length │ varint value length │ key │ value. */
  readonly entries: Uint8Array
  /** Where to go on; undefined: the request's span is read to its end. */
  readonly resume: Span | undefined
}

export interface LockRequest {
  readonly owner: OwnerId
  readonly transaction: number
  readonly key: Uint8Array
  readonly mode: number
  readonly policy: 'wait' | 'nowait' | 'skip'
  /** Refuses the lock if the row has no committed version, instead of waiting for its insert. */
  readonly ifExists?: boolean | undefined
}

export type LockItem = Pick<LockRequest, 'key' | 'mode'>

/** Locks, point reads and scans for any partitions that one node serves. */
export interface BatchRequest extends Omit<ReadRequest, 'key'> {
  readonly owner: OwnerId
  readonly maxBytes: number
  /** The most locks to grant. With a quota, commits in flight count as conflicts instead of being waited for. */
  readonly quota: number | undefined
  readonly locks: readonly LockItem[]
  readonly reads: readonly { readonly key: Uint8Array }[]
  readonly scans: readonly ScanItem[]
}

/** Responses by position in the request. A list may end early, and undefined marks an unanswered item. */
export interface BatchAnswer {
  readonly at: Timestamp
  readonly node: number
  readonly locks: readonly (LockAnswer | undefined)[]
  readonly reads: readonly (ReadAnswer | undefined)[]
  readonly scans: readonly (ScanAnswer | undefined)[]
}

/** Names one leader's lease on one span. */
export interface LeaseId {
  readonly partition: number
  readonly generation: number
  readonly term: number
}

export interface LockAnswer {
  readonly granted: boolean
  readonly node: number
  /** The lease that granted the lock. Undefined until the cluster version allows retaking locks. */
  readonly lease: LeaseId | undefined
  /** Another transaction had the row first. Reported only with a lease. */
  readonly hasWaited?: boolean
  /** Nothing was committed to the key after `timestamp` up to `at`; whatever follows is above `at`. 0 if another transaction has the lock. */
  readonly at: Timestamp
  /** Since when the owner has had a lock on the row without a break. */
  readonly since: Timestamp
  readonly timestamp: Timestamp
  readonly value: Uint8Array | undefined
}

export interface SpanCheck extends Span {
  readonly at: Timestamp
}

export interface Checks {
  readonly keys: readonly KeyCheck[]
  readonly spans: readonly SpanCheck[]
  /** As spans, but only versions of keys that the transaction writes itself count: see Transaction.claimTail. */
  readonly tails: readonly SpanCheck[]
}

/** Names one attempt to commit. */
export interface AttemptId {
  readonly transaction: number
  /** The gateway's clock when it began (outcomes.ts). Recovery gives none. */
  readonly started?: Timestamp | undefined
}

export interface CommitRequest extends AttemptId {
  readonly owner: OwnerId
  /** A write entry (entry.ts) that lacks generation and timestamp. It is the leaseholder's from now on. */
  readonly payload: Uint8Array
  readonly checks: Checks
}

export interface PrepareRequest extends AttemptId {
  readonly owner: OwnerId
  readonly anchor: Uint8Array
  /** A write set without timestamp. */
  readonly writes: Uint8Array
  readonly checks: Checks
}

/** One partition's part of a parallel commit. */
export interface StageShare {
  /** Addresses the partition. The first written key, if there is one. */
  readonly key: Uint8Array
  /** A write set without timestamp. Undefined if the partition is only checked. */
  readonly writes: Uint8Array | undefined
  checks: Checks
}

export interface StageRequest extends AttemptId {
  readonly owner: OwnerId
  readonly anchor: Uint8Array
  /** The keys of all staged shares but the anchor's, on any node. */
  readonly participants: readonly Uint8Array[]
  /** How far above its own timestamp the leaseholder should keep the checks true. */
  readonly windowMicros: number
  /** The first share and the written ones are staged. */
  readonly shares: readonly StageShare[]
}

/** The commit timestamps that a staged share allows: from `timestamp` to `validTo`. Both are 0 if it is not staged. */
export interface Validity {
  readonly timestamp: Timestamp
  readonly validTo: Timestamp
}

export interface ProbeRequest {
  readonly transaction: number
  readonly key: Uint8Array
  readonly above: Timestamp
}

export interface ValidateRequest {
  readonly owner: OwnerId
  readonly transaction: number
  /** Or `latestTimestamp`. */
  readonly upTo: Timestamp
  readonly checks: Checks
  /** Waits for prepared transactions instead of failing. */
  readonly wait: boolean
}

export interface ResolveRequest {
  readonly transaction: number
  readonly timestamp: Timestamp
  /** A key that the transaction wrote in the partition. */
  readonly key: Uint8Array
}

export interface OutcomeRequest extends AttemptId {
  readonly key: Uint8Array
  /** Makes "not known" final. Without it the answer to that is `undecided`. */
  readonly fence: boolean
}

export const undecided = -1

export interface ReleaseRequest {
  readonly owner: OwnerId
  /** Undefined: everything. */
  readonly keys: readonly Uint8Array[] | undefined
  /** The keys stay locked in this weaker mode. */
  readonly keptMode?: number | undefined
}

export interface UnlockRequest {
  readonly owner: OwnerId
  readonly keys: readonly KeyCheck[]
}

export interface HandoverRequest {
  readonly partition: number
  /** The term in which the sender granted the locks. */
  readonly term: number
  readonly key: Uint8Array
  /** As `RowLocks.export` encodes them. */
  readonly locks: Uint8Array
}

/** No lease has term 0. */
export const noLease: LeaseId = { partition: 0, generation: 0, term: 0 }

export interface RetakeRequest extends UnlockRequest {
  /** The lease that last had these locks, or `noLease` if others may have had them meanwhile. */
  readonly lease: LeaseId
}

export interface RetakeResponse {
  readonly lease: LeaseId
  /** By position in the request: whether the owner holds the lock under `lease`. */
  readonly held: readonly boolean[]
}

/** A row travels in one message, and others wait behind it. */
const maxRowBytes = 32 * 1024 * 1024

/** Raises program_limit_exceeded. */
export function requireSize(bytes: number): void {
  if (bytes <= maxRowBytes) return
  throw new DbError('program_limit_exceeded', `row is too big: size ${bytes}, maximum size ${maxRowBytes}`, {
    hint: 'A cluster replicates each row in one message. Split large values across rows.',
  })
}

export type { KeyCheck, Version }
