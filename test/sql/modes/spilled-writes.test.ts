/** Transactions whose writes to quorum and local tables spill give the results of a consensus table. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { probeCounts } from '../../../src/base/index.ts'
import { scaled } from '../../scale.ts'
import { column, send, session, start } from '../../sim/transactions/sessions.ts'
import { Draw } from '../differential/random.ts'

const seed = Number(process.env.SEED ?? 1)
const create = (mode: string): string =>
  `create table ${mode}_t (id int primary key, v text, n bigint not null)
    with (replication = ${mode}${mode === 'consensus' ? '' : ', "merge.n" = counter'}); create index on ${mode}_t (v)`
const modes = ['consensus', 'quorum', 'local']
const schema = `${modes.map(create).join(';')}; create table other (id int)`
const digest = 'select count(*) || md5(coalesce(string_agg(t::text, null order by id), $$$$)) from @ t'

function statement(draw: Draw): string {
  const low = draw.below(80)
  const high = low + draw.below(60)
  const [range, series] = [`id between ${low} and ${high}`, `generate_series(${low}, ${high}) i`]
  const text = `'v${draw.below(3)}'`
  return draw.of([
    `insert into @ select i, ${text}, i from ${series} where i not in (select id from @)`,
    `insert into @ select i, ${text}, 1 from ${series} on conflict (id) do update set n = @.n + 1`,
    `insert into @ select i % 40, ${text}, 1 from ${series} on conflict do nothing`,
    `insert into @ select i % 40, ${text}, 1 from ${series} on conflict (id) do update set v = excluded.v`,
    `insert into @ select i + 200, ${text}, 1 / (${high} - i) from ${series}`,
    `update @ set v = ${text}, n = n + id where ${range}`,
    `update @ set n = n + 100 / (id - ${high})`,
    `update @ set n = n + 1 from ${series} where id = i % 25`,
    `with a as (update @ set n = n + 1) update @ set n = n + 1`,
    `delete from @ where ${range} and id % 3 > 0`,
    `delete from @ returning 1 / (id - ${low}) * 0`,
    'insert into other values (1)',
    `${digest} where v = ${text}`,
    `${digest} where id in (${low}, ${high})`,
    digest,
  ])
}

test(`random transactions (SEED=${seed})`, async (t) => {
  const cluster = await start(t, schema, { leaderlessSpillBytes: 12_000, maxQuorumPageRows: 30, localPageRows: 30 })
  const [db, draw] = [await session(cluster, 2), new Draw(seed)]
  for (let round = 0; round < scaled(12, 300); round++) {
    const steps = Array.from({ length: 5 }, () => [
      'savepoint s',
      statement(draw),
      draw.of(['rollback to s', digest, '', '']),
    ])
    const script = [statement(draw), 'begin', ...steps.flat(), 'commit', digest]
    const outcomes: string[][] = []
    for (const mode of modes) {
      const seen: string[] = []
      for (const [i, sql] of script.entries()) {
        const outcome = await column(db, sql.replaceAll('@', `${mode}_t`)).then(String, async ({ code }) => {
          if (script[i - 1] === 'savepoint s') await db.query('rollback to s')
          return code
        })
        seen.push(`${sql}: ${outcome}`)
      }
      outcomes.push(seen)
      assert.deepEqual({ mode, seen }, { mode, seen: outcomes[0] })
    }
  }
  assert.ok(probeCounts.get('leaderlessWritesSpilled')! > 100)
})

test('writes exceed the memory of sessions', async (t) => {
  const cluster = await start(t, schema, { leaderlessSpillBytes: 64 << 10 }, 1)
  const db = await session(cluster, 1)
  const { memory, store } = cluster.opened(1).database
  Object.assign(memory.sessions, { limit: 1 << 20 })
  Object.assign(store, { budget: { ...store.budget, isExplicit: true } })
  for (const table of ['quorum_t', 'local_t']) {
    await db.query(`begin; insert into ${table} select i, repeat('x', 2000), 0 from generate_series(1, 700) i;
      update ${table} set n = n + 1, v = repeat('y', 2000); commit`)
    assert.equal(await send(db, `update ${table} set n = n + nullif(id, 700)`).ended, '0A000')
    assert.deepEqual(await column(db, `select sum(n)::int from ${table} where v like 'y%'`), [700])
  }
})

test('each statement changes a spilled row once', async (t) => {
  const db = await session(await start(t, schema, { leaderlessSpillBytes: 1 }, 1), 1)
  for (const table of ['quorum_t', 'local_t']) {
    const add = `update ${table} set n = n + 1 from generate_series(0, 9) i where id = i % 5`
    await db.query(`insert into ${table} select generate_series(0, 4), '', 0; ${add}; ${add}`)
    assert.deepEqual(await column(db, `select sum(n)::int from ${table}`), [10])
  }
})
