/** The replication protocol and pgoutput, read by pg-logical-replication. */
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { after, test } from 'node:test'
import pg from 'pg'
import { LogicalReplicationService, type Pgoutput, PgoutputPlugin } from 'pg-logical-replication'
import { startMember } from './server.ts'

const server = await startMember()
const config = { connectionString: server.url }
const db = new pg.Client(config)
await db.connect()
after(async () => {
  await db.end()
  await server.close()
})

const values = async (text: string): Promise<unknown[]> => (await db.query({ text, rowMode: 'array' })).rows.flat()
const tuple = (row: object | null | undefined): string[] => (row ? [Object.values(row).join()] : [])

function brief(message: Pgoutput.Message): string[] {
  if (message.tag === 'truncate') return [`truncate ${message.relations.map(({ name }) => name)}`]
  if (message.tag === 'commit') return [';']
  if (message.tag !== 'insert' && message.tag !== 'update' && message.tag !== 'delete') return []
  const old = message.tag === 'insert' ? [] : [...tuple(message.key), ...tuple(message.old)]
  return [[message.tag, message.relation.name, ...old, ...tuple('new' in message ? message.new : null)].join(' ')]
}

/** Returns the changes in a slot through the SQL function. */
async function drain(slot: string, publications: string, verb = 'get', limit: number | null = null): Promise<string[]> {
  const parser = new PgoutputPlugin({ protoVersion: 1, publicationNames: [] })
  const { rows } = await db.query(
    `select data from pg_logical_slot_${verb}_binary_changes($1, null, $2, 'proto_version', '1', 'publication_names', $3)`,
    [slot, limit, publications],
  )
  return rows.flatMap(({ data }) => brief(parser.parse(data)))
}

async function walsender(user = 'lattice'): Promise<pg.Client> {
  const client = new pg.Client({
    host: server.host,
    port: server.port,
    database: 'lattice',
    user,
    replication: 'database',
  } as pg.ClientConfig)
  await client.connect()
  return client
}

async function run(...statements: string[]): Promise<void> {
  for (const statement of statements) await db.query(statement)
}

test('a consumer streams, acknowledges, and continues from the slot', async () => {
  await run('create table item (id int primary key, v text)', 'create publication items for table item')
  await run("select pg_create_logical_replication_slot('stream', 'pgoutput')")
  const consume = async (count: number, meanwhile: () => Promise<void>): Promise<string[]> => {
    const service = new LogicalReplicationService(config)
    const seen: string[] = []
    const done = Promise.withResolvers<void>()
    service.on('data', (_lsn: string, message: Pgoutput.Message) => {
      if (seen.push(...brief(message)) >= count) done.resolve()
    })
    service.subscribe(new PgoutputPlugin({ protoVersion: 2, publicationNames: ['items'] }), 'stream').catch(done.reject)
    await once(service as never, 'start')
    await meanwhile()
    await done.promise
    await service.destroy()
    return seen
  }
  await run("insert into item values (1, 'a')")
  const first = await consume(4, async () => {
    assert.deepEqual(await values('select active, wal_status from pg_replication_slots'), [true, 'reserved'])
    await assert.rejects(run("select pg_drop_replication_slot('stream')"), { code: '55006' })
    await run("update item set v = 'b'")
  })
  assert.deepEqual(first, ['insert item 1,a', ';', 'update item 1,b', ';'])
  while ((await values('select active from pg_replication_slots'))[0]);
  assert.deepEqual(await consume(2, () => run('delete from item')), ['delete item 1', ';'])
  const client = await walsender()
  await client.query('DROP_REPLICATION_SLOT stream WAIT')
  await client.end()
})

test('column lists, row filters, actions and replica identities', async () => {
  await run(
    `create table f (id int primary key, n int, hidden text, twice int generated always as (n * 2) stored);
     create table k (id int primary key, code text not null); create unique index by_code on k (code);
     alter table k replica identity using index by_code; create table bare (a int, b int)`,
    'create publication big for table f (id, n) where (n > 10), k, bare',
    "create publication one for table f (id, n) where (n = 1) with (publish = 'insert')",
    'create publication whole for table f',
    "select pg_create_logical_replication_slot('filters', 'pgoutput')",
    "insert into f values (1, 1, 'h'), (2, 2, 'h'), (3, 30, 'h')",
    'update f set n = case id when 2 then 20 when 3 then 3 else 1 end',
    "insert into k values (1, 'a'); insert into bare values (1, 2)",
    "update k set code = 'b'; update bare set b = 3",
    'truncate k, bare',
  )
  const commits = [
    ['insert f 1,1', 'insert f 3,30', ';'],
    ['insert f 2,20', 'delete f 3', ';'],
    ['insert k 1,a', 'insert bare 1,2', ';'],
    ['update k a 1,b', 'update bare 1,2 1,3', ';'],
    ['truncate k,bare', ';'],
  ]
  assert.deepEqual((await drain('filters', 'whole', 'peek', 1))[0], 'insert f 1,1,h')
  await assert.rejects(drain('filters', 'big,whole'), /different column lists/)
  assert.deepEqual(await drain('filters', 'big,one', 'get', 1), commits[0])
  assert.deepEqual(await drain('filters', 'big,one'), commits.slice(1).flat())
  assert.deepEqual(await drain('filters', 'big,one'), [])
})

test('partitions, schemas, and publications that change mid-stream', async () => {
  await run(
    `create schema s; create table s.p (id int primary key) partition by list (id);
     create table p1 partition of s.p for values in (1); create table p2 partition of s.p default`,
    'create publication leaves for tables in schema s',
    'create publication root for table s.p with (publish_via_partition_root)',
    "select pg_create_logical_replication_slot('parts', 'pgoutput')",
    'insert into s.p values (1), (2)',
    'truncate p1',
    'truncate s.p',
    "create table s.late as select 'x' as v",
    'alter publication leaves drop tables in schema s',
    "insert into s.late values ('unpublished')",
  )
  assert.deepEqual(await drain('parts', 'root', 'peek'), ['insert p 1', 'insert p 2', ';', 'truncate p', ';'])
  const expected = ['insert p1 1', 'insert p2 2', ';', 'truncate p1', ';', 'truncate p1,p2', ';', 'insert late x', ';']
  assert.deepEqual(await drain('parts', 'leaves'), expected)
})

test('an exported snapshot matches the slot, and a temporary slot ends with its session', async () => {
  const client = await walsender()
  assert.equal((await client.query('IDENTIFY_SYSTEM')).rows[0].dbname, 'lattice')
  assert.equal((await client.query('SHOW wal_level')).rows[0].wal_level, 'logical')
  const [slot] = (await client.query('CREATE_REPLICATION_SLOT "brief" TEMPORARY LOGICAL pgoutput')).rows
  await run(
    "insert into item values (9, 'late')",
    `begin isolation level repeatable read; set transaction snapshot '${slot.snapshot_name}'`,
  )
  assert.deepEqual(await values('select id from item'), [])
  await run('commit')
  await client.end()
  while ((await values("select 1 from pg_replication_slots where slot_name = 'brief'")).length > 0);
})

test('bad commands and unsupported options are rejected by name, and the connection stays usable', async () => {
  await run('create role plain login')
  await assert.rejects(walsender('plain'), { code: '42501' })
  await run('alter role plain replication')
  const client = await walsender('plain')
  await assert.rejects(client.query('create publication mine'), /permission denied for database/)
  await run('grant create on database lattice to plain')
  await assert.rejects(client.query('create publication mine for all tables'), /must be superuser/)
  await assert.rejects(client.query('create publication mine for table item'), /must be owner/)
  const start = (options: string) => `START_REPLICATION SLOT parts LOGICAL 0/0 (proto_version '1', ${options})`
  const failures: [string, RegExp][] = [
    ['CREATE_REPLICATION_SLOT x LOGICAL wal2json', /"wal2json" is not supported/],
    ['CREATE_REPLICATION_SLOT x PHYSICAL', /physical replication/],
    ['CREATE_REPLICATION_SLOT x LOGICAL pgoutput (TWO_PHASE)', /two_phase/],
    ['CREATE_REPLICATION_SLOT x LOGICAL pgoutput (FAILOVER)', /option: failover/],
    ["CREATE_REPLICATION_SLOT x LOGICAL pgoutput (SNAPSHOT 'use')", /REPEATABLE READ/],
    ['CREATE_REPLICATION_SLOT "No" LOGICAL pgoutput', /is invalid/],
    ['CREATE_REPLICATION_SLOT parts LOGICAL pgoutput', /already exists/],
    ['DROP_REPLICATION_SLOT', /syntax error/],
    ['DROP_REPLICATION_SLOT x', /does not exist/],
    ['BASE_BACKUP', /BASE_BACKUP is not supported/],
    [start("publication_names 'none'"), /publication "none" does not exist/],
    [start("publication_names 'root', origin 'any'"), /option: origin/],
    [start("publication_names 'root'").replace('0/0', 'FFFFFF/0'), /in the future/],
  ]
  for (const [command, message] of failures) await assert.rejects(client.query(command), message, command)
  const streaming = client.query(start("publication_names 'root'"))
  const failed = assert.rejects(streaming, /publication "root" does not exist/)
  await run('drop publication root')
  await failed
  await client.query('DROP_REPLICATION_SLOT parts')
  await client.end()
})
