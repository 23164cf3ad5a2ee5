/**
 * A table whose schema changes while it is written: columns and indexes come and go, now and then it is truncated. No
 * acknowledged row is lost, none comes back, and the index says what the table says: at the end, and meanwhile at any node.
 *
 * Not here: changing one schema in two places at once.
 */
import type { Operation, Violation } from '../history.ts'
import type { Bench, Outcome, Turn, Workload } from './workload.ts'

interface Insert extends Operation {
  readonly id: number
  readonly v: number
}

export class Schema implements Workload {
  readonly name = 'schema'
  readonly weight = 2
  readonly #bench: Bench
  readonly #inserts: Insert[] = []
  readonly #truncations: Operation[] = []
  readonly #violations: Violation[] = []
  /** No TRUNCATE can have taken rows that were inserted later. Microseconds. */
  #keptSince = 0
  #columns = 0
  #changing = false

  constructor(bench: Bench) {
    this.#bench = bench
  }

  get setup(): string {
    return 'create table wide (id int primary key, v int not null); create index wide_v on wide (v);'
  }

  async step(turn: Turn): Promise<void> {
    if (!this.#changing && turn.random.below(8) === 0) {
      this.#changing = true
      try {
        await this.#change(turn)
        // The next change may wipe out what this one has spoilt.
        await this.#read({ ...turn, node: await this.#bench.gateway(turn.random) })
      } finally {
        this.#changing = false
      }
      return
    }
    if (turn.random.below(4) === 0) return await this.#read(turn)
    await this.#insert(turn, 0)
  }

  /** @param lateMs between its plan and its commit, at least */
  async #insert({ client, node, random }: Turn, lateMs: number): Promise<void> {
    const id = this.#bench.value()
    const v = random.below(50)
    const pause = lateMs > 0 ? ` returning pg_sleep(${(lateMs + 1) / 1000})` : ''
    const { times } = await this.#bench.operate(this.name, node, () =>
      node.client!.query(`insert into wide (id, v) values ($1, $2)${pause}`, [id, v]),
    )
    // Only a TRUNCATE that ends after the pause may take the row.
    this.#inserts.push({ client, ...times, invokedMicros: times.invokedMicros + lateMs * 1000, id, v })
  }

  /** One snapshot by the table and, if there is one, by the index. */
  async #read({ node }: Turn): Promise<void> {
    const truncated = this.#truncations.findLast((t) => t.status === 'ok')?.invokedMicros ?? 0
    const { times, result } = await this.#bench.operate(`${this.name}-read`, node, () =>
      node.client!.script(`set local enable_seqscan = off;
        select array(select id from wide order by id) as ids, (select count(*)::int from wide where v between 0 and 50) as indexed`),
    )
    if (result === undefined) return
    const say = (kind: string, message: string) => this.#violations.push({ kind, message, operations: [times.index] })
    const { ids, indexed } = result[1].rows[0] as { ids: number[]; indexed: number }
    if (indexed !== ids.length) say('index-differs', `node ${node.id} read ${ids.length} rows, by the index ${indexed}`)
    const found = new Set(ids)
    const old = this.#inserts.find(
      ({ id, completedMicros = truncated }) => completedMicros < truncated && found.has(id),
    )
    if (old !== undefined) say('truncated-row', `node ${node.id} read row ${old.id}`)
    const lost = this.#inserts.find(
      ({ id, status, invokedMicros, completedMicros }) =>
        status === 'ok' && invokedMicros > this.#keptSince && completedMicros! < times.invokedMicros && !found.has(id),
    )
    if (lost !== undefined) say('lost-write', `node ${node.id} did not read row ${lost.id}`)
  }

  /** A change that gives nodes time to come back without its lock. Their rows are committed just before it, or just after. */
  async #slowly(turn: Turn, text: string, lateMs: number): Promise<Outcome<unknown>> {
    const { node, random } = turn
    const { nodes } = this.#bench
    const pauseMs = random.below(800)
    const script = `${text}; select pg_sleep(${(pauseMs + 100) / 1000})`
    const [outcome] = await Promise.all([
      this.#bench.operate(`${this.name}-change`, node, () => node.client!.script(script)),
      nodes
        .sleep(pauseMs)
        .then(() => Promise.all(nodes.alive().map((other) => this.#insert({ ...turn, node: other }, lateMs)))),
    ])
    return outcome
  }

  async #change(turn: Turn): Promise<void> {
    const { client, node, random } = turn
    const run = (text: string) => this.#bench.operate(`${this.name}-change`, node, () => node.client!.query(text))
    const pick = random.below(8)
    if (pick < 2) await run(`alter table wide add column c${++this.#columns} int default ${this.#columns}`)
    else if (pick === 2) await run(`alter table wide drop column if exists c${this.#columns}`)
    else if (pick === 3) await run('drop index if exists wide_v')
    else if (pick === 4) await run('create index if not exists wide_v on wide (v)')
    else if (pick === 5) await this.#slowly(turn, 'drop index if exists wide_v; create index wide_v on wide (v)', 0)
    else {
      const before = this.#keptSince
      this.#keptSince = Number.POSITIVE_INFINITY
      const { times } = await (pick === 6 ? run('truncate wide') : this.#slowly(turn, 'truncate wide', 200))
      this.#keptSince = times.status === 'failed' ? before : (times.completedMicros ?? Number.POSITIVE_INFINITY)
      this.#truncations.push({ client, ...times })
    }
  }

  async judge(): Promise<Violation[]> {
    const bench = this.#bench
    const out = this.#violations
    const say = (kind: string, message: string, operations: readonly number[] = []) =>
      out.push({ kind, message, operations })
    const rows = await bench.read<{ id: number; v: number }>('select id, v from wide')
    const found = new Map(rows.map((r) => [r.id, r.v]))
    if (found.size !== rows.length) say('duplicate-key', 'two rows of wide have one id')
    const done = this.#truncations.filter((t) => t.status !== 'failed')
    for (const { id, v, index, status, invokedMicros, completedMicros } of this.#inserts) {
      const there = found.get(id)
      found.delete(id)
      const gone = done.some((t) => t.status === 'ok' && (completedMicros ?? t.invokedMicros) < t.invokedMicros)
      const mayBeGone = done.some((t) => (t.completedMicros ?? Number.POSITIVE_INFINITY) >= invokedMicros)
      if (there === undefined && status === 'ok' && !mayBeGone) say('lost-write', `row ${id} was acknowledged`, [index])
      if (there !== undefined && status === 'failed') say('failed-write-visible', `row ${id}`, [index])
      if (there !== undefined && status === 'ok' && gone) say('truncated-row', `row ${id} came back`, [index])
      if (there !== undefined && there !== v) say('wrong-value', `row ${id}: ${there} instead of ${v}`, [index])
    }
    for (const id of found.keys()) say('invented', `row ${id}: nobody wrote it`)
    await bench.read('create index if not exists wide_v on wide (v)')
    for (let v = 0; v < 50; v++) {
      const text = 'select id from wide where v = $1 order by id'
      const byIndex = (await bench.read<{ id: number }>(text, [v])).map((r) => r.id)
      const byTable = rows.flatMap((r) => (r.v === v ? [r.id] : [])).sort((a, b) => a - b)
      if (byIndex.join() !== byTable.join())
        say('index-differs', `v = ${v}: the table has ${byTable}, the index ${byIndex}`)
    }
    return out
  }
}
