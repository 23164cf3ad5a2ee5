/**
 * Random nests of subqueries, outer joins and conditions over small tables with NULLs return PostgreSQL's rows, also where the
 * planner is made to prefer indexes and their orders. QUERIES=n sets their number, and SEED=n the first one.
 */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { scaled } from '../../scale.ts'
import { lattice, postgres } from '../differential/databases.ts'
import { Draw } from '../differential/random.ts'

const first = Number(process.env.SEED ?? 1)
const count = Number(process.env.QUERIES ?? scaled(300, 5000))

const rows = (n: number): string =>
  `select nullif(i * 7 % 6, 5), nullif(i * 5 % 7, 6), nullif(i % 4, 3) from generate_series(1, ${n}) i`
const schema = `
  create table t (a int, b int, c int); insert into t ${rows(14)}; create index on t (a, b); create index on t (c desc);
  create table k (a int primary key, b int unique, c int); insert into k select i, nullif(5 - i, 2), i % 2 from generate_series(0, 4) i;
  create table p (a int, b int, c int) partition by range (a); create index on p (a, c); create index on p (b);
  create table p1 partition of p for values from (0) to (2); create table p2 partition of p for values from (2) to (9);
  insert into p select * from (${rows(12)}) s (a, b, c) where a is not null;
  create table l (a int, b int, c int) partition by list (b); create index on l (a);
  create table l1 partition of l for values in (null, 1); create table l2 partition of l for values in (2, 3);
  create table l3 partition of l default; insert into l ${rows(11)};
  create function f(int) returns setof t language sql stable as 'select * from t where c is distinct from $1';
  create view v with (security_barrier) as select * from t where b is distinct from 2; analyze`

const settings = [
  '',
  'set enable_seqscan = off',
  'set enable_seqscan = off; set enable_sort = off',
  'set enable_hashjoin = off',
]

function queryOf(draw: Draw): string {
  let aliases = 0
  const column = (names: readonly string[]): string => `${draw.of(names)}.${draw.of(['a', 'b', 'c'])}`
  const value = (): string => draw.of(['0', '1', '2', '3', '4', 'null::int', '(select max(c) from k)'])
  const operand = (names: readonly string[]): string =>
    draw.of([column(names), column(names), column(names), `coalesce(${column(names)}, 1)`, `${column(names)} + 1`])
  const sortKey = (key: string): string => `${key} ${draw.of(['', '', 'desc', 'nulls first', 'desc nulls last'])}`
  const totalOrder = (): string => draw.of(['123', '213', '312', '132']).split('').map(sortKey).join(', ')

  const condition = (names: readonly string[], depth: number): string => {
    const [x, v, inner] = [operand(names), value(), () => condition(names, depth - 1)]
    const simple = [
      () => `${x} ${draw.of(['=', '=', '<', '>=', '<>'])} ${draw.chance(0.3) ? operand(names) : v}`,
      () => `${x} is ${draw.of(['null', 'not null', `distinct from ${v}`, `not distinct from ${v}`])}`,
      () =>
        `${x} ${draw.of(['in', 'not in'])} (${draw.of(['%, #', 'values (%), (#)']).replace('%', v).replace('#', value())})`,
      () =>
        `(${x}, ${column(names)}) ${draw.of(['<', '>=', '='])} (${draw.of([`${v}, 2`, 'select b, c from k where a = 1'])})`,
    ]
    const subquery = (test: (alias: string) => string, list: string): string => {
      const alias = `s${aliases++}`
      return `(select ${list} from ${source(depth - 1, [])} ${alias} where ${test(alias)})`
    }
    const nested = [
      () => `not (${inner()})`,
      () => `(${inner()} or ${inner()})`,
      () => `(${inner()} and ${inner()})`,
      () => `(${inner()}) is ${draw.of(['true', 'false', 'not true', 'not false', 'unknown'])}`,
      () =>
        `case when ${draw.of(['1 = 1', '1 = 2', inner()])} then ${inner()} else ${draw.of(['false', 'null', inner()])} end`,
      () => `exists ${subquery((s) => `${column([s])} = ${x} and ${condition([s, ...names], 0)}`, '')}`,
      () => `${x} ${draw.of(['in', '<> all'])} ${subquery((s) => condition([s], 0), 'b')}`,
      () => `(${x}, ${column(names)}) in ${subquery((s) => condition([s], 0), 'a, b')}`,
      () => `${x} >= ${subquery((s) => `${column([s])} = ${column(names)}`, `${draw.of(['min', 'max'])}(b)`)}`,
    ]
    return draw.of(depth > 0 && draw.chance(0.6) ? nested : simple)()
  }

  const source = (depth: number, outer: readonly string[]): string =>
    depth <= 0 ? draw.of(['t', 't', 'k', 'k', 'p', 'l', 'v', 'f(1)']) : `(${select(depth - 1, outer)})`

  const select = (depth: number, outer: readonly string[]): string => {
    const names = [`s${aliases++}`]
    let from = `${source(draw.below(depth + 1), outer)} ${names[0]}`
    while (names.length < 3 && draw.chance(0.35)) {
      const [alias, type] = [`s${aliases++}`, draw.of(['inner', 'left', 'left', 'right', 'full'])]
      const isLateral = depth > 0 && (type === 'inner' || type === 'left') && draw.chance(0.25)
      const on = `${alias}.${draw.of(['a', 'b'])} = ${column(names)}${draw.chance(0.3) ? ` and ${condition([alias, ...names], 0)}` : ''}`
      from += ` ${type} join ${isLateral ? `lateral ${source(1, names)}` : source(draw.below(depth + 1), [])} ${alias} on ${on}`
      names.push(alias)
    }
    const rest = `from ${from} ${draw.chance(0.6) ? `where ${condition([...names, ...names, ...outer], draw.below(3))}` : ''}`
    const [a, b, c] = [column(names), column(names), operand(names)]
    const plain = `select ${a} as a, ${b} as b, ${c} as c ${rest}`
    const window = `(${draw.chance(0.5) ? `partition by ${a}` : ''} order by ${sortKey(b)})`
    const keys = draw.of([`${a}, ${b}`, `${b}, ${a}`, `${a}, rollup (${b})`])
    const having = draw.of(['', '', `having ${a} ${draw.of(['> 1', 'is null', `= ${value()}`])}`])
    return draw.of([
      ...[() => plain, () => plain, () => plain],
      () => `${plain} order by ${totalOrder()} limit ${draw.below(8)} offset ${draw.of([0, 0, 2])}`,
      () => plain.replace('select', 'select distinct'),
      () => `select distinct on (1) ${plain.slice('select'.length)} order by 1, 2 desc, 3`,
      () => `select ${a} as a, ${b} as b, count(*)::int as c ${rest} group by ${keys} ${having}`,
      () => `select min(${a}) as a, max(${b}) as b, 1 as c ${rest}`,
      () =>
        `select ${a} as a, ${b} as b, ${draw.of(['rank()', 'dense_rank()', 'count(*)', `sum(${c})`])} over ${window}::int as c ${rest}`,
      () =>
        `(${plain}) ${draw.of(['union all', 'union all', 'union', 'except', 'intersect all'])} (${select(depth - 1, outer)})`,
    ])()
  }
  const order = `order by ${totalOrder()} ${draw.chance(0.5) ? `limit ${1 + draw.below(6)}` : ''}`
  return `select * from (${select(2, [])}) r where ${draw.of(['true', 'c <= 2', condition(['r'], 1), condition(['r'], 0)])} ${order}`
}

test(`${count} nested queries`, async (t) => {
  const [ours, theirs] = await Promise.all([lattice(), postgres()])
  t.after(() => Promise.all([ours.close(), theirs.close()]))
  for (const side of [ours, theirs]) assert.equal((await side.ask(schema)).error, undefined)
  const failures: string[] = []
  let refused = 0
  for (let seed = first; seed < first + count; seed++) {
    const draw = new Draw(seed)
    const [setting, text] = [draw.of(settings), queryOf(draw)]
    const [actual, expected] = [await ours.ask(`reset all; ${setting}; ${text}`), await theirs.ask(text)]
    const [observed, right] = [actual, expected].map(({ error, rows }) => JSON.stringify(error ?? rows))
    if (expected.error !== undefined) refused++
    else if (observed !== right) failures.push(`SEED=${seed} QUERIES=1: ${setting}; ${text}\n${observed}\n${right}`)
  }
  const shortest = failures.toSorted((a, b) => a.length - b.length).slice(0, 10)
  assert.ok(failures.length === 0, `${failures.length} queries differ:\n\n${shortest.join('\n\n')}`)
  assert.ok(refused <= count / 10, `PostgreSQL refused ${refused} queries`)
})
