/** Functions that take long for each row leave others their turn between rows, wherever they stand in a statement. */
import assert from 'node:assert/strict'
import { after, before, test } from 'node:test'
import pg from 'pg'
import { startTestServer, type TestServer } from '../clients/server.ts'

let server: TestServer
let busy: pg.Client
let other: pg.Client
before(async () => {
  server = await startTestServer('slow_functions')
  busy = new pg.Client(server.url)
  other = new pg.Client(server.url)
  await busy.connect()
  await other.connect()
  await busy.query(`create table page as select i as id,
    (select string_agg(md5((g * i)::text), ' ') from generate_series(1, 400) g) as body from generate_series(1, 400) i`)
})
after(async () => {
  await busy.end()
  await other.end()
  await server.close()
})

for (const sql of [
  "select count(*) from page where to_tsvector('english', body) @@ 'cat'",
  "select sum(length(to_tsvector('simple', body))) from page",
  "select length(to_tsvector('english', body)) from (select body from page order by id desc) p",
  "create index on page using gin (to_tsvector('english', body))",
]) {
  test(sql, async () => {
    let running = true
    const done = busy.query(sql).finally(() => {
      running = false
    })
    let answers = 0
    for (; running; answers++) await other.query('select 1')
    await done
    assert.ok(answers > 5, `${answers} answers meanwhile`)
  })
}

test('rows that come from memory let a statement time out', async () => {
  const levels = Array.from({ length: 20 }, (_, i) => i)
  const nested = levels.reduce(
    (q, i) => `(select sum(${q}) from generate_series(g${i + 1}, g${i + 1} + 4) g${i})`,
    'random()',
  )
  for (const sql of [
    `select ${nested} from generate_series(1, 2) g20`,
    'select count((select count((select max(proname || a.proname || b.proname) from pg_proc)) from pg_proc b)) from pg_proc a',
  ])
    await assert.rejects(busy.query(`set local statement_timeout = 20; ${sql}`), { code: '57014' })
})
