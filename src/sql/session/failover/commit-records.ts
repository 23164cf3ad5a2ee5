/**
 * The stored outcomes of commit tokens. A series has one commit record, which each of its commits overwrites, and a fence
 * once somebody has asked about a commit that had not happened. A commit validates that the fence is absent, so a read of
 * the record at the fence's timestamp is final. docs/formats/commit-records.md specifies the bytes.
 */
import { DbError, knobs, probe, ROW, type Step, storageIds, WAIT } from '../../../base/index.ts'
import { ByteReader, ByteWriter, copyOf } from '../../../encoding/index.ts'
import { PeriodicTask } from '../../../io/index.ts'
import { forUpdate, LockOwner, type OwnedTransaction, type Transaction } from '../../../transaction/index.ts'
import { settle, transact } from '../../../transaction/transact.ts'
import { conflict, storageEnd } from '../../../transaction/transaction.ts'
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

const commitKind = 0
const fenceKind = 1

export interface CommitRecord {
  readonly writtenMs: number
  /** Of the series' last commit. */
  readonly number: number
  /** JSON for `lattice_commit_result()`. */
  readonly result: string
}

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

/** Writes the commits of one series. */
export class SeriesWriter {
  readonly #record: Uint8Array
  readonly #fence: Uint8Array

  constructor(token: CommitToken) {
    this.#record = keyOf(token, commitKind)
    this.#fence = keyOf(token, fenceKind)
  }

  isWrittenBy(tx: Transaction): boolean {
    return tx.overlay.find(this.#record) >= 0
  }

  /** Adds the record to a transaction without a request: ROW or WAIT. With a fence, this or the commit throws 40001. */
  write(tx: OwnedTransaction, record: CommitRecord): Step {
    if (tx.store.shared) tx.require(this.#fence, 0)
    else {
      if (tx.lockRow(this.#fence, forUpdate) === WAIT) return WAIT
      const fence = tx.getLatest(this.#fence)
      if (fence === WAIT) return WAIT
      if (fence === ROW) throw conflict('its commit token has been reported as not committed')
    }
    tx.put(this.#record, encode(record))
    return ROW
  }
}

export class CommitRecords implements DatabaseService {
  readonly #database: Database
  readonly #sweeper: PeriodicTask

  constructor(database: Database) {
    this.#database = database
    this.#sweeper = new PeriodicTask(database.io, 'expiry of commit records', sweepMs, () => this.sweep())
  }

  /** A node accepts sessions before it has verified its wall clock, which is 0 until then. */
  get nowMs(): number {
    const { store } = this.#database
    return Math.floor((store.wallMicros() || store.clock.last) / 1000)
  }

  /** A node that has issued no token does not search for expired records. */
  noteUse(): void {
    this.#sweeper.start()
  }

  /**
   * Returns the record of the token's series if the token has committed. Otherwise it never will.
   * Throws statement_completion_unknown for an expired token.
   */
  async resolve(token: CommitToken): Promise<CommitRecord | undefined> {
    const { store } = this.#database
    if (token.issuedMs > this.nowMs + marginMs / 2) throw invalidToken('Its time is in the future.')
    this.#requireUnexpired(token)
    this.noteUse()
    const key = keyOf(token, commitKind)
    let record = await transact(store, (tx) => readRecord(tx, () => tx.getLatest(key)))
    if (record === undefined || record.number < token.number) {
      const reader = store.beginAt(new LockOwner(0), await this.#fence(token))
      try {
        record = await readRecord(reader, () => reader.get(key))
      } finally {
        reader.rollback()
      }
    }
    if (record !== undefined && record.number >= token.number) return record
    // The record may have expired while this node was stalled.
    this.#requireUnexpired(token)
    return undefined
  }

  /** Returns the fence's commit timestamp. */
  async #fence(token: CommitToken): Promise<number> {
    probe('commitTokenFenced')
    const key = keyOf(token, fenceKind)
    const committed = await transact(this.#database.store, async (tx) => {
      await settle(tx, () => tx.lockRow(key, forUpdate))
      tx.put(key, encode({ writtenMs: this.nowMs, number: token.number, result: '' }))
      return tx
    }).catch((error: unknown) => {
      // 40003 tells the caller that asking again is useless.
      if (!(error instanceof DbError) || error.code !== 'statement_completion_unknown') throw error
      throw new DbError('connection_failure', 'the partition of the commit records is unavailable', {
        hint: 'Ask again.',
      })
    })
    return committed.commitTimestamp
  }

  #requireUnexpired({ issuedMs }: CommitToken): void {
    if (this.nowMs - issuedMs <= tokenLifeMs) return
    throw new DbError('statement_completion_unknown', 'the outcome is unknown: the commit token has expired', {
      detail: 'Outcomes are kept for one hour.',
      hint: 'Check whether the write committed before repeating it.',
    })
  }

  #isExpired(key: Uint8Array, { writtenMs }: CommitRecord): boolean {
    return this.nowMs - writtenMs > (key.at(-1) === fenceKind ? seriesLifeMs : tokenLifeMs) + marginMs
  }

  /** Deletes the expired records. */
  async sweep(): Promise<void> {
    const span = { start: storageEnd(storageIds.commitRecords - 1), end: storageEnd(storageIds.commitRecords) }
    for (let isFull = true; isFull && !this.#sweeper.stopped; ) {
      const expired: Uint8Array[] = []
      await this.#database.store.scan(span, (key, value) => {
        if (expired.length < knobs.sweptCommitRecords && this.#isExpired(key, decode(value)))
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
        if (record !== undefined && this.#isExpired(key, record)) tx.delete(key)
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
