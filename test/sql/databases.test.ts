/** Databases as test suites use them: dropped right after a pool was closed, or by force, from any node. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import pg from 'pg'
import { type SimCluster, simCluster } from '../../src/testing/index.ts'

async function connect(cluster: SimCluster, node: number, user = 'lattice') {
  const client = new pg.Client({ stream: () => cluster.socket(node), user, database: 'used' })
  const ended = new Promise<unknown>((done) => client.on('error', (error) => done((error as pg.DatabaseError).code)))
  await client.connect()
  return { client, ended }
}

test('DROP DATABASE gives sessions at all nodes five seconds to leave', async () => {
  await using cluster = await simCluster({ nodes: 3, seed: 1 })
  const db = cluster.connect(1)
  await db.query('create database used')
  const { client } = await connect(cluster, 2)
  await assert.rejects(db.query('drop database used'), { code: 'object_in_use' })
  await Promise.all([db.query('drop database used'), cluster.advance('1s').then(() => client.end())])
})

test('FORCE ends them, whatever they are doing, for those who may', async () => {
  await using cluster = await simCluster({ nodes: 3, seed: 1 })
  const db = cluster.connect(1)
  await db.query('create role keeper')
  await db.query('create database used owner keeper')
  const [idle, writing, busy] = [await connect(cluster, 1), await connect(cluster, 2), await connect(cluster, 3)]
  await idle.client.query('create table t (a int); create temporary table own (a int)')
  await writing.client.query('begin; insert into t values (1)')
  const sleeping = assert.rejects(busy.client.query('select pg_sleep(600)'), { code: '57P01' })
  const keeper = cluster.connect(2)
  await assert.rejects(keeper.script('set role keeper; drop database used with (force)'), {
    code: 'insufficient_privilege',
  })
  await db.query('drop database used with (force)')
  assert.deepEqual(await Promise.all([idle.ended, writing.ended]), ['57P01', '57P01'])
  await sleeping
  await assert.rejects(connect(cluster, 3), { code: '3D000' })
})

test('FORCE is not held up by pools that connect again at once', async () => {
  await using cluster = await simCluster({ nodes: 3, seed: 1 })
  const db = cluster.connect(1)
  await db.query('create database used')
  const pool = async (node: number) => {
    for (;;) await (await connect(cluster, node)).ended
  }
  const refused = cluster.nodes.map((node) => assert.rejects(pool(node), { code: /55000|3D000/ }))
  await cluster.advance('1s')
  await Promise.all([db.query('drop database used with (force)'), ...refused])
})

test('a session at a node that could not be asked ends when that hears of it', async () => {
  await using cluster = await simCluster({ nodes: 3, seed: 1 })
  const db = cluster.connect(1)
  await db.query('create database used')
  const { client, ended } = await connect(cluster, 3)
  await client.query('begin; set local role postgres')
  cluster.partition([1, 2], [3])
  await cluster.advance('5s')
  await db.query('drop database used')
  cluster.heal()
  await cluster.advance('10s')
  assert.equal(await ended, '57P01')
  await cluster.connect(3).query('select 1')
})

test('ALLOW_CONNECTIONS and CONNECTION LIMIT keep sessions out', async () => {
  await using cluster = await simCluster({ nodes: 1, seed: 1 })
  const db = cluster.connect(1)
  await db.query('create role guest login')
  await db.query('create database used allow_connections false connection limit 1')
  await assert.rejects(connect(cluster, 1), { code: '55000' })
  await db.query('alter database used allow_connections true')
  await connect(cluster, 1, 'guest')
  await assert.rejects(connect(cluster, 1, 'guest'), { code: '53300' })
  await connect(cluster, 1)
})
