/** Plans follow CHECK constraints, covering indexes, settings inside functions, and a transaction's own rows. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { Client } from '../../src/client/index.ts'
import { Draw } from './differential/random.ts'
import { connect, examined, places } from './search-work.ts'

const textOf = async (db: Pick<Client, 'query'>, sql: string): Promise<string> =>
  (await db.query(sql)).rows.flatMap(Object.values).join('\n')

for (const place of places) {
  test(`a scan skips the children whose checks contradict it, ${place}`, async () => {
    await using node = await connect(place)
    const { db } = node
    const checks = [
      'n >= 0 and n < 10',
      'n between 10 and 19',
      'n in (20, 21)',
      'n in (22, null)',
      'not n <= 29',
      'n < own',
    ]
    await db.script(`create table tree (n int, pad int); ${checks
      .map(
        (check, i) => `create table child${i} (own int default 5, pad int, n int, check (${check}));
          alter table child${i} inherit tree;
          insert into child${i} (n) select n from (select nullif(g % 40, 39) as n, 5 as own from generate_series(1, 1600) g) s
            where (${check}) is not false and (${i} not in (3, 5) or n = 3);`,
      )
      .join('')}
      alter table child3 add check (n = 99) not valid`)
    const draw = new Draw(Number(process.env.SEED ?? 1))
    const value = (): string =>
      draw.of([`${draw.below(33)}`, draw.of(['9', '10', '19', '29', '3::int8', 'null::int']), '(select 20)'])
    for (let i = 0; i < (place === 'on one node' ? 150 : 15); i++) {
      const operator = draw.of(['=', '<', '<=', '>', '>=', '<>'])
      const where = draw.of([
        `n ${operator} ${value()}`,
        `n ${operator} any (array[${value()}, ${value()}])`,
        'n is null',
      ])
      const sql = `select count(*) from tree where ${where}`
      assert.equal(await textOf(db, sql), await textOf(db, `with tree as materialized (table tree) ${sql}`), sql)
    }
    assert.deepEqual((await textOf(db, 'explain select * from tree where n = 20')).match(/child\d/g), [
      'child2',
      'child3',
      'child5',
    ])
    assert.ok((await examined(() => db.query('select * from tree where n = $1', [20]))) < 400)
    assert.equal((await db.query('delete from tree where n = $1', [20])).rowCount, 40)
    await db.script('alter table child0 drop constraint child0_n_check; insert into child0 (n) values (20)')
    assert.equal((await db.query('select * from tree where n = $1', [20])).rowCount, 1)
  })

  test(`a foreign key uses a partial index whose predicate holds for the key, ${place}`, async () => {
    await using node = await connect(place)
    const { db } = node
    await db.script(`create table parent (id int8 primary key); insert into parent select generate_series(0, 9);
      create table child (parent int8 references parent on delete cascade); create index on child (parent) where parent <> 0;
      insert into child select case when g < 10 then g else 0 end from generate_series(1, 3000) g`)
    const left = async (id: number): Promise<number> => {
      await using tx = await db.begin()
      await tx.query('delete from parent where id = $1', [id])
      return (await tx.query<any>('select count(*)::int as n from child where parent = $1', [id])).rows[0].n
    }
    assert.ok((await examined(async () => assert.equal(await left(7), 0))) < 200)
    assert.equal(await left(0), 0)
  })
}

test('an index that covers the query serves a wider range', async () => {
  await using node = await connect('on one node')
  const { db } = node
  await db.script(`create table deal as select g as id, g % 1000 as firm, g as amount from generate_series(1, 30000) g;
    create index on deal (firm); analyze deal`)
  assert.match(await textOf(db, 'explain select count(*) from deal where firm < 50'), /Index Only Scan/)
  assert.match(await textOf(db, 'explain select sum(amount) from deal where firm < 50'), /Seq Scan/)
})

for (const language of ['sql', 'plpgsql'])
  test(`tenants of different sizes get different plans in a function (${language})`, async () => {
    await using node = await connect('on one node')
    await using db = await node.db.begin()
    const query = 'select max(id) from (select id from doc where id > $1 order by id limit 3) page'
    for (const sql of [
      'create table doc (id int primary key, tenant int)',
      'insert into doc select g, case when g > 5995 then 2 else 1 end from generate_series(1, 6000) g',
      'create index on doc (tenant)',
      'analyze doc',
      'alter table doc enable row level security',
      "create policy own on doc using (tenant = current_setting('app.tenant')::int)",
      `create function third(int) returns int stable language ${language} as $$ ${language === 'sql' ? query : `begin return (${query}); end`} $$`,
      'create role reader',
      'grant select on doc to reader',
      'set local role reader',
    ])
      await db.query(sql)
    for (const tenant of [1, 2, 1, 2]) {
      await db.query(`set local app.tenant = ${tenant}`)
      const count = await examined(async () =>
        assert.equal(await textOf(db, 'select third(0)'), tenant === 1 ? '3' : '5998'),
      )
      assert.ok(count < 300, `tenant ${tenant}: ${count}`)
    }
  })

for (const mode of ['quorum', 'local'])
  test(`an estimate counts a transaction's own rows in a ${mode} table`, async () => {
    await using node = await connect('on one node', true)
    await node.db.query(`create table t (id text primary key default ulid(), n int) with (replication = '${mode}')`)
    await using tx = await node.db.begin()
    await tx.query('insert into t (n) select generate_series(1, 3000)')
    assert.match(await textOf(tx, 'explain select * from t'), /rows=3000 /)
  })
