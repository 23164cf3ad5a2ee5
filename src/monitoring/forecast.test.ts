import assert from 'node:assert/strict'
import { test } from 'node:test'
import { SimWorld } from '../testing/sim-world.ts'
import { forecastDisk, nodesToAdd, summarize } from './capacity.ts'
import { MetricsHistory } from './metrics-history.ts'

const gb = 1e9

/** Usage by day, with 0.1 GB of noise. The history ends at day 0. */
function diskOf(days: number, usage: (day: number) => number, seed = 1) {
  const { random } = new SimWorld(seed)
  const history = new MetricsHistory()
  const now = 20_000 * 86_400
  for (let hour = -days * 24; hour < 0; hour++)
    history.add(now + hour * 3600, { disk_used_bytes: usage(hour / 24) * gb + random.below(2e8) - 1e8 })
  return forecastDisk(history, now, usage(0) * gb, 100 * gb)
}

const wave = (day: number, period: number) => Math.sin((2 * Math.PI * day) / period)

test('the back-test picks the model that made the data, which beats the naive forecast', () => {
  for (const [model, usage] of [
    ['trend', (day: number) => 70 + day],
    ['trend + daily', (day: number) => 70 + day + 3 * wave(day, 1)],
    ['trend + daily + weekly', (day: number) => 70 + day + 3 * wave(day, 1) + 4 * wave(day, 7)],
  ] as const)
    for (const seed of [1, 2, 3]) {
      const { fit } = diskOf(30, usage, seed)
      let full = 0
      while (usage(full) < 100) full += 1 / 24
      const replay = `${model}, seed ${seed}: ${JSON.stringify(fit)}`
      assert.equal(fit?.model, model, replay)
      assert.ok(Math.abs(fit.daysLeft! - full) < 1.1, replay)
      assert.ok(fit.error < fit.naiveError / 10, replay)
    }
})

test('the back-test shows a trend that has ended to be worse than naive', () => {
  const { fit } = diskOf(20, (day) => 70 + Math.min(day + 9, 0))
  assert.ok(fit!.error > 5 * fit!.naiveError)
})

test('the summary names the time and the remedy', () => {
  const growing = diskOf(10, (day) => 91 + day)
  assert.equal(summarize(growing, nodesToAdd([growing, growing, growing])), 'disk full in 9 days; add 2 nodes')
  const flat = diskOf(10, () => 30)
  assert.equal(summarize(flat, nodesToAdd([flat])), 'disk not full within 365 days')
})

test('the history stays bounded and ordered when the clock is set back', () => {
  const history = new MetricsHistory()
  for (let at = 0; at < 50 * 86_400; at += 100) history.add(at, { cpu_percent: at % 200 })
  history.add(49 * 86_400, { cpu_percent: 0 })
  const times = history.points().map(({ at }) => at)
  assert.ok(times.length > 800 && times.length < 1500 && times[0] > 14 * 86_400)
  assert.deepEqual(
    times,
    times.toSorted((a, b) => a - b),
  )
  assert.ok(Math.abs(history.hourly[5].values.cpu_percent! - 50) < 1e-6)
})
