/** DDL takes PostgreSQL's table locks, and statements that those locks admit run beside it. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import pg from 'pg'
import { simCluster } from '../../src/testing/index.ts'
import { needsPostgres, needsPostgres18, startSource } from '../recovery/postgres-source.ts'
import { scaled } from '../scale.ts'
import { forms, laterForms, laterSchema, schema } from './ddl-lock-forms.ts'

const strongModes = ['ShareUpdateExclusive', 'Share', 'ShareRowExclusive', 'Exclusive', 'AccessExclusive'].map(
  (mode) => `${mode}Lock`,
)

/** Returns the strongest mode, from 1, in which each form locks each relation. */
async function locksAt(config: pg.ClientConfig, version: number): Promise<Map<string, number>> {
  const client = new pg.Client(config)
  await client.connect()
  await client.query(version === 15 ? schema : `${schema}; ${laterSchema}`)
  const { rows } = await client.query(
    "select oid, relname from pg_class where oid >= 16384 and relkind in ('r', 'p', 'v', 'm', 'S')",
  )
  const levels = new Map<string, number>()
  for (const form of version === 15 ? forms : laterForms) {
    await client.query(`begin; ${form}`)
    const locks = (await client.query('select relation, mode from pg_locks where pid = pg_backend_pid()')).rows
    for (const { oid, relname } of rows)
      levels.set(
        `${form}: ${relname}`,
        Math.max(0, ...locks.map(({ relation, mode }) => (relation === oid ? strongModes.indexOf(mode) + 1 : 0))),
      )
    await client.query('rollback')
  }
  await client.end()
  return levels
}

for (const version of [15, 18] as const)
  test(
    `every form of DDL locks as in PostgreSQL ${version}`,
    version === 15 ? needsPostgres : needsPostgres18,
    async () => {
      using postgres = await startSource(version)
      const expected = await locksAt({ connectionString: postgres.url() }, version)
      for (const nodes of scaled([3], [1, 3])) {
        await using cluster = await simCluster({ nodes, seed: 1 })
        const actual = await locksAt(
          { stream: () => cluster.socket(nodes), user: 'lattice', database: 'lattice' },
          version,
        )
        const differing = [...expected].filter(([name, level]) => actual.get(name) !== level)
        assert.deepEqual(
          differing.map(([name, level]) => `${name}: ${actual.get(name)}, not ${level}`),
          [],
          `on ${nodes} nodes`,
        )
      }
    },
  )

for (const nodes of [1, 3]) {
  test(`open transactions commit after online DDL, on ${nodes} nodes`, async () => {
    await using cluster = await simCluster({ nodes, seed: 2 })
    const [ddl, app] = [cluster.connect(1), cluster.connect(nodes)]
    await ddl.script(`${schema}; set lock_timeout = '2s'`)
    await app.query("set lock_timeout = '2s'")
    const writes = 'update t set s = random(); update p set a = a + 1; insert into base values (1, 1)'
    const checks = 'delete from p2; insert into p values (2, 1, 1); table ref'
    for (const [change, work] of [
      ['alter table t alter a set statistics 5, set (fillfactor = 50), cluster on ta', writes],
      [
        'alter index t_pkey rename to key; alter index pa attach partition p1a; create table z () inherits (base)',
        writes,
      ],
      ['create trigger z after insert on ref execute function f()', checks],
      ['alter table ref add foreign key (id) references ref2 not valid', checks],
      ['create index on ref (id)', checks],
      ['alter table p attach partition loose for values in (3)', writes],
      ['refresh materialized view concurrently mv', 'table mv'],
    ]) {
      await using open = await app.begin()
      await open.script(work)
      await ddl.transaction(async (tx) => [await tx.script(change), await open.script(work)])
      await open.script(work)
      await assert.doesNotReject(open.commit(), change)
    }
    await app.script('insert into ref2 values (2); insert into ref values (2); insert into p values (3, 1, 2)')
    await assert.rejects(app.query('delete from ref where id = 2'), { code: 'foreign_key_violation' })
    await Promise.all(
      [ddl, app].map((db, i) =>
        db.transaction((tx) => tx.query(`alter table t alter b set statistics ${i}`), { retries: 0 }),
      ),
    )
  })

  test(`ATTACH PARTITION blocks only statements that can reach the default partition, on ${nodes} nodes`, async () => {
    await using cluster = await simCluster({ nodes, seed: 5 })
    const [ddl, app, other] = [cluster.connect(1), cluster.connect(nodes), cluster.connect(nodes)]
    await ddl.script(`create table p (k int, n int, at timestamptz default now()) partition by list (k);
      create table p1 partition of p for values in (1, 2) partition by range (at);
      create table recent partition of p1 for values from ('2000-01-01') to (maxvalue);
      create table rest partition of p default; create table loose (like p); insert into p values (1, 0), (3, 0), (9, 0)`)
    for (const db of [ddl, app, other]) await db.query("set lock_timeout = '1s'")
    const pruned: [string, unknown[]?][] = [
      ['select n from p where k = 1'],
      ['select n from p where k = $1 for update', [1]],
      ['select n from p where k in (1, 2)'],
      ['insert into p (k, n) values ($1, 1)', [2]],
      ['update p set n = n + 1 where k = $1', [1]],
      ['delete from p where k = 2 and n = 7'],
      ['update p set k = 9 where k = 2 and n = 7'],
    ]
    await using open = await app.begin()
    for (const [text, values] of pruned) await open.query(text, values)
    await using attach = await ddl.begin()
    await attach.script(`with moved as (delete from rest where k = 3 returning *) insert into loose table moved;
      alter table p attach partition loose for values in (3)`)
    for (const [text, values] of pruned) await open.query(text, values)
    for (const [text, values] of [
      ['table p'],
      ['select n from p where k = $1', [3]],
      ['select n from p where k = 1 union all select n from p where k = 9'],
      ['select n from p where k = 1 union all select n from rest where false'],
      ['select n from p where k = (select 3)'],
      ['insert into p (k) values ($1)', [3]],
      ['insert into p (k) select generate_series(2, 3)'],
      ['merge into p using (select) s on k = 2 when not matched then insert (k) values (9)'],
    ] as typeof pruned)
      await assert.rejects(other.query(text, values), { code: 'lock_not_available' }, text)
    const waiting = other.query('insert into p (k, n) values ($1, 5)', [3])
    await attach.commit()
    await waiting
    await open.commit()
    assert.deepEqual(
      await app.sql`select count(*), (select count(*) from loose) as moved, max(n) filter (where k = 1) from p`,
      [{ count: 6, moved: 2, max: 2 }],
    )
  })

  test(`foreign key checks that race with the commit of online DDL do not fail, on ${nodes} nodes`, async () => {
    await using cluster = await simCluster({ nodes, seed: 4 })
    const ddl = cluster.connect(1)
    await ddl.script(
      'create table parent (id int primary key); create table child (id int references parent); insert into parent values (1)',
    )
    let [isMigrating, commits] = [true, 0]
    const writers = [0, 1, 2].map(async (i) => {
      for (const app = cluster.connect(1 + (i % nodes)); isMigrating; commits++)
        await app.transaction((tx) => tx.query('insert into child values (1)'), { retries: 0 })
    })
    const migrate = async () => {
      for (let i = 0; i < 8; i++)
        await ddl.query(i % 2 ? 'create index on parent (id)' : 'alter table parent enable trigger all')
      isMigrating = false
    }
    await Promise.all([...writers, migrate()])
    assert.deepEqual(await ddl.sql`select count(*) from child`, [{ count: commits }])
  })

  test(`the CONCURRENTLY forms wait for older readers and block no newer statement, on ${nodes} nodes`, async () => {
    await using cluster = await simCluster({ nodes, seed: 3 })
    const [ddl, report, app] = [cluster.connect(1), cluster.connect(nodes), cluster.connect(nodes)]
    await ddl.script(`create table p (id int, a int) partition by list (id); create table p1 partition of p for values in (1);
      create table p2 partition of p for values in (2); create index i on p1 (a); insert into p values (1, 1), (2, 2)`)
    await app.query("set lock_timeout = '1s'")
    for (const change of ['drop index concurrently i', 'alter table p detach partition p2 concurrently']) {
      await using reader = await report.begin()
      await reader.query('table p')
      let isDone = false
      const done = ddl.query(change).then(() => (isDone = true))
      await cluster.advance('1s')
      await app.query('update p set a = a + 10')
      assert.equal(isDone, false, change)
      await reader.commit()
      await done
    }
    assert.deepEqual(await app.sql`select a, (select a from p2) as b, to_regclass('i') as i from p`, [
      { a: 21, b: 12, i: null },
    ])
  })
}

for (const nodes of [1, 3])
  for (const [how, statement, isWarm] of [
    ['a new statement', 'insert into entry values (1)', false],
    ['a cached plan', 'insert into entry values (1)', true],
    ['a SQL function', 'select add()', true],
    ['a PL/pgSQL block', 'do $$ begin insert into entry values (1); end $$', false],
  ] as const)
    test(`${how} that waits while its table is swapped keeps no lock on the old one, on ${nodes} nodes`, async () => {
      await using cluster = await simCluster({ nodes, seed: 1 })
      const [migrator, writer] = [cluster.connect(1), cluster.connect(nodes)]
      await migrator.script(`create table entry (n int); create table next (n int);
        create function add() returns void language sql as 'insert into entry values (1)'`)
      await using waiting = await writer.begin()
      if (isWarm) await waiting.script(`savepoint warm; ${statement}; rollback to warm`)
      await using migration = await migrator.begin()
      await migration.script('alter table entry rename to former; alter table next rename to entry')
      const inserted = waiting.query(statement)
      await cluster.advance('100ms')
      await migration.commit()
      await inserted
      await migrator.script('begin; lock table former nowait; drop table former; commit')
      await waiting.commit()
      assert.deepEqual((await migrator.query('table entry')).rows, [{ n: 1 }])
    })
