/** A connection in memory between a driver, which sees a stream, and a server, which sees a `Socket`. */
import { Duplex } from 'node:stream'
import { microtask } from '../../base/index.ts'
import type { Guest, Socket } from '../../io/index.ts'
import { localAddress } from '../../wire/index.ts'

type Callback = (error?: Error | null) => void

/** The driver's end of a connection, with the methods of net.Socket that node-postgres calls. */
export class DriverStream extends Duplex {
  readonly #accept: (socket: Socket) => Promise<void>
  #onData: (chunk: Uint8Array) => void = () => {}
  readonly #onDrain: (() => void)[] = []
  #paused = false
  /** Completes the write that the server's pause holds up. */
  #written: Callback | undefined
  readonly #guest: Guest | undefined
  #release: (() => void) | undefined

  /** @param guest lets the stream keep the process running, as a socket does */
  constructor(accept: (socket: Socket) => Promise<void>, guest?: Guest) {
    super({ allowHalfOpen: false })
    this.#accept = accept
    this.#guest = guest
    this.once('close', () => this.unref())
  }

  connect(): this {
    this.ref()
    this.#accept(this.#serverEnd()).then(
      () => this.emit('connect'),
      (error: Error) => this.destroy(error),
    )
    return this
  }

  readonly setNoDelay = (): this => this
  readonly setKeepAlive = (): this => this

  ref(): this {
    if (!this.destroyed) this.#release ??= this.#guest?.hold()
    return this
  }

  unref(): this {
    this.#release?.()
    this.#release = undefined
    return this
  }

  override _write(chunk: Buffer, _encoding: BufferEncoding, done: Callback): void {
    // Drivers reuse their buffers.
    this.#onData(Buffer.from(chunk))
    if (this.#paused) this.#written = done
    else done()
  }

  override _read(): void {
    microtask(() => {
      for (const drained of this.#onDrain) drained()
    })
  }

  override _final(done: Callback): void {
    done()
    this.destroy()
  }

  #serverEnd(): Socket {
    // The driver's handlers must not run inside the server's pass over its messages.
    const deliver = (chunk: Buffer | null): void =>
      microtask(() => {
        if (!this.destroyed && !this.readableEnded) this.push(chunk)
      })
    let ended = false
    return {
      remoteAddress: localAddress,
      write: (bytes) => {
        if (!ended) deliver(Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length))
        return this.readableLength < this.readableHighWaterMark
      },
      onData: (handler) => {
        this.#onData = handler
      },
      onDrain: (handler) => void this.#onDrain.push(handler),
      onClose: (handler) => void this.once('close', () => handler(undefined)),
      pause: () => {
        this.#paused = true
      },
      resume: () => {
        const written = this.#written
        this.#paused = false
        this.#written = undefined
        if (written !== undefined) microtask(written)
      },
      end: () => {
        if (!ended) deliver(null)
        ended = true
      },
      destroy: () => void this.destroy(),
    }
  }
}
