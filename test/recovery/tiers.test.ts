/** The cold tier on a real S3 server and in a directory, and per-table compression. */
import assert from 'node:assert/strict'
import { readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs'
import { test } from 'node:test'
import { open } from '../../src/client/open/open.ts'
import { listObjects, openObjectStore } from '../../src/io/index.ts'
import { nodeIo } from '../../src/io/node/index.ts'
import { inspectStorage } from '../../src/storage/index.ts'
import { until } from '../wait.ts'
import { countRows, filesIn, fill, marker, newKey, newPath, start } from './at-rest-helpers.ts'
import { withoutSeaweedFs as skip, startSeaweedFs } from './seaweedfs.ts'

const io = nodeIo({ logLevel: 'silent' })

test('two nodes share a bucket, and survive its loss', { skip }, async (t) => {
  const server = await startSeaweedFs()
  t.after(() => server.stop())
  const cold = { location: server.location('cold'), afterSeconds: 0, cacheBytes: '600KiB' }
  const objects = openObjectStore(io, cold.location)
  const withMarker = async () => {
    const found: boolean[] = []
    for await (const name of listObjects(objects, ''))
      found.push(Buffer.from((await objects.get(name))!).includes(marker))
    return found.sort()
  }
  const plain = await start({ data: newPath('data'), cold })
  const settings = { data: newPath('data'), cold, keyFile: newKey() }
  const sealed = await start(settings)
  for (const node of [plain, sealed]) {
    await fill(node)
    await node.engine.moveCold()
  }
  assert.deepEqual(await withMarker(), [false, true])
  for (const node of [plain, sealed]) assert.equal(await node.value(countRows), 3001)
  const { cacheBytes, coldBytes, warmBytes } = sealed.engine.stats().tiers!
  assert.ok(cacheBytes > 0 && cacheBytes <= 600 * 1024, `${cacheBytes} bytes are cached`)
  assert.ok(coldBytes > 600 * 1024 && warmBytes === 0, `${coldBytes} bytes are cold and ${warmBytes} warm`)
  assert.match(await sealed.metrics(), new RegExp(`^lattice_tier_bytes{tier="cold"} ${coldBytes}$`, 'm'))
  await plain.sql(`update t set v = v`)
  await plain.engine.flush()
  await plain.engine.compactionsDone()
  await plain.engine.compact()
  await plain.engine.moveCold()
  assert.deepEqual(await withMarker(), [false, true], 'compaction replaces one object and spares the other')
  await Promise.all([plain.stop(), sealed.stop(), server.stop()])
  const node = await start(settings)
  const error = await node.sql(countRows).catch((error: Error) => error)
  assert.match(String(error), /the cold store s3:\/\/test\/cold is unavailable/)
  assert.ok(![JSON.stringify(error), String(error), ...node.events].some((text) => text.includes(server.secret)))
  await node.stop()
})

test('without its cold store a node starts, writes and compacts later; only cold reads fail', async () => {
  const [data, location] = [newPath('data'), newPath('objects')]
  const settings = { data, cold: { location, afterSeconds: 0 } }
  const first = await start(settings)
  await fill(first)
  await until('the table moves by itself', 120_000, () => first.engine.stats().tiers!.coldTables === 1)
  await first.stop()
  await assert.rejects(start({ data }), /has SSTables in a cold store, and none is configured/)
  renameSync(location, `${location}-away`)
  writeFileSync(location, 'not a directory')
  const node = await start(settings)
  await assert.rejects(node.sql(countRows), { code: '58030' })
  await assert.rejects(node.sql(`insert into t values ('${marker}7', '')`), { code: '58030' })
  await node.sql(`create table fresh (k int primary key); insert into fresh values (1)`)
  await node.engine.flush()
  await node.engine.compactionsDone()
  await node.engine.compact()
  assert.ok(node.events.some((event) => event.startsWith('cold-store-unavailable')))
  assert.equal(await node.value('select k from fresh'), 1)
  rmSync(location)
  renameSync(`${location}-away`, location)
  assert.equal(await node.value(countRows), 3001)
  await node.engine.compact()
  await node.engine.moveCold()
  await node.stop()
  const [[object, bytes], ...others] = filesIn(location)
  assert.equal(others.length, 0)
  const problems = async () =>
    (await inspectStorage(io, data, { cold: location })).problems.map(({ message }) => message)
  assert.deepEqual(await problems(), [])
  writeFileSync(object, bytes.subarray(0, 1000))
  assert.deepEqual(await problems(), ['a cold SSTable is truncated'])
  rmSync(object)
  assert.deepEqual(await problems(), ['a cold SSTable is missing'])
})

test('recent SSTables stay warm, and bad cold settings are refused', async () => {
  const node = await start({ data: newPath('data'), cold: { location: newPath('objects'), afterSeconds: 3600 } })
  await fill(node)
  await node.engine.moveCold()
  assert.equal(node.engine.stats().tiers!.coldTables, 0)
  await node.stop()
  const data = newPath('data')
  await assert.rejects(open(data, { cold: { location: 'ftp://127.0.0.1/x' } }), /invalid location/)
  await assert.rejects(open(data, { cold: { location: data, afterSeconds: -1 } }), /afterSeconds must be/)
  await assert.rejects(open(data, { engine: 'sqlite', cold: { location: data } }), /has no cold tier/)
})

test('the compression of a table covers its indexes and partitions on every node', async () => {
  const settings = [1, 2, 3].map((i) => ({ data: newPath('data'), peer: '127.0.0.1:0', locality: `host=h${i}` }))
  const first = await start(settings[0])
  const join = `127.0.0.1:${first.node.peerPort}`
  const nodes = [first, await start({ ...settings[1], join }), await start({ ...settings[2], join })]
  const { sql } = nodes[1]
  await assert.rejects(sql(`create table bad (k int) with (compression = 'gzip')`), /invalid value for enum option/)
  await assert.rejects(sql('create table bad (k int primary key) with (replication = local, compression = zstd)'), {
    code: '0A000',
  })
  await sql(`create table t (k int primary key, v text) partition by range (k);
    create table t1 partition of t default with (compression = 'zstd'); create index on t (v)`)
  await sql('create table q (k int primary key, v text) with (replication = quorum, compression = zstd)')
  await sql('alter table t1 set (compression = snappy)')
  for (const table of ['t', 'q'])
    await sql(`insert into ${table} select i, repeat('x', 200) || i from generate_series(1, 1000) i`)
  for (const { engine } of nodes) {
    await until(
      'the node has all replicas',
      120_000,
      () => engine.estimate({ start: new Uint8Array(0), end: undefined }).entries > 3000,
    )
    await engine.flush()
    await engine.compact()
  }
  assert.equal(await nodes[2].value(`select count(*)::int from t where v > 'x'`), 1000)
  await Promise.all(nodes.map((node) => node.stop()))
  for (const { data } of settings) {
    const { tables, problems } = await inspectStorage(io, data)
    const blocks = (codec: 'snappy' | 'zstd') => tables.reduce((sum, table) => sum + (table.codecs[codec] ?? 0), 0)
    // The index entries and the quorum rows each fill 14 blocks of 16 KiB, and the other rows 7 column blocks.
    assert.ok(
      problems.length === 0 && blocks('snappy') >= 20 && blocks('zstd') >= 13,
      JSON.stringify(tables.map((table) => table.codecs)),
    )
    assert.equal(JSON.parse(readFileSync(`${data}/VERSIONS`, 'utf8')).snappy, 1)
  }
})
