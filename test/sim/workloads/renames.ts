/** Rows whose primary key keeps changing while others update them under READ COMMITTED. No update may miss its row. */
import type { Violation } from '../history.ts'
import type { Bench, Turn, Workload } from './workload.ts'

const members = 4

export class Renames implements Workload {
  readonly name = 'renames'
  readonly weight = 1
  readonly setup = `create table member (login int primary key, badge int unique not null, credit int not null);
    insert into member select -i, i, 0 from generate_series(1, ${members}) i;`
  readonly #bench: Bench
  readonly #violations: Violation[] = []
  /** Increments by outcome. */
  readonly #credited = { ok: 0, unknown: 0, failed: 0 }

  constructor(bench: Bench) {
    this.#bench = bench
  }

  async step({ node, random }: Turn): Promise<void> {
    const bench = this.#bench
    const db = node.client!
    const badge = 1 + random.below(members)
    const renames = random.below(3) === 0
    const rows = renames || random.below(4) > 0 ? 1 : badge
    const rename = () =>
      db.transaction(
        async (tx) => {
          const result = await tx.query('update member set login = $1 where badge = $2', [bench.value(), badge])
          await bench.nodes.sleep(random.below(40))
          return result
        },
        { retries: 0 },
      )
    const credit = () =>
      db.query(`update member set credit = credit + 1 where badge ${rows > 1 ? '<=' : '='} $1`, [badge])
    const { times, result } = await bench.operate(this.name, node, renames ? rename : credit, ['40P01'])
    if (!renames) this.#credited[times.status] += rows
    if (result !== undefined && result.rowCount !== rows)
      this.#violations.push({
        kind: 'skipped-row',
        message: `updated ${result.rowCount} of ${rows} rows`,
        operations: [times.index],
      })
  }

  async judge(): Promise<Violation[]> {
    const [{ count, sum }] = await this.#bench.read<{ count: number; sum: number }>(
      'select count(*)::int, sum(credit)::int from member',
    )
    const { ok, unknown } = this.#credited
    const out = this.#violations
    if (count !== members)
      out.push({ kind: 'duplicate-key', message: `${count} members, not ${members}`, operations: [] })
    if (sum < ok || sum > ok + unknown)
      out.push({
        kind: 'lost-write',
        message: `the credit is ${sum} after ${ok} to ${ok + unknown} increments`,
        operations: [],
      })
    return out
  }
}
