/** Concurrent COPYs of ascending keys, which take no row locks. Of two that share a key, one must get 23505. */
import { checkWrites, type UniqueWrite } from '../checkers/writes.ts'
import type { Violation } from '../history.ts'
import type { Bench, Turn, Workload } from './workload.ts'

export class Appends implements Workload {
  readonly name = 'appends'
  readonly weight = 1
  readonly setup = 'create table journal (id int primary key, batch int not null);'
  readonly #bench: Bench
  readonly #writes: UniqueWrite[] = []
  #tail = 0

  constructor(bench: Bench) {
    this.#bench = bench
  }

  async step(turn: Turn): Promise<void> {
    this.#tail += 10
    await this.#bench.atTwoGateways(turn, (one) => this.#copy(one))
  }

  async #copy({ client, node, random }: Turn): Promise<void> {
    const batch = this.#bench.value()
    const first = this.#tail + random.below(4)
    const lines = [0, 2, 4].map((offset) => `${first + offset}\t${batch}\n`)
    const copy = () => node.client!.copyIn('copy journal from stdin', [Buffer.from(lines.join(''))])
    const { times } = await this.#bench.operate(this.name, node, copy, ['23505'])
    for (const key of lines) this.#writes.push({ client, ...times, key: key.trim(), value: '' })
  }

  async judge(): Promise<Violation[]> {
    const rows = await this.#bench.read<{ id: number; batch: number }>('table journal')
    return checkWrites(
      this.#writes,
      rows.map(({ id, batch }) => [`${id}\t${batch}`, '']),
    )
  }
}
