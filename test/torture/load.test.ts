/**
 * Bulk loads under power cuts and on a disk that fills up. A load is there whole or not at all, and leaves no file behind.
 *
 * Replay one case: TORTURE_SEED=<seed> TORTURE_CUT=<operation> node --test test/torture/load.test.ts
 */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { WAIT } from '../../src/base/index.ts'
import { type OpenedStore, openStore } from '../../src/node/store/store.ts'
import { PageFile, visitAll } from '../../src/storage/index.ts'
import { loadLevel } from '../../src/storage/lsm/bulk-load.ts'
import { type SimIo, SimWorld } from '../../src/testing/index.ts'
import { LockOwner } from '../../src/transaction/index.ts'
import { scaled } from '../scale.ts'

const rows = 600
const seed = process.env.TORTURE_SEED ?? 'load 1'
/** Each load's storage and the first byte of its keys. Loads 0 and 2 enclose the others, and 4 lies among the keys of 1. */
const loads = [
  [1, 0],
  [2, 0],
  [3, 0],
  [2, 1],
  [2, 0],
].map(([storage, part], number) => ({
  keyOf: (i: number) => Buffer.from([0, 0, 0x40, storage, part, i >> 8, i, number]),
  number,
}))

async function load({ store }: OpenedStore, { keyOf, number }: (typeof loads)[0]): Promise<void> {
  const tx = store.begin(new LockOwner(1), 'read committed')
  try {
    tx.startStatement()
    for (let i = 0; i < rows; i++) {
      tx.put(keyOf((i * 7) % rows), Buffer.alloc(100, number), 0, 100, true)
      await tx.overlay.backlog
    }
    while (tx.commit() === WAIT) await tx.blocker!.ready()
  } finally {
    tx.rollback()
  }
}

/** Returns the numbers of the loads that are there. */
async function loaded({ engine, store }: OpenedStore): Promise<number[]> {
  const counts = loads.map(() => 0)
  const span = { start: Buffer.from([0, 0, 0x40, 0]), end: undefined }
  await visitAll(engine.cursor(span, store.latest()), (key, value) => {
    assert.deepEqual([value.length, value[99]], [100, key[7]])
    counts[key[7]]++
  })
  for (const count of counts) assert.ok(count === 0 || count === rows, `a load is there in part: ${counts}`)
  return [...counts.keys()].filter((number) => counts[number] > 0)
}

async function open(io: SimIo): Promise<OpenedStore> {
  const opened = await openStore({ io, directory: '/data', memtableBytes: 32 * 1024, segmentBytes: 64 * 1024 })
  let files = 0
  opened.store.largeBytes = 8000
  opened.store.memory.limit = 64 * 1024
  opened.store.spill = {
    available: true,
    create: () => io.disk.open(`/temporary-${files++}`, { create: true }),
    createPageFile: async () => new PageFile(await opened.store.spill!.create()),
    remove: (file) => file.close().then(() => io.disk.remove(file.path)),
  }
  return opened
}

async function requireNoLeftovers(io: SimIo, { engine }: OpenedStore): Promise<void> {
  await engine.flush()
  await engine.compact()
  await new Promise<void>((done) => io.tasks.after(100, done))
  const files = (await io.disk.list('/data/store')).filter((name) => name.endsWith('.table'))
  assert.deepEqual(
    new Set(files.map((name) => Number.parseInt(name, 10))),
    new Set(engine.sstables!().map((one) => one.number)),
  )
}

/** Returns the disk operations of the first life. */
async function torture(fault: 'crash' | 'fill' | undefined, at: number): Promise<number> {
  const world = new SimWorld(`${seed} ${fault} ${at}`)
  const disk = world.disk()
  const acknowledged: number[] = []
  let operations = 0
  for (const isFirst of [true, false]) {
    const io = world.node(disk)
    await world.run(
      async () => {
        const opened = await open(io)
        const there = await loaded(opened)
        for (const number of acknowledged) assert.ok(there.includes(number), `acknowledged load ${number} is lost`)
        const start = disk.operations
        disk.onOperation = ({ number }) => {
          if (!isFirst || number !== start + at) return undefined
          if (fault === 'fill') disk.capacityBytes = disk.usedBytes()
          return fault === 'crash' ? 'crash' : undefined
        }
        for (const one of [0, 2, 1, 3, 4].filter((number) => !there.includes(number)).map((number) => loads[number])) {
          try {
            await load(opened, one)
            acknowledged.push(one.number)
          } catch (error: any) {
            if (!isFirst || error.code !== 'disk_full') throw error
          }
          assert.equal((await loaded(opened)).includes(one.number), acknowledged.includes(one.number))
        }
        operations ||= disk.operations - start
        disk.onOperation = undefined
        disk.capacityBytes = Number.POSITIVE_INFINITY
        if (fault === undefined && isFirst) {
          const direct = opened.engine.sstables!().filter(({ level }) => level === loadLevel)
          assert.equal(
            direct.reduce((sum, { entries }) => sum + entries, 0),
            4 * rows,
          )
        }
        if (!isFirst) assert.equal((await loaded(opened)).length, loads.length)
        assert.equal(opened.store.memory.used, 0)
        await requireNoLeftovers(io, opened)
        await opened.close()
      },
      () => io.dead,
    )
    assert.equal(io.fatalReason, undefined, `${io.fatalReason} ${(io.fatalCause as Error)?.stack}`)
    disk.onOperation = undefined
    if (!io.dead) io.crash()
  }
  return operations
}

for (const fault of ['crash', 'fill'] as const)
  test(`a ${fault === 'crash' ? 'power cut' : 'full disk'} during loads, seed ${seed}`, async () => {
    const total = await torture(undefined, 0)
    const only = process.env.TORTURE_CUT
    for (
      let at = Number(only ?? 1);
      at <= Number(only ?? total);
      at += Number(process.env.TORTURE_STEP ?? scaled(47, 11))
    )
      await torture(fault, at).catch((cause) => {
        const replay = `TORTURE_SEED='${seed}' TORTURE_CUT=${at} node --test test/torture/load.test.ts`
        throw new Error(`operation ${at} of ${total}; replay: ${replay}`, { cause })
      })
  })
