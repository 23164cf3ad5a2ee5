/** The metrics history of the cluster or of one node. SQL reduces it to one value for each metric and step. */
import { useState } from 'react'
import { useQuery } from '../data/query.ts'
import { Chart } from '../ui/chart.tsx'
import { Choice, NodeChoice } from '../ui/choice.tsx'
import { bytes, duration, number, percent } from '../ui/format.ts'
import { Await, Empty, Panel } from '../ui/panel.tsx'

interface Sample {
  readonly name: string
  readonly step: number
  readonly sum: number
  readonly max: number
}

const perSecond = (value: number) => `${number(value)}/s`
const bytesPerSecond = (value: number) => `${bytes(value)}/s`

/** `across` combines the nodes. Percentiles cannot be added, so they show the worst node. */
const charts = [
  {
    title: 'Throughput',
    across: 'sum',
    format: perSecond,
    metrics: { statements_per_second: 'Statements', commits_per_second: 'Commits', errors_per_second: 'Errors' },
  },
  {
    title: 'Latency',
    across: 'max',
    format: duration,
    metrics: { latency_p99_ms: 'p99', latency_p95_ms: 'p95', latency_p50_ms: 'p50' },
  },
  { title: 'CPU', across: 'sum', format: percent, metrics: { cpu_percent: 'Of one core' } },
  { title: 'Memory', across: 'sum', format: bytes, metrics: { memory_bytes: 'Resident' } },
  { title: 'Disk', across: 'max', format: percent, metrics: { disk_used_percent: 'Fullest disk' } },
  {
    title: 'Network',
    across: 'sum',
    format: bytesPerSecond,
    metrics: { network_in_bytes_per_second: 'Received', network_out_bytes_per_second: 'Sent' },
  },
] as const

const ranges = [
  { text: '10 minutes', seconds: 600, stepSeconds: 10 },
  { text: '1 hour', seconds: 3600, stepSeconds: 30 },
  { text: '1 day', seconds: 86_400, stepSeconds: 600 },
  { text: '30 days', seconds: 30 * 86_400, stepSeconds: 4 * 3600 },
]

const names = charts.flatMap(({ metrics }) => Object.keys(metrics)).map((name) => `'${name}'`)
const historySql = `select name, step, sum(value), max(value), count(*) as nodes from (
    select name, node_id, floor(extract(epoch from at)::float8 / $1::int) as step, avg(value) as value from lattice_metrics_history
    where at > now() - $2::int * interval '1 second' and ($3::int is null or node_id = $3) and name in (${names.join(', ')})
    group by 1, 2, 3) samples
  group by 1, 2`

/** Nodes sample at different moments, so a sum over the newest step would dip until all have reported. */
function withoutPartialStep(samples: readonly (Sample & { nodes: number })[]): readonly Sample[] {
  const last = samples.reduce((step, sample) => Math.max(step, sample.step), 0)
  const reporting = (step: number) =>
    Math.max(0, ...samples.filter((one) => one.step === step).map(({ nodes }) => nodes))
  return reporting(last) < reporting(last - 1) ? samples.filter(({ step }) => step < last) : samples
}

export function MetricCharts() {
  const [rangeText, setRange] = useState(ranges[0].text)
  const [node, setNode] = useState('')
  const { seconds, stepSeconds } = ranges.find(({ text }) => text === rangeText)!
  const history = useQuery<Sample & { nodes: number }>(historySql, {
    values: [stepSeconds, seconds, node || null],
    everyMs: 10_000,
  })
  const actions = (
    <>
      <NodeChoice all value={node} onChange={setNode} />
      <Choice label="Range" value={rangeText} options={ranges.map(({ text }) => [text, text])} onChange={setRange} />
    </>
  )
  return (
    <Panel title="Metrics" actions={actions}>
      <Await source={history}>
        {(samples) => {
          if (samples.length === 0) return <Empty>No samples yet. Each live node takes one every 10 seconds.</Empty>
          const byName = Map.groupBy(withoutPartialStep(samples), ({ name }) => name)
          return (
            <div className="charts">
              {charts.map(({ title, across, format, metrics }) => {
                const series = Object.entries(metrics).map(([name, label]) => ({
                  label,
                  points: new Map(byName.get(name)?.map((sample) => [sample.step * stepSeconds, sample[across]])),
                }))
                return (
                  <Chart
                    key={title}
                    title={title}
                    series={series}
                    stepSeconds={stepSeconds}
                    binary={format === bytes || format === bytesPerSecond}
                    format={format}
                  />
                )
              })}
            </div>
          )
        }}
      </Await>
    </Panel>
  )
}
