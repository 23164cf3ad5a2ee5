/**
 * The server's side of transaction replay, as in Oracle's Application Continuity. After each request it tells the client
 * whether the open block can be replayed, and issues a ticket with the values that a replay must get again.
 */
import { type DbError, END, type Step, type Timestamp, WAIT } from '../../../base/index.ts'
import type { OwnedTransaction } from '../../../transaction/index.ts'
import { isLostLock } from '../../../transaction/partitions/commit/commit-conflicts.ts'
import type { Catalog } from '../../catalog/catalog.ts'
import { supports } from '../../catalog/table-traits.ts'
import type { ValueLists } from '../../execute/generated-values.ts'
import type { Repeatability } from '../../execute/repeatability.ts'
import {
  type BlockReport,
  cannotReplay,
  outcomeLost,
  protocolParameter,
  protocolVersion,
} from '../../ports/failover-protocol.ts'
import type { CommandContext } from '../contexts.ts'
import { Seals } from './seals.ts'
import { changesSessionState } from './state-reports.ts'

export interface Ticket {
  readonly token: string
  /** Counts the session's tickets. */
  readonly serial: number
  /** The serial of the block's first ticket. */
  readonly block: number
  /** The result of now(). */
  readonly micros: number
  readonly snapshot: Timestamp
  /** A `TokenHome` in base64, once the block has one. */
  readonly home: readonly [start: string, key: string] | undefined
  readonly values: ValueLists | undefined
}

/** The requests that follow a resumption: those of the replay, and then the one that had no response. */
export interface ReplayScript {
  /** For each request of the replay. */
  readonly values: readonly (ValueLists | undefined)[]
  readonly micros?: number | undefined
  readonly snapshot?: { readonly at: Timestamp; readonly catalog: Catalog } | undefined
  /** Set if the last request may have run before: whether its earlier run is known not to have committed. */
  readonly doubt: 'fenced' | 'unfenced' | undefined
  isCancelled(): boolean
}

export class BlockReplay {
  /** Undefined unless the client speaks the current failover protocol. */
  readonly seals: Seals | undefined
  /** The process ids that the session had before. */
  formerIds: readonly number[] = []
  /** The open block stands in for one that was lost, and has none of its savepoints and modes. */
  isStandIn = false
  /** The running request has changed the session's state in a way that its current transaction does not show. */
  hasHiddenChanges = false
  /** A ticket has values that must not be used again after this block's commit, even if that writes nothing. */
  needsRecord = false
  readonly #session: CommandContext
  #obstacle: string | undefined
  /** The running request has ended a transaction. */
  #hasEnded = false
  #hasLostLock = false
  #serial = 0
  /** The block's last ticket, and its last report without that. */
  #ticket: Ticket | undefined
  #reported = ''
  #durableRecord: Promise<void> | undefined
  #script: ReplayScript | undefined
  /** Of the running request in the script. The resumption itself is -1. */
  #position = 0
  /** A routine may catch this error, so the commit throws it again. */
  #refusal: DbError | undefined

  constructor(session: CommandContext) {
    const { options, database, databaseOid, authenticated } = (this.#session = session)
    session.generated.isEnabled = options.parameters.get(protocolParameter) === protocolVersion
    if (session.generated.isEnabled) this.seals = new Seals(database, databaseOid, authenticated)
  }

  /** Whether the next request belongs to a script. */
  get isResuming(): boolean {
    return this.#script !== undefined
  }

  get #replayed(): ReplayScript | undefined {
    const script = this.#script
    return script !== undefined && this.#position >= 0 && this.#position < script.values.length ? script : undefined
  }

  follow(script: ReplayScript | undefined): void {
    this.#script = script
    this.#position = -1
    this.#session.generated.endTransaction()
  }

  /** Call before the session runs something. Throws statement_completion_unknown if that may have run before. */
  note(repeatability: Repeatability, what: string): void {
    if (repeatability === 'replayable') return
    this.#obstacle ??= `It has used ${what}.`
    if (repeatability === 'restartable' || this.#script?.doubt === undefined || this.#replayed !== undefined) return
    throw (this.#refusal = outcomeLost(`The request uses ${what}, and may have run before.`))
  }

  noteCancellation(): void {
    if (this.#session.block.isExplicit) this.#obstacle ??= 'One of its statements was cancelled.'
  }

  /** Whether the request that had no response was cancelled during the replay. */
  get isCancelled(): boolean {
    return this.#replayed === undefined && this.#script?.isCancelled() === true
  }

  /** The result of now() in a replayed transaction. */
  get transactionMicros(): number | undefined {
    return this.#replayed?.micros
  }

  /** Call before each statement starts. */
  keepSnapshot(tx: OwnedTransaction): void {
    const snapshot = this.#replayed?.snapshot
    if (snapshot === undefined || tx.statement > 0 || tx.isolation === 'read committed') return
    tx.readAt(snapshot.at)
    this.#session.noteSnapshotCatalog(snapshot.catalog)
  }

  /** Call before a transaction or its participants write anything durable. */
  checkCommit(tx: OwnedTransaction): void {
    if (this.#script === undefined || tx.committing || tx.ended) return
    if (this.#refusal !== undefined) throw this.#refusal
    if (this.#replayed !== undefined) throw cannotReplay('A replayed request tried to commit.')
    if (this.#isUnrecorded(tx)) this.note('unrepeatable', 'a write to a quorum or local table')
    else if (this.#script.doubt === 'unfenced' && !tx.overlay.empty) this.note('unrepeatable', 'a write')
  }

  #isUnrecorded(tx: OwnedTransaction): boolean {
    return tx.overlay.empty && this.#session.participants.all.some((participant) => participant.hasWork(tx))
  }

  /** @param error from the store's own commit, so no user has raised it */
  noteFailedCommit(error: unknown): void {
    const isReplayable = this.#reported !== '' && this.#obstacle === undefined && !this.#hasEnded
    this.#hasLostLock = isReplayable && isLostLock(error)
  }

  endTransaction(committed: boolean): void {
    // Kept values serve one transaction. The remaining requests of a replay still cannot commit.
    const script = this.#replayed
    if (script !== undefined)
      this.#script = { ...script, values: script.values.map(() => undefined), micros: undefined, snapshot: undefined }
    this.#session.generated.endTransaction()
    this.#hasEnded = true
    this.hasHiddenChanges ||= committed
    this.#obstacle = this.#ticket = undefined
    this.#reported = ''
    this.isStandIn = this.needsRecord = false
  }

  /** Call before the end of a request. Returns WAIT until its values can be sealed, and no restart can issue them again. */
  awaitTicket(): Step {
    if (this.seals === undefined) return END
    const { secret } = this.seals
    const { isExplicit, sequenceRecord } = this.#session.block
    let pending = secret.value === undefined ? secret.pending : undefined
    if (pending === undefined && isExplicit && sequenceRecord !== this.#durableRecord)
      pending = this.#durableRecord = sequenceRecord
    if (pending === undefined) return END
    this.#session.blocker = { ready: async () => void (await pending) }
    return WAIT
  }

  /** Why the open block cannot be replayed, if there is a reason. Valid between `endRequest` and the next request. */
  get obstacle(): string | undefined {
    const { block, portals, asOf, catalog } = this.#session
    const { tx } = block
    if (!block.isExplicit || tx === undefined) return undefined
    if (this.#obstacle !== undefined) return this.#obstacle
    if (!block.failed && portals.hasOpen) return 'It has an open cursor.'
    if (tx.isolation === 'read committed' || tx.statement === 0) return undefined
    const isLocal = tx.lockedTables.some((table) => supports(catalog.relation(Number(table)), 'offline'))
    const isKept = this.#ticket?.snapshot === tx.snapshot && tx.snapshotKind !== 'stale' && asOf.catalog === undefined
    return (this.#obstacle = isKept && !isLocal ? undefined : 'Its snapshot cannot be kept.')
  }

  /** Returns the report to send, if there is news. */
  endRequest(): BlockReport | undefined {
    const { block, generated } = this.#session
    if (!block.isExplicit) this.#obstacle = undefined
    else if (this.isStandIn) this.#obstacle = 'It had already been lost.'
    else if (this.#hasEnded) this.#obstacle ??= 'It began in the same request as an earlier transaction.'
    this.#hasEnded = this.hasHiddenChanges = false
    if (this.seals === undefined) return undefined
    const report = this.#hasLostLock ? { hasLostLock: true } : block.isExplicit ? this.#report(block.tx!) : undefined
    this.#hasLostLock = false
    this.#refusal = undefined
    if (this.#script !== undefined && ++this.#position > this.#script.values.length) this.#script = undefined
    const values = this.#replayed?.values[this.#position]
    if (values !== undefined) generated.supply(values)
    return report
  }

  #report(tx: OwnedTransaction): BlockReport | undefined {
    const isUnrecorded = !tx.ended && this.#isUnrecorded(tx)
    const ticket = this.#issue(tx, isUnrecorded)
    const report: BlockReport = {
      obstacle: this.obstacle,
      hasSnapshot: (this.#ticket?.snapshot ?? 0) > 0 || undefined,
      isUnrecorded: isUnrecorded || undefined,
      changesSession: changesSessionState(this.#session) || undefined,
    }
    const [before, text] = [this.#reported, JSON.stringify(report)]
    this.#reported = text
    return ticket === undefined && text === before ? undefined : { ...report, ticket }
  }

  #issue(tx: OwnedTransaction, isUnrecorded: boolean): string | undefined {
    const { generated, commitTokens, types } = this.#session
    const last = this.#ticket
    const drawn = generated.take()
    // Without a record, nothing would show that a commit has used the values.
    const values = isUnrecorded || this.#obstacle !== undefined ? undefined : drawn
    const snapshot = last?.snapshot || (tx.isolation === 'read committed' || tx.statement === 0 ? 0 : tx.snapshot)
    const place = last?.home === undefined && !tx.ended ? commitTokens.fixHome(tx) : undefined
    if (!commitTokens.isActive || (snapshot === last?.snapshot && (values ?? place) === undefined)) return undefined
    const base64 = (bytes: Uint8Array): string => Buffer.from(bytes).toString('base64')
    const serial = ++this.#serial
    const ticket: Ticket = {
      token: commitTokens.text,
      serial,
      block: last?.block ?? serial,
      micros: types.transactionMicros,
      snapshot,
      home: place ? [base64(place.start), base64(place.key)] : last?.home,
      values,
    }
    const sealed = this.seals!.seal('ticket', ticket)
    if (sealed === undefined) return undefined
    this.#ticket = { ...ticket, values: undefined }
    this.needsRecord ||= values?.some(([source]) => typeof source === 'number' || source === 'lattice_id') === true
    return sealed
  }
}
