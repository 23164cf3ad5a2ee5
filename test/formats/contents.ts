/** The data in every fixture, and the checks that it is whole. Existing fixtures depend on it: only add to it. */
import assert from 'node:assert/strict'
import type { Client } from '../../src/client/client.ts'

/** Flushed to SSTables. */
export const flushed: readonly string[] = [
  `create type mood as enum ('low', 'high')`,
  `create table account (id serial primary key, name text collate "de-x-icu" unique, balance numeric check (balance >= 0),
     mood mood default 'high', tags text[], doc jsonb, at timestamptz)`,
  'create index on account using gin (doc)',
  'create table entry (account int references account on delete cascade, amount int)',
  'create table large (id int primary key, body text)',
  'create view rich as select name from account where balance > 50',
  'create function twice(n int) returns int language plpgsql as $$ begin return 2 * n; end $$',
  'create role reader',
  'grant select on rich to reader',
  `create table note (body text) with (replication = 'local')`,
  `create table todo (id text primary key, votes int) with (replication = 'local', "merge.votes" = 'counter')`,
  `insert into account (name, balance, tags, doc, at) values ('apple', 100.50, '{a,b}', '{"k": 1}', '2020-02-03 04:05Z'),
     ('Éclair', 10, null, '{"k": 2}', null), ('gone', 0, null, null, null)`,
  `insert into todo values ('milk', 1)`,
  'analyze account',
]

/** Only in the commit log. */
export const unflushed: readonly string[] = [
  `delete from account where name = 'gone'`,
  'alter table entry add column memo text',
  // Above 1 MiB, so it is committed in chunks.
  `insert into large select g, repeat('x', 30000) || g from generate_series(1, 40) g`,
  // Two partitions in the cluster fixture.
  `with debit as (update account set balance = balance - 5 where id = 1) insert into entry values (1, 5, 'fee')`,
  `update todo set votes = votes + 2`,
]

/** One transaction whose outbox entry is left undelivered. */
export const undelivered: readonly string[] = [`insert into entry values (2, 0)`, `insert into note values ('pending')`]

const expected: readonly (readonly [query: string, value: string])[] = [
  [
    `select string_agg(concat_ws('|', id, name, balance, mood, tags, doc, at at time zone 'UTC'), ';' order by id) from account`,
    '1|apple|95.50|high|{a,b}|{"k": 1}|2020-02-03 04:05:00;2|Éclair|10|high|{"k": 2}',
  ],
  [`select id from account where name = 'Éclair'`, '2'],
  [`select id from account where doc @> '{"k": 2}'`, '2'],
  [`select string_agg(entry::text, '' order by account) from entry`, '(1,5,fee)(2,0,)'],
  [`select count(*) from large where body = repeat('x', 30000) || id`, '40'],
  ['select name || twice(2) from rich', 'apple4'],
  [`select has_table_privilege('reader', 'rich', 'select')`, 'true'],
  ['select votes from todo', '3'],
  [`select string_agg(body, ',') from note`, 'pending'],
]

export async function checkReads(db: Client): Promise<void> {
  for (const [query, value] of expected)
    assert.deepEqual((await db.query(`select (${query})::text as value`)).rows, [{ value }], query)
}

/** Checks that sequences, indexes and constraints still work. Leaves the rows as they were. */
export async function checkWrites(db: Client): Promise<void> {
  await assert.rejects(db.query(`insert into account (name) values ('apple')`), /account_name_key/)
  await assert.rejects(db.query('update account set balance = -1'), /check constraint/)
  await assert.rejects(db.query('insert into entry values (3, 1)'), /foreign key/)
  await db.query(`insert into account (name) values ('new')`)
  await db.query(`insert into entry select id, 1 from account where name = 'new'`)
  assert.equal((await db.query('delete from account where id > 3')).rowCount, 1)
}

/**
 * Appends events, erases the first of several, and returns the store's contents. It also runs in a browser page, so it
 * uses nothing outside itself.
 */
export async function useEvents(options: { module: string; at: string; append: number[] }): Promise<unknown> {
  const { EventStore, view }: typeof import('../../src/client/events/index.ts') = await import(options.module)
  const store = await EventStore.open<{ cents: number }>('orders', { at: options.at })
  const keys = await store.append(options.append.map((cents) => ({ cents })))
  if (keys.length > 1) await store.redact(keys[0])
  const spent = await store.view(
    view<{ cents: number }>()({
      name: 'spent',
      version: 1,
      key: () => 'all',
      initial: 0,
      reduce: (sum, event) => sum + event.value.cents,
    }),
  )
  const values: unknown[] = []
  for await (const event of store.changes({ live: false })) values.push(event.value?.cents ?? 'erased')
  const total = await spent.get('all')
  await store.close()
  return { values, total }
}
