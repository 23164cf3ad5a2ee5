/** Encryption at rest on real disks: a marker string is searched in every file, and bad keys and files are refused. */
import assert from 'node:assert/strict'
import { copyFileSync, existsSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { basename } from 'node:path'
import { test } from 'node:test'
import { EventStore } from '../../src/client/events/index.ts'
import { open } from '../../src/client/open/open.ts'
import { decodeSegmentHeader, groupChecksum } from '../../src/storage/commit-log/layout.ts'
import { until } from '../wait.ts'
import {
  countRows,
  filesIn,
  fill,
  holdingMarker,
  marker,
  newKey,
  newPath,
  start,
  type TestNode,
} from './at-rest-helpers.ts'

const state = `select lattice_encryption_status() ->> 'state'`
const settled = (node: TestNode) =>
  until('all is encrypted', 120_000, async () => (await node.value(state)) === 'encrypted')
const kinds = (paths: string[]) =>
  [...new Set(paths.map((path) => path.split('/').at(-2)!.replace(/-\d+$/, '')))].sort()

for (const encrypted of [false, true])
  test(`the marker is ${encrypted ? 'in no file of an encrypted' : 'in the files of a plaintext'} node`, async () => {
    const [data, location] = [newPath('data'), newPath('objects')]
    const node = await start({ data, keyFile: encrypted ? newKey() : undefined, cold: { location, afterSeconds: 0 } })
    await fill(node)
    const warm = holdingMarker(`${data}/store`)
    await node.engine.moveCold()
    assert.equal(await node.value(countRows), 3001)
    await node.sql(
      `set work_mem = '64kB'; begin; declare c cursor for select v, k from t order by 1, 2 desc; fetch 1 from c`,
    )
    assert.ok(
      [...filesIn(`${data}/temporary`).values()].some((bytes) => bytes.length > 0),
      'the sort spills',
    )
    const found = kinds([...warm, ...holdingMarker(data, location)])
    assert.deepEqual(found, encrypted ? [] : ['cold-cache', 'log', 'objects', 'store', 'temporary'])
    assert.equal(
      warm.some((path) => path.includes('MANIFEST')),
      !encrypted,
    )
    assert.equal((await node.sql('fetch all from c')).rowCount, 3000)
    await node.stop()
  })

for (const encrypted of [false, true])
  test(`hints, Raft logs and the catalog copy of a cluster are ${encrypted ? 'encrypted' : 'plaintext'}`, async () => {
    const settings = [1, 2, 3].map((i) => ({
      data: newPath('data'),
      keyFile: encrypted ? newKey() : undefined,
      peer: '127.0.0.1:0',
      locality: `host=h${i}`,
    }))
    const first = await start(settings[0])
    const join = `127.0.0.1:${first.node.peerPort}`
    const second = await start({ ...settings[1], join })
    const third = await start({ ...settings[2], join })
    await second.sql(
      `create table q (k int primary key, "${marker}" text) with (replication = quorum, compression = none)`,
    )
    await until(
      'the ring has three nodes',
      120_000,
      async () => (await first.value(`select count(*)::int from lattice_ring where replicas = 3`)) === 3,
    )
    await until('the catalog is copied', 120_000, () => existsSync(`${settings[0].data}/CATALOG`))
    await third.stop()
    await first.sql(`insert into q values (1, '${marker}')`)
    await until(
      'there is a hint',
      120_000,
      async () => (await first.value('select count(*)::int from lattice_hints')) !== 0,
    )
    if (encrypted) {
      await first.sql('select lattice_rotate_data_key()')
      await settled(first)
      assert.equal(readFileSync(`${settings[0].data}/CATALOG`).readUInt32LE(8), 2)
    }
    assert.equal(await first.value(`select "${marker}" from q`), marker)
    await Promise.all([first.stop(), second.stop()])
    const found = holdingMarker(...settings.map(({ data }) => data)).map((path) => basename(path))
    assert.deepEqual([found.length > 0, found.includes('CATALOG')], [!encrypted, !encrypted])
  })

test('an existing directory is encrypted with its spare segments and cold objects, and both keys rotate online', async () => {
  const [data, location, keyFile] = [newPath('data'), newPath('objects'), newKey()]
  const cold = { location, afterSeconds: 0 }
  const plain = await start({ data, cold })
  await fill(plain)
  await plain.engine.moveCold()
  await plain.sql(`create table filler as select repeat('${marker}', 900) from generate_series(1, 100)`)
  // Only segments of the full size are recycled, and the first four are smaller.
  for (let i = 0; i < 40; i++) await plain.sql('insert into filler select * from filler limit 100')
  await plain.engine.flush()
  await until('a segment is recycled', 120_000, async () => {
    await plain.sql(`update t set v = v where k = 'last'`)
    return [...filesIn(`${data}/log`).keys()].some((path) => path.includes('spare-'))
  })
  await plain.stop()
  await assert.rejects(start({ data, cold, keyFile }), /is not encrypted/)
  const node = await start({ data, cold, keyFile, encryptExisting: true })
  await settled(node)
  assert.equal(await node.value('select lattice_rotate_data_key()'), 2)
  await node.sql(`insert into t values ('during', '${marker}')`)
  const oldKeyFile = newPath('key')
  copyFileSync(keyFile, oldKeyFile)
  newKey(keyFile)
  const fingerprint = await node.value('select lattice_rotate_master_key()')
  assert.equal(await node.value(`select lattice_encryption_status() ->> 'master_key'`), fingerprint)
  await settled(node)
  assert.match(await node.metrics(), /^lattice_data_key 2$/m)
  await node.sql('create role ann; set role ann')
  for (const name of ['rotate_data_key', 'rotate_master_key', 'encryption_status'])
    await assert.rejects(node.sql(`select lattice_${name}()`), { code: '42501' })
  await node.stop()
  assert.deepEqual(holdingMarker(data, location), [])
  await assert.rejects(start({ data, cold, keyFile: oldKeyFile }), /wrong encryption key/)
  const again = await start({ data, cold, keyFile: newKey(), oldKeyFile: keyFile })
  assert.equal(await again.value(countRows), 3002)
  await again.stop()
})

test('a directory changes its cipher by a rotation, and keeps it without the setting', async () => {
  const [data, keyFile, chacha] = [newPath('data'), newKey(), 'chacha20-poly1305']
  await assert.rejects(start({ data, cipher: chacha }), /cipher needs a key/)
  await assert.rejects(open(data, { keyFile, cipher: 'des' }), /unknown cipher "des"/)
  const first = await start({ data, keyFile })
  await fill(first)
  await first.stop()
  for (const [cipher, expected] of [
    [chacha, `2 ${chacha}`],
    [undefined, `2 ${chacha}`],
    ['aes-256-gcm', '3 aes-256-gcm'],
  ]) {
    const node = await start({ data, keyFile, cipher })
    await settled(node)
    assert.equal(
      await node.value(`select concat(s ->> 'data_key', ' ', s ->> 'cipher') from lattice_encryption_status() s`),
      expected,
    )
    assert.equal(await node.value(countRows), 3001)
    await node.stop()
    assert.deepEqual(holdingMarker(data), [])
  }
  assert.match(readFileSync(`${data}/VERSIONS`, 'utf8'), /"chacha20":1/)
})

test('the stored log of a directory is encrypted with it', async () => {
  const [data, keyFile] = [newPath('data'), newKey()]
  await (await start({ data })).stop()
  assert.match(readFileSync(`${data}/SERVER-LOG`, 'utf8'), /"event":"ready"/)
  await (await start({ data, keyFile, encryptExisting: true })).stop()
  const node = await start({ data, keyFile })
  assert.equal(await node.value(`select count(*)::int from lattice_logs where event = 'ready'`), 2)
  await node.stop()
  assert.doesNotMatch(readFileSync(`${data}/SERVER-LOG`, 'utf8'), /"ready"/)
})

test('a wrong or missing key fails with the cause and changes nothing', async () => {
  const [data, keyFile, short] = [newPath('data'), newKey(), newPath('key')]
  const db = await open(data, { keyFile })
  await assert.rejects(EventStore.open('e', { at: data }), /already open with a key/)
  await assert.rejects(EventStore.open('e', { at: data, keyFile: newKey() }), /already open with another key/)
  await db.close()
  writeFileSync(short, 'short')
  const before = filesIn(data)
  const cases = [
    [{}, /is encrypted, and no key was given/],
    [{ keyFile: newKey() }, /wrong encryption key/],
    [{ keyFile: newKey(), encryptExisting: true }, /wrong encryption key/],
    [{ keyFile: short }, /has 5 bytes, not 32/],
    [{ keyFile: newPath('absent') }, /absent/],
    [{ keyCommand: 'echo secret; exit 3' }, /: the key command failed: exit status 3$/],
    [{ keyCommand: 'echo secret' }, /did not print a key$/],
    [{ keyFile, keyCommand: 'true' }, /exclude each other/],
  ] as const
  for (const [options, cause] of cases) await assert.rejects(open(data, options), cause)
  assert.deepEqual(filesIn(data), before)
  assert.equal(JSON.parse(readFileSync(`${data}/VERSIONS`, 'utf8')).encryption, 1)
  for (const encoding of ['hex', 'base64'] as const)
    await (await open(data, { keyCommand: `echo ${readFileSync(keyFile).toString(encoding)}` })).close()
  rmSync(`${data}/KEYS`)
  await assert.rejects(open(data, { keyFile, encryptExisting: true }), /KEYS file is missing/)
  await assert.rejects(open(':memory:', { keyFile }), /applies only to a data directory/)
  for (const engine of ['sqlite', 'rocksdb', 'lmdb'] as const)
    await assert.rejects(open(newPath('data'), { engine, keyFile }), /does not support encryption at rest/)
})

test('an event store is encrypted', async () => {
  const options = { at: newPath('data'), keyFile: newKey() }
  const store = await EventStore.open(marker, options)
  await store.append({ text: marker })
  await store.close()
  assert.deepEqual(holdingMarker(options.at), [])
  await assert.rejects(EventStore.open(marker, { at: options.at }), /no key was given/)
  await (await EventStore.open(marker, options)).close()
})

test('modified files are detected, even with valid checksums', async () => {
  const settings = { data: newPath('data'), keyFile: newKey() }
  const node = await start(settings)
  await fill(node)
  await node.stop()
  const files = filesIn(settings.data)
  const [table, segment] = ['.table', '.log'].map((end) => [...files.keys()].find((path) => path.endsWith(end))!)
  const refused = async (path: string, cause: RegExp, change: (bytes: Buffer) => Buffer | undefined) => {
    const bytes = Buffer.from(files.get(path)!)
    writeFileSync(path, change(bytes) ?? bytes)
    await assert.rejects(async () => {
      const damaged = await start(settings)
      await damaged.sql(countRows).finally(damaged.stop)
    }, cause)
    writeFileSync(path, files.get(path)!)
  }
  const flip = (at: number) => (bytes: Buffer) => void bytes.writeUInt8(bytes[at] ^ 1, at)
  await refused(table, /failed authentication/, flip(300_000))
  await refused(table, /truncated/, (bytes) => bytes.subarray(0, 32 + 16_400))
  await refused(table, /holds unencrypted data/, flip(0))
  await refused(`${settings.data}/KEYS`, /failed authentication/, flip(60))
  await refused(segment, /failed authentication/, (bytes) => {
    const { identity, number } = decodeSegmentHeader(bytes)!
    flip(64 + 50)(bytes)
    bytes.writeUInt32LE(groupChecksum(identity, number, 64, bytes, 64, bytes.readUInt32LE(72)), 68)
    return bytes
  })
})
