/** One large table: five million rows take 1 GB in PostgreSQL. */
import type { Case } from './cases.ts'

export function eventTable(rows: number): string {
  return `create table event (id bigint primary key, usr int not null, kind text not null, at timestamptz not null,
      amount numeric(10, 2), body text);
    insert into event select g, (hashint4(g) & 2147483647) % ${rows / 25}, (array['view', 'click', 'buy', 'refund'])[1 + g % 4],
      timestamptz '2026-01-01Z' + g * interval '3 sec', (g % 10000) / 100.0,
      md5(g::text) || md5((g + 1)::text) || md5((g + 2)::text) from generate_series(1, ${rows}) g`
}

export function events(rows: number): Case[] {
  const users = rows / 25
  return [
    { name: 'load', once: true, sql: eventTable(rows) },
    { name: 'build an index', once: true, sql: 'create index on event (usr, at)' },
    { name: 'vacuum', untimed: true, sql: 'vacuum analyze' },
    { name: 'checkpoint', untimed: true, sql: 'checkpoint' },
    { name: 'count', sql: 'select count(*) from event' },
    { name: 'sum by kind', sql: 'select kind, count(*), sum(amount) from event group by 1' },
    { name: 'top user', sql: 'select usr, sum(amount) from event group by 1 order by 2 desc, 1 limit 1' },
    { name: 'count distinct', sql: 'select count(distinct usr) from event' },
    { name: 'by month', sql: "select date_trunc('month', at)::text, count(*) from event group by 1" },
    {
      name: '50,000 rows by an index',
      sql: (i) => [
        'select count(*), sum(amount) from event where usr between $1 and $1 + 2000',
        [(1000 + i * 2000) % (users - 2000)],
      ],
    },
    { name: 'row by key', sql: (i) => ['select * from event where id = $1', [1 + ((i * 7919 * 613) % rows)]] },
    {
      name: "a user's latest ten",
      sql: (i) => ['select * from event where usr = $1 order by at desc limit 10', [(i * 7919) % users]],
    },
  ]
}
