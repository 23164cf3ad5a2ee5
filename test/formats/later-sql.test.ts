/** The definitions of PostgreSQL 18 are read back, and wait for the end of a rolling upgrade. */
import assert from 'node:assert/strict'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { test } from 'node:test'
import { formats } from '../../src/base/index.ts'
import { open } from '../../src/client/index.ts'
import { send, session, start } from '../sim/transactions/sessions.ts'
import { fixtureNames, loadFixture, writeDirectory } from './archive.ts'
import { withoutFields } from './earlier-definitions.ts'

const contents = {
  'null-money': [['update t set m = 5 returning t::text', '(a,$5.00,7,b)']],
  'later-sql': [
    [
      "select each::text || near::text from item where to_tsvector('app.words', title) @@ 'hotel'",
      '$617.25[0.099975586,1]',
    ],
    ['select "json_arrayagg"::text from numbers', '[2, 1]'],
    ['select recount()', 'UPDATE$617.25$411.50'],
    ["select has_table_privilege('ann', 'item', 'maintain') and not pg_has_role('ann', 'team', 'usage, set')", true],
    ["insert into item (title, count) values ('', 1)", '23502'],
    ['delete from room', '23503'],
    ["select has_type_privilege('ann', 'mood', 'usage with grant option')", true],
    ["select count(*)::int from pg_default_acl where defaclobjtype = 'T'", 1],
    ["select seen::text from letter where p = 'open'", '{open,sent}'],
    ['insert into shift values (null, null)', '23P01'],
    ['alter table final drop constraint draft_n_not_null', undefined],
    ["select has_table_privilege('lead', 'own', 'maintain')", false],
    ['revoke team from aide', undefined],
    ["select pg_has_role('aide', 'team', 'usage') and not pg_has_role('aide', 'team', 'set')", true],
  ],
} as const

for (const [file, checks] of Object.entries(contents))
  for (const name of fixtureNames(file))
    test(`${name}: ${file}`, async (t) => {
      const directory = mkdtempSync(join(tmpdir(), 'lattice-later-sql-'))
      t.after(() => rmSync(directory, { recursive: true }))
      writeDirectory(directory, loadFixture(name, file))
      await using db = await open(directory)
      for (const [sql, expected] of checks)
        assert.equal(
          await db.query(sql).then(
            ({ rows }) => Object.values(rows[0] ?? {})[0],
            (error) => error.sqlstate,
          ),
          expected,
          sql,
        )
    })

const gated = [
  'create view v as select uuid_extract_timestamp(null)',
  'create operator === (leftarg = int, rightarg = int, function = int4eq)',
]
const released = [
  'alter table t add v int generated always as (1)',
  'alter table t add o oid generated always as (tableoid) stored',
  'alter table t add check (tableoid <> 0)',
  'alter table t add constraint present not null n',
  'alter table t add check (n > 0) not enforced',
  'alter table t add unique (r, s without overlaps)',
  'alter table t add h halfvec',
  "insert into t (m) values ('1')",
  'insert into t (m) values (1)',
  'insert into t (m) values (1.5)',
  'grant maintain on t to team',
  'grant pg_maintain to team',
  'alter table t owner to team; revoke maintain on t from team',
  'grant team to app with set false',
  "alter role team set transaction_timeout = '1s'",
  "create view v as select '1' is json",
  'create view v as select any_value(1)',
  "select '$.integer()'::jsonpath",
  'create domain d int; alter domain d add constraint present not null',
  'create view v as select conenforced from pg_constraint',
  'create function f() returns int begin atomic delete from t returning old.n; end',
  'create function f() returns int begin atomic merge into t using (select) s on true when matched then delete returning n; end',
  'create procedure p() begin atomic merge into t using (select) s on true when not matched by source then delete; end',
  'create view v as table t; create procedure p() begin atomic merge into v using (select) s on true when matched then delete; end',
  'create view v as table t; create procedure p() begin atomic merge into v using (select) s on true when matched then do nothing; end',
  'create text search configuration c (copy = simple)',
  'create text search dictionary d (template = simple)',
  'grant all on t to team',
  'create policy own on t with check (tableoid <> 0)',
  'create domain d int; grant usage on domain d to team; alter default privileges grant usage on types to team; create domain e int',
  'create table u (n int not null); create table w (like u); alter table u rename n to m',
  'create table u (n int not null, m int); create table w (n int not null) inherits (u); alter table u alter m set not null',
  'create table u (n int not null) partition by list (n); create table w (like u); alter table u attach partition w default',
  'create domain d int constraint present not null',
  'grant team to app with admin option',
  'create role lead; grant team to lead with admin option; set local role lead; grant team to app',
  'create table u (n int constraint present not null check (n > 0) primary key references u, m money, g int generated always as (n) stored)',
  'create view v as select * from pg_constraint, pg_auth_members',
  'create function f() returns int begin atomic merge into t using (select) s on true when matched then delete; delete from t returning n; end',
  "select json_value('1', '$')",
  "create type e as enum ('a'); create table u (e e default 'a'); alter type e rename value 'a' to 'b'",
]

test('new definitions wait until the upgrade is finalized', async (t) => {
  const cluster = await start(
    t,
    'reset role; create extension vector; create role team; create table t (n int, m money, r int4range, s int4range)',
  )
  const admin = await session(cluster, 1)
  await admin.query('reset role')
  for (const version of [formats.cluster.oldest, formats.cluster.current]) {
    cluster.opened(1).opened.store.versionGate.version = version
    for (const sql of [...gated, ...released]) {
      const waits = gated.includes(sql) && version < formats.cluster.current
      assert.equal(await send(admin, `begin; ${sql}`).ended, waits ? '55000' : 'ok', `${version}: ${sql}`)
      await admin.query('rollback')
    }
  }
})

test('a NOT NULL that was inherited before the upgrade is local if its table declared the column', async (t) => {
  const cluster = await start(t, 'reset role')
  const admin = await session(cluster, 1)
  const tables =
    'create table u (n int not null); create table bare () inherits (u); create table own (n int not null) inherits (u)'
  assert.equal(
    await withoutFields(['notNullLocal', 'notNullName'], () => send(admin, `reset role; ${tables}`).ended),
    'ok',
  )
  await admin.query('alter table u drop constraint u_n_not_null')
  assert.equal(await send(admin, 'insert into bare values (null)').ended, 'ok')
  assert.equal(await send(admin, 'insert into own values (null)').ended, '23502')
})
