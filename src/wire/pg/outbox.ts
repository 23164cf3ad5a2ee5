/**
 * What a connection has to say: messages are appended to one growable buffer, which goes to the socket in one write
 * when an input chunk is done, when a flush is asked for, or when it has grown large.
 *
 *   messages ─► writer ─flush─► socket ─ says "too slow" ─► blocked, until drain
 *
 * A socket does not copy what it is given. Short output is therefore copied out (cheaper than a new buffer); long
 * output leaves with the buffer, and the writer gets a new one.
 *
 * What may yet be taken back is held: it stays when what was written before it leaves.
 *
 * Not here: who produces, and how it stops while `blocked`.
 */
import { knobs, type Reservations } from '../../base/index.ts'
import { ByteWriter, copyBytes } from '../../encoding/index.ts'
import type { Socket } from '../../io/index.ts'

/** Fits the greeting and short results, which is all that most connections send. */
const startBytes = 1024
/** The buffer that follows long output. */
const nextBytes = 16 * 1024

export class Outbox {
  readonly writer = new ByteWriter(startBytes)
  readonly #socket: Pick<Socket, 'write'>
  #blocked = false
  /** Where what is held begins, else -1. */
  #held = -1
  #closed = false
  #drained: (() => void)[] = []
  /** Bytes that went to the socket. */
  sentBytes = 0
  /** Those that went there since the peer began to read too slowly. */
  unreadBytes = 0
  /** Pays for `unreadBytes`. */
  memory: Reservations | undefined

  constructor(socket: Pick<Socket, 'write' | 'onDrain'>) {
    this.#socket = socket
    socket.onDrain(() => this.#unblock())
  }

  /** True while the peer reads too slowly; producers wait for `drained`. */
  get blocked(): boolean {
    return this.#blocked
  }

  /** What is written from now on stays here until `release`, or until it is long. */
  hold(): void {
    this.#held = this.writer.length
  }

  release(): void {
    this.#held = -1
  }

  /** True while nothing has left of what was written since `hold`. */
  get holding(): boolean {
    return this.#held >= 0
  }

  /** Drops what is held, and goes on holding. */
  takeBack(): void {
    this.writer.length = this.#held
  }

  /** Hands everything but what is held to the socket. False when the peer reads too slowly. */
  flush(): boolean {
    const writer = this.writer
    const end = writer.length
    if (end - this.#held >= knobs.outputFlushBytes) this.#held = -1
    const length = this.#held < 0 ? end : this.#held
    if (length === 0) return !this.#blocked
    if (this.#closed) {
      writer.reset()
      this.#held = -1
      return true
    }
    let bytes: Buffer
    if (length <= knobs.maxCopiedOutputBytes) {
      bytes = Buffer.allocUnsafe(length)
      copyBytes(writer.buffer, 0, length, bytes, 0)
      if (length < end) writer.buffer.copyWithin(0, length, end)
    } else {
      bytes = writer.buffer.subarray(0, length)
      const held = writer.buffer.subarray(length, end)
      writer.buffer = Buffer.allocUnsafeSlow(Math.max(nextBytes, held.length))
      held.copy(writer.buffer)
    }
    // An error may have cut a large row off.
    if (length === end && writer.buffer.length > 16 * nextBytes) writer.buffer = Buffer.allocUnsafeSlow(startBytes)
    writer.length = end - length
    if (this.#held > 0) this.#held = 0
    this.sentBytes += length
    if (!this.#socket.write(bytes)) this.#blocked = true
    if (this.#blocked) {
      this.unreadBytes += length
      this.memory?.charge(length)
    }
    return !this.#blocked
  }

  /** Resolves when the peer has read enough, or is gone. */
  drained(): Promise<void> {
    if (!this.#blocked) return Promise.resolve()
    return new Promise((resolve) => this.#drained.push(resolve))
  }

  /** The socket is gone: nobody waits any more, and what is written is dropped. */
  close(): void {
    this.#closed = true
    this.#unblock()
  }

  #unblock(): void {
    this.#blocked = false
    if (this.unreadBytes > 0) this.memory?.release(this.unreadBytes)
    this.unreadBytes = 0
    const waiting = this.#drained
    if (waiting.length === 0) return
    this.#drained = []
    for (const resolve of waiting) resolve()
  }
}
