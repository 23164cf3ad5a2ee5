/** CREATE DATABASE … TEMPLATE: the copy has the same objects and rows, and a life of its own. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import pg from 'pg'
import { startMember, startTestServer } from '../clients/server.ts'

const schema = `
  create type mood as enum ('sad', 'happy');
  create domain positive as int check (value > 0);
  create table parent (id serial primary key, mood mood default 'happy', n positive unique);
  create table child (id int references parent on delete cascade, t text, b regclass default 'parent'::regclass);
  create index on child (lower(t)) where t <> '';
  create table heap (a text);
  create table named (a regtype, big text, key regclass unique, list regclass[]);
  insert into named select 'mood', string_agg(md5(i::text), ''), 'pg_class', '{pg_type}' from generate_series(1, 20000) i;
  alter table named add later regclass default 'heap';
  insert into named (later) values ('child');
  create view seen as select parent.id, count(*) from parent join child using (id) group by parent.id;
  create function loud() returns trigger language plpgsql as $$ begin new.t := upper(new.t); return new; end $$;
  create trigger loud before insert on child for each row execute function loud();
  create table split (k int) partition by range (k);
  create table split_low partition of split for values from (0) to (10);
  comment on column parent.mood is 'how';
  insert into parent (n) values (1), (2);
  insert into child values (1, 'a'), (2, 'b');
  insert into heap values ('x'), ('y');
  insert into split values (5);
`

/** What is defined and kept, by names only. */
const pictures = [
  `select conrelid::regclass, conname, pg_get_constraintdef(oid) from pg_constraint where conrelid <> 0 order by 1, 2`,
  `select indrelid::regclass, pg_get_indexdef(indexrelid) from pg_index where indexrelid >= 16384 order by 1, 2`,
  `select adrelid::regclass, adnum, pg_get_expr(adbin, adrelid) from pg_attrdef order by 1, 2`,
  `select relname, relkind, relispartition, pg_get_expr(relpartbound, oid) from pg_class where oid >= 16384 order by 1`,
  `select attrelid::regclass, attname, format_type(atttypid, atttypmod) from pg_attribute where attrelid >= 16384 and attnum > 0 order by 1, attnum`,
  `select pg_get_viewdef('seen'::regclass), pg_get_triggerdef(oid) from pg_trigger where tgname = 'loud'`,
  `select description from pg_description where objoid = 'parent'::regclass`,
  `select id, t, b, tableoid::regclass from child order by id`,
  `select * from seen order by id`,
  `select a, md5(big), key, list, later from named order by a`,
  `select tableoid::regclass, * from split`,
]

for (const [kind, start] of [
  ['a node of its own', startTestServer],
  ['a member of a cluster', startMember],
] as const)
  test(`on ${kind}`, async (t) => {
    const server = await start('template_databases')
    const clients: pg.Client[] = []
    t.after(async () => {
      for (const client of clients) await client.end()
      await server.close()
    })
    const connect = async (database: string) => {
      const client = new pg.Client({ connectionString: server.url.replace(/[^/]*$/, database) })
      await client.connect()
      clients.push(client)
      return client
    }
    const rows = async (client: pg.Client, sql: string) =>
      (await client.query({ text: sql, rowMode: 'array' })).rows.map((row) => row.join('|'))
    const admin = await connect('postgres')
    await admin.query('create database original')
    const original = await connect('original')
    await original.query(schema)
    await original.query('create temp table passing as select * from heap')
    await original.query("begin; truncate heap; insert into heap values ('x'), ('y')")
    const copied = admin.query('create database copy template original')
    while ((await rows(original, 'select 1 from pg_locks where not granted')).length === 0) {}
    await original.query('commit')
    await copied
    await original.query('drop table passing')
    const copy = await connect('copy')
    for (const picture of pictures) {
      const there = await rows(original, picture)
      assert.ok(there.length > 0, picture)
      assert.deepEqual(await rows(copy, picture), there)
    }
    const [id] = await rows(copy, 'insert into parent (n) values (3) returning id')
    assert.ok(Number(id) > 2, 'the sequence goes on')
    await copy.query(`insert into child values (${id}, 'c'); insert into heap values ('z')`)
    assert.equal((await rows(copy, 'select count(*), count(distinct ctid) from heap'))[0], '3|3')
    await assert.rejects(copy.query('insert into parent (n) values (2)'), { code: '23505' })
    await assert.rejects(copy.query('insert into child values (99)'), { code: '23503' })
    await copy.query('delete from parent where id = 1; alter table child add z int; drop table split')
    assert.deepEqual(await rows(copy, 'select t from child order by id'), ['B', 'C'])
    assert.deepEqual(await rows(original, 'select id, t from child order by id'), ['1|A', '2|B'])
    assert.deepEqual(await rows(original, 'select count(*) from heap union all select k from split'), ['2', '5'])
    await assert.rejects(admin.query('create database other template nothing'), { code: '3D000' })
    for (const column of [`(key) values ('heap')`, `(list) values ('{heap}')`]) {
      await original.query(`truncate named; insert into named ${column}`)
      await assert.rejects(admin.query('create database other template original'), { code: '0A000' })
    }
  })
