/** REFRESH MATERIALIZED VIEW CONCURRENTLY at a snapshot that precedes another session's refresh or ALTER, compared with PostgreSQL 15. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import pg from 'pg'
import { needsPostgres, startSource } from '../recovery/postgres-source.ts'
import { digests, large, refresh, smallBuffers, strongestLock } from '../sim/transactions/refreshed-view.ts'
import { send, sessions, start } from '../sim/transactions/sessions.ts'

/** What another session commits after the snapshot, and what the transaction then changes before its refresh. */
const races: readonly [other: string, own: string][] = [
  [refresh, 'select'],
  [refresh, 'update base set n = 5 where id in (1, 99)'],
  [refresh, 'update base set n = 5'],
  ['alter materialized view shown set (fillfactor = 50)', 'update base set n = 5'],
  ['create index on shown (n, id)', 'update base set n = 5 where id = 2'],
  [`update base set n = 7; ${refresh}`, 'select'],
  [`update base set n = 7 where id = 1; ${refresh}`, 'update base set n = 5 where id = 4'],
  [`update base set n = 7 where id > 100; ${refresh}`, 'update base set n = 5 where id in (1, 99)'],
  [`delete from base where id = 1; ${refresh}`, 'insert into base values (500, 1); delete from base where id = 7'],
  [`insert into base values (500, 1); ${refresh}`, 'insert into base values (500, 2)'],
  [`insert into hidden values (3); ${refresh}`, 'insert into hidden values (3)'],
  [`insert into hidden select generate_series(1, 50); ${refresh}`, 'insert into hidden select generate_series(40, 90)'],
  ['update base set n = 7 where id > 100; refresh materialized view shown', 'update base set n = 5 where id = 4'],
]
const raced = `create table hidden (id int);
  ${large.replace('as table base', 'as select * from base where id not in (table hidden)')}`

/** Returns how each race ends: the error, or the lock and the rows that the transaction and a later one see. */
async function raceOutcomes(early: pg.Client, late: pg.Client, isolation: string): Promise<unknown[][]> {
  const outcomes: unknown[][] = []
  await early.query('set enable_seqscan = off')
  for (const [other, own] of races) {
    await late.query(`drop table if exists base, hidden cascade; drop function if exists twice; ${raced}`)
    await early.query(`begin isolation level ${isolation}; select from base limit 1`)
    await late.query(other)
    const state = await send(early, `${own}; ${refresh}`).ended
    const inside = state === 'ok' ? [await strongestLock(early), await digests(early, 'shown')] : []
    outcomes.push([other, own, state, inside, await send(early, 'commit').ended, await digests(late, 'shown')])
  }
  return outcomes
}

for (const [isolation, nodes, knobs] of [
  ['repeatable read', 1, {}],
  ['repeatable read', 1, smallBuffers],
  ['repeatable read', 3, smallBuffers],
  ['read committed', 1, smallBuffers],
] as const)
  test(
    `a refresh that follows another ends as in PostgreSQL: ${isolation}, on ${nodes} nodes, ${knobs === smallBuffers ? 'large' : 'small'} view`,
    needsPostgres,
    async (t) => {
      using postgres = await startSource(15)
      const theirs = [0, 1].map(() => new pg.Client(postgres.url()))
      for (const client of theirs) await client.connect()
      const expected = await raceOutcomes(theirs[0], theirs[1], isolation)
      for (const client of theirs) await client.end()
      t.diagnostic(expected.map((outcome) => outcome[2]).join(' '))
      const [early, late] = await sessions(await start(t, '', knobs, nodes), nodes, 1)
      assert.deepEqual(await raceOutcomes(early, late, isolation), expected)
    },
  )
