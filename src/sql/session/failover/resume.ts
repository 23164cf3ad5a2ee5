/**
 * Continues a session that has lost its connection, and decides the fate of its request and its open block.
 *
 *   restore the image ─► find what the request can have done ─► fence its token and claim its tickets ─► verdict
 */
import { DbError, probe, type Step } from '../../../base/index.ts'
import type { TokenHome } from '../../../transaction/partitions/recovery/token-keys.ts'
import { readCatalogAt } from '../../catalog/catalog-history.ts'
import { awaited } from '../../execute/awaited.ts'
import type { PendingRequest, ResumeRequest, ResumeResponse } from '../../ports/failover-protocol.ts'
import type { CommandContext } from '../contexts.ts'
import { microsTo2000 } from '../type-context.ts'
import type { ReplayScript, Ticket } from './block-replay.ts'
import { CommitRecords, type Outcome, resultOf, tokenLifeMs } from './commit-records.ts'
import { type CommitToken, parseToken } from './commit-token.ts'
import { RequestTraits } from './request-traits.ts'
import { restoreImage } from './restore.ts'
import { readResumeRequest } from './resume-request.ts'
import { SignalLog } from './signal-log.ts'

type Waiting<T> = Generator<Step, T, void>

/** Takes a `ResumeRequest`, and returns a `ResumeResponse`. */
export function* resumeSession(session: CommandContext, json: string): Waiting<string> {
  const { image, former, request, block, failsBlock } = readResumeRequest(json)
  const { replay } = session
  const signals = session.service(SignalLog)
  replay.follow(undefined)
  session.block.abort()
  replay.formerIds = former.map(([processId]) => processId)
  const { secret } = replay.seals!
  if (secret.value === undefined && secret.pending !== undefined) yield* awaited(session, secret.pending)
  let lostState: string | undefined
  try {
    yield* restoreImage(session, image)
  } catch (error) {
    if (!(error instanceof DbError) || error.retryable) throw error
    lostState = `state that cannot be restored: ${error.message}`
  }
  if (request === undefined) {
    if (failsBlock) session.block.beginStandIn()
    return JSON.stringify({ verdict: 'resend', lostState } satisfies ResumeResponse)
  }
  for (const [processId, secretKey] of former.slice(-2)) signals.supersede(processId, secretKey)
  const timer = session.timeout.start()
  try {
    const pending = { ...request, mayPlan: request.mayPlan && lostState === undefined }
    const response = yield* new Resumption(session, pending, block).decide()
    const isTerminated = signals.has(session, 'terminate')
    return JSON.stringify({ ...response, isTerminated, lostState: lostState ?? response.lostState })
  } finally {
    timer?.cancel()
    session.cancelled = undefined
  }
}

class Resumption {
  readonly #session: CommandContext
  readonly #request: PendingRequest
  readonly #block: ResumeRequest['block']
  readonly #traits: RequestTraits
  readonly #records: CommitRecords
  /** For each completed request of the block. Empty unless all tickets are genuine. */
  readonly #tickets: readonly (Ticket | undefined)[]
  readonly #last: Ticket | undefined

  constructor(session: CommandContext, request: PendingRequest, block: ResumeRequest['block']) {
    this.#session = session
    this.#request = request
    this.#block = block
    this.#records = session.service(CommitRecords)
    this.#traits = new RequestTraits(session, request, block)
    session.block.abort()
    this.#tickets = this.#open(block?.tickets ?? [])
    this.#last = this.#tickets.findLast((ticket) => ticket !== undefined)
  }

  /** The tickets must be of one block, each at most once, and of the request's commit. */
  #open(texts: readonly string[]): (Ticket | undefined)[] {
    const tickets = texts.map((text) => (text ? this.#session.replay.seals!.open<Ticket>('ticket', text) : undefined))
    const given = tickets.filter((_, i) => texts[i] !== '')
    const commitOf = (token: string): string => JSON.stringify({ ...parseToken(token), issuedMs: 0 })
    const isValid = given.every((one, i) => {
      if (one === undefined || commitOf(one.token) !== commitOf(this.#request.token || given[0]!.token)) return false
      return i === 0 || (one.block === given[0]!.block && one.serial > given[i - 1]!.serial)
    })
    return isValid ? tickets : []
  }

  get #home(): TokenHome | undefined {
    const [start, key] = this.#last?.home?.map((text) => new Uint8Array(Buffer.from(text, 'base64'))) ?? []
    return key && { start, key }
  }

  readonly #isCancelled = (): boolean => {
    const session = this.#session
    const { isCancelled, ageMs } = this.#request
    const startedMicros = session.clock.monotonicMicros() - (session.clock.wallMicros() - session.startedMicros)
    return isCancelled || session.service(SignalLog).has(session, 'cancel', startedMicros - ageMs * 1000)
  };

  *decide(): Waiting<ResumeResponse> {
    const { token } = this.#request
    const { mayCommit, unrecorded, storages, outlastsBlock } = this.#traits
    let outcome: Outcome | undefined
    if (token !== undefined && mayCommit) {
      if (token === '') return this.#unknown('unknown', 'The session had no commit token.')
      const parsed = parseToken(token)
      try {
        outcome = yield* this.#fence(parsed, outlastsBlock ? undefined : this.#home, storages)
      } catch (error) {
        if (!(error instanceof DbError)) throw error
        const isPassing = error.retryable && error.code !== 'query_canceled'
        return this.#unknown(isPassing ? 'unavailable' : 'unknown', `Asking for it failed: ${error.message}.`)
      }
      if (outcome.record !== undefined) return this.#committed(resultOf(outcome.record, parsed))
    }
    if (token !== undefined && unrecorded !== undefined)
      return this.#unknown('unknown', `The request may have used ${unrecorded}, which leaves no record.`)
    const { first, isSingle, endsInBlock } = this.#traits
    const leavesBlock = this.#block === undefined || first === 'commit' || first === 'rollback' ? endsInBlock : true
    const isBegin = first === 'begin' && isSingle
    if (this.#block !== undefined && first === 'rollback' && isSingle) return { verdict: 'abandon', leavesBlock }
    try {
      if (!isBegin && this.#isCancelled()) return { verdict: 'cancelled', leavesBlock }
      const reason = this.#block?.obstacle ?? (yield* this.#prepareReplay(outcome))
      return { verdict: reason === undefined ? 'resend' : 'fail', reason, leavesBlock, isBegin }
    } catch (error) {
      if (!(error instanceof DbError)) throw error
      const reason = `It could not be replayed: ${error.message}.`
      return { verdict: error.code === 'query_canceled' ? 'cancelled' : 'fail', reason, leavesBlock }
    }
  }

  #await<T>(work: Promise<T>): Waiting<T> {
    return awaited(this.#session, this.#session.owner.interruptible(work, false))
  }

  #fence(token: CommitToken, home: TokenHome | undefined, storages: ReadonlySet<number> | undefined): Waiting<Outcome> {
    const { authenticated, database } = this.#session
    this.#records.requireOwn(token, authenticated)
    const claim = this.#last === undefined ? '' : Buffer.from(database.io.random.bytes(12)).toString('hex')
    return this.#await(this.#records.fence(token, { claim, home, storages }))
  }

  #unknown(verdict: 'unknown' | 'unavailable', reason: string): ResumeResponse {
    const { changesSession, endsInBlock } = this.#traits
    const lostState = changesSession ? 'a request that may have changed its state' : undefined
    return { verdict, reason, leavesBlock: endsInBlock, lostState, sealed: '' }
  }

  #committed(stored: ReturnType<typeof resultOf>): ResumeResponse {
    const { first, isSingle, endsInBlock, changesSession } = this.#traits
    const { sequences, ...known } = stored ?? {}
    const result = first === 'commit' && isSingle ? { ...known, tag: 'COMMIT' } : known
    // Otherwise the request may have gone on after this commit.
    const isLast = isSingle && stored !== undefined
    const lostState =
      known.changesSession || (changesSession && !isLast) ? 'settings or other state from its last commit' : undefined
    const { replay, database } = this.#session
    const sealed = replay.seals!.seal('image', {
      sequences: isLast ? sequences : [],
      newestSeen: database.store.latest(),
    })
    return { verdict: 'committed', result, leavesBlock: endsInBlock, lostState, sealed: sealed ?? '' }
  }

  /** Returns the obstacle, if there is one. Without its values, a block is replayed with new ones. */
  *#prepareReplay(fenced: Outcome | undefined): Waiting<string | undefined> {
    const session = this.#session
    const { database, settings } = session
    const last = this.#last
    const doubt = this.#request.token === undefined ? undefined : fenced ? 'fenced' : 'unfenced'
    const values = this.#block?.tickets.map(() => undefined) ?? []
    let script: ReplayScript = { values, doubt, isCancelled: this.#isCancelled }
    const token = last && parseToken(last.token)
    if (token !== undefined && this.#records.nowMs - token.issuedMs < tokenLifeMs) {
      const { micros, snapshot: at } = last!
      const limitMs = settings.number('transaction_timeout') || Number.POSITIVE_INFINITY
      if (this.#records.nowMs - (micros + microsTo2000) / 1000 > limitMs) return 'It has exceeded transaction_timeout.'
      const home = this.#home
      const { record, isClaimed } = fenced ?? (yield* this.#fence(token, home, home ? undefined : new Set()))
      if (record !== undefined) return 'Its session has committed since.'
      if (isClaimed) {
        probe('replayValuesKept')
        const catalog = at > 0 ? yield* this.#await(readCatalogAt(database.store, session.databaseOid, at)) : undefined
        script = {
          ...script,
          values: this.#tickets.map((one) => one?.values),
          micros,
          snapshot: catalog && { at, catalog },
        }
      }
    }
    if (this.#block?.hasSnapshot && script.snapshot === undefined) return 'Its snapshot cannot be kept.'
    for (const [source, , drawn] of script.values.flatMap((lists) => lists ?? []))
      if (typeof source === 'number') session.sequences.skipPast(source, BigInt(drawn.at(-1)!))
    session.replay.follow(script)
    return undefined
  }
}
