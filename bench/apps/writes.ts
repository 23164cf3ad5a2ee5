/** Statements that change most of an indexed table of 200,000 rows. Each pass has new tables, and the first warms the server up. */
import type { Case } from './cases.ts'

function pass(schema: string, untimed: boolean): Case[] {
  const changes = [
    ['UPDATE of an unindexed column', 'update sale set amount = amount + 1'],
    ['UPDATE of an indexed column', "update sale set sold = sold + interval '1 day' where id % 10 <> 0"],
    ['UPDATE of a foreign key', 'update part set box = box % 20000 + 1'],
    ['DELETE', 'delete from sale where id % 10 <> 0'],
    ['cascading DELETE', 'delete from box where id % 10 <> 0'],
  ]
  return [
    {
      name: 'load',
      untimed: true,
      sql: `create schema ${schema}; set search_path = ${schema};
        create table sale (id int primary key, buyer int, sold timestamptz, amount int, note text);
        insert into sale select g, hashint4(g) % 5000, timestamptz '2026-01-01Z' + g * interval '1 sec', g % 100, md5(g::text)
        from generate_series(1, 200000) g;
        create index on sale (buyer); create index on sale (sold);
        create table box (id int primary key, label text);
        insert into box select g, 'box ' || g from generate_series(1, 20000) g;
        create table part (id int primary key, box int, weight int, note text);
        insert into part select g, abs(hashint4(g)) % 20000 + 1, g % 100, md5(g::text) from generate_series(1, 200000) g;
        create index on part (box); alter table part add foreign key (box) references box on delete cascade`,
    },
    { name: 'vacuum', untimed: true, sql: 'vacuum analyze sale, box, part' },
    { name: 'checkpoint', untimed: true, sql: 'checkpoint' },
    ...changes.map(([name, sql]) => ({ name, sql, once: true, untimed })),
    {
      name: 'check',
      untimed: true,
      sql: 'select (select sum(amount) from sale where buyer > 0), (select sum(weight) from part where box < 5000) parts',
    },
  ]
}

export const writes: Case[] = [...pass('warm', true), ...pass('timed', false)]
