/** Choosing an engine: embedded databases, event stores, the command line and stored fixtures. */
import assert from 'node:assert/strict'
import { spawnSync } from 'node:child_process'
import { existsSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { formatsOn } from '../../src/base/index.ts'
import { EventStore } from '../../src/client/events/index.ts'
import { open } from '../../src/client/index.ts'
import { startNode } from '../cluster/node-process.ts'
import { fixtureNames, loadFixture, readDirectory, writeDirectory } from '../formats/archive.ts'
import { checkReads, checkWrites } from '../formats/contents.ts'
import { adapters } from './bindings.ts'
import { newDirectory } from './open-engine.ts'

const root = join(import.meta.dirname, '../..')

function lattice(args: readonly string[], env = process.env): string {
  const { stdout, stderr } = spawnSync(`${root}/bin/lattice`, args, { encoding: 'utf8', env, timeout: 60_000 })
  return stdout + stderr
}

for (const engine of adapters) {
  test(`${engine}: the directory records its engine and rejects another one unchanged`, async () => {
    const at = newDirectory()
    let key: string
    {
      await using orders = await EventStore.open('orders', { at, engine })
      key = await orders.append('tea')
      await assert.rejects(open(at, { engine: 'lsm' }), /uses the \w+ storage engine, not lsm/)
      await using db = await open(at)
      await db.query('create table t as select 1 as a')
      await db.query('checkpoint')
    }
    const before = readDirectory(at)
    await assert.rejects(open(at, { engine: 'lsm' }), { sqlstate: '22023' })
    await assert.rejects(EventStore.open('orders', { at, engine: 'lsm' }), /not lsm/)
    await assert.rejects(open(at, { compaction: 'size-tiered' }), /no size-tiered compaction/)
    assert.deepEqual(readDirectory(at), before)
    // Releases without this engine reject the unknown name.
    const recorded = Object.keys(JSON.parse(before.VERSIONS.latin1))
    assert.deepEqual(
      recorded.filter((name) => !formatsOn('disk').has(name)),
      [`${engine}Store`],
    )
    assert.match(
      lattice(['storage', '--data', at]),
      new RegExp(`${engine} engine with [1-9]\\d* versions.*is readable`, 's'),
    )
    await using db = await open(at)
    assert.deepEqual((await db.query('table t')).rows, [{ a: 1 }])
    await using orders = await EventStore.open('orders', { at })
    assert.equal((await orders.get(key))?.value, 'tea')
  })

  for (const name of fixtureNames(engine)) {
    test(`${engine}: fixture ${name} opens whole, and a later format does not`, async () => {
      const directory = newDirectory()
      writeDirectory(directory, loadFixture(name, engine))
      for (let start = 0; start < 2; start++) {
        await using db = await open(directory)
        await checkReads(db)
        await checkWrites(db)
        await db.query('checkpoint')
      }
      const versions = JSON.parse(readFileSync(`${directory}/VERSIONS`, 'utf8'))
      writeFileSync(`${directory}/VERSIONS`, JSON.stringify({ ...versions, [`${engine}Store`]: 99 }))
      await assert.rejects(open(directory), /has format 99/)
    })
  }
}

test('status and metrics describe the engine of a configuration file', async (t) => {
  const config = join(newDirectory(), 'config.json')
  writeFileSync(config, '{"engine": "sqlite"}')
  const node = await startNode(newDirectory(), { args: ['--config', config] })
  t.after(() => node.end())
  const url = `http://127.0.0.1:${node.httpPort}`
  assert.match(lattice(['status', '--http', url.slice('http://'.length)]), /^engine +sqlite, \d/m)
  const metrics = await (await fetch(`${url}/metrics`)).text()
  assert.match(metrics, /^lattice_store_bytes\{engine="sqlite"\} [1-9]/m)
  assert.doesNotMatch(metrics, /lattice_block_cache|lattice_level_bytes/)
})

test('bad choices are rejected before a directory is created', async () => {
  const directory = newDirectory()
  const start = ['start', '--data', directory, '--pg', '127.0.0.1:0', '--http', '127.0.0.1:0', '--engine']
  const env = { ...process.env, NODE_PATH: '' }
  assert.match(lattice([...start, 'lmdb'], env), /run npm install lmdb@3/)
  assert.match(lattice([...start, 'rocksdb'], env), /run npm install @harperfast\/rocksdb-js@2/)
  await assert.rejects(open(directory, { engine: 'other' as never }), /unknown storage engine "other"/)
  await assert.rejects(open(':memory:', { engine: 'sqlite' }), /only to a data directory/)
  await assert.rejects(EventStore.open('orders', { engine: 'sqlite' }), /only to a data directory/)
  assert.equal(existsSync(`${directory}/FORMAT`), false)
  await (await open(directory)).close()
  await assert.rejects(open(directory, { engine: 'sqlite' }), /uses the lsm storage engine, not sqlite/)
})
