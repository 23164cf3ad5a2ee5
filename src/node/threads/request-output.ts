/**
 * Holds a worker's responses back on their way to the socket: that of the running request while it may be taken back, and
 * finished ones until the ordering thread has released their locks.
 */
import type { Socket } from '../../io/index.ts'

/** A request with a longer response moves to the ordering thread, unless it is certain to stay here. */
const maxHeldBytes = 4 * 1024 * 1024

export class RequestOutput implements Pick<Socket, 'write' | 'onDrain'> {
  /** Whether the client has a part of the running request's response. */
  isStreaming = false
  /** Whether the held response has reached its limit. */
  isFull = false
  /** Calls to the ordering thread that the next response must follow. */
  #awaited = 0
  #finished: Uint8Array[] = []
  #running: Uint8Array[] = []
  #runningBytes = 0
  #onDrain: () => void = () => {}
  readonly #send: (bytes: Uint8Array) => boolean
  readonly #mayStream: () => boolean

  /** @param mayStream whether the running request is certain to stay on this thread */
  constructor(send: (bytes: Uint8Array) => boolean, mayStream: () => boolean) {
    this.#send = send
    this.#mayStream = mayStream
  }

  write(bytes: Uint8Array): boolean {
    this.#running.push(bytes)
    this.#runningBytes += bytes.length
    if (!this.isStreaming && !this.#mayStream()) {
      this.isFull = this.#runningBytes >= maxHeldBytes
      return !this.isFull
    }
    this.finishRequest()
    this.isStreaming = true
    return this.release()
  }

  onDrain(handler: () => void): void {
    this.#onDrain = handler
  }

  drained(): void {
    this.#onDrain()
  }

  finishRequest(): void {
    for (let i = 0; i < this.#running.length; i++) this.#finished.push(this.#running[i])
    this.discardRequest()
  }

  discardRequest(): void {
    this.#running.length = this.#runningBytes = 0
    if (this.isFull) this.#onDrain()
    this.isStreaming = this.isFull = false
  }

  after(call: Promise<unknown>): void {
    this.#awaited++
    const done = (): void => {
      this.#awaited--
      this.flush()
    }
    call.then(done, done)
  }

  flush(): void {
    if (this.#awaited === 0) this.release()
  }

  /** Sends the finished responses at once. Returns false if the client reads too slowly. */
  release(): boolean {
    const finished = this.#finished
    if (finished.length === 0) return true
    const bytes = finished.length === 1 ? finished[0] : Buffer.concat(finished)
    finished.length = 0
    return this.#send(bytes)
  }
}
