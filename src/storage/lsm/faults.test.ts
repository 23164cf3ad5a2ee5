/** What the engine does when its disk fails: nothing acknowledged by a flush is lost, corruption is named, never skipped. */

import { strict as assert } from 'node:assert'
import { test } from 'node:test'
import { DbError, WAIT } from '../../base/index.ts'
import { type SimSolo, simIo } from '../../testing/index.ts'
import { bytes, drain, get, scan, span, write } from '../engine.conformance.ts'
import { openStorage } from '../open-storage.ts'
import { engineTask } from './background.ts'
import { openEngine } from './lsm-engine.ts'

const small = { directory: '/data', memtableBytes: 60_000, tableBytes: 4000, blockBytes: 600, baseBytes: 1 << 20 }

const keyOf = (n: number) => `key${String(n).padStart(4, '0')}`

async function fill(sim: SimSolo, from = 0, to = 300) {
  const engine = await openEngine({ io: sim.io, ...small })
  for (let n = from; n < to; n++) write(engine, n + 1, { [keyOf(n)]: `value ${n} ${'.'.repeat(50)}` }, 1, n + 1)
  await engine.flush()
  return engine
}

const corrupted = (path: string) => (e: unknown) =>
  e instanceof DbError && e.code === 'data_corrupted' && e.detail!.includes(path) && /offset [0-9]+/.test(e.detail!)

const tables = (sim: SimSolo) => sim.disk.paths().filter((path) => path.endsWith('.table'))

test('a flush needs no space for discarded spans, and keeps the keys beside them', async () => {
  const sim = simIo(1)
  await sim.run(async () => {
    const engine = await openEngine({ io: sim.io, ...small })
    write(engine, 1, { a: 'old', c: 'old' })
    write(engine, 2, { a: undefined })
    write(engine, 3, { b: Buffer.from(sim.io.random.bytes(20_000)).toString('hex') })
    sim.disk.capacityBytes = sim.disk.usedBytes() + 5000
    await engine.discard([span('b', 'c')])
    const found = await Promise.all(['a', 'c'].map((key) => get(engine, key, 1)))
    assert.deepEqual(found, ['old', 'old'])
    await engine.close()
  })
})

test('a full disk stalls writes, and flushing goes on when there is room', async () => {
  const sim = simIo(1)
  await sim.run(async () => {
    const engine = await fill(sim)
    sim.disk.capacityBytes = sim.disk.usedBytes() + 3000
    let index = 300
    while (!engine.stalled) {
      index++
      write(engine, index, { [keyOf(index)]: 'x'.repeat(500) }, 1, index)
    }
    const flushing = engine.flush()
    let flushed = false
    void flushing.then(() => {
      flushed = true
    })
    await new Promise<void>((done) => sim.io.tasks.after(10_000, done))
    assert.equal(flushed, false)
    assert.equal(engine.flushed(1), 300)
    assert.equal(await get(engine, keyOf(5), 9999), `value 5 ${'.'.repeat(50)}`, 'reads go on')
    sim.disk.capacityBytes = Number.POSITIVE_INFINITY
    await flushing
    await engine.unstalled()
    assert.equal(engine.flushed(1), index)
    assert.equal((await scan(engine, span(''), 9999)).length, index, 'key 300 alone was left out, key 0 counts')
    await engine.close()
    const again = await openEngine({ io: sim.io, ...small })
    assert.equal(again.applied(1), index)
    await again.close()
  })
  assert.equal(sim.io.fatalReason, undefined)
})

test('a failed sync of a table or of the manifest ends the node', async () => {
  for (const which of ['.table', 'MANIFEST']) {
    const sim = simIo(2)
    await sim.world.run(
      async () => {
        const engine = await fill(sim)
        sim.disk.onOperation = ({ kind, path }) => (kind === 'sync' && path.includes(which) ? 'io_error' : undefined)
        write(engine, 1000, { a: 'b' })
        await engine.flush()
      },
      () => sim.io.dead,
    )
    assert.match(sim.io.fatalReason!, /could not fsync/, which)
  }
})

test('a flipped bit is reported by file and offset, and other blocks are read all the same', async () => {
  const sim = simIo(3)
  await sim.run(async () => {
    await (await fill(sim)).close()
    const [path] = tables(sim)
    sim.disk.flipBit(path, 1000, 3)
    const engine = await openEngine({ io: sim.io, ...small })
    let failures = 0
    for (let n = 0; n < 300; n++) {
      try {
        assert.equal(await get(engine, keyOf(n), 9999), `value ${n} ${'.'.repeat(50)}`)
      } catch (error) {
        assert.ok(corrupted(path)(error), String(error))
        failures++
      }
    }
    assert.ok(failures > 0 && failures < 20, `${failures} keys of one block`)
    await assert.rejects(scan(engine, span(''), 9999), corrupted(path))
    for (let n = 0; n < 4; n++) {
      write(engine, 2000 + n, { [keyOf(n)]: 'again' })
      await engine.flush()
    }
    await engine.compact()
    assert.equal(await get(engine, keyOf(2), 9999), 'again', 'compaction gives up, the engine does not')
    assert.equal(await get(engine, keyOf(299), 9999), `value 299 ${'.'.repeat(50)}`)
    await engine.close()
  })
  assert.equal(sim.io.fatalReason, undefined)
})

test('a swapped file, a missing one and a cut one are found when the store is opened', async () => {
  const damages: [string, (sim: SimSolo, path: string) => Promise<void>][] = [
    ['missing', (sim, path) => sim.io.disk.remove(path)],
    ['swapped', (sim, path) => sim.io.disk.rename(tables(sim).at(-1)!, path)],
    [
      'cut',
      async (sim, path) => {
        const file = await sim.io.disk.open(path)
        await file.truncate((await file.size()) - 100)
        await file.close()
      },
    ],
  ]
  for (const [what, damage] of damages) {
    const sim = simIo(what)
    await sim.run(async () => {
      const engine = await fill(sim)
      write(engine, 1000, { z: 'second table' })
      await engine.flush()
      await engine.close()
      const [path] = tables(sim)
      await damage(sim, path)
      await assert.rejects(openEngine({ io: sim.io, ...small }), corrupted('.table'), what)
    })
  }
})

test('a sound block at the wrong place is not believed', async () => {
  const sim = simIo(4)
  await sim.run(async () => {
    await (await fill(sim)).close()
    const [path] = tables(sim)
    const file = sim.disk.file(path)
    const bytes = new Uint8Array(file.length)
    file.read(bytes, 0, bytes.length, 0)
    const first = 16 + new DataView(bytes.buffer).getUint32(8, true)
    const second = (first + 7) & ~7
    file.write(bytes.slice(second, second + first), 0)
    const engine = await openEngine({ io: sim.io, ...small })
    await assert.rejects(get(engine, keyOf(0), 9999), corrupted(path))
    assert.equal(await get(engine, keyOf(200), 9999), `value 200 ${'.'.repeat(50)}`)
    await engine.close()
  })
})

test('corruption in the middle of the manifest is told from a torn end', async () => {
  const sim = simIo(5)
  await sim.run(async () => {
    const engine = await fill(sim)
    for (let n = 0; n < 3; n++) {
      write(engine, 1000 + n, { [`z${n}`]: 'v' })
      await engine.flush()
    }
    await engine.close()
    const path = sim.disk.paths().find((name) => name.includes('MANIFEST'))!
    const { length } = sim.disk.file(path)
    sim.disk.flipBit(path, length - 30, 1)
    const shorter = await openEngine({ io: sim.io, ...small })
    assert.ok(shorter.applied(1) >= 300, 'an unsound last edit counts as never written')
    await shorter.close()
  })
  const other = simIo(6)
  await other.run(async () => {
    const engine = await fill(other)
    for (let n = 0; n < 3; n++) {
      write(engine, 1000 + n, { [`z${n}`]: 'v' })
      await engine.flush()
    }
    await engine.close()
    const path = other.disk.paths().find((name) => name.includes('MANIFEST'))!
    other.disk.flipBit(path, 100, 1)
    await assert.rejects(openEngine({ io: other.io, ...small }), corrupted('MANIFEST'))
  })
})

test('tables without a manifest are refused, not removed', async () => {
  const sim = simIo(7)
  await sim.run(async () => {
    await (await fill(sim)).close()
    await sim.io.disk.remove(sim.disk.paths().find((name) => name.includes('MANIFEST'))!)
    await assert.rejects(openEngine({ io: sim.io, ...small }), corrupted('/data/store'))
    assert.ok(tables(sim).length > 0)
  })
})

test('a full disk is tried once a second, however often work was asked for', async () => {
  const sim = simIo(8)
  await sim.run(async () => {
    let attempts = 0
    const work = async () => {
      attempts++
      throw new DbError('disk_full', 'full')
    }
    const background = engineTask(sim.io, 'work', work, assert.ifError)
    for (let i = 0; i < 10; i++) {
      background.runNow()
      await new Promise<void>((done) => sim.io.tasks.after(10, done))
    }
    await new Promise<void>((done) => sim.io.tasks.after(3500, done))
    assert.equal(attempts, 13)
    await background.stop()
  })
})

test('a cursor that seeks after it has waited does not take the block that it waited for', async () => {
  const sim = simIo(9)
  await sim.run(async () => {
    const engine = await fill(sim)
    const cursor = engine.cursor(span(''), 9999)
    assert.equal(cursor.next(), WAIT)
    await cursor.ready()
    cursor.seek(bytes(keyOf(100)))
    assert.equal((await drain(cursor)).length, 200)
    await engine.close()
  })
})

test('what finds no file descriptor is tried again: tables, segments, the ballast', async () => {
  const sim = simIo(10)
  await sim.run(async () => {
    const options = { io: sim.io, directory: '/data', segmentBytes: 16_384, engine: small }
    const { log, engine, close } = await openStorage(options)
    sim.disk.onOperation = ({ kind }) =>
      (kind === 'open' || kind === 'syncDirectory') && sim.disk.random.chance(0.3)
        ? 'insufficient_resources'
        : undefined
    for (let n = 1; n <= 40; n++) {
      log.append({ stream: 1, index: n, term: 1, transactionId: 0, payload: new Uint8Array(9000) }, undefined)
      await log.sync()
      write(engine, n, { a: 'dropped', [keyOf(n)]: 'x'.repeat(200) }, 1, n)
      await engine.discard([span('a', 'b')])
      log.release(1, n)
    }
    await engine.compact()
    assert.ok(engine.stats().compactions > 0)
    await close()
    sim.disk.onOperation = undefined
    const before = tables(sim)
    const again = await openStorage(options)
    assert.deepEqual(tables(sim), before, 'attempts have left nothing behind')
    assert.equal((await scan(again.engine, span(''), 9999)).length, 40)
    await again.close()
  })
  assert.equal(sim.io.fatalReason, undefined)
})

test('a compaction that finds no room leaves no file behind', async () => {
  const sim = simIo(11)
  await sim.run(async () => {
    const engine = await fill(sim)
    write(engine, 1000, { [keyOf(5)]: 'again' })
    await engine.flush()
    await sim.io.tasks.yield()
    const before = tables(sim)
    sim.disk.capacityBytes = sim.disk.usedBytes() + 500
    void engine.compact()
    await new Promise<void>((done) => sim.io.tasks.after(3500, done))
    assert.deepEqual(tables(sim), before)
    await engine.close()
  })
})
