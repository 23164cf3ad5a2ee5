/** Row estimates, and plans that adapt when they are wrong. */
import assert from 'node:assert/strict'
import { after, before, test } from 'node:test'
import { type Client, open } from '../../src/client/index.ts'

let db: Client
before(async () => {
  db = await open(':memory:', { maxSessions: 1 })
  await db.script(`
    create table part (a int, b int, name text, primary key (a, b));
    insert into part select i / 4, i, case when i % 10 = 0 then 'green ' else 'red ' end || i from generate_series(0, 1999) i;
    create table sale (id int primary key, a int, b int, day date, x int, y int, z int);
    insert into sale select i, i % 2000 / 4, i % 2000, date '2020-01-01' + i % 1000, i % 50 / 49 * i, i % 50 / 49 * i, i
      from generate_series(1, 10000) i;
    analyze`)
})
after(() => db.close())

const planOf = async (sql: string) =>
  (await db.query<any>(`explain (analyze, format json) ${sql}`)).rows[0]['QUERY PLAN'][0].Plan

for (const from of [
  "sale where day >= '2020-06-01' and day < '2020-07-01'",
  "sale where day between '2021-01-01' and '2021-01-10'",
  'sale where x < 5',
  "part where name like '%green%'",
  "part where name not like '%green%'",
  "part where substr(name, 1, 3) in ('gre', 'blu')",
  'sale join part using (a, b)',
  'sale s join sale t on s.id = t.id join sale u on u.id = t.id and u.id = s.id',
]) {
  test(`the estimate for ${from} is within a factor of two`, async () => {
    const plan = await planOf(`select from ${from}`)
    const ratio = plan['Plan Rows'] / plan['Actual Rows']
    assert.ok(ratio > 0.5 && ratio < 2, `${plan['Plan Rows']} rows expected, ${plan['Actual Rows']} found`)
  })
}

/** The planner takes each condition for selective, but all rows pass. */
const misjudged =
  'select count(*)::int from sale join part on part.b = sale.b where x - y = 0 and y - x = 0 and z - id = 0'

test('a nested loop far beyond its estimate switches to a hash join', async () => {
  const [loop] = (await planOf(misjudged)).Plans
  assert.equal(loop['Switched to Hash Join'], 'after 256 rows')
  assert.equal(loop['Actual Rows'], 10_000)
  assert.deepEqual(
    loop.Plans.map((input: any) => input['Actual Loops']),
    [1, 256, 1],
  )
})

test('counted rows correct the cached plan', async () => {
  const underestimates = async () =>
    (await db.query<any>('select sum(underestimates)::int as n from lattice_estimate_errors')).rows[0].n
  const run = async () => assert.deepEqual((await db.query(`${misjudged} and id > $1`, [0])).rows, [{ count: 10_000 }])
  const first = await underestimates()
  await run()
  assert.equal(await underestimates(), first + 1)
  for (let i = 0; i < 3; i++) await run()
  assert.equal(await underestimates(), first + 1)
})
