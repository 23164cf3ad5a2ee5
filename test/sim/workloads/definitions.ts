/**
 * A function that is replaced again and again, and read through a view: no node answers by a definition older than the last
 * that was acknowledged. Replacing it takes no table lock, so it goes on while a node is out of reach.
 *
 * Not here: definitions of tables (schema.ts).
 */
import type { Violation } from '../history.ts'
import type { Bench, Turn, Workload } from './workload.ts'

const define = (n: number) => `create or replace function edition() returns int language sql as 'select ${n}'`

export class Definitions implements Workload {
  readonly name = 'definitions'
  readonly weight = 1
  readonly setup = `${define(0)}; create view current_edition as select edition();`
  readonly #bench: Bench
  readonly #violations: Violation[] = []
  #acknowledged = 0
  #changing = false

  constructor(bench: Bench) {
    this.#bench = bench
  }

  async step({ node, random }: Turn): Promise<void> {
    const run = (text: string) =>
      this.#bench.operate(this.name, node, () => node.client!.query<{ edition: number }>(text))
    if (!this.#changing && random.below(8) === 0) {
      const edition = this.#bench.value()
      this.#changing = true
      if ((await run(define(edition))).times.status === 'ok') this.#acknowledged = edition
      this.#changing = false
      return
    }
    const least = this.#acknowledged
    const { times, result } = await run('table current_edition')
    const edition = result?.rows[0].edition ?? least
    const message = `node ${node.id} went by edition ${edition} after ${least} was acknowledged`
    if (edition < least) this.#violations.push({ kind: 'old-definition', message, operations: [times.index] })
  }

  async judge(): Promise<Violation[]> {
    return this.#violations
  }
}
