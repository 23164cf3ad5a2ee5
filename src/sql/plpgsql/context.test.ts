import assert from 'node:assert/strict'
import { test } from 'node:test'
import { open } from '../../client/index.ts'

test("an error's context names a trigger by its own search_path, and a handler forgets the failed statement", async () => {
  await using db = await open(':memory:')
  await db.script(`create table t (id int primary key); insert into t values (1); create table u (id int);
    create function copy() returns trigger language plpgsql set search_path = '' as
      'begin insert into public.t values (1); return new; end';
    create trigger copy before insert on u for each row execute function copy()`)
  await assert.rejects(db.query('insert into u values (1)'), {
    where: 'SQL statement "insert into public.t values (1)"\nPL/pgSQL function public.copy() line 1 at SQL statement',
  })
  await assert.rejects(db.query('do $$ begin perform nope; exception when undefined_column then raise; end $$'), {
    where: 'PL/pgSQL function inline_code_block line 1 at PERFORM',
    internalQuery: 'SELECT nope',
    internalPosition: 8,
  })
  await assert.rejects(db.query("do $$ begin insert into t values (1); exception when others then raise 'x'; end $$"), {
    where: 'PL/pgSQL function inline_code_block line 1 at RAISE',
  })
})
