/** Live queries whose result depends on the definition or privileges of objects that they do not read. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { simCluster } from '../../src/testing/index.ts'

const revoke = 'revoke select on salary from clerk'
const cases: [policy: string, change: string][] = [
  ["has_table_privilege(source, 'select')", revoke],
  ["has_column_privilege('salary', 'amount', 'select')", revoke],
  ['in_text(source)', revoke],
  ['in_tree(source)', revoke],
  ['in_plpgsql(source)', revoke],
  ["has_sequence_privilege('ticket', 'usage')", 'revoke usage on ticket from clerk'],
  ["has_database_privilege('lattice', 'create')", 'revoke create on database lattice from clerk'],
  ["pg_has_role('staff', 'member')", 'revoke staff from clerk'],
  ["obj_description(source, 'pg_class') is null", "comment on table salary is 'secret'"],
  ["to_regclass('freeze_all') is null", 'create table freeze_all ()'],
  ["source::regclass::text = 'salary'", 'alter table salary rename to pay'],
]

test('a live query follows the catalog that its policy inspects', async () => {
  await using cluster = await simCluster({ nodes: 2, seed: 1 })
  const [admin, clerk] = [cluster.connect(1), cluster.connect(2)]
  await admin.script(`create role staff; create role clerk in role staff; create table salary (amount int); create sequence ticket;
    create table audit (id int primary key, source oid); insert into audit values (1, 'salary'::regclass);
    alter table audit enable row level security; create policy visible on audit using (true);
    grant select on audit to clerk; grant usage on ticket to clerk; grant create on database lattice to clerk;
    create function in_text(oid) returns bool stable language sql as $$select has_table_privilege($1, 'select')$$;
    create function in_tree(oid) returns bool stable return has_table_privilege($1, 'select');
    create function in_plpgsql(oid) returns bool stable language plpgsql as 'begin return in_tree($1); end'`)
  await clerk.query('set role clerk')
  for (const [policy, change] of cases) {
    await admin.script(`grant select on salary to clerk; alter policy visible on audit using (${policy})`)
    await using live = clerk.live('select id from audit')
    assert.deepEqual((await live.next()).value.rows, [{ id: 1 }], policy)
    await admin.query(change)
    const next = await live.next().catch((error) => assert.fail(`${policy}: ${error.message}`))
    assert.deepEqual(next.value.rows, [], policy)
  }
})
