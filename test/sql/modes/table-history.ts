/** A history on a table of one mode. After each step it equals a consensus table, or the step failed with 0A000 and changed nothing. */
import type { Client } from '../../../src/client/client.ts'
import { open } from '../../../src/client/index.ts'
import { simCluster } from '../../../src/testing/index.ts'
import { Draw } from '../differential/random.ts'
import { shrink } from '../migrations/shrink.ts'
import { drawType, type Run, sqlType, userTypes } from './columns.ts'
import { drawStep } from './table-steps.ts'

/** The key and the options of each kind of table. */
export const tableKinds = {
  quorum: ['primary key (id)', 'replication = quorum'],
  local: ['primary key (id), note text', `replication = local, "merge.note" = lww`],
  'grow-only': ['key text primary key default ulid()', 'replication = local'],
  'time-series': [
    'at timestamptz generated always as (to_timestamp(id * 86400)) stored, primary key (id, at)',
    "time_column = at, chunk_interval = '1 day'",
  ],
  bridge: ['primary key (id)', `"publish.to" = changes`],
  moving: ['primary key (id), note text', 'replication = consensus'],
  'lone stream': ['primary key (id)', 'replication = stream'],
} as const

export type TableKind = keyof typeof tableKinds

const restart = '-- restart'
/** A step with two lines has one for the table under test, and one for the oracle. */
function drawModeStep(draw: Draw, kind: TableKind, seed: number, rows: number): string {
  const cutoff = `to_timestamp(${2 * draw.below(rows / 3)} * 86400)`
  // A continuous view outlasts the chunks, so a history has one or the other.
  if (kind === 'time-series' && seed % 2 === 0)
    return `select from lattice_drop_chunks('t', ${cutoff})\ndelete from t where at < ${cutoff}`
  const group = kind === 'time-series' ? "time_bucket('4 days', at)" : 'id % 3'
  const query = `select ${group} id, count(*) n, count(c${draw.below(3)}) from t group by 1`
  return `drop materialized view if exists m; create materialized view m with (continuous) as ${query}\ndrop view if exists m; create view m as ${query}`
}

/** Options and policies that must leave the results of one session as they are. */
function drawOptionStep(draw: Draw, kind: TableKind, id: number): string {
  const secured =
    `begin; alter table t enable row level security; grant all on t to app; create policy p on t using (c0 is not null); set local role app;
${draw.of([`delete from t where id % 5 = ${id % 5}`, 'update t set c0 = null', 'update t set c1 = default'])}; reset role; drop policy p on t; commit`.replace(
      '\n',
      ' ',
    )
  const counter = 'alter table t add n bigint default 0'
  const quorum = [
    `alter table t set (replicas = ${1 + draw.below(4)})\nselect`,
    `set lattice.ttl = '${draw.of(['1 day', 'infinity'])}'\nselect`,
    `${counter}, set ("merge.n" = counter)\n${counter}`,
    `insert into t (id, n) values (${draw.below(id + 1)}, 2) on conflict (id) do update set n = t.n + 3 returning n`,
  ]
  const stream = [`alter table t set (conflict = ${draw.of(['by_column', 'lww'])})\nselect`]
  return draw.of([secured, ...(kind === 'quorum' ? quorum : kind === 'lone stream' ? stream : [])])
}

const stepCount = 60

/** Remembers the results of catalog queries until the next statement that may change them. */
export function runner(db: () => Client): Run {
  const known = new Map<string, string[][]>()
  return async (sql) => {
    if (/\b(alter|drop|create) /.test(sql)) known.clear()
    const rows = known.get(sql) ?? (await db().script(sql)).at(-1)!.rows.map((row) => Object.values(row).map(String))
    if (sql.includes('pg_attribute')) known.set(sql, rows)
    return rows
  }
}

/** Returns the rows as text, or the SQLSTATE. */
export function outcome(run: Run, sql: string): Promise<string> {
  return run(sql).then(
    (rows) => rows.join('\n'),
    async (error) => {
      if (error.sqlstate === undefined || error.sqlstate.startsWith('XX')) throw error
      await run('rollback')
      return error.sqlstate
    },
  )
}

const reads = [
  "select regexp_replace(t::text, '\\w{26}', '') from t order by id",
  'select v::text from v order by id',
  'refresh materialized view m; select m::text from m order by id\nselect m::text from m order by id',
  // An index or a lookup by key finds each row that a scan does.
  ...['id', 'c0', 'c1'].map((c) => `select (select count(*) from t b where b.${c} = a.${c}) from t a order by id`),
]

/** Runs the steps, and draws more up to `count`. Returns the first difference. */
async function play(kind: TableKind, seed: number, steps: string[], count = steps.length): Promise<string | undefined> {
  const draw = new Draw(seed)
  const nodes = seed % 4 === 0 ? 3 : 1
  await using cluster = await simCluster({ nodes, seed, callTimeout: '90s' })
  await using plain = await open(':memory:')
  const oracle = runner(() => plain)
  let client = cluster.connect(nodes)
  const subject = runner(() => client)
  const [key, options] = tableKinds[kind]
  const create = `create table t (id int not null, ${key}, ${draw.times(3, 7, (i) => `c${i} ${sqlType(drawType(draw))}`).join(', ')})`
  const setup = `${userTypes}; create role app; create table parent (); create table other (id int primary key);
    insert into other select generate_series(0, 30); ${create}`
  await oracle(setup)
  await subject(`${setup} with (${options})`)
  for (let i = 0; i < count; i++) {
    const sql = (steps[i] ??= draw.chance(0.02)
      ? restart
      : kind === 'moving' && i % 4 === 3
        ? `alter table t set (replication = ${i % 8 === 7 ? 'consensus' : draw.of(['quorum', 'stream', 'local'])})\nselect limit 0`
        : /time-series|grow-only/.test(kind) && draw.chance(0.06)
          ? drawModeStep(draw, kind, seed, i)
          : /^(quorum|local|lone stream)$/.test(kind) && draw.chance(0.1)
            ? drawOptionStep(draw, kind, i)
            : await drawStep(draw, oracle, i))
    try {
      if (sql === restart) {
        await cluster.crash(nodes)
        await cluster.restart(nodes)
        client = cluster.connect(nodes)
      }
      for (const text of sql === restart
        ? reads
        : [sql, ...reads.slice(0, i % 5 === 0 || i === count - 1 ? undefined : 1)]) {
        const actual = await outcome(subject, text.split('\n')[0])
        // A mode may refuse a step, or refuse it inside a transaction block.
        if (text === sql && ['0A000', '25001'].includes(actual)) continue
        const expected = await outcome(oracle, text.split('\n').at(-1)!)
        if (actual !== expected) return `${create}\n${text}\ngives\n${actual}\ninstead of\n${expected}`
      }
    } catch (error) {
      return `${create}\n${(error as Error).stack}`
    }
  }
  return undefined
}

/** Returns a shrunk script with the difference that it shows, if there is one. */
export async function tableHistory(kind: TableKind, seed: number, shrinks = true): Promise<string | undefined> {
  const steps: string[] = []
  const first = await play(kind, seed, steps, stepCount)
  if (first === undefined || !shrinks) return first
  const short = await shrink(steps, async (some) => (await play(kind, seed, [...some])) !== undefined)
  return `${short.join(';\n')}\n-- on ${(await play(kind, seed, [...short])) ?? first}`
}
