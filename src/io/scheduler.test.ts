/** The scheduler's policy, on a clock that advances only by the tasks' work. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { withKnobs } from '../../test/knobs/configurations.ts'
import { knobs, probeCounts } from '../base/index.ts'
import { Scheduler, type TaskOwner } from './index.ts'
import { cgroupMemoryLimit } from './node/cgroup.ts'
import { turn } from './node/turn.ts'

function machine() {
  let now = 1_000_000
  let isOver = false
  const clock = { monotonicMicros: () => now, wallMicros: () => now }
  const scheduler = new Scheduler(clock, { yield: turn, after: (_, run) => ({ cancel() {}, done: turn().then(run) }) })
  const taskOf = (role, owner: Partial<TaskOwner> = {}) =>
    scheduler.task({ isBackground: false, describe: () => `role ${role}`, ...owner }, role)
  const slice = (task, micros) => {
    task.resume()
    now += micros
    task.suspend()
  }
  const run = (task, micros) => {
    slice(task, micros)
    task.finish()
  }
  /** Starts a long statement that uses each slice up. */
  const long = (role, owner?, weight = 100) => {
    const task = Object.assign(taskOf(role, owner), { weight, usedMicros: knobs.longStatementMicros })
    void (async () => {
      for (await task.yield(); !isOver; await task.yield()) now = task.deadline
      task.finish()
    })()
    return task
  }
  /** Returns the duration of each turn. */
  const turns = async (count, each = () => {}) => {
    const lengths: number[] = []
    for (let i = 0; i < count; i++) {
      const before = now
      scheduler.soon(each)
      await turn()
      lengths.push(now - before)
    }
    return lengths
  }
  return {
    scheduler,
    taskOf,
    pause: (micros: number) => (now += micros),
    slice,
    run,
    long,
    turns,
    [Symbol.dispose]: () => {
      isOver = true
      now += 1e6
    },
  }
}

test('all long work shares one short slice beside short statements, and never starves', async () => {
  using m = machine()
  const reports = Array.from({ length: 8 }, () => m.long(1))
  assert.deepEqual(new Set(await m.turns(8)), new Set([knobs.idleSliceMicros]))
  const [client, before] = [m.taskOf(2), reports.map(({ usedMicros }) => usedMicros)]
  assert.equal(Math.max(...(await m.turns(1000, () => m.run(client, 100)))), 100 + knobs.contendedSliceMicros)
  for (const [i, { usedMicros }] of reports.entries()) assert.ok(usedMicros - before[i] > (0.25 * 1000 * 100) / 8)
})

for (const anticipation of [true, false])
  test(`long work waits for the next short statement: ${anticipation}`, () =>
    withKnobs({ ...knobs, anticipation }, async () => {
      using m = machine()
      const client = m.taskOf(2)
      m.long(1)
      probeCounts.clear()
      await m.turns(100, () => m.run(client, 100))
      assert.equal(probeCounts.has('anticipation'), anticipation)
    }))

test('long work does not wait for a client that pauses before each statement', async () => {
  using m = machine()
  const client = m.taskOf(2)
  const paced = () => {
    m.pause(5000)
    m.run(client, 100)
  }
  m.long(1)
  await m.turns(20, paced)
  probeCounts.clear()
  await m.turns(100, paced)
  assert.equal(probeCounts.has('anticipation'), false)
  await m.turns(100, () => m.run(client, 100))
  assert.equal(probeCounts.has('anticipation'), true)
})

test('on a crowded machine, long work keeps to an eighth', async () => {
  using m = machine()
  m.scheduler.isCrowded = true
  const [report, client] = [m.long(1), m.taskOf(2)]
  await m.turns(10_000, () => m.run(client, 100))
  assert.equal(Math.round(client.share.cpuMicros / report.share.cpuMicros), 7)
})

test('one stretched slice does not make a statement long', () => {
  using m = machine()
  const task = m.taskOf(1)
  for (let slices = 1; slices <= 10; slices++) {
    m.slice(task, 50_000)
    if (slices <= 4) assert.equal(task.isLong, false)
  }
  assert.equal(task.isLong, true)
})

test('roles share the thread by weight, whatever their number of statements', async () => {
  using m = machine()
  const [heavy, light] = [m.long(1, {}, 300), ...Array.from({ length: 5 }, () => m.long(2))]
  await m.turns(400)
  assert.equal(Math.round(heavy.share.cpuMicros / light.share.cpuMicros), 3)
})

test('a statement that others wait for overtakes long work', async () => {
  using m = machine()
  const [holder, other] = [m.long(1, { isUrgent: () => true }), m.long(2)]
  const client = m.taskOf(3)
  await m.turns(100, () => m.run(client, 100))
  assert.ok(holder.share.cpuMicros > 3 * other.share.cpuMicros)
})

test('while memory is scarce, its largest holder runs first', async () => {
  using m = machine()
  const [large, largest, small] = [5, 9, 0].map((bytes, role) =>
    m.long(role, { isMemoryScarce: () => true, scarceBytes: () => bytes }),
  )
  for (const task of [large, largest, small]) task.markLarge()
  await m.turns(50)
  assert.deepEqual(
    [large, largest, small].map(({ share }) => share.cpuMicros > 0),
    [false, true, true],
  )
})

test('while memory is scarce, four large requests advance, and the next takes the place of one that ends', async () => {
  using m = machine()
  let isScarce = true
  const tasks = Array.from({ length: 8 }, (_, role) => m.long(role, { isMemoryScarce: () => isScarce }))
  for (const task of tasks.slice(0, 7)) task.markLarge()
  const haveRun = async (): Promise<string> => {
    await m.turns(100)
    return tasks.map(({ share }) => Number(share.cpuMicros > 0)).join('')
  }
  assert.equal(await haveRun(), '11110001')
  m.scheduler.memory.forget(tasks[0])
  assert.equal(await haveRun(), '11111001')
  isScarce = false
  assert.equal(await haveRun(), '11111111')
})

test('large requests wait while the admitted ones read the disk, but not while those stay blocked', async () => {
  using m = machine()
  const owner = { isMemoryScarce: () => true }
  for (let i = 0; i < 4; i++) {
    const blocked = m.taskOf(1, owner)
    blocked.markLarge()
    await blocked.yield()
    blocked.suspend()
  }
  const waiting = m.long(2, owner)
  waiting.markLarge()
  const client = m.taskOf(3)
  await m.turns(100, () => m.run(client, 10_000))
  assert.equal(waiting.share.cpuMicros, 0)
  await m.turns(110, () => m.run(client, 10_000))
  const before = waiting.share.cpuMicros
  await m.turns(20, () => m.run(client, 10_000))
  assert.ok(waiting.share.cpuMicros - before > 10 * knobs.contendedSliceMicros)
})

test('requests that wait for memory get two slices a second between them, also beside short requests', async () => {
  using m = machine()
  const tasks = Array.from({ length: 12 }, (_, role) => m.long(role, { isMemoryScarce: () => true }))
  for (const task of tasks) task.markLarge()
  const client = m.taskOf(99)
  const end = m.scheduler.clock.monotonicMicros() + 4_900_000
  while (m.scheduler.clock.monotonicMicros() < end) await m.turns(1, () => m.run(client, 300))
  assert.equal(tasks.slice(4).filter(({ share }) => share.cpuMicros > 0).length, 6)
})

test('overload keeps turns short, and a quiet role overtakes the backlog', async () => {
  using m = machine()
  const order: number[] = []
  const queue = (role) => {
    const task = m.taskOf(role)
    return m.scheduler.admit(task, () => void Promise.resolve().then(() => m.run(task, order.push(role) && 1000)))
  }
  for (let i = 0; i < 100; i++) queue(1)
  assert.equal(Math.max(...(await m.turns(4))), knobs.turnBudgetMicros)
  const before = order.length
  queue(2)
  queue(3)()
  await m.turns(30)
  assert.deepEqual([order.indexOf(2), order.length, m.scheduler.isOverloaded], [before, 101, false])
})

/** Runs statements of 10 µs as callers in this process do: each begins in the turn in which the last one ended. */
async function closedLoops(m: ReturnType<typeof machine>, roles: readonly number[], statements: number) {
  let [left, queued] = [statements, 0]
  const counts = await Promise.all(
    roles.map(async (role) => {
      const task = m.taskOf(role)
      let count = 0
      for (; left-- > 0; count++) {
        if (m.scheduler.mustQueue(task)) await new Promise<void>((go) => m.scheduler.admit(task, go) && queued++)
        m.run(task, 10)
        for (let hop = 0; hop < 4; hop++) await null
      }
      return count
    }),
  )
  return { queued, counts }
}

test('callers in this process queue about twice in a turn, not for each statement', async () => {
  using m = machine()
  const { queued, counts } = await closedLoops(m, Array(32).fill(1), 20_000)
  const turns = (20_000 * 10) / knobs.turnBudgetMicros
  assert.ok(queued <= 2 * 32 * turns, `${queued} were queued`)
  assert.ok(Math.max(...counts) < 1.5 * Math.min(...counts))
})

test('a backlog of several turns is served in order', async () => {
  using m = machine()
  const { counts } = await closedLoops(m, Array(2000).fill(1), 20_000)
  assert.ok(Math.max(...counts) - Math.min(...counts) <= 2)
})

test('the detector names a task that holds the thread for over 10 ms', () => {
  using m = machine()
  for (const micros of [9_000, 11_000, 30_000]) m.run(m.taskOf(7), micros)
  assert.deepEqual(m.scheduler.stalls.list(), [
    { thread: 0, kind: 'statement', cause: 'role 7', count: 2, totalMicros: 41_000, maxMicros: 30_000 },
  ])
})

test("a control group's limit is the least among its ancestors", () => {
  const limit = (own, files) =>
    cgroupMemoryLimit((path) =>
      path === '/proc/self/cgroup' ? own : (files[path.slice('/sys/fs/cgroup'.length)] ?? ''),
    )
  assert.equal(limit('0::/a/b\n', { '/a/b/memory.max': 'max\n', '/a/memory.max': '4096\n' }), 4096)
  assert.equal(
    limit('3:cpu:/x\n2:memory:/a/b\n', {
      '/memory/a/b/memory.limit_in_bytes': '900',
      '/memory/memory.limit_in_bytes': '70',
    }),
    70,
  )
  assert.equal(limit('', {}), Number.POSITIVE_INFINITY)
})
