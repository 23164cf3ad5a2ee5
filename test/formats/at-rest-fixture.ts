/** Writes the fixture of an encrypted directory with a cold tier and Snappy blocks: `node test/formats/at-rest-fixture.ts NAME`. */
import assert from 'node:assert/strict'
import { WriteSetBuilder } from '../../src/encoding/index.ts'
import { recordFeature } from '../../src/storage/data-directory.ts'
import { openCommitLog, openEngine, openKeyring } from '../../src/storage/index.ts'
import { simIo } from '../../src/testing/index.ts'
import { readSimDisk, saveFixture } from './archive.ts'

const [name] = process.argv.slice(2)
assert.ok(name, 'usage: node test/formats/at-rest-fixture.ts NAME')
const { io, disk, run } = simIo(1)
const directory = '/data'
await run(async () => {
  await io.disk.makeDirectory(directory)
  const keys = await openKeyring(io, directory, { key: async () => new Uint8Array(32).fill(7) })
  const log = await openCommitLog({ io, directory, keys, segmentBytes: 4096 })
  const cold = { location: '/data/objects', afterSeconds: 0 }
  const engine = await openEngine({ io, directory, keys, cold, codecs: ['snappy'] })
  for (const index of [1, 2]) {
    const set = new WriteSetBuilder()
    set.put(Buffer.from(`key ${index}`), Buffer.from('value '.repeat(100)))
    const payload = set.finish(index)
    log.append({ stream: 1, index, term: 1, transactionId: 0, payload }, undefined)
    engine.apply(payload, 1, index)
    await Promise.all([log.sync(), engine.flush()])
    if (index > 1) break
    await engine.moveCold()
    // Leaves a change of the cipher unfinished.
    await recordFeature(io, directory, 'chacha20')
    await keys!.addDataKey('chacha20-poly1305')
  }
})
saveFixture(name, 'at-rest', readSimDisk(disk))
