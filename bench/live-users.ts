/**
 * A web application's load: each user follows a Drizzle join under row security, through the live handler and the browser
 * client. Those two run in this process, without HTTP between them. The database is a server with durable writes.
 *
 *   npm run bench:live -- --only users [--users N] [--rate N] [--seconds N]
 */
import assert from 'node:assert/strict'
import { mkdtempDisposableSync, readFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { desc, eq } from 'drizzle-orm'
import { drizzle } from 'drizzle-orm/node-postgres'
import { integer, pgTable, text } from 'drizzle-orm/pg-core'
import { type Client, open } from '../src/client/index.ts'
import { createPool } from '../src/client/pg.ts'
import { createLiveHandler } from '../src/client/web/handler.ts'
import { createLiveClient } from '../src/client/web/live-client.ts'
import { until } from '../test/wait.ts'
import { type Options, type Report, startLattice } from './report.ts'

const warmUpSeconds = 3
const list = pgTable('list', { id: integer().notNull(), name: text() })
const todo = pgTable('todo', { id: integer().notNull(), owner: integer(), list: integer(), title: text() })

const schemaFor = (users: number): string => `create role member;
  create table list (id int primary key, owner int, name text);
  create table todo (id int primary key, owner int, list int references list, title text);
  insert into list select i, i, 'list ' || i from generate_series(0, ${users - 1}) i;
  insert into todo select -i, i % ${users}, i % ${users}, 'todo ' || i from generate_series(1, ${10 * users}) i;
  create index on list (owner); create index on todo (owner, id); grant select on list, todo to member;
  alter table list enable row level security; create policy own on list using (owner = current_setting('app.id')::int);
  alter table todo enable row level security; create policy own on todo using (owner = current_setting('app.id')::int);
  analyze`

/** Returns the time from when each write was due until its user had it, in ascending order. */
async function measure(db: Client, users: number, rate: number, seconds: number) {
  const orm = drizzle(createPool(db))
  const handler = createLiveHandler(db, {
    authenticate: ({ url }) => ({ id: url, role: 'member', settings: { 'app.id': url.split('?')[1] } }),
    queries: {
      todos: () => orm.select().from(todo).innerJoin(list, eq(list.id, todo.list)).orderBy(desc(todo.id)).limit(20),
    },
  })
  const fetch = (url: string, init: RequestInit): Promise<Response> => handler(new Request(url, init))
  const [dueAt, served, delays] = [new Map<number, number>(), new Set<number>(), [] as number[]]
  const opened = performance.now()
  const stops = Array.from({ length: users }, (_, user) =>
    createLiveClient<typeof handler>(`http://localhost/?${user}`, { fetch })
      .query('todos')
      .subscribe(({ rows, error }) => {
        assert.ifError(error)
        if (rows.length > 0) served.add(user)
        for (const { id, owner } of rows.map((row) => row.todo)) {
          assert.equal(owner, user)
          if (dueAt.has(id) && id >= warmUpSeconds * rate) delays.push(performance.now() - dueAt.get(id)!)
          dueAt.delete(id)
        }
      }),
  )
  await until('the first results', 300_000, () => served.size === users)
  const [began, writes] = [performance.now(), [] as Promise<unknown>[]]
  while (writes.length < (warmUpSeconds + seconds) * rate) {
    const id = writes.length
    dueAt.set(id, began + (id * 1000) / rate)
    if (dueAt.get(id)! > performance.now()) await sleep(1)
    else writes.push(db.query('insert into todo values ($1, $2, $2, $3)', [id, (id * 7919) % users, `todo ${id}`]))
  }
  await Promise.all(writes)
  await until('every delivery', 60_000, () => dueAt.size === 0)
  const [{ connections }] = await db.sql`select count(*) as connections from pg_stat_activity`
  for (const stop of stops) stop()
  return { delays: delays.sort((a, b) => a - b), connections, startMs: began - opened }
}

export async function manyUsers(report: Report, options: Options): Promise<void> {
  const [users, port] = [options.number('users', 5000), options.number('port', 21_432)]
  const directory = mkdtempDisposableSync(join(tmpdir(), 'lattice-users-'))
  const server = await startLattice(join(import.meta.dirname, '..'), directory.path, port, {}, ['--memory', '1GiB'])
  try {
    await using db = await open(`postgres://lattice@127.0.0.1:${port}/lattice`, { maxSessions: 8 })
    await db.script(schemaFor(users))
    const { delays, connections, startMs } = await measure(
      db,
      users,
      options.number('rate', 500),
      options.number('seconds', 15),
    )
    const peak = Number(/VmHWM:\s+(\d+)/.exec(readFileSync(`/proc/${server.pid}/status`, 'utf8'))![1]) / 1024
    const row = (name: string, ours: number, peer: number, unit: string): void =>
      report.row({
        bench: 'live',
        row: `${users} users: ${name}`,
        ours,
        peer,
        peerName: 'target',
        unit,
        higherIsBetter: false,
      })
    row('p99 of delivery', delays[Math.floor(0.99 * delays.length)], 200, 'ms')
    row('connections', connections, 10, '')
    row("the server's peak memory", peak, 1024, 'MiB')
    report.note(
      `the median is ${delays[delays.length >> 1].toFixed(1)} ms; all first results took ${Math.round(startMs)} ms`,
    )
  } finally {
    await server.stop()
    directory.remove()
  }
}
