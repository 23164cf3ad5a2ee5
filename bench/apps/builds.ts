/** Index builds on a table of a million rows. */
import type { Case } from './cases.ts'

export const builds: Case[] = [
  {
    name: 'load',
    untimed: true,
    sql: `create table item (id int primary key, maker int, code text, added timestamptz, tags int[], facts jsonb);
      insert into item select g, hashint4(g) % 5000, md5(g::text), timestamptz '2026-01-01Z' + g * interval '1 sec',
        array[g % 50, 50 + g % 1000, 2000 + g % 7], jsonb_build_object('color', 'c' || g % 20, 'size', g % 300)
      from generate_series(1, 1000000) g`,
  },
  // PostgreSQL's parallel workers would end before their CPU time is read.
  { name: 'one process', untimed: true, sql: 'set max_parallel_maintenance_workers = 0' },
  { name: 'vacuum', untimed: true, sql: 'vacuum analyze' },
  { name: 'checkpoint', untimed: true, sql: 'checkpoint' },
  { name: 'B-tree on an integer', once: true, sql: 'create index on item (maker)' },
  { name: 'B-tree on ascending times', once: true, sql: 'create index on item (added)' },
  { name: 'unique B-tree on text', once: true, sql: 'create unique index on item (code)' },
  { name: 'B-tree with INCLUDE', once: true, sql: 'create index on item (maker, added) include (code)' },
  { name: 'GIN on an array', once: true, sql: 'create index on item using gin (tags)' },
  { name: 'GIN on jsonb', once: true, sql: 'create index on item using gin (facts)' },
  {
    name: 'check',
    untimed: true,
    sql: `select count(*) from item where tags @> '{7, 2003}' and facts @> '{"size": 7}'`,
  },
]
