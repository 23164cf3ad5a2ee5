/**
 * Writes stored definitions that later migrations have left stale in release 0.2.0:
 * `node test/formats/definitions-fixture.ts NAME [CHECKOUT]`.
 */
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join, resolve } from 'node:path'
import { readDirectory, saveFixture } from './archive.ts'

const [name, checkout] = process.argv.slice(2)
const { open }: typeof import('../../src/client/index.ts') = await import(
  resolve(checkout ?? '.', 'src/client/index.ts')
)
const directory = mkdtempSync(join(tmpdir(), 'lattice-definitions-'))
const db = await open(directory)
await db.script(`
  create table person (id int, pin text, name text); insert into person values (1, '4711', 'Ada');
  create view people as select to_jsonb(person) as body from person; alter table person drop pin, add age int default 36;
  create sequence keys; create domain key as int default nextval('keys'); create table shop (id key);
  create table log (id int); insert into log values (1); alter table log add source regclass default 'shop';
  create type price as (cents int, unit text); create table offer (cost price default '(0,EUR)');
  alter type price add attribute note text;
  create function taxed(net int, rate int default 19) returns int return net + rate;
  create view taxes as select taxed(100) as usual, taxed(100, 7) as reduced;
  create table hit (page int, n int); create unique index first on hit (page); insert into hit values (1, 1);
  create function visit() returns int begin atomic
    insert into hit values (1, 1) on conflict (page) do update set n = hit.n + 1 returning n; end;
  create table seat (id int primary key deferrable); insert into seat values (1), (2)`)
// Only that release accepts the first script, and only later ones store the second as written.
await db.script(
  checkout
    ? `create domain age as int constraint sane check (value >= 0); alter domain age add constraint sane check (value < 200);
      create table visitor (seen timestamp); create index by_day on visitor ((seen::date)); alter table visitor alter seen type timestamptz;
      create function one() returns int return 1; create function pick(n int default one()) returns int return n; drop function one;
      create sequence lost; create domain orphan as int default nextval('lost'); alter sequence lost rename to found`
    : `create table mail (sender text, receiver text) partition by list (sender); create table old (receiver text, sender text);
      alter table mail attach partition old default; create view offers as table offer;
      create table kind (id int primary key); insert into kind values (1); create table loaded (before int references kind);
      alter table loaded disable trigger all; alter table loaded add after int references kind;
      create function reprice() returns text begin atomic
        update offer set cost = default; update offers set cost.cents = 5 returning cost::text; end`,
)
await db.close()
saveFixture(name, 'definitions', readDirectory(directory))
rmSync(directory, { recursive: true })
