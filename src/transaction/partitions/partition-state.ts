/**
 * What a replica knows of transactions beside rows: prepares that wait for an outcome, chunks of large ones, commit
 * records that others may still ask for, and the outcomes of recent transactions.
 *
 * Prepares, chunks and records are kept in the store under addressed keys. Recent outcomes are not: they are what the last
 * `keptOutcomes` entries of the log say, so that every replica gives the same answer, restarted or not.
 *
 * Not here: deciding (machine.ts), waiting for outcomes (pending-writes.ts).
 */
import type { Timestamp } from '../../base/index.ts'
import { ByteReader, ByteWriter, WriteSetBuilder, WriteSetReader } from '../../encoding/index.ts'
import { addressedKey } from '../../replication/index.ts'
import { keyText } from '../buffer/key-text.ts'
import { type Chunked, chunkMark } from './chunks.ts'
import type { AnyPrepare, RecordEntry } from './entry.ts'
import { Undecided } from './pending-writes.ts'
import type { Validity } from './requests.ts'

/** Entries back in the log within which a transaction's outcome is known. */
export const keptOutcomes = 20_000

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
  /** Its install entry is applied: the stored prepare has no rows, and later writes to its keys may follow. */
  isAnnounced: boolean

  constructor(
    { transaction, gateway, anchor, writes, staging }: AnyPrepare,
    chunked: Chunked | undefined,
    sinceMicros: number,
  ) {
    super()
    this.transaction = transaction
    this.gateway = gateway
    this.anchor = anchor.slice()
    this.isAnnounced = writes.length === 0
    this.writes = this.isAnnounced ? noWrites : writes.slice()
    this.chunked = chunked
    this.staging = staging
    this.sinceMicros = sinceMicros
    const read = new WriteSetReader(this.writes)
    this.timestamp = this.isInstalled ? staging!.validTo : read.timestamp
    const keys: string[] = []
    let first: Uint8Array | undefined = staging?.key ?? chunked?.first
    while (read.next()) {
      first ??= writes.slice(read.keyStart, read.keyEnd)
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
  /** The transactions that were installed here, but for which the log may lack an install entry. */
  readonly unannounced = new Set<number>()
  readonly records = new Map<number, RecordEntry>()
  /** Chunks of transactions that are neither prepared nor committed yet. */
  readonly chunks = new Map<number, Chunked>()
  /** Commit timestamps (0: aborted) of transactions that recent entries decided, oldest first, with the entry's index. */
  readonly #recent = new Map<number, { readonly timestamp: Timestamp; readonly index: number }>()

  note(transaction: number, timestamp: Timestamp, index: number): void {
    this.#recent.delete(transaction)
    this.#recent.set(transaction, { timestamp, index })
    for (const [old, at] of this.#recent) {
      if (index - at.index <= keptOutcomes) break
      this.#recent.delete(old)
    }
  }

  /** The commit timestamp, 0 when aborted, undefined when the last entries say nothing of it. */
  outcome(transaction: number): Timestamp | undefined {
    return this.records.get(transaction)?.timestamp ?? this.#recent.get(transaction)?.timestamp
  }

  /** Returns undefined unless the transaction's share with this key is staged here. */
  validityOf(transaction: number, key: Uint8Array): Validity | undefined {
    const prepared = this.prepared.get(transaction)
    if (prepared?.staging === undefined || this.hasOtherShare(transaction, key)) return undefined
    return { timestamp: prepared.timestamp, validTo: prepared.staging.validTo }
  }

  /** Outcomes and their indexes for a snapshot, or for the left side of a merge. */
  exportRecent(limit: number = this.#recent.size): Uint8Array {
    const newest = [...this.#recent].slice(-limit)
    const out = new ByteWriter(newest.length * 24 + 4)
    out.u32(newest.length)
    for (const [transaction, { timestamp, index }] of newest) {
      out.i64(transaction)
      out.i64(timestamp)
      out.i64(index)
    }
    return out.copy()
  }

  /** Returns a reader of the bytes after the outcomes. */
  importRecent(bytes: Uint8Array): ByteReader {
    this.#recent.clear()
    const read = new ByteReader(bytes)
    for (let n = read.u32(); n > 0; n--) {
      const transaction = read.i64()
      const timestamp = read.i64()
      this.#recent.set(transaction, { timestamp, index: read.i64() })
    }
    return read
  }

  /** Adds the outcomes of a merged partition, as if the entry `index` of ours had decided them. */
  absorb(outcomes: Uint8Array, index: number): void {
    const other = new PartitionState()
    other.importRecent(outcomes)
    for (const [transaction, { timestamp }] of other.#recent)
      if (!this.#recent.has(transaction)) this.note(transaction, timestamp, index)
  }

  /** Whether it holds another share of the transaction: a gateway that missed a merge sends one for each former side. */
  hasOtherShare(transaction: number, first: Uint8Array): boolean {
    const held = this.prepared.get(transaction)?.firstKey ?? this.chunks.get(transaction)?.first
    return held !== undefined && Buffer.compare(held, first) !== 0
  }

  /** What another partition's state knows of outcomes, as if the entry `index` of ours had said so. */
  inherit(from: PartitionState, index: number): void {
    for (const [transaction, { timestamp }] of from.#recent) this.#recent.set(transaction, { timestamp, index })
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
