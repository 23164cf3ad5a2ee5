/** The transactions of the stream simulation, and the checks of their results. */
import type { Client } from '../../../src/client/client.ts'
import type { SimRandom } from '../../../src/testing/sim-random.ts'
import type { Violation } from '../history.ts'
import { checkRow, violation, type Write } from './causal-model.ts'
import { type Peer, PeerDied } from './peer.ts'

const policies = { newest: 'lww', kept: 'keep_both', merged: 'concatenate' }
const registers = Object.keys(policies)
const tables = [...registers, 'batches']
const keys = 12

/** `applied` counts the rows of `batches` that the applier writes on this peer. */
export const schema = `
  create function concatenate(a jsonb, b jsonb) returns jsonb immutable language sql
    as $$ select b || jsonb_build_object('value', (a->>'value') || '+' || (b->>'value')) $$;
  ${Object.entries(policies)
    .map(
      ([name, policy]) =>
        `create table ${name} (key int primary key, value text, previous text) with (replication = stream, conflict = ${policy});`,
    )
    .join('\n')}
  create index on newest (value);
  create table batches (batch int, item int, size int, padding text, primary key (batch, item)) with (replication = stream);
  create table applied (batch int, item int);
  create function count_applied() returns trigger language plpgsql
    as $$ begin insert into applied values (new.batch, new.item); return new; end $$;
  create trigger counts after insert or update on batches for each row execute function count_applied();
  alter table batches enable replica trigger counts`

interface Batch {
  readonly peer: string
  certain: boolean
}

type Queryable = Pick<Client, 'query'>

export class Workload {
  readonly violations: Violation[] = []
  committed = 0
  conflicts = 0
  readonly #writes: Write[] = []
  readonly #batches = new Map<number, Batch>()
  /** The values that a peer's restores have lost. */
  readonly #forgotten = new Map<string, string[]>()
  #next = 0

  async step(peer: Peer, random: SimRandom, watch: () => void): Promise<void> {
    try {
      const kind = random.below(10)
      if (kind < 7) await this.#writeRegister(peer, random)
      else if (kind < 9) await this.#writeBatch(peer, random, watch)
      else await this.readBatches(peer)
    } catch (error) {
      if (!(error instanceof PeerDied))
        this.violations.push(violation('stream-unavailable', `${peer.name}: ${(error as Error).stack}`))
    }
  }

  /** Marks the point of a backup. Pass it to `loseDisk`. */
  get mark(): readonly [number, number] {
    return [this.#writes.length, this.#next]
  }

  /** The peer's writes since the mark may be gone, unless `survivor` has them. */
  async loseDisk(peer: Peer, [writes, next]: readonly [number, number], survivor: Peer): Promise<void> {
    const held = await survivor
      .rows('select batch from batches group by batch, size having count(*) = size')
      .catch(() => [''])
    for (const [id, batch] of this.#batches)
      if (batch.peer === peer.name && id > next && !held.includes(String(id))) batch.certain = false
    const lost = this.#writes.slice(writes).filter((write) => write.peer === peer.name)
    for (const write of lost) write.certain = false
    if (writes > 0)
      this.#forgotten.set(peer.name, [
        ...(this.#forgotten.get(peer.name) ?? []),
        ...lost.map(({ value }) => value ?? ''),
      ])
  }

  async #writeRegister(peer: Peer, random: SimRandom): Promise<void> {
    const [table, key] = [random.pick(registers), random.below(keys)]
    const value = random.chance(0.25) ? undefined : `v${++this.#next}`
    let write: Write | undefined
    await peer.use((client) =>
      client.transaction(async (tx) => {
        const { rows } = await (value === undefined
          ? tx.query<{ previous: string }>(`delete from ${table} where key = $1 returning value as previous`, [key])
          : tx.query<{ previous: string }>(
              `insert into ${table} as t values ($1, $2) on conflict (key) do update set value = $2, previous = t.value returning previous`,
              [key, value],
            ))
        if (rows.length === 0) return
        const visible = rows[0].previous === null ? [] : rows[0].previous.split('+')
        const siblings = (await siblingsOf(tx, table)).get(key) ?? []
        if (siblings.length > 0) this.conflicts++
        const supersedes = table === 'kept' && value !== undefined ? visible : [...visible, ...siblings]
        write = {
          table,
          key,
          value,
          peer: peer.name,
          supersedes,
          certain: false,
          maySupersede: this.#forgotten.get(peer.name) ?? [],
        }
        this.#writes.push(write)
      }),
    )
    if (write !== undefined) write.certain = true
    this.committed++
  }

  /** A few batches span several log messages. `watch` is called when one has committed. */
  async #writeBatch(peer: Peer, random: SimRandom, watch: () => void): Promise<void> {
    const id = ++this.#next
    const [size, padding] = random.chance(0.02) ? [12, 60_000] : [2 + random.below(4), 10]
    const batch = { peer: peer.name, certain: false }
    this.#batches.set(id, batch)
    await peer.rows(
      `insert into batches select ${id}, i, ${size}, repeat('x', ${padding}) from generate_series(1, ${size}) i`,
    )
    batch.certain = true
    this.committed++
    if (padding > 10) watch()
  }

  /** An online peer shows only whole transactions. */
  async readBatches(peer: Peer): Promise<void> {
    const online = () => peer.opened!.streams.status()?.peers[0].state === 'online'
    if (!online()) return
    const torn = await peer.rows('select batch from batches group by batch, size having count(*) <> size')
    for (const id of torn)
      if (online() && this.#batches.get(Number(id))!.certain)
        this.violations.push(violation('stream-torn', `${peer.name} shows part of batch ${id}`))
  }

  /** Returns everything on which peers must agree. */
  static async contents(peer: Peer): Promise<string[]> {
    const lines = await peer.rows(
      'select relname, key::text, version, deleted, winner, data::text from lattice_conflicts order by 1, 2, 3',
    )
    for (const table of tables)
      lines.push(
        ...(await peer.rows(
          `select '${table}', ${table === 'batches' ? 'batch, item, length(padding)' : '*'} from ${table} order by 2, 3`,
        )),
      )
    return lines
  }

  /** Checks a peer after convergence. */
  async check(peer: Peer): Promise<void> {
    const report = (kind: string, message: string) => this.violations.push(violation(kind, `${peer.name}: ${message}`))
    for (const table of registers) {
      const siblings = await peer.use((client) => siblingsOf(client, table))
      for (let key = 0; key < keys; key++) {
        const [shown] = await peer.rows(`select value from ${table} where key = ${key}`)
        const found = siblings.get(key) ?? (shown === undefined ? [] : [shown])
        const writes = this.#writes.filter((write) => write.table === table && write.key === key)
        this.violations.push(...checkRow(writes, found, table === 'newest'))
        const expected = table === 'merged' ? found.join('+') || undefined : found.at(-1)
        if (shown !== expected && (table !== 'newest' || shown !== undefined))
          report('stream-winner', `${table} ${key} shows ${shown} of [${found}]`)
      }
    }
    const whole = new Set(await peer.rows('select batch from batches group by batch, size having count(*) = size'))
    for (const [id, { certain }] of this.#batches)
      if (certain && !whole.has(String(id))) report('stream-lost', `batch ${id} is missing`)
    for (const row of await peer.rows('select batch, item from applied group by 1, 2 having count(*) > 1'))
      report('stream-applied-twice', `row ${row}`)
    const [indexed, scanned] = [
      await peer.rows("set enable_seqscan = off; select count(*) from newest where value > ''"),
      await peer.rows('select count(*) from newest'),
    ]
    if (indexed[0] !== scanned[0]) report('stream-index', `${indexed} index entries for ${scanned} rows`)
  }
}

/** Returns the live values of each conflicting row, in the order of their commits. */
async function siblingsOf(client: Queryable, table: string): Promise<Map<number, string[]>> {
  const { rows } = await client.query<{ key: number; value: string }>(
    "select (key->>'key')::int as key, data->>'value' as value from lattice_conflicts where relname = $1 and not deleted",
    [table],
  )
  return new Map([...Map.groupBy(rows, ({ key }) => key)].map(([key, list]) => [key, list.map(({ value }) => value)]))
}
