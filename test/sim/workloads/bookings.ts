/** Concurrent bookings of overlapping periods under an exclusion constraint. */
import { checkWrites, type UniqueWrite } from '../checkers/writes.ts'
import type { Violation } from '../history.ts'
import type { Bench, Turn, Workload } from './workload.ts'

export class Bookings implements Workload {
  readonly name = 'bookings'
  readonly weight = 1
  readonly setup =
    'create table booking (id int primary key, during int4range not null, exclude using gist (during with &&));'
  readonly #bench: Bench
  readonly #writes: UniqueWrite[] = []
  #today = 0

  constructor(bench: Bench) {
    this.#bench = bench
  }

  async step(turn: Turn): Promise<void> {
    this.#today += 8
    await this.#bench.atTwoGateways(turn, (one) => this.#book(one))
  }

  async #book({ client, node, random }: Turn): Promise<void> {
    const bench = this.#bench
    const id = bench.value()
    const start = this.#today + random.below(6)
    const during = `[${start},${start + random.between(1, 6)})`
    const text = 'insert into booking values ($1, $2)'
    const atOnce = async () => void (await node.client!.query(text, [id, during]))
    const slowly = () =>
      node.client!.transaction(
        async (tx) => {
          await tx.query(text, [id, during])
          await bench.nodes.sleep(random.below(200))
        },
        { isolation: bench.shape.isolation, retries: 0 },
      )
    const { times } = await bench.operate(this.name, node, random.pick([atOnce, slowly]), ['23P01', ...bench.conflicts])
    this.#writes.push({ client, ...times, key: String(id), value: during })
  }

  async judge(): Promise<Violation[]> {
    const rows = await this.#bench.read<{ id: string; during: string; lower: number; upper: number }>(
      'select id::text, during::text, lower(during), upper(during) from booking order by 3',
    )
    const overlaps = rows
      .filter(({ lower }, i) => i > 0 && lower < rows[i - 1].upper)
      .map(({ during }) => ({
        kind: 'double-booking',
        message: `${during} overlaps an earlier period`,
        operations: [],
      }))
    return [
      ...overlaps,
      ...checkWrites(
        this.#writes,
        rows.map(({ id, during }) => [id, during]),
      ),
    ]
  }
}
