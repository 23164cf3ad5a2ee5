/** Plans that keep large inputs out of hash tables, which would spill. */
import assert from 'node:assert/strict'
import { after, before, test } from 'node:test'
import { type Client, open } from '../../src/client/index.ts'

let db: Client
before(async () => {
  db = await open(':memory:', { maxSessions: 1 })
  await db.script(`create table line (head int, n int, v int, primary key (head, n));
    insert into line select i / 3, i % 3, i * 7 % 1000 from generate_series(0, 59999) i;
    create table few as select i as id, i % 10 as kind from generate_series(900, 1199) i;
    analyze; set work_mem = '256kB'`)
})
after(() => db.close())

const rowsOf = async (sql: string) => (await db.query<any>(sql)).rows.map((row) => Object.values(row).join())
const planOf = async (sql: string) => (await rowsOf(`explain (costs off) ${sql}`)).join('\n')

for (const rest of [
  'having sum(v) > 2900 order by 1',
  'order by sum(v) desc, head limit 5',
  'having sum(v) > 2900 order by head desc',
  'order by head % 7, head offset 19990',
])
  test(`many groups are read in the order of the primary key: ${rest}`, async () => {
    const sql = (key: string) => `select ${key} as head, sum(v) from line group by ${key} ${rest}`
    const plan = await planOf(sql('head'))
    assert.match(plan, /GroupAggregate/)
    assert.doesNotMatch(plan, /Sort.*\n.*Seq Scan/)
    const hashed = `select * from (select head + 0 as head, sum(v) as v from line group by 1 offset 0) line`
    assert.deepEqual(await rowsOf(sql('head')), await rowsOf(sql('head').replace('from line', `from (${hashed}) line`)))
  })

test('a subquery of many groups is still sorted for its parent', async () => {
  const sql = 'select s from (select head, sum(v) as s from line group by head) g order by s desc limit 3'
  assert.deepEqual(await rowsOf(sql), await rowsOf(sql.replace('group by head', 'group by head, head + 0')))
})

test('few groups, and groups without an index, are hashed', async () => {
  for (const key of ['n', 'v, n']) assert.match(await planOf(`select count(*) from line group by ${key}`), /HashAgg/)
})

for (const [rest, isSwapped] of [
  ['order by kind, id limit 3', true],
  ['group by id, kind limit 3', true],
  ['limit 3', false],
] as const)
  test(`an anti join hashes its small side only if all rows are read: ${rest}`, async () => {
    const sql = `select id, kind from few where not exists (select from line where v = id and n <> kind) ${rest}`
    assert.equal(/Hash Right Anti Join/.test(await planOf(sql)), isSwapped)
    if (rest.startsWith('order')) assert.deepEqual(await rowsOf(sql), ['1000,0', '1010,0', '1020,0'])
  })
