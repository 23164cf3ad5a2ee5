/** DDL and privileges of stream tables. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { open } from '../../../src/client/index.ts'
import { scenario, stock } from './peers.ts'

const stream = 'with (replication = stream)'

test('constraints and changes that need coordination are rejected', async () => {
  await using db = await open(':memory:')
  await db.script(`${stock}; create table plain (id text primary key); create type mood as enum ('sad');
    create function unstable(jsonb, jsonb) returns jsonb language sql as 'select $1'; insert into stock values ('tea', 1)`)
  const rejected = {
    '0A000': [
      `create table t (id int primary key, u int unique) ${stream}`,
      `create table t (id text primary key references plain) ${stream}`,
      'create table t (sku text references stock)',
      `create table t (id int primary key, r int4range, exclude using gist (r with &&)) ${stream}`,
      `create table t (id int primary key deferrable) ${stream}`,
      `create table t (id serial primary key) ${stream}`,
      `create table t (id int generated always as identity primary key) ${stream}`,
      `create table t (id mood primary key) ${stream}`,
      `create temp table t (id int primary key) ${stream}`,
      `create table t (id int primary key) partition by hash (id) ${stream}`,
      `create table p (id int primary key) partition by list (id); create table t partition of p default ${stream}`,
      `create table t ${stream} as select 1`,
      'create unique index on stock (count)',
      'alter table stock add unique (count)',
      'alter table stock add u int unique',
      'alter table stock add r float8 default random()',
      'alter table stock drop constraint stock_pkey',
      'alter table stock drop sku',
      'alter table stock alter sku type int using 1',
      "alter table stock set (stream_name = 'other')",
      `alter table stock set ("publish.to" = 'events')`,
      'alter table stock set (replication = quorum)',
      'truncate stock',
    ],
    '42P16': [`create table t (id int) ${stream}`],
    '42883': ["create table t (id int primary key) with (replication = stream, conflict = 'newest')"],
    '42P13': ["alter table stock set (conflict = 'unstable')"],
    '42710': ["create table t (id int primary key) with (replication = stream, stream_name = 'lattice.public.stock')"],
    '22023': ["create table t (id int primary key) with (conflict = 'lww')"],
  }
  for (const [sqlstate, statements] of Object.entries(rejected))
    for (const statement of statements) await assert.rejects(db.script(statement), { sqlstate }, statement)
  await db.script(`create table t (id int generated always as identity (start 2 increment 10) primary key) ${stream}`)
  await db.script('create index concurrently on stock (count)')
  await db.script('vacuum full stock')
})

test('bad broker options fail at once and show no password', async () => {
  await assert.rejects(
    open(':memory:', { broker: 'mqtt://me:secret@127.0.0.1' }),
    (error: Error & { sqlstate: string }) => {
      assert.doesNotMatch(JSON.stringify({ ...error, message: error.message }), /secret/)
      return error.sqlstate === '22023'
    },
  )
  await assert.rejects(open(':memory:', { publishLogBytes: -1 }), { sqlstate: '22023' })
  await assert.rejects(open('postgres://127.0.0.1:1', { broker: 'nats://127.0.0.1' }), { sqlstate: '22023' })
})

test(
  'a role sees and resolves only the conflicts of tables that it may use, and triggers run as the owner',
  scenario(async (world) => {
    const schema = `create role ann; create role bob; grant create on schema public to ann;
      set role ann; ${stock}; create table seen (who text);
      create function note() returns trigger language plpgsql as $$ begin insert into seen values (current_user); return new; end $$;
      create trigger notes after insert on stock for each row execute function note();
      alter table stock enable replica trigger notes; reset role`
    const [a, b] = await world.peers('ab', schema)
    await world.apart(async () => {
      for (const [i, peer] of [a, b].entries())
        await peer.rows(`insert into stock values ('tea', ${i}), ('${peer.name}', 0)`)
    })
    await world.expect(a, 'select count(*) from lattice_conflicts', ['2'])
    assert.deepEqual(await a.rows('select * from seen'), ['ann'])
    const as = (role: string, text: string) => a.rows(`set role ${role}; ${text}`).finally(() => a.rows('reset role'))
    const resolve = `select lattice_resolve_conflict('stock', '{"sku": "tea"}', '')`
    assert.deepEqual(await as('bob', 'select * from lattice_conflicts'), [])
    await a.rows('grant select on stock to bob')
    assert.deepEqual(await as('bob', 'select count(*) from lattice_conflicts'), ['2'])
    await a.rows('alter table stock enable row level security')
    assert.deepEqual(await as('bob', 'select * from lattice_conflicts'), [])
    for (const text of [
      resolve,
      'select lattice_stream_check()',
      'select lattice_stream_leave()',
      "select lattice_stream_remove('b')",
    ])
      await assert.rejects(as('bob', text), { sqlstate: '42501' }, text)
    await assert.rejects(
      as('ann', "create table t (id int primary key) with (replication = stream, stream_name = 'x')"),
      { sqlstate: '42501' },
    )
    assert.deepEqual(
      await as('ann', 'select lattice_resolve_conflict(relid, key, version) from lattice_conflicts where winner'),
      ['true'],
    )
  }),
)
