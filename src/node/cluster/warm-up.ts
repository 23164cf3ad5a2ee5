/**
 * Runs typical statements before a node of a running cluster accepts clients. V8 compiles each function at its first call, which
 * would add about half a second to the first requests while other nodes could serve them at once.
 */
import { DbError, knobs, probe } from '../../base/index.ts'
import { type Database, superuser } from '../../sql/session/database/database.ts'
import { ownSession } from '../../sql/session/database/internal-sessions.ts'
import { runStatement } from '../../sql/session/database/run-statement.ts'

/** The transaction is never committed. */
const statements = [
  'set search_path = pg_catalog',
  'set pg_stat_statements.track = none',
  "select address from lattice_nodes where liveness <> 'left' and (address !~ '^-' or address in (select 'a'))",
  'begin isolation level read committed',
  `create temporary table warm_up (id int primary key, n int not null, name text,
    ref uuid default gen_random_uuid(), at timestamp default now())`,
  "insert into warm_up values (1, 1, 'a', default, default) returning at::text, *",
  'select * from warm_up where id = 1',
  'update warm_up set n = n + 1, at = now() where id = 1 returning *',
  'select sum(a.n) from warm_up a join warm_up b using (id) where a.n > 0 group by b.name order by 1 limit 10',
  'delete from warm_up where id = 1',
]

export async function warmUp(database: Database): Promise<void> {
  const session = ownSession(database, database.anyDatabase(), superuser)
  const { tasks, log } = database.io
  const deadline = tasks.after(knobs.warmUpMs, () => session.cancel(new DbError('query_canceled', 'it took too long')))
  try {
    for (const text of statements) {
      if (session.cancelled !== undefined) throw session.cancelled
      session.cachedSettings.monitored = false
      await runStatement(session, text, 'warm-up')
    }
    probe('nodeWarmedUp')
  } catch (error) {
    if (!(error instanceof DbError)) throw error
    log.info('warm-up-incomplete', { reason: error.message })
  } finally {
    deadline.cancel()
    session.close()
  }
}
