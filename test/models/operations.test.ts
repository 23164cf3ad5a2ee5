/** Documents, key-value and graphs under the rest of the product: roles, splits, dumps, backups and upgrades. */
import assert from 'node:assert/strict'
import { execFileSync, spawnSync } from 'node:child_process'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { test } from 'node:test'
import { type Client, open } from '../../src/client/index.ts'
import { simCluster } from '../../src/testing/index.ts'
import { startNode } from '../cluster/node-process.ts'
import { gateway, splitAround } from '../sql/gateway/placement.ts'

const schema = { properties: { n: { type: 'number' } } }

async function fill(db: Client): Promise<void> {
  const notes = db.collection('notes', { schema })
  await notes.insertMany(Array.from({ length: 100 }, (_, n) => ({ _id: n, n, tags: [`t${n % 10}`], text: `word${n}` })))
  await notes.createIndex({ n: 1 }, { unique: true })
  await notes.createIndex({ tags: 1 })
  await notes.createIndex({ text: 'text' })
  const pairs = db.kv('pairs', { ttl: '1 day', compression: 'zstd' })
  await pairs.batch(Array.from({ length: 100 }, (_, value) => ({ type: 'put', key: `k${value}`, value })))
  await pairs.put('expired', 1, { ttl: 0.001 })
  await db.script(`create table v (id int primary key); create table e (a int references v, b int references v, primary key (a, b));
    insert into v select generate_series(0, 99); insert into e select i, i + 1 from generate_series(0, 98) i`)
  const [source, target] = ['a', 'b'].map((column) => ({ label: 'V', column }))
  await db.graph('g').define({ vertices: { V: { table: 'v' } }, edges: { E: { table: 'e', source, target } } })
  await db.script(`create view near as select * from graph_query('g', $$ MATCH ({id: 0})-[*1..3]->(b) RETURN DISTINCT b.id $$);
    create view far as select * from graph_query('g', $$ MATCH p = shortestPath(({id: 0})-[*]->({id: 9})) RETURN length(p) AS n $$)`)
}

async function read(db: Client): Promise<void> {
  const [notes, pairs] = [db.collection('notes'), db.kv('pairs')]
  const ids = async (filter: any, options = {}) => (await notes.find(filter, options).toArray()).map(({ _id }) => _id)
  assert.deepEqual(await ids({ tags: 't3' }, { sort: { n: -1 }, limit: 2 }), [93, 83])
  assert.deepEqual(await ids({ $or: [{ n: 1 }, { _id: 70 }] }, { sort: { _id: 1 } }), [1, 70])
  assert.deepEqual(await ids({ $text: { $search: 'word7' } }), [7])
  assert.deepEqual([await pairs.get('k70'), await pairs.get('expired')], [70, undefined])
  assert.equal((await pairs.scan({ start: 'k4', end: 'k6' }).toArray()).length, 22)
  assert.equal((await db.graph('g').shortestPath(['V', 40], ['V', 60]))?.cost, 20)
  assert.deepEqual(await db.sql`select (select count(*) from near), n from far`, [{ count: 3, n: 9 }])
}

async function write(db: Client): Promise<void> {
  const notes = db.collection('notes', { schema })
  await assert.rejects(notes.insertOne({ n: 1 }), { sqlstate: '23505' })
  await assert.rejects(db.query(`insert into notes values ('{"_id": -1, "n": "x"}')`), /\/n: must be number/)
  assert.equal(await notes.createIndex({ tags: 1 }), 'notes_tags_1')
  await db.transaction(async (tx) => {
    assert.equal((await tx.collection('notes').updateMany({ tags: 't5' }, { $set: { seen: true } })).modifiedCount, 10)
    assert.equal(await tx.kv('pairs').increment('k1'), 2)
    assert.equal(await tx.graph('g').removeVertex('V', 99), true)
  })
}

test('through a non-leaseholder, over split tables', async () => {
  await using cluster = await simCluster({ nodes: 3, seed: 1 })
  await fill(cluster.connect(1))
  await splitAround(cluster, [['notes', 50], ['pairs', 'k5'], ['v', 50], ['e', 50], ['notes_n_1'], ['notes_tags_1']])
  await read(cluster.connect(gateway))
  await write(cluster.connect(gateway))
})

test('a role needs the privileges of the tables, and row security applies', async () => {
  await using db = await open(':memory:')
  await fill(db)
  await db.script('create role app; set role app')
  const [notes, pairs] = [db.collection('notes'), db.kv('pairs')]
  for (const call of [() => notes.findOne(), () => pairs.get('k1'), () => db.kv('other').ready()])
    await assert.rejects(call, { sqlstate: '42501' })
  await db.script('reset role; grant select on all tables in schema public to app; set role app')
  await read(db)
  for (const call of [() => notes.deleteOne({}), () => pairs.put('k1', 0), () => notes.createIndex({ other: 1 })])
    await assert.rejects(call, { sqlstate: '42501' })
  await db.script('reset role; grant insert, update, delete on all tables in schema public to app; set role app')
  await write(db)
  await db.script(`reset role; alter table notes enable row level security; alter table pairs enable row level security;
    create policy own on notes using (id = '1'); create policy own on pairs using (key = 'k2'); set role app`)
  assert.deepEqual([await notes.countDocuments(), await pairs.get('k1'), await pairs.get('k2')], [1, undefined, 2])
})

const noDump = spawnSync('pg_dump', ['--version']).error !== undefined && 'pg_dump'

test('over the wire, after pg_dump and after a backup', { skip: noDump }, async () => {
  await using cleanup = new AsyncDisposableStack()
  const directory = mkdtempSync(join(tmpdir(), 'lattice-models-'))
  cleanup.defer(() => rmSync(directory, { recursive: true }))
  const node = await startNode(join(directory, 'data'))
  cleanup.defer(async () => void (await node.end()))
  const urlOf = (database: string) => node.url.replace(/\w+$/, database)
  const db = cleanup.use(await open(node.url))
  await fill(db)
  await db.query('create database dumped')
  execFileSync('psql', ['-q', '-v', 'ON_ERROR_STOP=1', urlOf('dumped')], { input: execFileSync('pg_dump', [node.url]) })
  await db.backup(join(directory, 'backup'))
  await db.sql`select lattice_restore(${join(directory, 'backup')}, '{"database": "lattice", "as": "restored"}')`
  for (const database of ['lattice', 'dumped', 'restored']) {
    await using copy = await open(urlOf(database))
    await read(copy)
    await write(copy)
  }
})
