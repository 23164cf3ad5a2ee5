/** Hash joins and groups read UUIDs where they are stored, and give the results of the same keys as text. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { uuidOid } from '../../src/sql/types/oids.ts'
import { builtinType } from '../../src/sql/types/registry.ts'
import { column, session, start } from '../sim/transactions/sessions.ts'

const key = (n: string): string =>
  `overlay(repeat('0', 32) placing left(md5((${n})::text), 8) from 1 + (${n}) % 4 * 8)::uuid`
const schema = (type: string): string => `
  create table p_${type} as select i, ${key('nullif(i % 300, 7)')}::${type} id from generate_series(1, 320) i;
  create table c_${type} as select i, 'x' note from generate_series(1, 10) i;
  alter table c_${type} add p ${type} default ${key('5')};
  insert into c_${type} select i, repeat('y', case i when 99 then 99999 else i % 9 end), ${key('nullif(i % 400, 9)')} from generate_series(1, 8000) i;
  alter table c_${type} add later int;
  insert into c_${type} select i, null, id from p_${type};
  analyze p_${type}, c_${type};`

test('UUID keys', async (t) => {
  const db = await session(await start(t, schema('uuid') + schema('text'), {}, 1), 1)
  await db.query('set lattice.batch_rows = 0')
  const run = (sql: string, type: string) =>
    column(db, `select md5(string_agg(q::text, '' order by q::text)) from (${sql.replaceAll('@', type)}) q`)
  const unboxed = [
    'select p, count(*), count(p), sum(i) from c_@ group by 1',
    'select p.i, sum(c.i) from c_@ c join p_@ p on p = id group by 1',
    'select id, c.i % 2, count(*) from c_@ c left join p_@ p on p = id group by 1, 2',
    'select sum(i) from c_@ where not exists (select from p_@ where p = id)',
  ]
  const { mock } = t.mock.method(builtinType(uuidOid), 'decode')
  for (const sql of unboxed) {
    mock.resetCalls()
    await run(sql, 'uuid')
    assert.ok(
      /^select (p|id),/.test(sql) ? mock.callCount() > 100 && mock.callCount() < 1500 : mock.callCount() < 100,
      `${mock.callCount()} strings for ${sql}`,
    )
  }
  mock.restore()
  for (const memory of ['4MB', '64kB']) {
    await db.query(`set work_mem = '${memory}'`)
    for (const sql of [
      ...unboxed,
      'select p, id from c_@ full join p_@ on p = id',
      'select count(*) from c_@ a join c_@ b using (p) join p_@ on id = b.p',
      'select count(*), sum(a.i * b.i), max(b.note) from c_@ a join c_@ b using (p) where a.i % 3 > 0 and b.i % 5 > 0',
      'select count(*), count(a.i), count(b.i) from c_@ a full join c_@ b on a.p = b.p',
      'select p, i, count(*) from c_@ group by 1, 2',
      'select coalesce(id, p), count(*) from c_@ left join p_@ using (i) group by 1',
    ])
      assert.deepEqual(await run(sql, 'uuid'), await run(sql, 'text'), sql)
  }
})
