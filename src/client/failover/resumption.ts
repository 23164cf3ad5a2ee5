/**
 * Continues a request on a new connection, after its node has drained or crashed.
 *
 *   it may have committed ─► ask by its token ─► committed: restore the session, and rebuild the response
 *                                     │ never will
 *   it cannot have ───────────────────┴─► restore the session ─► replay the open block ─► send the request again
 */
import { DbError, probe } from '../../base/index.ts'
import { ByteWriter } from '../../encoding/index.ts'
import { writeQuery } from '../../wire/index.ts'
import { beginsOnly, hasOutsideEffects, mayEndBlock, rollsBackOnly } from '../session/statement-traits.ts'
import { type CommitResult, rebuildResponse, resolveCommit, responseLost } from './lost-commit.ts'
import type { Request, RequestContents } from './request.ts'
import type { ServerLink } from './server-link.ts'
import type { SessionState } from './session-state.ts'
import { CannotResume, type TransactionLog, tooLarge } from './transaction-log.ts'

/** Limit: a request that takes its node down must not reach all of them. */
const maxAttempts = 3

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
export function lossOf({ pinned, channels }: SessionState): DbError | undefined {
  if (pinned !== null) return new LostState(pinned)
  if (channels.length === 0) return undefined
  return new DbError('connection_failure', 'the connection to the server was lost', {
    detail: 'The session was listening, and may have missed notifications.',
    hint: 'Listen again, and then read the current data.',
  })
}

/** The response to a request that had committed. */
export interface Rebuilt {
  readonly response: Uint8Array
  /** Ends the session after the response. */
  readonly loss: DbError | undefined
}

export class Resumption {
  readonly #request: Request
  readonly #contents: RequestContents
  readonly #state: SessionState
  readonly #log: TransactionLog
  /** The driver gives its block up, so that needs no replay. */
  readonly #rollsBack: boolean
  /** Why the request cannot be sent again. */
  readonly #obstacle: DbError | undefined
  #committed: CommitResult | undefined

  constructor(request: Request, state: SessionState, log: TransactionLog, isInBlock: boolean) {
    this.#request = request
    this.#state = state
    this.#log = log
    const prepared = state.texts()
    const unreplayable = log.obstacle(prepared)
    const { texts, isSingle, continuesPortal } = (this.#contents = request.contents(prepared))
    this.#rollsBack = isInBlock && isSingle && rollsBackOnly.test(texts[0])
    this.#obstacle = lossOf(state) ?? (this.#rollsBack ? undefined : unreplayable) ?? this.#ownObstacle()
    if (request.outcome !== 'unknown' || !request.isRetained) return
    const commits = (text: string): boolean => (isInBlock ? text === '' || mayEndBlock(text) : !beginsOnly.test(text))
    if (texts.some((text) => hasOutsideEffects.test(text))) request.token = ''
    else if (this.#rollsBack || !(continuesPortal || texts.some(commits))) request.outcome = 'none'
  }

  #ownObstacle(): DbError | undefined {
    const { isRetained, isDelivered, attempts } = this.#request
    if (!isRetained && attempts > 0) return tooLarge()
    if (isDelivered) return new CannotResume('A part of the last response had been delivered.')
    return attempts >= maxAttempts ? new CannotResume(`The last request was cut off ${attempts} times.`) : undefined
  }

  /** Whether another connection can change the result. */
  get needsConnection(): boolean {
    const { outcome, token } = this.#request
    return outcome === 'none' ? this.#obstacle === undefined : token !== ''
  }

  /** Returns undefined when the link is ready for the request. After an error, it may be called with another link. */
  async run(link: ServerLink): Promise<Rebuilt | undefined> {
    const request = this.#request
    if (request.outcome === 'unknown') {
      this.#committed = await resolveCommit(link, request.token)
      request.outcome = this.#committed === undefined ? 'none' : 'committed'
    }
    if (this.#committed !== undefined) return this.#rebuild(link, this.#committed)
    if (!this.needsConnection) throw this.#obstacle
    if (this.#rollsBack) this.#state.endTransaction()
    await this.#state.restore(link)
    if (this.#rollsBack) await beginEmptyBlock(link)
    else await this.#log.replay(link)
    this.#state.take(link.takeReports())
    probe('requestResumed')
    return undefined
  }

  async #rebuild(link: ServerLink, stored: CommitResult): Promise<Rebuilt> {
    const state = this.#state
    const loss = stored.changesSession ? new LostState('settings or other state from its last commit') : lossOf(state)
    state.endTransaction()
    await state.restore(link)
    const response = await rebuildResponse(link, this.#request, this.#contents, stored)
    probe('responseRebuilt')
    return { response, loss }
  }

  /** Returns the driver's error when the session ends. Only 40003 leaves open that the request has had an effect. */
  failure(cause: DbError | undefined): DbError {
    const { outcome } = this.#request
    if (outcome === 'committed') return responseLost()
    if (outcome === 'unknown')
      return new DbError('statement_completion_unknown', 'the connection was lost, and the outcome is unknown', {
        detail: cause && `Asking another node failed: ${cause.message}.`,
        hint: 'Check whether a write committed before repeating it.',
      })
    if (this.#obstacle !== undefined || cause instanceof CannotResume) return this.#obstacle ?? cause!
    return new CannotResume(`No other node took the session: ${cause?.message}.`)
  }
}

async function beginEmptyBlock(link: ServerLink): Promise<void> {
  const out = new ByteWriter(16)
  writeQuery(out, 'BEGIN')
  await link.call([out.copy()], () => {})
}
