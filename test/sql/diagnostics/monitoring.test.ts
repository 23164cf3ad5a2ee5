import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { test } from 'node:test'
import { writeText } from '../../../src/io/index.ts'
import { decodeHistory, writeHistory } from '../../../src/monitoring/history-file.ts'
import { MetricsHistory } from '../../../src/monitoring/metrics-history.ts'
import { observed } from './observed-node.ts'

const cpu =
  "select count(*), round(min(value)) as min, round(max(value)) as max from lattice_metrics_history where name = 'cpu_percent'"

test(
  'the history has rates and percentiles, and survives a restart, a crash and a damaged file',
  observed(async (node) => {
    for (let i = 0; i < 10; i++) await node.run('select pg_sleep(0.2)')
    await node.advance(59)
    const peaks = await node.rows('select name, max(value) from lattice_metrics_history group by name')
    const peak = Object.fromEntries(peaks.map((row) => [row.name, row.max]))
    assert.ok(Math.abs(peak.latency_p50_ms / 200 - 1) < 0.125, peak.latency_p50_ms)
    assert.ok(Math.abs(peak.statements_per_second - 1) < 0.1, peak.statements_per_second)
    assert.deepEqual([peak.memory_percent, Math.round(peak.network_in_bytes_per_second)], [10, 1e6])
    assert.deepEqual(await node.rows(cpu), [{ count: 6, min: 50, max: 50 }])
    assert.equal((await node.rows(`${cpu} and at > now() - interval '25 s' and node_id in (1, 2)`))[0].count, 3)
    assert.equal((await node.rows(`${cpu} and node_id = 2`))[0].count, 0)
    await node.stop()
    await node.start()
    assert.equal((await node.rows(cpu))[0].count, 6)
    await node.advance(320)
    node.io.kill()
    await node.start()
    assert.equal((await node.rows(cpu))[0].count, 36)
    await writeText(node.io, '/data/METRICS', '{"version":1}\n1')
    await node.stop()
    await node.start()
    assert.equal((await node.rows(cpu))[0].count, 0)
    assert.deepEqual(node.warnings, ['metrics-history-unreadable'])
  }),
)

test('the METRICS file of version 1 is read', () => {
  const text = readFileSync(`${import.meta.dirname}/../../formats/fixtures/f3f60ba8/METRICS`, 'utf8')
  assert.deepEqual(decodeHistory(text)?.points(), [
    { at: 3600, values: { cpu_percent: 10 } },
    { at: 3610, values: { cpu_percent: 30, disk_used_bytes: 5 } },
  ])
})

test(
  'an alert is pending, fires once and resolves; rules are checked when they are set',
  observed(async (node) => {
    const events: string[] = []
    node.opened.diagnostics!.onAlert = ({ rule, state }) => events.push(`${rule.name} ${state}`)
    await node.run(
      "alter system set lattice.alert_rules = 'fat: memory_percent > 50 for 1m critical; memory_high: off'",
    )
    const alerts = async () =>
      (await node.rows('select * from lattice_alerts')).map((a) => `${a.name} ${a.state}: ${a.summary}`)
    for (const [residentBytes, seconds, expected] of [
      [950, 40, ['fat pending: memory_percent is 95, above 50']],
      [100, 10, []],
      [950, 40, ['fat pending: memory_percent is 95, above 50']],
      [950, 400, ['fat firing: memory_percent is 95, above 50']],
      [100, 10, []],
    ] as const) {
      node.residentBytes = residentBytes
      await node.advance(seconds)
      assert.deepEqual(await alerts(), expected)
    }
    assert.deepEqual(events, ['fat firing', 'fat resolved'])
    for (const rules of ['x: nothing > 1', 'x: cpu_percent = 1', 'unknown: off', 'x: cpu_percent > 1 for ever'])
      await assert.rejects(node.run(`alter system set lattice.alert_rules = '${rules}'`), {
        code: 'invalid_parameter_value',
      })
    assert.deepEqual(await node.rows('select name, for_seconds from lattice_alert_rules where not builtin'), [
      { name: 'fat', for_seconds: 60 },
    ])
  }),
)

test(
  'stored days of growth give a forecast and an alert',
  observed(async (node) => {
    const forecast = async () => (await node.rows('select * from lattice_capacity_forecast'))[0]
    const { used_bytes: used, summary } = await forecast()
    assert.match(summary, /^not enough history/)
    const perDay = 1e10
    node.disk.capacityBytes = used + 9 * perDay
    const history = new MetricsHistory()
    const now = node.io.clock.wallMicros() / 1e6
    for (let hour = -24; hour < 0; hour++)
      history.add(now + hour * 3600, { disk_used_bytes: used + (hour * perDay) / 24 })
    await writeHistory(node.io, '/data', history)
    await node.stop()
    await node.start()
    node.disk.capacityBytes = (await forecast()).used_bytes + 9 * perDay
    const row = await forecast()
    assert.match(row.summary, /^disk full in 9 days; add 28\d GB of disk$/)
    assert.ok(row.backtest_error_bytes < row.naive_error_bytes / 2)
    await node.advance(20)
    assert.ok((await node.rows('select name from lattice_alerts')).some(({ name }) => name === 'disk_filling'))
  }),
)

test(
  'a profile has a bounded length, names a node, and can be cancelled',
  observed(async (node) => {
    for (const seconds of ['0', '61', "'NaN'"])
      await assert.rejects(node.run(`select lattice_cpu_profile(1, ${seconds})`), { code: 'invalid_parameter_value' })
    await assert.rejects(node.run('select lattice_cpu_profile(2, 1)'), /node 2 does not exist/)
    assert.deepEqual(await node.rows('select lattice_cpu_profile(1, 1) as profile'), [{ profile: {} }])
    await node.run('set statement_timeout = 100')
    await assert.rejects(node.run('select lattice_cpu_profile(1, 60)'), { code: 'query_canceled' })
    assert.ok(node.world.nowMicros < 10e6)
  }),
)
