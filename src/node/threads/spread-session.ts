/**
 * A connection whose session has spread to a worker thread. Its socket stays here, and all its input passes through the worker,
 * which runs a request or sends it back. Leaving is a barrier: input is held until the worker has closed its side.
 */
import { knobs, probe } from '../../base/index.ts'
import type { ThreadCalls } from '../../io/index.ts'
import type { SqlSession } from '../../sql/session-api.ts'
import type { RelayPort, SessionRelay } from '../../wire/pg/session-carrier.ts'
import type { WorkerCalls } from './protocol.ts'
import type { RemoteSocket } from './remote-socket.ts'

export class SpreadSession implements SessionRelay {
  readonly port: RelayPort
  readonly #id: number
  readonly #calls: ThreadCalls<WorkerCalls>
  readonly #remote: RemoteSocket
  #isLeaving = false
  /** Set once the worker has been told to close. */
  #held: Uint8Array[] | undefined
  /** In the current window: chunks of input, and those that came back. */
  #sent = 0
  #returned = 0

  constructor(id: number, calls: ThreadCalls<WorkerCalls>, remote: RemoteSocket, port: RelayPort) {
    this.#id = id
    this.#calls = calls
    this.#remote = remote
    this.port = port
    remote.onData((chunk) => {
      this.#returned++
      port.receive(chunk)
    })
    remote.onClose(() => port.ended(this.#held))
    calls.tell('relay', id)
    probe('sessionSpread')
  }

  input(chunk: Uint8Array): void {
    if (this.#held !== undefined) return void this.#held.push(chunk)
    this.#calls.tell('input', this.#id, new Uint8Array(chunk))
    if (++this.#sent < knobs.relayWindowRequests) return
    if (2 * this.#returned > this.#sent) this.leave()
    this.#sent = this.#returned = 0
  }

  /** Brings the session back for good, after its running request. */
  leave(): void {
    if (this.#isLeaving) return
    this.#isLeaving = true
    probe('sessionGathered')
    const close = (): void => {
      this.#held = []
      this.close()
    }
    if (!this.#remote.recall(close)) close()
  }

  lend(session: SqlSession, messageBytes: number): void {
    if (!this.#isLeaving) this.#remote.lend(session, messageBytes)
  }

  recall(returned: () => void, interrupts?: boolean): boolean {
    return this.#remote.recall(returned, interrupts)
  }

  close(): void {
    this.#remote.destroy()
  }
}
