/**
 * The stored outcomes of commit tokens. A series' commits overwrite its record, and a fence stops the series once somebody has
 * asked about a commit that had not happened. A cluster stores both beside the rows (transaction/partitions/recovery/token-records.ts).
 * A standalone node has one central storage for them.
 * docs/formats/commit-records.md specifies the bytes.
 */

import { crc32 } from 'node:zlib'
import { DbError, knobs, probe, ROW, type Step, storageIds, storageOfKey, WAIT } from '../../../base/index.ts'
import { ByteReader, ByteWriter, copyOf } from '../../../encoding/index.ts'
import { PeriodicTask } from '../../../io/index.ts'
import { compareKeys, type Span } from '../../../storage/index.ts'
import {
  type ClusterTransaction,
  forUpdate,
  LockOwner,
  type OwnedTransaction,
  type Transaction,
} from '../../../transaction/index.ts'
import { fenceKind, recordKind, type TokenHome } from '../../../transaction/partitions/recovery/token-keys.ts'
import { fencedToken } from '../../../transaction/partitions/recovery/token-records.ts'
import { settle, transact } from '../../../transaction/transact.ts'
import { storageEnd } from '../../../transaction/transaction.ts'
import type { CommitResult } from '../../ports/failover-protocol.ts'
import type { SessionImage } from '../../ports/session-image.ts'
import type { Database } from '../database/database.ts'
import type { DatabaseService } from '../modules.ts'
import { type CommitToken, invalidToken } from './commit-token.ts'

/** Limit: a token's outcome is available for this long after it was issued. */
export const tokenLifeMs = 3_600_000
/** Limit: a series commits only this long after it was last known to have no fence. */
export const seriesLifeMs = 7 * 86_400_000
/** Deadline: records outlive the tokens that need them by this margin, which covers clock offsets. */
const marginMs = 3_600_000
/** Deadline: the time between searches for expired records. */
const sweepMs = 600_000

/** Limit: the searches of one call, of which a leader change may fail some. */
const maxSearches = 3

export interface CommitRecord {
  readonly writtenMs: number
  /** Of the series' last commit. */
  readonly number: number
  /** JSON for `lattice_commit_result()`. */
  readonly result: string
}

export interface Outcome {
  /** Undefined if the token has not committed, and never will. */
  readonly record: CommitRecord | undefined
  /** No other replay has had the series' tickets, or can have them. */
  readonly isClaimed: boolean
}

interface FenceOptions {
  readonly claim: string
  /** Set if the commit's record can only be there. */
  readonly home?: TokenHome | undefined
  /** Set if the commit can have written only these, so that other partitions may be unavailable. */
  readonly storages?: ReadonlySet<number> | undefined
}

/** Returns undefined if the record is that of a later commit. */
export function resultOf(
  record: CommitRecord,
  token: CommitToken,
): (CommitResult & Pick<SessionImage, 'sequences'>) | undefined {
  return record.number === token.number ? JSON.parse(record.result) : undefined
}

export function unknownOutcome(cause: string, detail?: string): DbError {
  return new DbError('statement_completion_unknown', `the outcome is unknown: ${cause}`, {
    detail,
    hint: 'Check whether the write committed before repeating it.',
  })
}

/** 40003 would tell the caller that asking again is useless. */
function asRetryable(error: unknown): unknown {
  if (!(error instanceof DbError) || error.code !== 'statement_completion_unknown') return error
  return new DbError('connection_failure', 'a partition with commit records is unavailable', { hint: 'Ask again.' })
}

const seriesOf = (centralKey: Uint8Array): Uint8Array => centralKey.subarray(4, -1)

function keyOf({ role, series }: CommitToken, kind: number): Uint8Array {
  const key = new ByteWriter(32)
  key.u32(storageIds.commitRecords)
  key.u32(role)
  key.raw(Buffer.from(series, 'hex'))
  key.u8(kind)
  return key.copy()
}

function encode({ writtenMs, number, result }: CommitRecord): Uint8Array {
  const out = new ByteWriter(32 + result.length)
  out.i64(writtenMs)
  out.i64(number)
  out.text(result)
  return out.copy()
}

function decode(bytes: Uint8Array): CommitRecord {
  const read = new ByteReader(bytes)
  return { writtenMs: read.i64(), number: read.i64(), result: read.text() }
}

async function readRecord(tx: Transaction, read: () => Step): Promise<CommitRecord | undefined> {
  if ((await settle(tx, read)) !== ROW) return undefined
  return decode(copyOf(tx.found.slab.bytes, tx.found.valueStart, tx.found.valueEnd))
}

/** Returns the latest of a series' records, if the token has committed. */
function lastOf({ number }: CommitToken, records: readonly (CommitRecord | undefined)[]): CommitRecord | undefined {
  return records.reduce((last, one) => (one && one.number >= (last?.number ?? number) ? one : last), undefined)
}

/** Writes the commits of one series. */
export class SeriesWriter {
  /** Of the central record. */
  readonly key: Uint8Array
  readonly #fence: Uint8Array

  constructor(token: CommitToken) {
    this.key = keyOf(token, recordKind)
    this.#fence = keyOf(token, fenceKind)
  }

  isWrittenBy(tx: Transaction): boolean {
    return tx.overlay.find(this.key) >= 0
  }

  /** Adds the record beside a transaction's rows. With a fence, the commit throws 40001. */
  place(tx: ClusterTransaction, home: TokenHome, record: CommitRecord): void {
    // A transaction without a write would skip its commit.
    if (tx.overlay.empty) tx.delete(this.key)
    tx.tokenRecord = { series: seriesOf(this.key), value: encode(record), home }
  }

  /** Adds the central record to a transaction without a request: ROW or WAIT. With a fence, this or the commit throws 40001. */
  write(tx: OwnedTransaction, record: CommitRecord): Step {
    if (tx.store.shared) tx.require(this.#fence, 0)
    else {
      if (tx.lockRow(this.#fence, forUpdate) === WAIT) return WAIT
      const fence = tx.getLatest(this.#fence)
      if (fence === WAIT) return WAIT
      if (fence === ROW) throw fencedToken()
    }
    tx.put(this.key, encode(record))
    return ROW
  }
}

export class CommitRecords implements DatabaseService {
  readonly #database: Database
  readonly #sweeper: PeriodicTask
  #clusterTag: string | undefined

  constructor(database: Database) {
    this.#database = database
    this.#sweeper = new PeriodicTask(database.io, 'expiry of commit records', sweepMs, () => this.sweep())
  }

  /** A node accepts sessions before it has verified its wall clock, which is 0 until then. */
  get nowMs(): number {
    const { store } = this.#database
    return Math.floor((store.wallMicros() || store.clock.last) / 1000)
  }

  /** See `CommitToken.cluster`. */
  get clusterTag(): string | undefined {
    const store = this.#database.cluster?.store
    if (store === undefined) return undefined
    return (this.#clusterTag ??= crc32(store.clusterId).toString(16).padStart(8, '0'))
  }

  start(): void {
    if (this.#database.cluster !== undefined) this.#sweeper.start()
  }

  /** A standalone node that has issued no token does not search for expired records. */
  noteUse(): void {
    this.#sweeper.start()
  }

  /** Throws unless this node can tell the role the token's outcome. */
  requireOwn(token: CommitToken, role: number): void {
    const { inRecovery } = this.#database
    if (token.role !== role)
      throw new DbError('insufficient_privilege', 'the commit token belongs to another role', {
        hint: 'Connect as the role that got the token.',
      })
    if (inRecovery) throw unknownOutcome('a standby may not have received the commit yet')
    if (token.cluster !== undefined && token.cluster !== this.clusterTag)
      throw unknownOutcome('another cluster has issued the commit token')
    if (token.issuedMs > this.nowMs + marginMs / 2) throw invalidToken('Its time is in the future.')
    this.#requireUnexpired(token)
    this.noteUse()
  }

  /** Returns the series' last record if the token has committed. Otherwise it fences the series. */
  async resolve(token: CommitToken): Promise<CommitRecord | undefined> {
    const { store, cluster } = this.#database
    const key = keyOf(token, recordKind)
    const records =
      token.cluster === undefined
        ? [await transact(store, (tx) => readRecord(tx, () => tx.getLatest(key)))]
        : (await cluster!.store.tokens.find({ series: seriesOf(key), fence: undefined }, undefined, false)).records.map(
            decode,
          )
    return lastOf(token, records) ?? (await this.fence(token, { claim: '' })).record
  }

  /** Stops the token's series. Throws statement_completion_unknown for an expired token. */
  async fence(token: CommitToken, options: FenceOptions): Promise<Outcome> {
    probe('commitTokenFenced')
    const fencing = token.cluster === undefined ? this.#fenceCentral(token, options) : this.#fencePlaced(token, options)
    const outcome = await fencing.catch((error: unknown) => Promise.reject(asRetryable(error)))
    // The record may have expired while this node was stalled.
    if (outcome.record === undefined) this.#requireUnexpired(token)
    return outcome
  }

  async #fenceCentral(token: CommitToken, { claim }: FenceOptions): Promise<Outcome> {
    const { store } = this.#database
    const key = keyOf(token, fenceKind)
    let first = claim
    const { commitTimestamp } = await transact(store, async (tx) => {
      await settle(tx, () => tx.lockRow(key, forUpdate))
      first = (await readRecord(tx, () => tx.getLatest(key)))?.result || claim
      tx.put(key, encode({ writtenMs: this.nowMs, number: token.number, result: first }))
      return tx
    })
    const reader = store.beginAt(new LockOwner(0), commitTimestamp)
    try {
      const record = await readRecord(reader, () => reader.get(keyOf(token, recordKind)))
      return { record: lastOf(token, [record]), isClaimed: first === claim }
    } finally {
      reader.rollback()
    }
  }

  async #fencePlaced(token: CommitToken, { claim, home, storages }: FenceOptions): Promise<Outcome> {
    const cluster = this.#database.cluster!
    const query = { series: seriesOf(keyOf(token, fenceKind)), fence: { writtenMs: this.nowMs, claim } }
    const mayHaveRecord = ({ start, end }: Span): boolean =>
      storages === undefined ||
      [...storages].some((one) => storageOfKey(start) <= one && (!end || compareKeys(storageEnd(one - 1), end) < 0))
    for (let searches = 1; ; searches++) {
      const found = await cluster.store.tokens.find(query, home, searches === maxSearches)
      const record = lastOf(token, found.records.map(decode))
      // A lost partition stays unavailable after its tables have been dropped.
      const missed = found.missed.filter((span) => !cluster.isLost(span.start) || cluster.spanRules().holdsData(span))
      const needed = missed.find(mayHaveRecord)
      if (record !== undefined || missed.length === 0 || (needed === undefined && searches > 1))
        return { record, isClaimed: missed.length === 0 && found.claims.size === 1 && found.claims.has(claim) }
      if (searches === maxSearches) throw needed!.error
    }
  }

  #requireUnexpired({ issuedMs }: CommitToken): void {
    if (this.nowMs - issuedMs <= tokenLifeMs) return
    throw unknownOutcome('the commit token has expired', 'Outcomes are kept for one hour.')
  }

  readonly #isExpired = (kind: number, writtenMs: number): boolean =>
    this.nowMs - writtenMs > (kind === fenceKind ? seriesLifeMs : tokenLifeMs) + marginMs

  /** Deletes the expired records of the partitions that this node leads. */
  async sweep(): Promise<void> {
    const span = { start: storageEnd(storageIds.commitRecords - 1), end: storageEnd(storageIds.commitRecords) }
    const { cluster } = this.#database
    for (const replica of [...(cluster?.store.host.replicas.values() ?? [])])
      if (!this.#sweeper.stopped) await cluster!.store.leaseholder.tokens.sweep(replica, this.#isExpired)
    for (let isFull = cluster?.leads(span.start) ?? true; isFull && !this.#sweeper.stopped;) {
      const expired: Uint8Array[] = []
      await this.#database.store.scan(span, (key, value) => {
        if (expired.length < knobs.sweptCommitRecords && this.#isExpired(key.at(-1)!, decode(value).writtenMs))
          expired.push(new Uint8Array(key))
      })
      isFull = expired.length === knobs.sweptCommitRecords
      if (expired.length > 0) await this.#delete(expired)
    }
  }

  /** Commits overwrite their record without a lock, so only SERIALIZABLE keeps this from deleting a new one. */
  async #delete(keys: readonly Uint8Array[]): Promise<void> {
    const tx = this.#database.store.begin(new LockOwner(0), 'serializable')
    try {
      tx.startStatement()
      await settle(tx, () => tx.fixSnapshot(true))
      for (const key of keys) tx.want(key)
      for (const key of keys) {
        const record = await readRecord(tx, () => tx.get(key))
        if (record !== undefined && this.#isExpired(key.at(-1)!, record.writtenMs)) tx.delete(key)
      }
      await settle(tx, () => tx.commit())
    } finally {
      if (!tx.ended) tx.rollback()
    }
  }

  stop(): Promise<void> {
    return this.#sweeper.stop()
  }
}
