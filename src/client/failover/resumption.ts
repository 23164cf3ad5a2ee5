/**
 * Continues a request on a new connection, after its node has drained or crashed. The new node gives the verdict.
 *
 *   resend      replay the open block, and send the request again
 *   committed   rebuild the response
 *   others      fail the request, and leave the session idle or in a failed block, as after any error
 */
import { DbError, probe } from '../../base/index.ts'
import {
  cannotReplay,
  outcomeLost,
  type ResumeRequest,
  type ResumeResponse,
} from '../../sql/ports/failover-protocol.ts'
import type { SessionImage } from '../../sql/ports/session-image.ts'
import { rebuildResponse, responseLost } from './lost-commit.ts'
import type { Request, RequestContents } from './request.ts'
import type { ServerLink } from './server-link.ts'
import { merge, type SessionState } from './session-state.ts'
import { type TransactionLog, tooLarge } from './transaction-log.ts'

/** Limit: a request that takes its node down must not reach a third. */
const maxCuts = 2

/** The session had state that no other node can give it. */
export class LostState extends DbError {
  constructor(state: string) {
    super('connection_does_not_exist', `the session was lost with its node, because it had ${state}`, {
      detail: 'Its open transaction, if it had one, was rolled back.',
      hint: 'Create this state again in a new session.',
    })
  }
}

/** Returns the error for a session that cannot survive a time without a connection. */
export function lossOf({ pinned, channels = [] }: SessionImage): DbError | undefined {
  if (pinned) return new LostState(pinned)
  if (channels.length === 0) return undefined
  return new DbError('connection_failure', 'the connection to the server was lost', {
    detail: 'The session was listening, and may have missed notifications.',
    hint: 'Listen again, and then read the current data.',
  })
}

function sessionLost(detail: string | undefined): DbError {
  return new DbError(
    'connection_failure',
    'the connection to the server was lost, and the transaction was rolled back',
    {
      detail,
      hint: 'Run the transaction again.',
    },
  )
}

const terminated = (): DbError => new DbError('admin_shutdown', 'terminating connection due to administrator command')
const cancelled = (): DbError => new DbError('query_canceled', 'canceling statement due to user request')

/** With no field, the link is ready for the request. */
export interface Resumed {
  /** The request had committed, and this is its response. */
  readonly response?: Uint8Array
  /** The request fails, and the session goes on. */
  readonly error?: DbError
  /** Ends the session. */
  readonly loss?: DbError | undefined
}

export class Resumption {
  readonly #request: Request
  readonly #contents: RequestContents
  readonly #state: SessionState
  readonly #log: TransactionLog
  readonly #former: ResumeRequest['former']
  readonly #loss: DbError | undefined
  #verdict: ResumeResponse['verdict'] | undefined

  constructor(request: Request, state: SessionState, log: TransactionLog, former: ResumeRequest['former']) {
    const { latest } = state
    this.#request = request
    this.#state = state
    this.#log = log
    this.#former = former
    this.#contents = request.contents(new Map(latest.statements))
    this.#loss = lossOf(latest)
  }

  /** Whether another connection can change the result. */
  get needsConnection(): boolean {
    return this.#loss === undefined || this.#request.token !== undefined
  }

  /** Why the request cannot be sent again. */
  get #obstacle(): string | undefined {
    const { isComplete, isDelivered, cuts } = this.#request
    if (!isComplete) return tooLarge
    if (isDelivered) return 'A part of the last response had been delivered.'
    return cuts >= maxCuts ? `The last request was cut off ${cuts} times.` : undefined
  }

  /**
   * After an error, it may be called with another link.
   * @param isLast no further attempt follows
   */
  async run(link: ServerLink, isLast: () => boolean): Promise<Resumed> {
    const { token, isCancelled, startMicros, cuts, isComplete, isDelivered } = this.#request
    const { block, tickets, initial, latest } = this.#state
    const mayPlan = this.#loss === undefined && cuts < maxCuts
    const ageMs = (link.openedMicros - startMicros) / 1000
    const obstacle = this.#obstacle ?? block?.obstacle ?? this.#log.obstacle ?? this.#loss?.message
    const response = await link.resume({
      image: obstacle === undefined ? initial : latest,
      former: this.#former,
      request: { statements: this.#contents.statements, token, ageMs, isCancelled, mayPlan },
      block: block && { ...block, ticket: undefined, obstacle, tickets },
    })
    const { verdict, reason, lostState, isTerminated } = response
    if (this.#verdict === undefined || (verdict !== 'unavailable' && verdict !== 'unknown')) this.#verdict = verdict
    if (verdict === 'unavailable' && !isLast()) throw new DbError('connection_failure', reason!)
    const loss = isTerminated
      ? terminated()
      : (this.#loss ?? (lostState === undefined ? undefined : new LostState(lostState)))
    if (verdict === 'committed') return this.#rebuild(link, response, loss)
    if (verdict === 'unknown' || verdict === 'unavailable') return this.#fail(link, response, outcomeLost(reason), loss)
    if (loss !== undefined) return { loss }
    const isHarmless = (verdict === 'abandon' || response.isBegin) && isComplete && !isDelivered
    if (verdict === 'abandon' && isHarmless) return { loss: await this.#restore(link, true) }
    if (verdict === 'cancelled') return this.#fail(link, response, cancelled())
    const refusal = reason ?? (isHarmless ? undefined : obstacle)
    const error = refusal === undefined ? await this.#log.replay(link) : cannotReplay(refusal)
    if (error !== undefined || (this.#request.isCancelled && !isHarmless))
      return this.#fail(link, response, error ?? cancelled())
    probe('requestResumed')
    return {}
  }

  /** Gives the link's session the state that outlasts the lost transaction. Returns the loss, if it cannot. */
  async #restore(link: ServerLink, failsBlock: boolean, sealed?: string): Promise<DbError | undefined> {
    // The driver takes these for prepared, although no report has named them.
    const statements = this.#contents.parsed.slice(0, this.#request.deliveredParses).filter(([name]) => name !== '')
    const image = merge([this.#state.latest, { statements }, sealed === undefined ? {} : { sealed }])
    const { lostState } = await link.resume({ image, former: this.#former, failsBlock })
    return lostState === undefined ? undefined : new LostState(lostState)
  }

  async #fail(
    link: ServerLink,
    { leavesBlock, sealed }: ResumeResponse,
    error: DbError,
    loss?: DbError,
  ): Promise<Resumed> {
    const ending =
      loss ?? (leavesBlock === undefined ? sessionLost(error.detail) : await this.#restore(link, leavesBlock, sealed))
    if (ending === undefined) return { error }
    return { loss: error.code === 'statement_completion_unknown' ? error : ending }
  }

  async #rebuild(link: ServerLink, verdict: ResumeResponse, known: DbError | undefined): Promise<Resumed> {
    const loss = (await this.#restore(link, false, verdict.sealed)) ?? known
    const response = await rebuildResponse(link, this.#request, this.#contents, verdict.result!)
    if (response === undefined) return this.#fail(link, verdict, responseLost(), loss)
    probe('responseRebuilt')
    return { response, loss }
  }

  /** Whether the request may have had an effect. */
  get isInDoubt(): boolean {
    return (
      this.#request.token !== undefined && ['committed', 'unknown', 'unavailable'].includes(this.#verdict ?? 'unknown')
    )
  }

  /** Returns the driver's error when no node takes the session. Only 40003 leaves open that the request has had an effect. */
  failure(cause: DbError | undefined): DbError {
    if (this.#verdict === 'committed') return responseLost()
    const detail = `No other node took the session: ${cause?.message}.`
    return this.isInDoubt ? outcomeLost(detail) : (this.#loss ?? sessionLost(detail))
  }
}
