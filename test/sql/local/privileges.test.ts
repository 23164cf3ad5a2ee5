/** Every statement kind on every table kind for a role without grants, and the ownership of event databases. */
import assert from 'node:assert/strict'
import { after, test } from 'node:test'
import type { DbError } from '../../../src/base/index.ts'
import { EmbeddedChannel } from '../../../src/client/connection/embedded-channel.ts'
import { nodeIo } from '../../../src/io/node/index.ts'
import type { Database } from '../../../src/sql/session/database/database.ts'
import { sim } from '../../../src/testing/index.ts'
import { openOn } from './open.ts'

const io = nodeIo({ logLevel: 'error' })
const db = await openOn(io, undefined)
after(() => db.close().then(() => io.stop()))

/** Returns 'ok' or the SQLSTATE. */
async function as(role: string, sql: string, database = 'lattice'): Promise<string> {
  const session = new EmbeddedChannel(io, db.opened.database, role, database, '')
  const outcome = await session.script(sql).then(
    () => 'ok',
    (error: DbError) => error.sqlstate,
  )
  await session.close()
  return outcome
}

const columns = '(key text primary key default ulid(), n int)'
const local = (name: string) => `create table ${name} ${columns} with (replication = local)`
const tables = {
  plain: `create table plain ${columns}`,
  parted: `create table parted ${columns} partition by list (key)`,
  part: 'create table part partition of parted default',
  child: 'create table child (primary key (key)) inherits (plain)',
  pay: local('pay'),
  merging: `create table merging ${columns} with (replication = local, "merge.n" = counter)`,
  leaderless: `create table leaderless ${columns} with (replication = quorum)`,
  bridged: `create table bridged ${columns} with ("publish.to" = outgoing, "apply.from" = incoming)`,
  viewed: 'create view viewed as table pay',
  stored: 'create materialized view stored as table pay',
  continuous: 'create materialized view continuous with (continuous) as select key, max(n) n from pay group by 1',
}
await db.client.script('create role ann login; create role eve login; grant create on schema public to public')
await db.client.query('create database own owner eve')
assert.equal(await as('ann', Object.values(tables).join(';')), 'ok')

const statements = [
  'table $',
  'select count(*) from $',
  'select max(key) from $',
  `select from $ where key = 'a'`,
  'select from $ for update',
  'select from $ tablesample system (100)',
  'with w as (table $) select exists (table w)',
  'explain analyze table $',
  'declare c cursor for table $; fetch c',
  'prepare p as table $; execute p',
  `do 'begin perform from $; end'`,
  'copy $ to stdout',
  'copy (table $) to stdout',
  'copy $ from stdin',
  'insert into $ (n) values (1)',
  'insert into $ (n) values (1) on conflict do nothing',
  'update $ set n = 1',
  'delete from $',
  'merge into $ using (values (1)) v on true when matched then delete',
  'truncate $',
  'lock $',
  'create table x as table $',
  'select * into x from $',
  'create view x as table $; table x',
  'create materialized view x as table $',
  'create materialized view x with (continuous) as select n, count(*) from $ group by 1',
  'create function x() returns bigint return (select count(*) from $); select x()',
  'create table x (n int); create rule r as on insert to x do also table $; insert into x values (1)',
  'create table x (like $)',
  'create table x () inherits ($)',
  `create table x partition of $ for values in ('a')`,
  `create table x ${columns} partition by list (key); alter table x attach partition $ default`,
  'create table x (key text references $)',
  'create index on $ (n)',
  'create statistics x on key, n from $',
  `create function x() returns trigger language plpgsql as 'begin end'; create trigger x after insert on $ execute function x()`,
  'create rule x as on insert to $ do nothing',
  'create policy x on $ using (true)',
  'alter table $ add x int',
  'alter table $ rename to x',
  'alter table $ owner to eve',
  'alter table $ set ("publish.to" = leak)',
  `comment on column $.n is 'x'`,
  'grant select on $ to eve',
  'reindex table $',
  'refresh materialized view $',
  'drop table $ cascade',
  'drop view $',
  'drop materialized view $',
]

/** Returns the statements that eve is not denied, except those that the table kind rejects for a superuser too. */
async function permitted(table: string): Promise<string[]> {
  const found: string[] = []
  for (const statement of statements) {
    const sql = `begin; ${statement.replaceAll('$', table)}`
    const outcome = await as('eve', sql)
    const unsupported =
      ['0A000', '42809'].includes(outcome) && !statement.startsWith('copy (') && outcome === (await as('lattice', sql))
    if (outcome !== '42501' && !unsupported) found.push(`${outcome} ${statement}`)
  }
  return found
}

for (const table of Object.keys(tables))
  test(`a role without grants can do nothing with ${table}`, async () => assert.deepEqual(await permitted(table), []))

test('the matrix notices a planted grant, and a continuous view notices its revocation', async () => {
  await as('ann', 'grant select on pay to eve')
  assert.match((await permitted('pay')).join('\n'), /^ok create materialized view x with \(continuous\)/m)
  await as('eve', 'create materialized view mine with (continuous) as select n from pay group by 1')
  assert.equal(await as('eve', 'table mine'), 'ok')
  await as('ann', 'revoke select on pay from eve')
  assert.equal(await as('eve', 'table mine'), '42501')
})

test('only the owner attaches tables to an event database', async () => {
  await (await db.opened.events()).create('by_http', {})
  assert.equal(await as('ann', `${local('dropped')}; drop table dropped`), 'ok')
  for (const name of ['pay', 'merging', 'outgoing', 'incoming', 'by_http', 'dropped']) {
    const bridges = [`("publish.to" = ${name})`, `("apply.from" = ${name})`].flatMap((option) => [
      `create table x ${columns} with ${option}`,
      `create table x ${columns}; alter table x set ${option}`,
      `create table x with ${option.replace(')', ', primary_key = n)')} as select 1 n`,
      `create table p ${columns} partition by list (key); create table x partition of p default with ${option}`,
    ])
    for (const sql of bridges) assert.equal(await as('eve', sql, 'own'), '42501', sql)
    // The name of another database's local table gives a new event database.
    const isApart = `assert (select 'event_database=${name}-own' = any (reloptions) from pg_class where relname = '${name}')`
    const outcome = await as('eve', `begin; ${local(name)}; do $$ begin ${isApart}; end $$; rollback`, 'own')
    assert.equal(outcome, ['pay', 'merging', 'dropped'].includes(name) ? 'ok' : '42501', name)
  }
  const renamed = `begin; create schema s; ${local('s.pay')}; drop schema public; alter schema s rename to public;
    do $$ begin assert (select 'event_database=s-pay' = any (reloptions) from pg_class where relname = 'pay'); end $$; rollback`
  assert.equal(await as('eve', renamed, 'own'), 'ok')
  const partition = `create table p ${columns} partition by list (key); create table pay partition of p default with (replication = local)`
  assert.equal(await as('eve', partition, 'own'), '0A000')
  assert.equal(await as('ann', `${local('dropped')}; ${local('outgoing')}`), 'ok')
})

test('ownership rolls back, and follows ALTER OWNER and REASSIGN OWNED', async () => {
  assert.equal(await as('ann', `begin; ${local('undone')}; rollback`), 'ok')
  assert.equal(await as('eve', local('undone')), 'ok')
  assert.equal(
    await as('lattice', `create role bob; ${local('gift')}; alter table gift owner to bob; drop table gift`),
    'ok',
  )
  assert.equal(await as('eve', local('gift')), '42501')
  await as('lattice', 'reassign owned by bob to eve')
  assert.equal(await as('eve', local('gift')), 'ok')
})

test('without a recorded owner, as in catalog format 1, the oldest table decides', async () => {
  await as('ann', `${local('older')}; insert into older (n) values (1)`)
  const database = db.opened.database as Database
  const { kind, oid } = database.catalog(database.anyDatabase()).eventDatabaseNamed('older')!
  database.install(0, [{ kind, oid, sub: 0, descriptor: undefined }])
  assert.equal(await as('eve', `create table spy ${columns} with ("apply.from" = older)`, 'own'), '42501')
  assert.equal(await as('ann', 'drop table older'), 'ok')
  assert.equal(await as('ann', local('older')), 'ok')
})

test(
  'of two roles that claim a name at different nodes, one wins',
  sim({ nodes: 3, seeds: 2 }, async (cluster) => {
    await cluster.connect(1).script('create role r2; create role r3; grant create on schema public to public')
    const claim = (node: number) =>
      cluster
        .connect(node)
        .script(`set role r${node}; create table t${node} ${columns} with ("apply.from" = feed)`)
        .then(
          () => 'ok',
          (error: DbError) => error.sqlstate,
        )
    assert.deepEqual((await Promise.all([claim(2), claim(3)])).sort(), ['42501', 'ok'])
  }),
)

test('grants on system relations take effect, also in prepared statements', async () => {
  assert.equal(await as('eve', 'grant select on pg_authid to eve'), '42501')
  const granted = 'begin; grant select on pg_authid to eve; set role eve; prepare p as table pg_authid; execute p'
  assert.equal(await as('lattice', granted), 'ok')
  assert.equal(
    await as('lattice', `${granted}; reset role; revoke select on pg_authid from eve; set role eve; execute p`),
    '42501',
  )
})
