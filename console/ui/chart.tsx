/** A time-series chart, drawn by uPlot. */
import { useEffect, useRef } from 'react'
import uPlot from 'uplot'
import { seriesColor, useTheme } from './theme.ts'

export interface Series {
  readonly label: string
  /** Values by time, in seconds since 1970. */
  readonly points: ReadonlyMap<number, number>
}

interface Props {
  readonly title: string
  readonly series: readonly Series[]
  readonly stepSeconds: number
  /** Puts the ticks at powers of two, for bytes. */
  readonly binary?: boolean
  format(value: number): string
}

const height = 130
const powersOfTwo = Array.from({ length: 52 }, (_, power) => 2 ** power)

export function Chart({ title, series, stepSeconds, binary, format }: Props) {
  const host = useRef<HTMLDivElement>(null)
  const plot = useRef<uPlot>(undefined)
  const theme = useTheme()
  const labels = series.map(({ label }) => label).join('\n')
  const times = [...new Set(series.flatMap(({ points }) => [...points.keys()]))].sort((a, b) => a - b)
  const latest = times.length === 0 ? undefined : series[0].points.get(times.at(-1)!)
  useEffect(() => {
    const element = host.current!
    const axis = { stroke: theme === 'dark' ? '#9aa3b8' : '#596278', font: '11px system-ui', ticks: { show: false } }
    const grid = { stroke: theme === 'dark' ? '#262c3d' : '#e9ebf2', width: 1 }
    const clock = (seconds: number, step: number) =>
      new Date(seconds * 1000)
        .toLocaleString('sv')
        .slice(...(step >= 86_400 ? [5, 10] : step >= 60 ? [11, 16] : [11, 19]))
    const lines = labels.split('\n').map(
      (label, i): uPlot.Series => ({
        label,
        stroke: seriesColor(i),
        fill: i === 0 ? `${seriesColor(i)}1c` : undefined,
        width: 1.6,
        points: { show: (self) => self.data[0].length < 3 },
        value: (self, value, index) => {
          const shown = value ?? self.data[index]?.at(-1)
          return shown === null || shown === undefined ? '–' : format(shown)
        },
      }),
    )
    const chart = new uPlot(
      {
        width: element.clientWidth,
        height,
        cursor: { y: false, drag: { x: false }, sync: { key: 'metrics' } },
        scales: {
          x: { range: (_, min, max) => [Math.min(min, max - 60), max] },
          y: { range: (_, _min, max) => [0, max > 0 ? max * 1.15 : 1] },
        },
        axes: [
          {
            ...axis,
            size: 24,
            space: 80,
            grid: { show: false },
            values: (_, ticks, _axis, _space, step) => ticks.map((tick) => clock(tick, step)),
          },
          {
            ...axis,
            size: 66,
            space: 26,
            grid,
            ...(binary && { incrs: powersOfTwo }),
            values: (_, ticks) => ticks.map(format),
          },
        ],
        series: [
          { class: 'time-label', label: 'Time', value: (_, value) => (value === null ? '' : clock(value, 1)) },
          ...lines,
        ],
      },
      [[], ...lines.map(() => [])],
      element,
    )
    plot.current = chart
    const resizing = new ResizeObserver(() => chart.setSize({ width: element.clientWidth, height }))
    resizing.observe(element)
    return () => {
      resizing.disconnect()
      chart.destroy()
    }
  }, [theme, labels, format, binary])
  useEffect(() => {
    // A point without values breaks the line where samples are missing.
    const xs = times.flatMap((at, i) => (at - times[i - 1] > 3 * stepSeconds ? [at - stepSeconds, at] : [at]))
    plot.current!.setData([xs, ...series.map(({ points }) => xs.map((at) => points.get(at) ?? null))])
  })
  return (
    <figure className="chart">
      <figcaption>
        {title} <strong>{latest === undefined ? 'no data' : format(latest)}</strong>
      </figcaption>
      <div ref={host} />
    </figure>
  )
}
