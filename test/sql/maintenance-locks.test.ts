/** VACUUM and ANALYZE lock one table at a time, as in PostgreSQL 15. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import pg from 'pg'
import { needsPostgres, startSource } from '../recovery/postgres-source.ts'
import { column, send, sessions, start } from '../sim/transactions/sessions.ts'

const schema = `create table a as select 1 as n; create table b as select 1 as n; create table c as select 1 as n;
  create table p (n int) partition by list (n); create table p1 partition of p for values in (1);
  create table p2 partition of p default; insert into p values (1), (2)`
const held = [
  'lock b in row exclusive mode',
  'lock b in share update exclusive mode',
  'lock b in access exclusive mode',
  'lock p1 in share mode',
  'lock only p in share mode',
]
const commands = [
  'vacuum b',
  'vacuum a, b, c',
  'vacuum p',
  'analyze a, b',
  'analyze p',
  'vacuum (skip_locked) a, b, p',
  'vacuum (skip_locked, analyze) b, p1',
  'vacuum (skip_locked false) b',
  'analyze (skip_locked) b, c',
  'begin; analyze (skip_locked) a, b, c',
  'begin; analyze a, c',
  'analyze a, c; analyze b',
]

/** Returns how each command ends beside each lock, with its warnings and the locks that it keeps. */
async function outcomes(holder: pg.Client, app: pg.Client): Promise<unknown[]> {
  const found: unknown[] = []
  app.on('notice', ({ severity, code, message }) => code !== '25P01' && found.push([severity, code, message]))
  for (const lock of held) {
    await holder.query(`begin; ${lock}`)
    for (const command of commands) {
      // Only a table lock of the holder may time out.
      const waits =
        !/row exclusive|skip_locked[,)]/.test(lock + command) && (/ b /.test(lock) ? / b/ : / p/).test(command)
      await app.query(`set lock_timeout = '${waits ? '30ms' : '5min'}'`)
      const state = await send(app, command).ended
      const kept = await column(
        app,
        `select relation::regclass::text from pg_locks
         where pid = pg_backend_pid() and mode = 'ShareUpdateExclusiveLock' order by 1`,
      )
      found.push([lock, command, state, kept])
      await app.query('rollback')
    }
    await holder.query('rollback')
  }
  return found
}

for (const nodes of [1, 3]) {
  test(`VACUUM and ANALYZE wait and skip as in PostgreSQL, on ${nodes} nodes`, needsPostgres, async (t) => {
    using postgres = await startSource(15)
    const theirs = [0, 1].map(() => new pg.Client(postgres.url()))
    for (const client of theirs) await client.connect()
    await theirs[0].query(schema)
    const expected = await outcomes(theirs[0], theirs[1])
    for (const client of theirs) await client.end()
    const [holder, app] = await sessions(await start(t, schema, {}, nodes), 1, nodes)
    assert.deepEqual(await outcomes(holder, app), expected)
  })

  test(`a command that waits for a table has released the earlier ones, on ${nodes} nodes`, async (t) => {
    const cluster = await start(t, '', {}, nodes)
    const [holder, app] = await sessions(cluster, 1, nodes)
    const warnings: unknown[] = []
    app.on('notice', ({ message }) => warnings.push(message))
    await app.query('set default_transaction_read_only = on')
    for (const command of ['analyze a, b, c, p', 'vacuum analyze a, b, c, p;', 'analyze']) {
      await holder.query(`drop table if exists a, b, c, p; ${schema}`)
      await holder.query('begin; lock b in share mode')
      const waiting = send(app, command)
      await cluster.advance('1s')
      assert.equal(waiting.state, 'waiting', command)
      await holder.query('lock a, c, p nowait; drop table c; commit')
      assert.equal(await waiting.ended, 'ok', command)
      const analyzed =
        "select distinct tablename::text from pg_stats where schemaname = 'public' and tablename <> 'p' order by 1"
      assert.deepEqual(await column(app, analyzed), ['a', 'b', 'p1', 'p2'], command)
    }
    assert.deepEqual(warnings, [
      'skipping analyze of "c" --- relation no longer exists',
      'skipping vacuum of "c" --- relation no longer exists',
    ])
  })
}
