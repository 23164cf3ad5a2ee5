/** A materialized view with indexes of several kinds, for tests of concurrent refreshes. */
import type pg from 'pg'
import { column } from './sessions.ts'

export const refresh = 'refresh materialized view concurrently shown'
export const large = `create table base (id int, n int, tags text[], note text);
  insert into base select i, 0, array['t' || i % 3], repeat(md5(i::text), i % 100 / 99 * 900 + 1) from generate_series(1, 200) i;
  create function twice(int) returns int immutable language plpgsql as 'begin return 2 * $1; end';
  create materialized view shown as table base; create unique index on shown (id) include (n); create unique index on shown (twice(id));
  create index on shown (n); create index on shown using gin (tags)`
export const smallBuffers = {
  maxInPlaceRefreshRows: 10,
  minListedRows: 2,
  minSortedChangeBytes: 64,
  largeCommitBytes: 2048,
}

/** Returns a digest of the rows as each index finds them. */
export async function digests(client: pg.Client, table: string): Promise<unknown[]> {
  const found = []
  for (const where of ['true', 'id >= 0', 'twice(id) >= 0', 'n >= 0', "tags @> '{t1}'", 'id = 99'])
    found.push(await column(client, `select md5(string_agg(t::text, '' order by id)) from ${table} t where ${where}`))
  return [...found, await column(client, `select sum(n) from ${table} where id >= 0`)]
}

export const strongestLock = (client: pg.Client): Promise<unknown[]> =>
  column(
    client,
    "select min(mode) from pg_locks where relation = 'shown'::regclass and mode in ('AccessExclusiveLock', 'ExclusiveLock')",
  )
