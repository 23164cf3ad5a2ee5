/** Cursors and procedures at nodes that must ask others for rows: what they wait for comes to the statement that asked. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { sim } from '../../../testing/index.ts'

test(
  'cursors show what was there when they were opened, and procedures commit, at every node',
  sim({ nodes: 3, seeds: 2 }, async (cluster) => {
    const first = cluster.connect(1)
    await first.query('create table t (id int primary key, v int)')
    await first.query(
      `create procedure double() language plpgsql as $$ declare c cursor for select * from t order by id; begin
         for r in c loop update t set v = r.v * 2 where id = r.id; if r.id % 10 = 0 then commit; end if; end loop;
       end $$`,
    )
    for (const node of [1, 2, 3]) {
      const db = cluster.connect(node)
      await db.query('delete from t')
      await db.query('insert into t select i, i from generate_series(1, 40) i')
      await db.transaction(async (tx) => {
        await tx.query(
          'declare c cursor for select id, v, (select o.v from t o where o.id = t.id) as o from t order by id',
        )
        await tx.query('update t set v = 0')
        assert.deepEqual((await tx.query('fetch 1 in c')).rows, [{ id: 1, v: 1, o: 1 }])
        await tx.query('delete from t where id > 30')
        await tx.query('move 37 in c')
        assert.deepEqual(
          (await tx.query('fetch 5 in c')).rows,
          [39, 40].map((i) => ({ id: i, v: i, o: i })),
        )
        await tx.query('fetch absolute 2 in c')
        assert.equal((await tx.query('update t set v = 7 where current of c')).rowCount, 1)
        assert.deepEqual((await tx.query('select sum(v)::int as s, count(*)::int as n from t')).rows, [{ s: 7, n: 30 }])
        await tx.query('delete from t')
        await tx.query('insert into t select i, i from generate_series(1, 40) i')
      })
      await db.query('call double()')
      assert.deepEqual((await db.query('select sum(v)::int as s from t')).rows, [{ s: 1640 }])
    }
  }),
)
