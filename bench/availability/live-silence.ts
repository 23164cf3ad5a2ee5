/** Measures the longest silence of live queries whose result changes with every payment. One begins at each node. */
import { type Client, open } from '../../src/client/index.ts'
import { describeError } from './load.ts'

export class LiveSilence {
  readonly errors: string[] = []
  readonly #heardMs = new Map<Client, number>()
  #longestMs = 0

  /** Returns the longest silence since the last call. */
  take(): number {
    for (const db of this.#heardMs.keys()) this.#hear(db)
    const longestMs = this.#longestMs
    this.#longestMs = 0
    return longestMs
  }

  async start(addresses: readonly string[]): Promise<void> {
    await this.stop()
    for (const first of addresses) {
      const db = await open(`postgres://lattice@${[first, ...addresses.filter((one) => one !== first)]}/lattice`)
      this.#heardMs.set(db, performance.now())
      this.#follow(db).catch((error: unknown) => this.#heardMs.has(db) && this.errors.push(describeError(error)))
    }
  }

  async stop(): Promise<void> {
    const clients = [...this.#heardMs.keys()]
    this.#heardMs.clear()
    await Promise.all(clients.map((db) => db.close()))
  }

  async #follow(db: Client): Promise<void> {
    for await (const _ of db.live('select sum(balance) from account where balance > 0')) this.#hear(db)
  }

  #hear(db: Client): void {
    if (!this.#heardMs.has(db)) return
    this.#longestMs = Math.max(this.#longestMs, performance.now() - this.#heardMs.get(db)!)
    this.#heardMs.set(db, performance.now())
  }
}
