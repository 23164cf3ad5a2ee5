/** The store from the ground: what was committed is there after every kind of restart. */

import assert from 'node:assert/strict'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { after, test } from 'node:test'
import { END, ROW, WAIT } from '../../base/index.ts'
import { nodeIo } from '../../io/node/index.ts'
import { LockOwner, type StandaloneStore, settle } from '../../transaction/index.ts'
import { type OpenedStore, openStore } from './store.ts'

const quiet = { debug() {}, info() {}, warn() {}, error() {}, child: () => quiet }
const io = nodeIo({ log: quiet })
const root = mkdtempSync(join(tmpdir(), 'lattice-store-'))

after(async () => {
  await io.stop()
  rmSync(root, { recursive: true })
})

function put({ store }: OpenedStore<StandaloneStore>, key: string, value: string): Promise<void> {
  const builder = store.builder()
  builder.put(Buffer.from(key), Buffer.from(value))
  return new Promise((resolve) => store.commit(builder, 1, resolve))
}

/** At the snapshot that a new transaction would get. */
function get({ store, engine }: OpenedStore<StandaloneStore>, key: string): string | undefined {
  const found = engine.found()
  if (engine.get(Buffer.from(key), store.visible, found) !== ROW) return undefined
  return Buffer.from(found.slab.bytes.subarray(found.valueStart, found.valueEnd)).toString()
}

test('in memory', async () => {
  const opened = await openStore({ io, directory: undefined })
  await put(opened, 'a', '1')
  assert.equal(get(opened, 'a'), '1')
  await opened.close()
})

test('replayed from the log, read from tables, and both', async () => {
  const directory = join(root, 'data')
  let opened = await openStore({ io, directory })
  await put(opened, 'a', 'in tables')
  await opened.engine.flush()
  await opened.close()

  opened = await openStore({ io, directory })
  assert.ok(opened.store.visible > 0, 'time does not begin anew')
  await opened.engine.compact()
  const before = opened.store.visible
  await put(opened, 'b', 'in the log')
  assert.ok(opened.store.visible > before)
  await opened.close()

  opened = await openStore({ io, directory })
  assert.equal(get(opened, 'b'), 'in the log')
  const found = opened.engine.found()
  while (opened.engine.get(Buffer.from('a'), opened.store.visible, found) !== ROW) await found.ready()
  await put(opened, 'a', 'newer')
  assert.equal(get(opened, 'a'), 'newer')
  await opened.close()
})

test('time does not go back below what was collected, when the newest commits have left no trace', async () => {
  const directory = join(root, 'ahead')
  let opened = await openStore({ io, directory })
  opened.store.clock.observe(io.clock.wallMicros() + 3_600_000_000)
  await put(opened, 'a', 'dropped')
  opened.engine.collectBefore(opened.store.visible)
  await opened.engine.discard([{ start: Buffer.from('a'), end: undefined }])
  await opened.close()
  opened = await openStore({ io, directory })
  await put(opened, 'b', 'later')
  await opened.close()
  assert.ok(opened.store.visible > opened.engine.collectedBefore)
})

test('a directory has one holder, and is free after a failed start', async () => {
  const directory = join(root, 'held')
  const opened = await openStore({ io, directory })
  await assert.rejects(openStore({ io, directory }), { code: 'lock_file_exists' })
  await opened.close()
  await (await openStore({ io, directory })).close()
})

test('a key that is on its way to the log without a lock is not given twice', async () => {
  const opened = await openStore({ io, directory: undefined })
  const { store } = opened
  const key = Buffer.from([0, 0, 0x40, 1, 5])
  const begin = (session: number) => {
    const transaction = store.begin(new LockOwner(session), 'read committed')
    transaction.startStatement()
    return transaction
  }
  const copy = begin(1)
  assert.equal(copy.claimTail(0x4001), ROW)
  assert.ok(copy.append(key, key.length, Buffer.from('copied'), 6))
  const insert = begin(2)
  assert.equal(insert.lockRow(key, 2), ROW)
  assert.equal(insert.getLatest(key), END)
  insert.put(key, Buffer.from('inserted'))
  assert.equal(copy.commit(), WAIT)
  await settle(insert, () => insert.commit())
  await assert.rejects(
    settle(copy, () => copy.commit()),
    { code: 'unique_violation' },
  )
  assert.equal(get(opened, key.toString('latin1')), 'inserted')
  await opened.close()
})
