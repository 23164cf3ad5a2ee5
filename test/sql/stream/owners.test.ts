/** One owner's replica trigger does not stop the stream tables of another. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { type Scenario, scenario, stock } from './peers.ts'

async function withTrigger(world: Scenario, body: string) {
  const [x, y] = await world.peers('xy')
  for (const peer of [x, y])
    for (const text of [
      'create role b',
      stock.replace('stock', 'other'),
      'alter table other owner to b',
      `create function f() returns trigger language plpgsql as $$ begin ${body}; return new; end $$`,
      'create trigger t after insert on other for each row execute function f()',
      'alter table other enable replica trigger t',
    ])
      await peer.rows(text)
  return [x, y]
}

for (const [what, body] of [
  ['raises a state error', "raise 'no' using errcode = '55000'"],
  ['raises a serialization failure', "raise 'no' using errcode = '40001'"],
  ['creates a temporary table', 'create temp table audit ()'],
  ['is slow', 'perform pg_sleep(1000)'],
])
  test(
    `a trigger that ${what} pauses only its table`,
    scenario(async (world) => {
      const [x, y] = await withTrigger(world, body)
      await x.rows("insert into other values ('a', 1)")
      await x.rows("insert into stock values ('a', 1)")
      await world.expect(y, 'select count from stock', ['1'])
      await world.expect(
        y,
        "select relname from lattice_stream_tables where state = 'paused' and problem is not null",
        ['other'],
      )
      await world.expect(y, "select kind from lattice_problems where subject like 'table %other'", ['stream'])
      await y.rows('alter table other disable trigger t')
      await world.expect(y, 'select count from other', ['1'], 120_000)
    }),
  )

test(
  'a slow trigger delays other owners only once',
  scenario(async (world) => {
    const [x, y] = await withTrigger(world, 'perform pg_sleep(5)')
    for (const n of [1, 2, 3]) {
      await x.rows(`insert into other values ('${n}', 1)`)
      await x.rows(`insert into stock values ('${n}', 1)`)
      const began = world.world.nowMicros
      await world.expect(y, 'select count(*) from stock', [`${n}`])
      assert.equal(world.world.nowMicros - began > 1e6, n === 1, `row ${n}`)
      await world.expect(y, 'select count(*) from other', [`${n}`], 120_000)
      await world.expect(y, "select count(*) from lattice_stream_tables where state = 'paused'", ['0'])
    }
  }),
)
