/**
 * What a replica knows of transactions beside rows: prepares that wait for an outcome, chunks of large ones, commit
 * records that others may still ask for, and the outcomes of recent transactions.
 *
 * Prepares, chunks and records are kept in the store under addressed keys. Recent outcomes are in memory (outcomes.ts).
 *
 * Not here: deciding (machine.ts), waiting for outcomes (pending-writes.ts).
 */
import type { Timestamp } from '../../base/index.ts'
import { ByteWriter, WriteSetBuilder, WriteSetReader } from '../../encoding/index.ts'
import { addressedKey } from '../../replication/index.ts'
import { keyText } from '../buffer/key-text.ts'
import { type Chunked, chunkMark } from './commit/chunks.ts'
import { Undecided } from './commit/pending-writes.ts'
import type { AnyPrepare, RecordEntry } from './entry.ts'
import type { Outcomes } from './recovery/outcomes.ts'
import { addressOf } from './recovery/token-keys.ts'
import type { Validity } from './requests.ts'

const prepareMark = 0x50
const recordMark = 0x52
const stageMark = 0x53
const noWrites = new WriteSetBuilder().finish(0)

/** A prepared transaction's writes in one partition. */
export class Prepared extends Undecided {
  readonly transaction: number
  readonly gateway: number
  readonly anchor: Uint8Array
  /** A write set, or what names chunks; its timestamp is the prepare's. Empty once it is installed. */
  writes: Uint8Array
  /** The chunks that hold the writes, if any do. */
  readonly chunked: Chunked | undefined
  readonly timestamp: Timestamp
  readonly firstKey: Uint8Array
  /** Undefined in a two-phase commit. */
  readonly staging: AnyPrepare['staging']
  /** Without those in chunks. */
  keys: readonly string[]
  /** When this node learnt of it; monotonic. */
  readonly sinceMicros: number
  /** The stored prepare has no rows, because they are installed. */
  isStoredWithoutRows: boolean
  /** This process has applied an entry that announces its commit, so every replica installs it before later writes. */
  isAnnounced = false
  /** The term in which this node proposed that entry, or 0. A later term may have dropped it. */
  announcedTerm = 0

  constructor(
    { transaction, gateway, anchor, writes, staging }: AnyPrepare,
    chunked: Chunked | undefined,
    sinceMicros: number,
  ) {
    super()
    this.transaction = transaction
    this.gateway = gateway
    this.anchor = anchor.slice()
    this.isStoredWithoutRows = writes.length === 0
    this.writes = this.isStoredWithoutRows ? noWrites : writes.slice()
    this.chunked = chunked
    this.staging = staging
    this.sinceMicros = sinceMicros
    const read = new WriteSetReader(this.writes)
    this.timestamp = this.isInstalled ? staging!.validTo : read.timestamp
    const keys: string[] = []
    let first: Uint8Array | undefined = staging?.key ?? chunked?.first
    while (read.next()) {
      first ??= addressOf(writes.slice(read.keyStart, read.keyEnd))
      keys.push(keyText(writes, read.keyStart, read.keyEnd))
    }
    this.firstKey = first!
    this.keys = keys
  }

  /** Whether its transaction has committed and its rows are visible here, although it is not resolved. */
  get isInstalled(): boolean {
    return this.writes === noWrites
  }

  markInstalled(): void {
    this.writes = noWrites
    this.keys = []
    this.end()
  }
}

/** Returns the timestamp at which a transaction with these staged shares has committed, or 0 if no timestamp suits all. */
export function commitTimestampOf(shares: readonly Validity[]): Timestamp {
  const timestamp = Math.max(...shares.map((share) => share.timestamp))
  return shares.every(({ validTo }) => validTo >= timestamp) ? timestamp : 0
}

export class PartitionState {
  readonly prepared = new Map<number, Prepared>()
  /** The prepares that are installed here and not announced. */
  readonly unannounced = new Set<Prepared>()
  readonly records = new Map<number, RecordEntry>()
  /** Chunks of transactions that are neither prepared nor committed yet. */
  readonly chunks = new Map<number, Chunked>()
  recent: Outcomes

  constructor(recent: Outcomes) {
    this.recent = recent
  }

  /** Returns the commit timestamp, 0 for an abort, or undefined if the transaction is undecided or forgotten. */
  outcome(transaction: number): Timestamp | undefined {
    return this.records.get(transaction)?.timestamp ?? this.recent.get(transaction)
  }

  /** Returns undefined unless the transaction's share with this key is staged here. */
  validityOf(transaction: number, key: Uint8Array): Validity | undefined {
    const prepared = this.prepared.get(transaction)
    if (prepared?.staging === undefined || this.hasOtherShare(transaction, key)) return undefined
    return { timestamp: prepared.timestamp, validTo: prepared.staging.validTo }
  }

  /** Whether it holds another share of the transaction: a gateway that missed a merge sends one for each former side. */
  hasOtherShare(transaction: number, first: Uint8Array): boolean {
    const held = this.prepared.get(transaction)?.firstKey ?? this.chunks.get(transaction)?.first
    return held !== undefined && Buffer.compare(held, first) !== 0
  }
}

export function prepareKey(prepared: Prepared): Uint8Array {
  return addressedKey(prepared.firstKey, suffix(prepared.staging ? stageMark : prepareMark, prepared.transaction))
}

export function recordKey(anchor: Uint8Array, transaction: number): Uint8Array {
  return addressedKey(anchor, suffix(recordMark, transaction))
}

function suffix(mark: number, transaction: number): Uint8Array {
  const out = new ByteWriter(9)
  out.u8(mark)
  out.i64(transaction)
  return out.copy()
}

/** Which of them an addressed key is: its last nine bytes say. */
export function markOf(key: Uint8Array): 'prepare' | 'stage' | 'record' | 'chunk' {
  const mark = key[key.length - 9]
  if (mark === stageMark) return 'stage'
  return mark === prepareMark ? 'prepare' : mark === chunkMark ? 'chunk' : 'record'
}
