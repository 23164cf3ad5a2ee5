/** Dry runs stay linear when a window needs more locks or rows than a gateway may prefetch. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { ChildScan } from '../../../src/sql/execute/scan/child-scan.ts'
import { column, session, start } from '../../sim/transactions/sessions.ts'

const parents = 600
const schema = `create table box (id int primary key); insert into box select generate_series(1, ${parents});
  create table part (id int primary key, box int references box on delete set null); create index on part (box);
  insert into part select i, 1 + i % ${parents} from generate_series(1, ${10 * parents}) i`

for (const [name, knobs, maxScans] of [
  ['a window has too many locks', { spareLocks: 2000, fetchItems: 1000 }, 6],
  ['a prefetch serves hardly any items', { maxPrefetchPasses: 1, fetchItems: 16 }, 12],
] as const)
  test(`foreign key actions repeat few dry runs if ${name}`, async (t) => {
    const cluster = await start(t, schema, knobs)
    const app = await session(cluster, 2)
    const { mock } = t.mock.method(ChildScan.prototype, 'close')
    await app.query('delete from box')
    assert.deepEqual(await column(app, 'select count(box)::int from part'), [0])
    assert.ok(mock.callCount() <= maxScans * parents, `${mock.callCount() / parents} scans for each parent`)
  })
