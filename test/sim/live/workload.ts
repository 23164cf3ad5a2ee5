/** The tables, random writes and queries of the live query tests. Every query's order is total, or is not compared. */
import type { LiveChange } from '../../../src/client/index.ts'
import type { SimRandom } from '../../../src/testing/sim-random.ts'

export const items = 150
const owners = 6

export const schema = `
  create table owner (id int primary key, name text collate "und-x-icu", rank int);
  create table item (id int primary key, owner int, score int, price numeric, tag varchar(4));
  create index on item (owner);
  create table note (item int, body text);
  insert into owner select i, 'o' || i, i % 3 from generate_series(0, ${owners - 2}) i;
  insert into item select i, i % ${owners}, i * 7 % 50, i % 9 + 0.5, 't' || i % 3 from generate_series(0, ${items - 1}) i;
  create view cheap as select id, owner from item where price < 3;
  create function best(int) returns int stable language sql as 'select max(score) from item where owner = $1';
  create role reader login;
  grant select on item to reader;
  alter table item enable row level security;
  create policy own on item using (owner = current_setting('app.owner')::int)`

export interface Case {
  readonly text: string
  readonly values?: readonly unknown[]
  readonly strategy: 'incremental' | 'rerun'
  /** It runs as the role `reader`, and equals this query of a superuser. */
  readonly unsecured?: string
}

const incremental = (text: string, ...values: unknown[]): Case => ({ text, values, strategy: 'incremental' })
const rerun = (text: string, ...values: unknown[]): Case => ({ text, values, strategy: 'rerun' })

export const asReader = "set role reader; set app.owner = '2'"

export const cases: readonly Case[] = [
  incremental('select id, score from item where owner = $1', 1),
  incremental('select tag, score / 10 as band from item where tag = $1 and score > 20', 't1'),
  incremental('select id, score from item order by score desc nulls last, id limit 5'),
  incremental('select id from item where price > 1 order by id limit $1 offset 3', 4),
  incremental('select name from owner order by name desc, id'),
  incremental('select body from note'),
  incremental('select i.id, o.name from item i join owner o on o.id = i.owner where i.score < 10'),
  incremental('select i.id, o.rank from item i left join owner o on i.owner = o.id order by o.rank, i.id limit 7'),
  incremental('select o.id, i.id as item from owner o left join item i on i.owner = o.id and i.score > 45'),
  incremental(
    'select i.id, n.body, o.name from item i join note n on n.item = i.id left join owner o on o.id = i.owner',
  ),
  incremental('select a.id, b.id as other from item a, item b where a.score = b.id and a.owner = 3 and b.tag <> a.tag'),
  incremental('select count(*), sum(price), avg(score), min(score) from item where owner = 4'),
  incremental(
    "select owner, count(score), avg(price), max(tag), sum(score) filter (where tag = 't0') from item group by 1",
  ),
  incremental(
    'select score / 5 as band, sum(id::int8) from item group by 1 having count(*) > 14 order by 2, 1 limit 3',
  ),
  rerun('select distinct tag, owner from item where score < 5'),
  rerun('select o.id, (select count(*) from cheap where owner = o.id) from owner o'),
  rerun('select id, rank() over (order by score) from item where owner = $1', 0),
  rerun('select best(5)'),
  { ...incremental('select id, price from item'), unsecured: 'select id, price from item where owner = 2' },
  { ...incremental('select sum(score) from item'), unsecured: 'select sum(score) from item where owner = 2' },
]

export function randomWrite(random: SimRandom): string {
  const orNull = (text: string | number) => (random.chance(0.1) ? 'null' : text)
  const [id, other] = [random.below(items), random.below(items)]
  const [owner, score] = [orNull(random.below(owners)), orNull(random.below(50))]
  const price = orNull(random.pick(['1', '2.5', '2.50', '7.125', '12']))
  const upsert = `insert into item (id, owner, score, price, tag) values (${id}, ${owner}, ${score}, ${price}, 't${other % 3}')`
  return random.pick([
    `${upsert} on conflict (id) do update set score = excluded.score, price = excluded.price`,
    `insert into item (id, owner, score, price, tag) select i, i % ${owners}, i * 11 % 50, 2, 't1'
      from generate_series(${id}, ${id + 40}) i on conflict do nothing`,
    `update item set owner = ${owner} where id = ${id}`,
    `update item set score = (score + 17) % 50 where id in (${id}, ${other})`,
    `update item set id = ${other} where id = ${id} and not exists (select from item where id = ${other})`,
    `delete from item where id = ${id}`,
    random.chance(0.3)
      ? 'delete from item where id in (select id from item order by id limit 45)'
      : `${upsert} on conflict do nothing`,
    `insert into owner values (${id % owners}, '${random.pick(['a', 'B', 'c', 'Ä'])}', ${other % 3})
      on conflict (id) do update set name = excluded.name, rank = excluded.rank`,
    `delete from owner where id = ${id % owners}; update item set score = ${score} where id = ${other}`,
    `insert into note values (${id}, 'n${other % 2}')`,
    `delete from note where item % 5 = ${id % 5}`,
  ])
}

/** Rows as a comparable text. */
export function canonical(text: string, rows: readonly object[]): string {
  const lines = rows.map((row) => JSON.stringify(row))
  return (/order by [^)]*$/.test(text) ? lines : lines.sort()).join('\n')
}

/** Whether the changes lead from the one result's row objects to the other's. */
export function explains(before: readonly object[], changes: readonly LiveChange[], after: readonly object[]): boolean {
  const rows = new Set(before)
  for (const change of changes) {
    if (change.old !== undefined && !rows.delete(change.old)) return false
    if (change.new !== undefined) rows.add(change.new)
  }
  return rows.size === after.length && after.every((row) => rows.has(row))
}
