/** A client without a socket. It sends a driver's messages to a session, and discards the responses. */
import { END, WAIT } from '../../base/index.ts'
import { ByteWriter } from '../../encoding/index.ts'
import type { Io } from '../../io/index.ts'
import type { SqlSession } from '../../sql/session-api.ts'
import { writeBare, writeBind, writeDescribe, writeExecute, writeParse, writeQuery } from './client-messages.ts'
import { Conversation } from './conversation.ts'
import { FrameReader } from './frames.ts'
import { Outbox } from './outbox.ts'
import { frontend } from './protocol.ts'

export class SilentClient {
  readonly #io: Io
  readonly #out = new ByteWriter()
  readonly #frames = new FrameReader()
  readonly #outbox = new Outbox({ write: () => true, onDrain: () => {} })
  readonly #conversation: Conversation
  #error: unknown

  constructor(session: SqlSession, io: Io) {
    this.#io = io
    this.#frames.typed()
    this.#conversation = new Conversation(session, this.#outbox, io.log)
    this.#conversation.divert = (thrown) => (this.#error = thrown)
    this.#conversation.greet()
  }

  /** Uses the simple protocol. Throws the statement's error. */
  query(text: string): Promise<void> {
    writeQuery(this.#out, text)
    return this.#send()
  }

  /** Uses the extended protocol. Throws the statement's error. */
  execute(text: string, ...values: string[]): Promise<void> {
    writeParse(this.#out, '', text, [])
    writeBind(this.#out, '', '', values, [])
    writeDescribe(this.#out, 'P', '')
    writeExecute(this.#out, '', 0)
    writeBare(this.#out, frontend.sync)
    return this.#send()
  }

  async #send(): Promise<void> {
    const conversation = this.#conversation
    this.#error = undefined
    this.#frames.feed(this.#out.copy())
    this.#out.reset()
    while (this.#frames.next())
      for (let step = conversation.handle(this.#frames); step !== END; step = conversation.resume())
        await (step === WAIT ? conversation.ready() : this.#io.scheduler.pace('silent client'))
    this.#outbox.flush()
    if (this.#error !== undefined) throw this.#error
  }
}
