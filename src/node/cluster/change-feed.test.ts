/** The change feed of a standalone node. test/sim/feed covers clusters. */
import assert from 'node:assert/strict'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { after, test } from 'node:test'
import { nodeIo } from '../../io/node/index.ts'
import { DiskSpill } from '../../sql/session/database/spill-files.ts'
import { visitAll } from '../../storage/index.ts'
import {
  type FeedSubscription,
  type KeyChange,
  LockOwner,
  replicatedSpan,
  type TransactionStore,
  transact,
} from '../../transaction/index.ts'
import { openStore } from '../store/store.ts'

const quiet = { debug() {}, info() {}, warn() {}, error() {}, child: () => quiet }
const io = nodeIo({ log: quiet })
const root = mkdtempSync(join(tmpdir(), 'lattice-feed-'))
const spans = [{ start: Buffer.from('k'), end: Buffer.from('l') }]
const text = (bytes: Uint8Array | undefined) => bytes && Buffer.from(bytes).toString()

after(async () => {
  await io.stop()
  rmSync(root, { recursive: true })
})

function write(store: TransactionStore, entries: Record<string, string | undefined>): Promise<void> {
  return transact(store, (tx) => {
    for (const [key, value] of Object.entries(entries))
      if (value === undefined) tx.delete(Buffer.from(key))
      else tx.put(Buffer.from(key), Buffer.from(value))
  })
}

async function drain(subscription: FeedSubscription): Promise<KeyChange[]> {
  const all: KeyChange[] = []
  for (let resolved = 0; ;) {
    const batch = await subscription.next(0)
    if (batch.changes.length === 0) return all
    assert.ok(batch.changes[0].timestamp > resolved)
    resolved = batch.resolved
    all.push(...batch.changes)
  }
}

test('a waiting subscriber gets each commit to its spans, with previous values, and causes no write', async () => {
  const { store, close } = await openStore({ io, directory: undefined })
  await write(store, { key1: 'a' })
  const subscription = store.feed.subscribe({ spans, after: await store.feed.now(), previous: true })
  const pending = subscription.next(600_000)
  await write(store, { other: 'x' })
  await write(store, { key2: 'b', key1: undefined })
  const { changes, resolved } = await pending
  assert.deepEqual(
    changes.map(({ key, value, previous }) => [key, value, previous].map(text)),
    [
      ['key1', undefined, 'a'],
      ['key2', 'b', undefined],
    ],
  )
  assert.deepEqual(await subscription.next(1), { changes: [], resolved })
  assert.equal(store.visible, resolved)
  const cancelled = subscription.next(600_000)
  subscription.close()
  await assert.rejects(cancelled, { code: 'query_canceled' })
  await close()
})

test('a backlog of large commits and one hot key is sorted on disk and delivered once, in order', async () => {
  const { store, engine, close } = await openStore({ io, directory: join(root, 'backlog') })
  store.spill = new DiskSpill(io, root)
  store.largeBytes = store.feed.sortBytes = 256 * 1024
  store.history.pageBytes = 1024
  const start = await store.feed.now()
  const expected: string[] = []
  for (let round = 0; round < 20; round++) {
    const keys = Array.from({ length: round % 10 === 0 ? 6000 : 1 }, (_, i) => `k${10_000 + i}`)
    await write(store, Object.fromEntries(keys.map((key) => [key, `${round}`.padEnd(100)])))
    expected.push(...keys.map((key) => `${key} ${round}`))
    if (round % 7 === 0) await engine.flush()
  }
  const changes = await drain(
    store.feed.subscribe({ spans: [{ ...replicatedSpan, start: spans[0].start }], after: start }),
  )
  assert.deepEqual(
    changes.map(({ key, value }) => `${text(key)} ${text(value)!.trim()}`),
    expected,
  )
  await close()
})

test('a protection keeps history across a restart until it is released or lapses', async () => {
  const directory = join(root, 'protection')
  const first = await openStore({ io, directory })
  await write(first.store, { key1: 'old' })
  const at = await first.store.feed.now()
  await first.store.feed.protect('kept', at, 3_600_000)
  await first.store.feed.protect('lapsed', at - 10_000_000, 1000)
  await write(first.store, { key1: 'new' })
  await first.close()
  const { store, engine, close } = await openStore({ io, directory })
  await store.feed.collectBefore(store.visible)
  assert.equal(engine.collectedBefore, at)
  const past = store.beginAt(new LockOwner(0), at)
  const values: unknown[] = []
  await visitAll(past.cursor(spans[0]), (_key, value) => values.push(text(value)))
  past.rollback()
  assert.deepEqual(values, ['old'])
  await store.feed.release('kept')
  await store.feed.collectBefore(store.visible)
  const tooOld = { code: 'snapshot_too_old' }
  assert.throws(() => store.beginAt(new LockOwner(0), at), tooOld)
  assert.throws(() => store.beginAt(new LockOwner(0), store.visible + 1), { code: 'invalid_parameter_value' })
  await assert.rejects(store.feed.subscribe({ spans, after: at }).next(0), tooOld)
  await assert.rejects(store.feed.protect('late', at, 3_600_000), tooOld)
  assert.equal(await store.feed.oldestNeeded(), Number.POSITIVE_INFINITY)
  await close()
})

test('a subscriber gets each commit once, also after the buffer of recent writes has evicted it', async () => {
  const { store, close } = await openStore({ io, directory: undefined })
  store.history.recent.maxBytes = 1024
  const subscription = store.feed.subscribe({ spans, after: await store.feed.now() })
  await subscription.next(1)
  for (let i = 0; i < 50; i++) await write(store, { [`k${i}`]: 'x'.repeat(100) })
  assert.equal((await subscription.next(0)).changes.length, 50)
  await write(store, { key: 'last' })
  assert.equal((await subscription.next(0)).changes.length, 1)
  await close()
})
