/** A worker's view of a client's socket that stays on the ordering thread, because Node.js moves only unused sockets. */
import { microtask } from '../../base/index.ts'
import type { Socket, ThreadCalls } from '../../io/index.ts'
import { type OrderingCalls, windowBytes } from './protocol.ts'

export class RelayedSocket implements Socket {
  readonly remoteAddress = ''
  receive: (chunk: Uint8Array) => void = () => {}
  readonly #id: number
  readonly #calls: ThreadCalls<OrderingCalls>
  #onDrain: () => void = () => {}
  #onClose: (error: undefined) => void = () => {}
  #unconfirmedBytes = 0

  constructor(id: number, calls: ThreadCalls<OrderingCalls>) {
    this.#id = id
    this.#calls = calls
  }

  write(bytes: Uint8Array): boolean {
    // A message would copy the whole buffer behind a view.
    this.#calls.tell('output', this.#id, new Uint8Array(bytes))
    this.#unconfirmedBytes += bytes.length
    if (this.#unconfirmedBytes < windowBytes) return true
    this.#unconfirmedBytes = 0
    void this.#calls.call('drained', this.#id).then(this.#onDrain)
    return false
  }

  onData(handler: (chunk: Uint8Array) => void): void {
    this.receive = (chunk) => handler(Buffer.from(chunk.buffer, chunk.byteOffset, chunk.length))
  }

  onDrain(handler: () => void): void {
    this.#onDrain = handler
  }

  onClose(handler: (error: undefined) => void): void {
    this.#onClose = handler
  }

  pause(): void {
    this.#calls.tell('pauseInput', this.#id, true)
  }

  resume(): void {
    this.#calls.tell('pauseInput', this.#id, false)
  }

  end(): void {
    this.destroy()
  }

  destroy(): void {
    microtask(() => this.#onClose(undefined))
  }
}
