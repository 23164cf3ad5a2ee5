import assert from 'node:assert/strict'
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { after, test } from 'node:test'
import { open } from '../../client/index.ts'
import { nodeIo } from '../../io/node/index.ts'
import { checkConfig, startNode } from '../../node/index.ts'
import { initialization } from './initialization.ts'

const root = mkdtempSync(join(tmpdir(), 'lattice-init-'))
const address = '127.0.0.1:0'
after(() => rmSync(root, { recursive: true }))

async function start(name: string, script: string, settings = {}) {
  const io = nodeIo({ logLevel: 'error' })
  writeFileSync(`${root}/init.sql`, script)
  const config = checkConfig(
    { data: `${root}/${name}`, pg: address, http: address, threads: 1, ...settings },
    'the test',
  )
  const node = await startNode(config, { io, prepare: initialization(io, `${root}/init.sql`) }).catch(async (error) => {
    await io.stop()
    throw error
  })
  return { ...node, [Symbol.asyncDispose]: () => node.stop().then(() => io.stop()) }
}

/** Starts a node with the script, and returns the values of the last statement of `sql`. */
async function afterStart(name: string, script: string, sql = 'select'): Promise<unknown[]> {
  await using node = await start(name, script)
  await using db = await open(`postgres://lattice@127.0.0.1:${node.pgPort}/lattice`)
  return (await db.script(sql)).at(-1)!.rows.flatMap(Object.values)
}

test('the script runs once, whatever it creates and whatever is dropped later', async () => {
  const script = 'drop schema if exists app cascade; create schema app; create table app.orders (id int)'
  await afterStart('once', script, 'insert into app.orders values (1)')
  assert.deepEqual(await afterStart('once', script, 'table app.orders'), [1])
  await afterStart('once', script, 'drop schema app cascade')
  assert.deepEqual(await afterStart('once', script, "select to_regnamespace('app')"), [null])
})

test('a database that was filled without the script never runs it', async () => {
  for (const [i, sql] of ['create role app', 'create database app', 'create schema app'].entries()) {
    const db = await open(`${root}/filled${i}`)
    await db.query(sql).finally(() => db.close())
    assert.deepEqual(await afterStart(`filled${i}`, 'create table t ()', "select to_regclass('t')"), [null])
  }
})

test('a failed script leaves nothing, and runs when it is corrected', async () => {
  await assert.rejects(afterStart('failed', 'create table t (); select 1 / 0'), { detail: /division by zero/ })
  assert.deepEqual(await afterStart('failed', 'create table t as select 1', 'table t'), [1])
})

test('statements that a transaction block rejects run between transactions', async () => {
  const script = `create role app; -- the owner
    /* a comment */ CREATE DATABASE shop owner app; create table t (note text);
    insert into t values ('; vacuum;'); create index concurrently on t (note); vacuum t; insert into t values ('last') -- end`
  const state = "select datdba::regrole::text from pg_database where datname = 'shop' union all table t"
  for (let i = 0; i < 2; i++) assert.deepEqual(await afterStart('steps', script, state), ['app', '; vacuum;', 'last'])
})

test('a half-initialized database is not served', async () => {
  for (const [i, first] of ['create database shop', 'create table t (); commit'].entries()) {
    await assert.rejects(afterStart(`half${i}`, `${first}; select 1 / 0`), { detail: /division by zero/ })
    await assert.rejects(afterStart(`half${i}`, first), { message: /only a part/, hint: /INITIALIZED/ })
  }
})

test('a joining node does not run the script, even in an empty cluster', async () => {
  await using founder = await start('founder', 'select 1', { peer: address })
  await using joiner = await start('joiner', 'create role app', {
    peer: address,
    join: [`127.0.0.1:${founder.peerPort}`],
  })
  await using db = await open(`postgres://lattice@127.0.0.1:${joiner.pgPort}/lattice`)
  assert.deepEqual((await db.query("select from pg_roles where rolname = 'app'")).rows, [])
})
