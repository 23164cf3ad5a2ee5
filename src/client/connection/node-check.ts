/** One node's side channel for health checks. It carries nothing else, so a long query is never taken for a dead node. */
import { knobs } from '../../base/index.ts'
import type { Io, Socket } from '../../io/index.ts'
import { type Condition, healthRequest, readCondition } from '../../wire/pg/health-check.ts'
import type { Host } from '../../wire/pg-client/connection-string.ts'

/** Limit: the rounds before a server without health checks is asked again. It logs an error each time. */
const unsupportedRounds = 2_400
/** Limit: the responses whose quickest counts as the round trip. */
const distanceSamples = 8

export class NodeCheck {
  /** Rounds since the oldest request without a response. Counting them keeps a stall of this process from blaming the node. */
  missedRounds = 0
  readonly #io: Io
  readonly #host: Host
  #reported: Condition | undefined
  #attempt: AbortController | undefined
  #socket: Socket | undefined
  #sentMicros: number | undefined
  #restingRounds = 0
  #samples = 0
  #quickestMs = Number.POSITIVE_INFINITY

  constructor(io: Io, host: Host) {
    this.#io = io
    this.#host = host
  }

  /** Undefined while it is unknown. */
  get condition(): Condition | undefined {
    return this.missedRounds > knobs.silentNodeChecks ? 'unavailable' : this.#reported
  }

  get isSuspect(): boolean {
    return this.missedRounds > 1 || (this.#reported ?? 'well') !== 'well'
  }

  /** Undefined until it is measured. */
  get roundTripMs(): number | undefined {
    return this.#samples < distanceSamples ? undefined : this.#quickestMs
  }

  /** Call once in each round. */
  check(): void {
    if (this.#restingRounds-- > 0) return
    // TCP's backoff could keep the old connection silent long after the node has returned.
    if (++this.missedRounds % (2 * knobs.silentNodeChecks) === 0) this.#disconnect()
    if (this.#attempt === undefined) this.#connect()
    else this.#send()
  }

  /** Call when the node is not checked for a while. */
  close(): void {
    this.#disconnect()
    this.#reported = undefined
    this.missedRounds = 0
  }

  #disconnect(): void {
    const [attempt, socket] = [this.#attempt, this.#socket]
    this.#attempt = this.#socket = this.#sentMicros = undefined
    if (socket === undefined) attempt?.abort()
    else socket.destroy()
  }

  #connect(): void {
    const attempt = (this.#attempt = new AbortController())
    const ended = (error: unknown): void => {
      if (this.#attempt !== attempt) return
      // A refusal is no silence: a node that drains or is full still serves its sessions.
      const isUnreachable = /UNREACH|TIMEDOUT/.test(`${(error as { cause?: { code?: string } })?.cause?.code}`)
      if (isUnreachable) this.#disconnect()
      else this.close()
    }
    this.#io.network.connect(this.#host.host, this.#host.port, { signal: attempt.signal }).then((socket) => {
      if (this.#attempt !== attempt) return socket.destroy()
      this.#socket = socket
      socket.unref?.()
      socket.onClose(ended)
      socket.onData((chunk) => this.#socket === socket && this.#receive(chunk[0]))
      this.#send()
    }, ended)
  }

  #send(): void {
    if (this.#socket === undefined || this.#sentMicros !== undefined) return
    this.#sentMicros = this.#io.clock.monotonicMicros()
    this.#socket.write(healthRequest())
  }

  #receive(code: number): void {
    this.#reported = readCondition(code)
    if (this.#reported === undefined || this.#sentMicros === undefined) {
      this.#restingRounds = unsupportedRounds
      return this.close()
    }
    this.#quickestMs = Math.min(this.#quickestMs, (this.#io.clock.monotonicMicros() - this.#sentMicros) / 1000)
    this.#sentMicros = undefined
    this.missedRounds = 0
    if (++this.#samples < distanceSamples) this.#send()
  }
}
