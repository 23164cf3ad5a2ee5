/**
 * The replica of a `:memory:` database: no log, an entry is committed when the loop's current task is done.
 *
 * Not here: durability, of which there is none.
 */
import { microtask } from '../../base/index.ts'
import type { Parts } from '../../replication/index.ts'
import { ApplyQueue, type Replica, type StateMachine } from '../../replication/index.ts'

export class VolatileReplica implements Replica {
  readonly stream: number
  readonly full = false
  readonly #queue: ApplyQueue
  #index: number

  constructor(stream: number, machine: StateMachine, index = 0) {
    this.#index = index
    this.stream = stream
    this.#queue = new ApplyQueue(machine, stream)
  }

  makeRoom(): undefined {}

  propose(payload: Uint8Array, _transactionId: number, applied: () => void, parts?: Parts): void {
    const index = ++this.#index
    microtask(() => this.#queue.apply(payload, index, applied, parts))
  }

  async addPart(): Promise<void> {}

  dropParts(): void {}

  reclaim(): void {}

  close(): Promise<void> {
    return this.#queue.idle()
  }
}
