/**
 * A session's commit tokens. Each commit that writes stores the current token's number, and the next token follows.
 *
 * Invariant: the series changes only between requests. A statement that is retried therefore meets the fence again.
 */
import { DbError, END, leaveWorkerNow, requireOrderingThread, type Step, WAIT } from '../../../base/index.ts'
import type { ClusterTransaction, OwnedTransaction } from '../../../transaction/index.ts'
import type { TokenHome } from '../../../transaction/partitions/recovery/token-keys.ts'
import type { Field } from '../../session-api.ts'
import type { TypeContext, Value } from '../../types/type.ts'
import type { CommandContext } from '../contexts.ts'
import { sequencesOf } from '../session-image.ts'
import { CommitRecords, SeriesWriter, seriesLifeMs, tokenLifeMs } from './commit-records.ts'
import { type CommitToken, formatToken, seriesBytes } from './commit-token.ts'
import { chooseHome, mayHoldRows } from './record-placement.ts'
import { changesSessionState } from './state-reports.ts'

/** Limit: the characters of an autocommit statement's rows that are stored with its commit. */
const maxResultLength = 16_384

/** The response to an autocommit statement, for a client that does not receive it. */
export class StoredResult {
  /** Set when the statement has ended. */
  tag: string | undefined
  /** Undefined if they are too large. */
  rows: (string | null)[][] | undefined = []
  #length = 0

  add(registers: readonly Value[], fields: readonly Field[], types: TypeContext): void {
    if (this.rows === undefined) return
    const row = fields.map(({ slot, type }) => (registers[slot] === null ? null : type.format(registers[slot], types)))
    this.#length += row.reduce((sum, text) => sum + 4 + (text?.length ?? 0), 2)
    if (this.#length > maxResultLength) this.rows = undefined
    else this.rows.push(row)
  }
}

export class SessionTokens {
  readonly #session: CommandContext
  #token: CommitToken | undefined
  #writer: SeriesWriter | undefined
  /** When the series was last known to have no fence. */
  #unfencedMs = 0
  /** A commit has carried the token and has not succeeded. It may have been fenced, or have an unknown outcome. */
  #isSpent = false
  /** The transaction that has the record. */
  #stamped: OwnedTransaction | undefined
  #result: StoredResult | undefined
  /** The place of the open transaction's record, once a ticket has named it. */
  #home: TokenHome | undefined

  constructor(session: CommandContext) {
    this.#session = session
  }

  get #records(): CommitRecords {
    return this.#session.service(CommitRecords)
  }

  get isActive(): boolean {
    return this.#token !== undefined
  }

  /** Empty if commits carry no token. */
  get text(): string {
    return this.#token === undefined ? '' : formatToken(this.#token)
  }

  /** Starts, renews or ends the series. Call between requests, or with `isIdle` false at any time. */
  refresh(isIdle: boolean): void {
    const { cachedSettings, database, authenticated: role } = this.#session
    const isWanted = cachedSettings.commitTokens && !database.inRecovery
    if (isIdle && !isWanted) this.#token = undefined
    if (this.#token === undefined && !(isIdle && isWanted)) return
    const { nowMs: issuedMs, clusterTag: cluster } = this.#records
    const isOutdated = this.#isSpent || issuedMs - this.#unfencedMs > tokenLifeMs || this.#token?.cluster !== cluster
    if (this.#token === undefined || (isIdle && isOutdated)) {
      const series = Buffer.from(database.io.random.bytes(seriesBytes)).toString('hex')
      this.#token = { role, series, number: 1, issuedMs, cluster }
      this.#writer = new SeriesWriter(this.#token)
      this.#unfencedMs = issuedMs
      this.#isSpent = false
      this.#records.noteUse()
    } else if (issuedMs - this.#token.issuedMs > tokenLifeMs / 60) this.#token = { ...this.#token, issuedMs }
  }

  /** Call when a statement starts. Returns the collector of its result, if that is to be stored. */
  beginStatement(mayWrite: boolean): StoredResult | undefined {
    const session = this.#session
    // The series lives on the ordering thread.
    if (mayWrite && session.cachedSettings.commitTokens) requireOrderingThread()
    if (this.#token === undefined || session.procedures.running) return undefined
    return (this.#result = mayWrite && !session.block.outlastsCommand ? new StoredResult() : undefined)
  }

  /** Returns the place of the transaction's record, which then stays. Undefined until it writes, and for a central record. */
  fixHome(tx: OwnedTransaction): TokenHome | undefined {
    if (this.#token?.cluster === undefined) return undefined
    return (this.#home ??= chooseHome(this.#session.database.cluster!, tx as ClusterTransaction))
  }

  /** Adds the commit record to a transaction that has written, once. Returns END, or on a standalone node WAIT. */
  stamp(tx: OwnedTransaction): Step {
    const session = this.#session
    if (!session.cachedSettings.commitTokens && this.#token === undefined) return END
    const spendsValues = session.replay.needsRecord && !session.participants.all.some((one) => one.hasWork(tx))
    const hasEffect = (spendsValues || session.notifications.mark.sent > 0) && tx.snapshotKind !== 'stale'
    if (tx.committing || tx.ended || (tx.overlay.empty && !hasEffect)) return END
    if (session.options.isCopy) throw leaveWorkerNow
    if (this.#token === undefined || this.#writer!.isWrittenBy(tx)) return END
    const writtenMs = this.#records.nowMs
    this.#isSpent = true
    if (writtenMs - this.#unfencedMs > seriesLifeMs)
      throw new DbError('object_not_in_prerequisite_state', 'the commit token is more than seven days old', {
        hint: 'Run the transaction again.',
      })
    const { cluster } = session.database
    const writer = this.#writer!
    const placed = tx as ClusterTransaction
    const home =
      this.#token.cluster === undefined
        ? undefined
        : (this.#home ?? chooseHome(cluster!, placed) ?? cluster!.store.tokens.homeOf(writer.key))
    const { tag, rows } = this.#result ?? {}
    const isAllowed =
      !cluster || !rows?.length || mayHoldRows(cluster, session.catalog, placed, home?.key ?? writer.key)
    const result = JSON.stringify({
      ...(tag !== undefined && rows !== undefined && isAllowed && { tag, rows }),
      ...(changesSessionState(session) && { changesSession: true }),
      ...(session.replay.seals && session.currvals.last !== undefined && { sequences: sequencesOf(session) }),
    })
    const record = { writtenMs, number: this.#token.number, result }
    if (home !== undefined) writer.place(placed, home, record)
    else if (writer.write(tx, record) === WAIT) return WAIT
    this.#stamped = tx
    return END
  }

  endTransaction(tx: OwnedTransaction | undefined): void {
    const hasCommitted = tx !== undefined && tx === this.#stamped && tx.commitTimestamp > 0
    this.#result = this.#stamped = this.#home = undefined
    if (!hasCommitted) return
    const issuedMs = (this.#unfencedMs = this.#records.nowMs)
    this.#token = { ...this.#token!, number: this.#token!.number + 1, issuedMs }
    this.#isSpent = false
  }
}
