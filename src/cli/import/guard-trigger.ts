/**
 * The guard: event triggers on the source that keep an import's publication from failing the application's statements. They
 * unpublish a table in the transaction that takes its replica identity. Their function has a schema with the import's name.
 */
import { DbError } from '../../base/index.ts'
import { lacksIdentity, unusableTables } from '../../operations/import/subscriptions/source-guard.ts'
import type { Server } from './servers.ts'

/** The statement's identifiers and keywords. An event trigger cannot see the parse tree. */
const words = `array(select coalesce(replace(m[1], '""', '"'), lower(m[2]))
  from regexp_matches(current_query(), '"((?:[^"]|"")+)"|([[:alnum:]_$\\u0080-\\U0010ffff]+)', 'g') m)`

/**
 * Two commands need action before they start. PostgreSQL rejects SET UNLOGGED of a published table. DROP INDEX CONCURRENTLY commits
 * the loss of the index long before it ends, and allows no earlier write in its transaction, so it can only be rejected.
 */
const guardFunction = (name: string): string => `create function ${name}.guard() returns event_trigger
language plpgsql security definer set search_path = pg_catalog, pg_temp as $guard$
declare
  published oid[] := array(select prrelid from pg_publication_rel join pg_publication p on p.oid = prpubid where pubname = '${name}');
  tables regclass[] := '{}';
  one regclass;
begin
  if tg_event = 'ddl_command_end' and tg_tag <> 'ALTER PUBLICATION' then
    -- An older snapshot misses tables that were published since.
    if current_setting('transaction_isolation') <> 'read committed' then
      published := published || array(select relation from pg_locks where pid = pg_backend_pid() and mode = 'AccessExclusiveLock');
    end if;
    tables := array(select c.oid from pg_class c where c.oid = any (published) and relkind = 'r' and ${lacksIdentity});
  elsif tg_tag = 'ALTER TABLE' and current_query() ~* '\\mset\\s+unlogged\\M' then
    tables := array(select oid from pg_class where oid = any (published) and relname = any (${words})
      and pg_has_role(session_user, relowner, 'member'));
  elsif tg_tag = 'DROP INDEX' and current_query() ~* '\\mindex\\s+concurrently\\M' then
    select indexrelid into one from pg_index join pg_class x on x.oid = indexrelid join pg_class c on c.oid = indrelid
      where indisreplident and c.relreplident = 'i' and c.oid = any (published) and x.relname = any (${words});
    if found then
      raise object_in_use using message = format('index %s is the replica identity of a table that is being imported', one),
        hint = 'Give the table another REPLICA IDENTITY first, or drop the index without CONCURRENTLY.';
    end if;
  end if;
  foreach one in array tables loop
    begin
      execute format('alter publication ${name} drop table only %s', one);
      raise warning 'table % is no longer replicated to LatticeDB', one using hint = 'lattice import names the remedy.';
    exception when undefined_object then null;
    end;
  end loop;
end $guard$`

export const createGuard = (name: string): string =>
  [
    `create schema ${name}`,
    guardFunction(name),
    ...['start', 'end'].flatMap((event) => [
      `create event trigger ${name}_${event} on ddl_command_${event} execute function ${name}.guard()`,
      `alter event trigger ${name}_${event} enable always`,
    ]),
  ].join(';')

export const dropGuardAndPublication = (name: string): string =>
  `drop publication if exists ${name}; drop schema if exists ${name} cascade`

/** Returns why the guard cannot be created. It tries, because hosted services allow it to some roles that are not superusers. */
export async function guardRefusal(source: Server, name: string): Promise<string | undefined> {
  try {
    await source.query(`begin; ${createGuard(name)}`)
    return undefined
  } catch (error) {
    if (!(error instanceof DbError) || /^(08|57)/.test(error.sqlstate)) throw error
    return error.message
  } finally {
    await source.query('rollback')
  }
}

/** Returns why the source cannot decode with `test_decoding`. */
export async function pluginRefusal(source: Server, name: string): Promise<string | undefined> {
  try {
    // The slot loads its plugin before it waits for open transactions.
    await source.query('set lock_timeout = 1')
    await source.query(`CREATE_REPLICATION_SLOT ${name}_trial TEMPORARY LOGICAL test_decoding NOEXPORT_SNAPSHOT`)
    await source.query(`DROP_REPLICATION_SLOT ${name}_trial`)
    return undefined
  } catch (error) {
    if (!(error instanceof DbError) || /^(08|57)/.test(error.sqlstate)) throw error
    return error.sqlstate === '55P03' ? undefined : error.message
  } finally {
    await source.query('set lock_timeout = 0')
  }
}

/** Runs statements that add tables to the publication. Their locks keep the tables' keys in place from the check to the commit. */
export async function publish(source: Server, name: string, statements: readonly string[]): Promise<void> {
  try {
    await source.query(['begin', ...statements].join(';'))
    const [row] = await source.query(unusableTables(name))
    if (row !== undefined)
      throw new DbError('object_in_use', `table ${row[0]} has just lost its replica identity`, {
        hint: 'Run the command again.',
      })
  } catch (error) {
    await source.query('rollback')
    throw error
  }
  await source.query('commit')
}
