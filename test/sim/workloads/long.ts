/** Transactions that stay open beyond the retention of old versions. They conflict with nobody, so they must commit. */
import { checkWrites, type UniqueWrite } from '../checkers/writes.ts'
import type { Violation } from '../history.ts'
import type { Bench, Turn, Workload } from './workload.ts'

export class Long implements Workload {
  readonly name = 'long'
  readonly weight = 1
  readonly setup = `create table tally (id int primary key, n int not null);
    create table draft (id int primary key, tally int not null references tally);
    insert into tally values (1, 0), (2, 0);`
  readonly #bench: Bench
  readonly #writes: UniqueWrite[] = []
  readonly #violations: Violation[] = []

  constructor(bench: Bench) {
    this.#bench = bench
  }

  /** Supersedes the version that the long transaction has read, in a row that its foreign key has locked. */
  async step({ node }: Turn): Promise<void> {
    await this.#bench.operate(this.name, node, () => node.client!.query('update tally set n = n + 1 where id = 1'))
  }

  async slowStep({ client, node, random }: Turn): Promise<void> {
    const bench = this.#bench
    const id = bench.value()
    const isolation = random.pick(['read committed', 'repeatable read'] as const)
    const parent = random.between(1, 2)
    const { times } = await bench.operate(`${this.name}-open`, node, () =>
      node.client!.transaction(
        async (tx) => {
          const count = async () => (await tx.query<{ n: number }>('select n from tally where id = 1')).rows[0].n
          const before = await count()
          await tx.query('insert into draft values ($1, $2)', [id, parent])
          if (random.chance(0.3)) await tx.query('update tally set n = n + 1 where id = 2')
          if (random.chance(0.2)) await tx.query(`create table draft_${id} (id int primary key)`)
          await bench.nodes.sleep(random.between(2_000, 18_000))
          const after = await count()
          if (isolation === 'repeatable read' ? after !== before : after < before)
            this.#violations.push({ kind: 'unrepeatable-read', message: `${before}, then ${after}`, operations: [] })
        },
        { isolation, retries: 0 },
      ),
    )
    this.#writes.push({ client, ...times, key: String(id), value: String(parent) })
  }

  async judge(): Promise<Violation[]> {
    const rows = await this.#bench.read<{ id: string; tally: string }>('select id::text, tally::text from draft')
    return [
      ...this.#violations,
      ...checkWrites(
        this.#writes,
        rows.map(({ id, tally }) => [id, tally]),
      ),
    ]
  }
}
