import assert from 'node:assert/strict'
import { test } from 'node:test'
import { END, MemoryAccount, ROW, WAIT } from '../../base/index.ts'
import { SimRandom, SimWorld } from '../../testing/index.ts'
import { ExternalSorter } from './external-sorter.ts'
import { RunMerge } from './run-merge.ts'
import { RunCursor } from './sorted-run.ts'

const shapes: Record<string, (random: SimRandom, i: number) => Buffer> = {
  'short keys of few bytes': (random) => Buffer.from(Array.from({ length: random.below(11) }, () => random.below(2))),
  'a long prefix': (random) => Buffer.from(`${'p'.repeat(40)}${random.below(9)}${'q'.repeat(9)}${random.below(5000)}`),
  'random bytes': (random) => Buffer.from(random.bytes(1 + random.below(20))),
  'almost ascending': (random, i) => Buffer.from(`${random.chance(0.0002) ? 0 : i}`.padStart(8, '0')),
}

for (const [name, keyOf] of Object.entries(shapes))
  test(`the merged runs are a stable sort, seed "${name}"`, async () => {
    const world = new SimWorld(name)
    const disk = world.disk()
    const io = world.node(disk)
    const random = new SimRandom(name)
    const memory = new MemoryAccount(1 << 20)
    const spill = {
      available: true,
      create: () => io.disk.open('/sort', { create: true }),
      remove: (file: any) => file.close().then(() => io.disk.remove(file.path)),
    }
    const keys = Array.from({ length: 20_000 }, (_, i) => keyOf(random, i))
    const expected = [...keys.keys()].sort((a, b) => Buffer.compare(keys[a], keys[b]))
    const tagsOf = async (merge: RunMerge, count: number) => {
      const tags: number[] = []
      for (let step: number; tags.length < count && (step = merge.current()) !== END;) {
        if (step === WAIT) await merge.ready()
        else if (tags.push(merge.record.tag)) merge.advance()
      }
      return tags
    }
    await world.run(async () => {
      const sorter = new ExternalSorter({ io, spill, memory }, 200_000)
      sorter.usesFilters = true
      let peak = 0
      for (const [i, key] of keys.entries()) {
        sorter.add(key, key.length, new Uint8Array(80), 0, i % 80, i)
        peak = Math.max(peak, memory.used)
        if (sorter.backlog) await sorter.backlog
      }
      sorter.finish()
      while (sorter.pending) await sorter.pending
      assert.ok(disk.usedBytes() > 0 && peak < 1.5 * memory.limit, `${peak} bytes`)
      assert.deepEqual(await tagsOf(new RunMerge(sorter.runs), keys.length + 1), expected)
      for (let round = 0; round < 20; round++) {
        const key = keys[random.below(keys.length)]
        const at = expected.findIndex((i) => keys[i].equals(key))
        for (const reverse of [false, true]) {
          const merge = new RunMerge(sorter.runs, reverse)
          merge.seek(key)
          const wanted = reverse ? expected.slice(Math.max(0, at - 5), at).reverse() : expected.slice(at, at + 5)
          assert.deepEqual(
            (await tagsOf(merge, 5)).map((i) => keys[i]),
            wanted.map((i) => keys[i]),
          )
        }
        let isFound = false
        for (const probe of sorter.runs.filter((run) => run.mayHave(key)).map((run) => new RunCursor(run))) {
          if (probe.find(key) === WAIT) await probe.ready()
          isFound ||= probe.find(key) === ROW
        }
        assert.ok(isFound)
      }
      sorter.close()
      assert.equal(memory.used, 0)
    })
  })
