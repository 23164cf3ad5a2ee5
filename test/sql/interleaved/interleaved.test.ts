/**
 * Statements of two or three sessions, one after the other in random order: who waits for whom, what is said, and what is
 * left at the end is as on PostgreSQL, whose answers are the files beside. Those of meetings.out are chosen: write a title
 * and the statements there, and let PostgreSQL add the answers.
 *
 *   node --test test/sql/interleaved/interleaved.test.ts                    compares
 *   PGURL=postgres://… UPDATE=1 node --test test/sql/interleaved/…          writes them anew from a PostgreSQL
 *
 * A statement that waits is marked with a star, and says what it says when others have ended. Left out are runs with a
 * deadlock, where the victims differ, and row locks that no change comes with: PostgreSQL tells them from changes, here
 * an insert of the same key waits for both.
 */

import assert from 'node:assert/strict'
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import pg from 'pg'
import { type SimCluster, simCluster } from '../../../src/testing/index.ts'
import { startMember, startTestServer } from '../../clients/server.ts'
import { releaseTest, sampled } from '../../scale.ts'
import { Draw } from '../differential/random.ts'
import { gateway } from '../gateway/placement.ts'
import { isRecording } from '../oracle.ts'

const recording = await isRecording()

const runs = 60

const schema = `
  drop table if exists child, parent, seat;
  create table parent (id int primary key, code int unique, changes int not null default 0);
  create table child (id int primary key, parent int references parent on delete cascade, code int references parent (code));
  create table seat (id int primary key, guest int unique);
  insert into parent select i, i * 10 from generate_series(1, 3) i;
  insert into child values (1, 1, 10);
  insert into seat values (1, 1), (2, 2);`
const rest = `select 'parent', id, code, changes from parent union all select 'child', id, parent, code from child
  union all select 'seat', id, guest, 0 from seat order by 1, 2`

const statements: readonly ((to: (n: number) => number) => string)[] = [
  (to) => `insert into child values (${1 + to(5)}, ${to(4)}, null)`,
  (to) => `insert into child values (${1 + to(5)}, null, ${to(4)}0)`,
  (to) => `update parent set changes = changes + 1 where id = ${to(3)}`,
  (to) => `update parent set code = ${to(5)}0 where id = ${to(3)}`,
  (to) => `update parent set id = ${to(4)}, changes = 7 where id = ${to(3)}`,
  (to) => `delete from parent where id = ${to(3)}`,
  (to) => `insert into parent values (${to(4)}, ${to(5)}0)`,
  (to) => `insert into parent values (${to(4)}, ${to(5)}0) on conflict do nothing`,
  (to) => `select from parent where id = ${to(3)} for key share`,
  (to) => `insert into seat values (${to(4)}, ${to(4)}) on conflict do nothing`,
  (to) => `insert into seat values (${to(4)}, ${to(4)}) on conflict (id) do update set guest = excluded.guest + 10`,
  (to) => `insert into seat values (${to(4)}, ${to(4)}) on conflict (guest) do update set guest = seat.guest + 20`,
  (to) => `insert into seat values (${to(4)}, ${to(4)})`,
  (to) => `update seat set guest = ${to(4)} where id = ${to(3)}`,
  (to) => `delete from seat where guest = ${to(4)}`,
  () => 'select id, changes from parent order by id',
  () => 'select id, guest from seat order by id',
  () => 'savepoint s',
  () => 'rollback to s',
]

interface Said {
  readonly session: number
  readonly sql: string
  waited: boolean
  answer: string | undefined
}

class Session {
  readonly client: pg.Client
  readonly number: number
  pid = 0
  running: Said | undefined

  constructor(config: pg.ClientConfig, number: number) {
    this.client = new pg.Client(config)
    this.number = number
  }

  say(sql: string): Said {
    const said: Said = { session: this.number, sql, waited: false, answer: undefined }
    this.running = said
    const end = (answer: string) => {
      said.answer = answer
      this.running = undefined
    }
    this.client.query(sql).then(
      ({ command, rowCount, rows }) => {
        const values = rows.length === 0 ? '' : ` ${JSON.stringify(rows.map((row) => Object.values(row)))}`
        end(`${command}${/^[IUDS][NPE]/.test(command) ? ` ${rowCount}` : ''}${values}`)
      },
      async (error: pg.DatabaseError) => {
        // PostgreSQL tells of an error before it gives the transaction's locks back; then it answers this.
        await this.client.query('')
        end(`${error.code} ${error.code === '40001' ? '' : error.message}`.trimEnd())
      },
    )
    return said
  }
}

interface Run {
  /** What each session begins with. */
  readonly opening: string
  readonly sessions: number
  /** Sessions count from 1. */
  readonly steps: readonly { readonly session: number; readonly sql: string }[]
}

function drawn(seed: number, isolation: string): Run {
  const draw = new Draw(seed)
  const sessions = Array.from({ length: 2 + draw.below(2) }, (_, i) => i + 1)
  const steps = Array.from({ length: 8 + draw.below(8) }, () => ({
    session: draw.of(sessions),
    sql: draw.of(statements)((n) => 1 + draw.below(n)),
  }))
  for (const session of sessions)
    steps.splice(steps.length - draw.below(5), 0, { session, sql: draw.chance(0.2) ? 'rollback' : 'commit' })
  return { opening: `begin isolation level ${isolation}; select from seat`, sessions: sessions.length, steps }
}

/** The run that lines tell of, with their answers or without. */
function written(lines: readonly string[]): Run {
  const said = lines.filter((line) => /^\d/.test(line))
  const steps = said.map((line) => ({ session: Number(line[0]), sql: line.slice(3).split(' → ')[0] }))
  return { opening: 'begin', sessions: 3, steps }
}

/** One run: what was said, a line each. A simulated cluster is entered through its gateway. */
async function play(server: string | SimCluster, run: Run): Promise<string> {
  const cluster = typeof server === 'string' ? undefined : server
  const config: pg.ClientConfig =
    typeof server === 'string'
      ? { connectionString: server }
      : { stream: () => server.socket(gateway), user: 'lattice', database: 'lattice' }
  const watcher = new pg.Client(config)
  await watcher.connect()
  await watcher.query(schema)
  const sessions = Array.from({ length: run.sessions }, (_, i) => new Session(config, i + 1))
  const all: Said[] = []
  const running = () => sessions.filter((session) => session.running !== undefined)
  /** Until every session is idle or waits for another one: who ends may be whom others wait for. */
  const settle = async () => {
    for (let before = 0; before !== running().length;) {
      before = running().length
      await (cluster === undefined ? look() : letTimePass(cluster))
    }
  }
  /** The locks are at other nodes. A statement that runs for a second of simulated time is waiting for one. */
  const letTimePass = async (simulated: SimCluster) => {
    for (let step = 0; step < 20 && running().length > 0; step++) await simulated.advance('50ms')
    for (const session of running()) session.running!.waited = true
  }
  const look = async () => {
    for (const session of sessions) {
      while (session.running !== undefined) {
        const { rows } = await watcher.query('select cardinality(pg_blocking_pids($1)) as n', [session.pid])
        if (session.running === undefined || rows[0].n === 0) continue
        session.running.waited = true
        break
      }
    }
  }
  await Promise.all(sessions.map(({ client }) => client.connect()))
  for (const session of sessions) {
    session.pid = (await session.client.query('select pg_backend_pid() as pid')).rows[0].pid
    await session.client.query(run.opening)
  }
  for (const { session: number, sql } of run.steps) {
    const session = sessions[number - 1]
    if (session.running !== undefined) continue
    all.push(session.say(sql))
    await settle()
  }
  while (running().length > 0) {
    for (const session of sessions) if (session.running === undefined) await session.client.query('commit')
    await settle()
  }
  for (const session of sessions) await session.client.query('commit')
  const left = await watcher.query({ text: rest, rowMode: 'array' })
  await Promise.all([watcher, ...sessions.map(({ client }) => client)].map((client) => client.end()))
  const lines = all.map(({ session, sql, waited, answer }) => `${session}${waited ? '*' : ' '} ${sql} → ${answer}`)
  return [...lines, `   ${JSON.stringify(left.rows)}`].join('\n')
}

const fileOf = (name: string) => join(import.meta.dirname, `${name.replace(' ', '-')}.out`)
const partsOf = (name: string) =>
  readFileSync(fileOf(name), 'utf8')
    .split(/\n(?=-- )/)
    .map((part) => part.trimEnd().split('\n'))
const isolations = ['read committed', 'repeatable read']

if (recording) {
  for (const isolation of isolations)
    test(`interleaved statements, ${isolation}: written anew`, async () => {
      const server = await startTestServer('interleaved')
      const parts: string[] = []
      for (let seed = 1; parts.length < runs; seed++) {
        const told = await play(server.url, drawn(seed, isolation))
        if (!told.includes('40P01')) parts.push(`-- ${seed}\n${told}\n`)
      }
      writeFileSync(fileOf(isolation), parts.join('\n'))
    })
  test('meetings: written anew', async () => {
    const server = await startTestServer('interleaved')
    const parts: string[] = []
    for (const [title, ...lines] of partsOf('meetings'))
      parts.push(`${title}\n${await play(server.url, written(lines))}\n`)
    writeFileSync(fileOf('meetings'), parts.join('\n'))
  })
} else {
  // THREADS changes only the server of startTestServer.
  const unlessThreads = process.env.THREADS === undefined ? test : releaseTest
  unlessThreads('meetings through a non-leaseholder of three simulated nodes', async (t) => {
    await using cluster = await simCluster({ nodes: 3, seed: 1, callTimeout: '10m' })
    // A new cluster grants no advisory lock in its first seconds.
    await cluster.advance('3s')
    for (const [title, ...lines] of partsOf('meetings'))
      await t.test(title.slice(3), async () => assert.equal(await play(cluster, written(lines)), lines.join('\n')))
  })
  for (const [where, start, declare] of [
    ['a node of its own', () => startTestServer('interleaved'), test],
    ['the node of a cluster', startMember, unlessThreads],
  ] as const)
    declare(`interleaved statements at ${where}`, async (t) => {
      const server = await start()
      t.after(() => server.close())
      for (const isolation of isolations)
        await t.test(isolation, async () => {
          for (const [title, ...lines] of sampled(partsOf(isolation), 4))
            assert.equal(
              await play(server.url, drawn(Number(title.slice(3)), isolation)),
              lines.join('\n'),
              `run ${title}`,
            )
        })
      for (const [title, ...lines] of partsOf('meetings'))
        await t.test(title.slice(3), async () => assert.equal(await play(server.url, written(lines)), lines.join('\n')))
    })
}
