/** A migration that locks a table, copies it and swaps the copy in. Only the table lock keeps it from losing inserts. */
import { checkWrites, type UniqueWrite } from '../checkers/writes.ts'
import type { Violation } from '../history.ts'
import type { Bench, Turn, Workload } from './workload.ts'

export class Swaps implements Workload {
  readonly name = 'swaps'
  readonly weight = 1
  readonly setup = 'create table entry (id int primary key);'
  readonly #bench: Bench
  readonly #writes: UniqueWrite[] = []
  #isMigrating = false

  constructor(bench: Bench) {
    this.#bench = bench
  }

  /** The migration brings its own writers. All clients would soon wait for its lock. */
  async step(turn: Turn): Promise<void> {
    if (!this.#isMigrating) await this.#insert(turn)
  }

  async #insert({ client, node }: Turn): Promise<void> {
    const id = this.#bench.value()
    const { times } = await this.#bench.operate(this.name, node, () =>
      node.client!.query('insert into entry values ($1)', [id]),
    )
    this.#writes.push({ client, ...times, key: String(id), value: '' })
  }

  async slowStep(turn: Turn): Promise<void> {
    const { node, random } = turn
    const { nodes } = this.#bench
    const copy = `entry_${this.#bench.value()}`
    let inserts: Promise<void>[] = []
    this.#isMigrating = true
    await this.#bench.operate(`${this.name}-migration`, node, () =>
      node.client!.transaction(
        async (tx) => {
          await tx.query(`lock table entry in ${random.pick(['share', 'exclusive', 'access exclusive'])} mode`)
          await tx.script(`create table ${copy} (id int primary key); insert into ${copy} table entry`)
          await Promise.race([nodes.sleep(random.below(4_000)), node.died])
          inserts = nodes.alive().map((other) => this.#insert({ ...turn, node: other }))
          await nodes.sleep(random.below(300))
          await tx.script(`drop table entry; alter table ${copy} rename to entry`)
        },
        { retries: 0 },
      ),
    )
    await Promise.all(inserts)
    this.#isMigrating = false
    await nodes.sleep(random.below(1_500))
  }

  async judge(): Promise<Violation[]> {
    const rows = await this.#bench.read<{ id: string }>('select id::text from entry')
    return checkWrites(
      this.#writes,
      rows.map(({ id }) => [id, '']),
    )
  }
}
