/** A batch of rows is inserted, backfilled and purged, while other clients edit single rows. The purge must spare the edited ones. */
import type { Status, Violation } from '../history.ts'
import type { Bench, Turn, Workload } from './workload.ts'

const batchRows = 150

interface Batch {
  readonly id: number
  /** By row: the edits that have changed it, or may have. */
  readonly edits: Status[][]
  backfill: Status
  purge: Status
}

interface Row {
  readonly n: number
  readonly edits: number
  readonly fills: number
}

/** Whether so many of the operations can have committed. */
const fits = (count: number, statuses: readonly Status[]): boolean =>
  count >= statuses.filter((one) => one === 'ok').length && count <= statuses.filter((one) => one !== 'failed').length

export class Backfills implements Workload {
  readonly name = 'backfills'
  readonly weight = 1
  readonly setup =
    'create table filled (batch int, n int, edits int default 0, fills int default 0, primary key (batch, n));'
  readonly #bench: Bench
  readonly #batches: Batch[] = []

  constructor(bench: Bench) {
    this.#bench = bench
  }

  async step({ node, random }: Turn): Promise<void> {
    const batch = this.#batches.at(-1)
    if (batch === undefined) return
    const n = random.below(batchRows)
    const edit = () =>
      node.client!.query('update filled set edits = edits + 1 where batch = $1 and n = $2', [batch.id, n])
    const { times, result } = await this.#bench.operate(this.name, node, edit)
    if (result?.rowCount !== 0) batch.edits[n].push(times.status)
  }

  async slowStep({ random }: Turn): Promise<void> {
    const bench = this.#bench
    const id = bench.value()
    const run = async (name: string, text: string, values = [id]): Promise<Status> => {
      await bench.nodes.sleep(random.between(100, 600))
      const node = await bench.gateway(random)
      return (await bench.operate(`${this.name}-${name}`, node, () => node.client!.query(text, values))).times.status
    }
    if ((await run('insert', `insert into filled select $1, generate_series(0, ${batchRows - 1})`)) !== 'ok') return
    const batch: Batch = {
      id,
      edits: Array.from({ length: batchRows }, () => []),
      backfill: 'unknown',
      purge: 'unknown',
    }
    this.#batches.push(batch)
    // The pause at the last row lets faults strike while the locks are held.
    const pause = `returning pg_sleep(case n when ${batchRows - 1} then ${random.pick([0, 0.2, 0.6])} else 0 end)`
    const update = 'update filled set fills = fills + 1 where batch ='
    // A loop at a gateway takes a span lock.
    const loop = `do $$ begin
      for i in 0..${batchRows - 1} loop ${update} ${id} and n = i; end loop; perform pg_sleep(0.6);
    end $$`
    batch.backfill = await (id % 2 === 0 ? run('loop', loop, []) : run('update', `${update} $1 ${pause}`))
    batch.purge = await run('delete', `delete from filled where batch = $1 and edits = 0 ${random.pick(['', pause])}`)
  }

  async judge(): Promise<Violation[]> {
    const violations: Violation[] = []
    for (const { id, edits, backfill, purge } of this.#batches) {
      const report = (kind: string, message: string): void => {
        violations.push({ kind, message: `batch ${id}: ${message}`, operations: [] })
      }
      const rows = await this.#bench.read<Row>('select n, edits, fills from filled where batch = $1', [id])
      const counts = new Map(rows.map((row) => [row.n, row.edits]))
      for (const [n, statuses] of edits.entries())
        if (!fits(counts.get(n) ?? 0, statuses)) report('lost-write', `row ${n} has ${counts.get(n)} of [${statuses}]`)
      const fills = [...new Set(rows.map((row) => row.fills))]
      if (fills.length > 1 || !fills.every((count) => fits(count, [backfill])))
        report('torn-transaction', `the backfill (${backfill}) was applied [${fills}] times`)
      const [isWhole, isPurged] = [rows.length === batchRows, rows.every((row) => row.edits > 0)]
      if (!(isWhole && fits(0, [purge])) && !(isPurged && fits(1, [purge])))
        report('torn-transaction', `the purge (${purge}) left ${rows.length} rows`)
    }
    return violations
  }
}
