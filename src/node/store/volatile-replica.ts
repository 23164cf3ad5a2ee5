/**
 * The replica of a `:memory:` database: no log, an entry is committed when the loop's current task is done.
 *
 * Not here: durability, of which there is none.
 */
import { getOrInsert, microtask } from '../../base/index.ts'
import type { Parts } from '../../replication/index.ts'
import { ApplyQueue, type Replica, type StateMachine } from '../../replication/index.ts'

export class VolatileReplica implements Replica {
  readonly stream: number
  readonly full = false
  readonly #queue: ApplyQueue
  readonly #parts = new Map<number, Uint8Array[]>()
  #index: number

  constructor(stream: number, machine: StateMachine, index = 0) {
    this.#index = index
    this.stream = stream
    this.#queue = new ApplyQueue(machine, stream)
  }

  makeRoom(): undefined {}

  propose(payload: Uint8Array, transactionId: number, applied: () => void, parts?: Parts): void {
    const index = ++this.#index
    const dropping = (): void => {
      this.dropParts(transactionId)
      applied()
    }
    microtask(() => this.#queue.apply(payload, index, parts === undefined ? applied : dropping, parts))
  }

  async addPart(part: Uint8Array, transactionId: number): Promise<void> {
    getOrInsert(this.#parts, transactionId, () => []).push(part)
  }

  readParts(transactionId: number): Parts {
    return this.#parts.get(transactionId)!
  }

  dropParts(transactionId: number): void {
    this.#parts.delete(transactionId)
  }

  reclaim(): void {}

  close(): Promise<void> {
    return this.#queue.idle()
  }
}
