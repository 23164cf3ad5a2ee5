/** Continues a relayed session at its gateway after the loss of its borrowed copy, by the rules of wire/pg-replay. */
import { asDbError, DbError, probe } from '../../base/index.ts'
import { ByteWriter } from '../../encoding/index.ts'
import { sleep } from '../../io/index.ts'
import type { ClientSession } from '../../sql/session/contexts.ts'
import { backend, type FrameReader, type GatewayPort, writeQuery } from '../../wire/index.ts'
import { writeParameterStatus } from '../../wire/pg/server-messages.ts'
import type { Link } from '../../wire/pg-replay/link.ts'
import { messageReader, type Request } from '../../wire/pg-replay/request.ts'
import { type Rebuilt, Resumption } from '../../wire/pg-replay/resumption.ts'
import { commitsOnly } from '../../wire/pg-replay/statement-traits.ts'
import { CannotResume, type TransactionLog } from '../../wire/pg-replay/transaction-log.ts'
import type { GatewayState } from './gateway-state.ts'

/** Deadline: the gateway asks for the outcome of a commit this long, and pauses this long between attempts. */
const patienceMicros = 30_000_000
const pauseMs = 100

export class Takeover implements Link {
  readonly #session: ClientSession
  readonly #port: GatewayPort
  readonly #state: GatewayState

  constructor(session: ClientSession, port: GatewayPort, state: GatewayState) {
    this.#session = session
    this.#port = port
    this.#state = state
  }

  /**
   * Returns the response to a request that had committed, the error for one that cannot be repeated, or undefined if the
   * session is ready to run it. After an error, the session has the status that the client is to be told.
   */
  async run(request: Request, log: TransactionLog, isInBlock: boolean): Promise<Rebuilt | DbError | undefined> {
    const session = this.#session
    const state = this.#state
    const isCommit = request.isRetained && commitsOnly.test(request.contents(state.texts()).texts[0] ?? '')
    const result = await this.#resume(request, new Resumption(request, state, log, isInBlock))
    if (result instanceof DbError) await this.#abort(isInBlock && !isCommit && request.outcome === 'none')
    // The values that the request drew are unknown. An error is better than an older value.
    if (request.outcome !== 'none' && !isCommit) session.currvals.values.clear()
    if (session.currvals.values.size === 0) session.currvals.last = undefined
    const { writer } = this.#port.outbox
    for (const [name, value] of state.reportedSettings.size > 0 ? session.reported() : [])
      if (state.reportedSettings.has(name)) writeParameterStatus(writer, name, value)
    return result
  }

  async #resume(request: Request, resumption: Resumption<Link>): Promise<Rebuilt | DbError | undefined> {
    const { clock, tasks } = this.#session.database.io
    const deadline = clock.monotonicMicros() + patienceMicros
    let cause: DbError | undefined
    while (resumption.needsConnection && !this.#session.closed) {
      try {
        return await resumption.run(this)
      } catch (error) {
        cause = asDbError(error)
      }
      if (request.outcome !== 'unknown' || !cause.retryable || clock.monotonicMicros() > deadline) break
      await sleep(tasks, pauseMs)
    }
    probe('relayNotResumed')
    const failure = resumption.failure(cause)
    if (!(failure instanceof CannotResume)) return failure
    return new DbError('serialization_failure', 'the transaction was lost with the node that ran it', {
      detail: cause === undefined || cause === failure ? failure.detail : `Its replay failed: ${cause.message}.`,
      hint: 'Run the transaction again.',
    })
  }

  async #abort(staysInBlock: boolean): Promise<void> {
    const session = this.#session
    if (session.status !== 'I') await this.#query('ROLLBACK')
    this.#state.endTransaction()
    this.#state.installUnnamed()
    session.block.replayedMicros = 0
    if (!staysInBlock) return
    await this.#query('BEGIN')
    session.fail()
  }

  #query(text: string): Promise<void> {
    const out = new ByteWriter(32)
    writeQuery(out, text)
    return this.call([out.copy()], () => {})
  }

  /** Never settles if the connection ends first. */
  call(parts: readonly Uint8Array[], visit: (frame: FrameReader) => void): Promise<void> {
    const { outbox } = this.#port
    const frames = messageReader()
    outbox.flush()
    return new Promise((resolve) => {
      outbox.capture = (bytes) => {
        for (frames.feed(bytes); frames.next(); ) {
          visit(frames)
          if (frames.type !== backend.readyForQuery) continue
          outbox.capture = undefined
          resolve()
        }
      }
      this.#port.run(Buffer.concat(parts))
    })
  }
}
