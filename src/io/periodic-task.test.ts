/** The timing, stopping and error policy of periodic tasks, and the delays of backoff. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { DbError } from '../base/index.ts'
import { simIo } from '../testing/sim-world.ts'
import { Backoff, equalJitter, fullJitter, type Io, PeriodicTask, sleep, waitAtMost, waitWhile } from './index.ts'

function simulated(name: string, body: (io: Io, nowMs: () => number, fatal: string[]) => Promise<void>): void {
  test(name, async () => {
    const { io, run } = simIo(1)
    const fatal: string[] = []
    io.fatal = (reason) => void fatal.push(reason)
    const start = io.clock.monotonicMicros()
    await run(() => body(io, () => Math.round((io.clock.monotonicMicros() - start) / 1000), fatal))
  })
}

const problems = (io: Io): string[] => io.problems.list().map((one) => `${one.kind} ${one.subject}: ${one.cause}`)

simulated('the period follows the end of a run, and stop waits for the run in flight', async (io, nowMs) => {
  const starts: number[] = []
  const task = new PeriodicTask(io, 'test', 100, () => {
    starts.push(nowMs())
    return sleep(io.tasks, 50)
  }).start()
  await sleep(io.tasks, 60)
  task.start()
  await sleep(io.tasks, 200)
  await task.stop()
  assert.equal(nowMs(), 300)
  task.runNow()
  await sleep(io.tasks, 1000)
  assert.deepEqual(starts, [100, 250])
})

simulated('wakes during a run cause one more run, and an infinite period leaves the task idle', async (io, nowMs) => {
  const starts: number[] = []
  const task = new PeriodicTask(io, 'test', Number.POSITIVE_INFINITY, () => {
    starts.push(nowMs())
    return sleep(io.tasks, 50)
  }).runNow()
  assert.deepEqual(starts, [0])
  task.wake().runNow()
  await sleep(io.tasks, 1000)
  assert.deepEqual(starts, [0, 50])
})

simulated('idle waits for scheduled runs', async (io, nowMs) => {
  let runs = 0
  const period = (): number => (runs < 3 ? 100 : Number.POSITIVE_INFINITY)
  await new PeriodicTask(io, 'test', period, () => sleep(io.tasks, 10).then(() => runs++)).runNow().idle()
  assert.deepEqual([runs, nowMs()], [3, 230])
})

simulated('a failing task is a problem by name until it succeeds or stops', async (io, _nowMs, fatal) => {
  let error: DbError | undefined = new DbError('data_corrupted', 'bad block')
  const task = new PeriodicTask(io, 'compaction', 100, () => {
    if (error !== undefined) throw error
  }).runNow()
  assert.deepEqual(problems(io), ['job compaction: bad block'])
  error = undefined
  await sleep(io.tasks, 150)
  assert.deepEqual(problems(io), [])
  error = new DbError('serialization_failure', 'conflict')
  await sleep(io.tasks, 200)
  assert.deepEqual(problems(io), [])
  await sleep(io.tasks, 100)
  assert.deepEqual(problems(io), ['job compaction: conflict'])
  await task.stop()
  assert.deepEqual([problems(io), fatal], [[], []])
})

simulated('a bug stops the node, unless the task is best effort', async (io, _nowMs, fatal) => {
  const work = (): Promise<void> => Promise.reject(new TypeError('bug'))
  const tasks = [new PeriodicTask(io, 'a', 100, work), new PeriodicTask(io, 'b', 100, work, { bestEffort: true })]
  for (const task of tasks) task.start()
  await sleep(io.tasks, 150)
  assert.deepEqual([problems(io), fatal], [['job b: bug'], ['a failed']])
  for (const task of tasks) await task.stop()
})

simulated('waitAtMost returns the outcome that comes in time', async ({ tasks }) => {
  const after = (ms: number): Promise<number> => sleep(tasks, ms).then(() => ms)
  assert.deepEqual([await waitAtMost(tasks, 10, after(5)), await waitAtMost(tasks, 10, after(20))], [5, undefined])
  await assert.rejects(waitAtMost(tasks, 10, Promise.reject(new Error('early'))), /early/)
})

simulated('waitWhile gives up at the first poll that finds the work unwanted, and stops polling', async (io, nowMs) => {
  const polls: number[] = []
  const isWanted = (): boolean => polls.push(nowMs()) < 3
  const after = (ms: number): Promise<number> => sleep(io.tasks, ms).then(() => ms)
  assert.equal(await waitWhile(io.tasks, 10, isWanted, after(15)), 15)
  assert.equal(await waitWhile(io.tasks, 10, isWanted, after(100)), undefined)
  await after(200)
  assert.deepEqual(polls, [10, 25, 35])
})

test('backoff doubles up to its limit, and jitter stays within its range', () => {
  const backoff = new Backoff(100, 500)
  const delays = Array.from({ length: 2000 }, () => backoff.next())
  backoff.reset()
  assert.deepEqual([...delays.slice(0, 4), delays.at(-1), backoff.next()], [100, 200, 400, 500, 500, 100])
  const extremes = [() => 0, (bound: number) => bound - 1].map((below) => ({ below, bytes: () => new Uint8Array() }))
  const ranges = [fullJitter, equalJitter].map((jitter) => extremes.map((one) => new Backoff(8, 8, jitter(one)).next()))
  assert.deepEqual(ranges, [
    [1, 8],
    [4, 7],
  ])
})
