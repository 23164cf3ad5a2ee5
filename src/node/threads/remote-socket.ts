/** A client's socket that a worker thread owns, as the ordering thread's connection sees it. */
import type { SecureSocket, Socket, ThreadCalls, TlsServerOptions } from '../../io/index.ts'
import type { SqlSession } from '../../sql/session-api.ts'
import type { SessionCarrier } from '../../wire/index.ts'
import type { LentSession } from './lent-session.ts'
import { type WorkerCalls, windowBytes } from './protocol.ts'

export class RemoteSocket implements Socket, SessionCarrier {
  readonly remoteAddress: string
  session: LentSession | undefined
  readonly #id: number
  readonly #calls: ThreadCalls<WorkerCalls>
  readonly #lentSession: (session: SqlSession) => LentSession
  #onData: (chunk: Uint8Array) => void = () => {}
  #onDrain: () => void = () => {}
  #onClose: (error: Error | undefined) => void = () => {}
  #receivedBytes = 0
  /** Of those, the bytes that the worker has not been told of. */
  #unreportedBytes = 0
  #unsentBytes = 0
  #isPaused = false
  #isSecuring = false

  constructor(
    id: number,
    remoteAddress: string,
    calls: ThreadCalls<WorkerCalls>,
    lentSession: (session: SqlSession) => LentSession,
  ) {
    this.#id = id
    this.remoteAddress = remoteAddress
    this.#calls = calls
    this.#lentSession = lentSession
  }

  received(bytes: Uint8Array): void {
    // Plaintext that crossed the start of a handshake would be taken for part of the encrypted stream (CVE-2021-23214).
    if (this.#isSecuring) return this.destroy()
    this.#receivedBytes += bytes.length
    this.#unreportedBytes += bytes.length
    this.session?.takeBack({})
    this.#onData(bytes)
    this.#reportConsumed()
  }

  #reportConsumed(): void {
    if (this.#isPaused || this.#unreportedBytes < windowBytes / 4) return
    this.#calls.tell('consumed', this.#id, this.#unreportedBytes)
    this.#unreportedBytes = 0
  }

  sent(bytes: number): void {
    this.#unsentBytes -= bytes
    if (this.#unsentBytes < windowBytes) this.#onDrain()
  }

  closed(): void {
    this.session?.abandon()
    this.#onClose(undefined)
  }

  write(bytes: Uint8Array): boolean {
    // A message would copy the whole buffer behind a view.
    this.#calls.tell('write', this.#id, new Uint8Array(bytes))
    this.#unsentBytes += bytes.length
    return this.#unsentBytes < windowBytes
  }

  onData(handler: (chunk: Uint8Array) => void): void {
    this.#onData = handler
  }

  onDrain(handler: () => void): void {
    this.#onDrain = handler
  }

  onClose(handler: (error: Error | undefined) => void): void {
    this.#onClose = handler
  }

  pause(): void {
    this.#isPaused = true
  }

  resume(): void {
    this.#isPaused = false
    this.#reportConsumed()
  }

  end(): void {
    this.#calls.tell('end', this.#id)
  }

  destroy(): void {
    this.#calls.tell('destroy', this.#id)
  }

  async secure(options: TlsServerOptions, begun: Uint8Array | undefined): Promise<SecureSocket> {
    this.#isSecuring = true
    const facts = await this.#calls.call('secure', this.#id, options, begun)
    this.#isSecuring = false
    return Object.assign(this, facts)
  }

  lend(session: SqlSession, messageBytes: number): void {
    this.session ??= this.#lentSession(session)
    this.session.offer(this.#receivedBytes, messageBytes)
  }

  recall(returned: () => void, interrupts?: boolean): boolean {
    return this.session?.recall(returned, interrupts) ?? false
  }
}
