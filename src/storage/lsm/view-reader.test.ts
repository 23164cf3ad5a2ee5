/** Threads read an engine through shared memory while it inserts, flushes and compacts, and while its caches evict. */
import assert from 'node:assert/strict'
import { mkdtempSync, readdirSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { type TestContext, test } from 'node:test'
import { ThreadCalls } from '../../io/index.ts'
import { nodeIo } from '../../io/node/index.ts'
import { write } from '../engine.conformance.ts'
import { openEngine } from './lsm-engine.ts'
import { keyOf, keys, period, type ReaderCalls, valueAt } from './view-reader.harness.ts'
import type { ViewSource } from './view-reader.ts'

const seed = Number(process.env.SEED ?? 1)

async function start(t: TestContext) {
  const io = nodeIo({ logLevel: 'error' })
  const directory = mkdtempSync(join(tmpdir(), 'lattice-views-'))
  const sizes = { memtableBytes: 256 << 10, tableBytes: 128 << 10, baseBytes: 512 << 10, cacheBytes: 1 << 20 }
  const engine = await openEngine({ io, directory, blockBytes: 2048, ...sizes })
  const words = new Int32Array(new SharedArrayBuffer(8))
  const input = { seed, cache: engine.shareCache(1), words }
  const thread = io.threads!.start(import.meta.resolve('./view-reader.harness.ts'), input)
  const reader = new ThreadCalls<ReaderCalls>(thread.calls)
  /** The ids of the memtables that the reader has not released, oldest first. */
  const memtables = new Set<number>()
  /** The numbers of the files that the reader has not released. */
  const files = new Set<number>()
  const views = engine.publishViews((view) => {
    for (const { id } of view.newMemtables) memtables.add(id)
    for (const { number } of view.newFiles) files.add(number)
    thread.updates.post(view)
  })
  reader.serve<ViewSource>({
    releaseMemtable: (id) => void (memtables.delete(id) && views.releaseMemtable(id)),
    releaseFile: (number) => {
      files.delete(number)
      views.releaseFile(number)
    },
    read: (...range) => views.read(...range),
  })
  t.after(async () => {
    thread.terminate()
    await thread.ended
    views.close()
    await engine.close()
    await io.stop()
    rmSync(directory, { recursive: true })
  })
  let now = 0
  async function commit(count: number): Promise<void> {
    for (const last = now + count; now < last;) {
      const numbers = Array.from({ length: keys / period }, (_, i) => i * period + ((now + 1) % period))
      write(engine, ++now, Object.fromEntries(numbers.map((n) => [keyOf(n), valueAt(n, now)])))
      Atomics.store(words, 0, now)
      engine.collectBefore(Atomics.load(words, 1))
      await (engine.stalled ? engine.unstalled() : io.tasks.yield())
    }
  }
  await commit(2 * period)
  return { engine, reader, commit, directory, memtables, files }
}

test('reads equal the model during inserts, flushes, compactions and eviction', async (t) => {
  t.diagnostic(`replay: SEED=${seed} node --test ${import.meta.filename}`)
  const { engine, reader, commit, directory } = await start(t)
  await reader.call('readUntil', 0)
  await Promise.all([reader.call('readUntil', 1000), commit(1000)])
  await engine.flush()
  await engine.compact()
  await reader.call('readUntil', 0)
  const files = readdirSync(join(directory, 'store')).length
  assert.ok(files < 200, `the reader has released few of ${files} files`)
})

test('an open scan keeps its memtables and files', async (t) => {
  const { engine, reader, commit, memtables, files } = await start(t)
  await engine.flush()
  await commit(1)
  const scanned = Math.max(...memtables)
  await reader.call('openScan')
  const opened = new Set(files)
  await engine.flush()
  await engine.compact()
  await reader.call('readUntil', 0)
  assert.ok(!files.isDisjointFrom(opened), 'the reader has released the files of the scan')
  for (let round = 0; round < 12; round++) {
    await commit(5)
    await engine.flush()
    await reader.call('readUntil', 0)
  }
  await engine.compact()
  await reader.call('readUntil', 0)
  // A scan of a recycled arena might never end.
  assert.ok(memtables.has(scanned) && memtables.size < 5, `the reader holds memtables ${[...memtables]}`)
  await reader.call('finishScan')
})
