/** The METRICS file, which carries the metrics history over a restart (docs/formats/diagnostics.md). */
import { crc32 } from 'node:zlib'
import { DbError, formats } from '../base/index.ts'
import { type Io, readText, writeText } from '../io/index.ts'
import { type MetricName, metricNames } from './metric-names.ts'
import { MetricsHistory, type Point } from './metrics-history.ts'

const fileName = 'METRICS'

interface Stored {
  readonly version: number
  readonly names: readonly MetricName[]
  /** A point is its time, followed by a value for each name. */
  readonly tiers: readonly (readonly (readonly (number | null)[])[])[]
}

export function encodeHistory({ tiers }: MetricsHistory): string {
  const rounded = (value: number | undefined): number | null =>
    value === undefined ? null : Math.round(value * 1000) / 1000
  const stored: Stored = {
    version: formats.metricsHistory.current,
    names: metricNames,
    tiers: tiers.map((points) =>
      points.map(({ at, values }) => [rounded(at), ...metricNames.map((name) => rounded(values[name]))]),
    ),
  }
  const body = JSON.stringify(stored)
  return `${body}\n${crc32(body)}`
}

/** Returns undefined if the text is damaged or of a later release. */
export function decodeHistory(text: string): MetricsHistory | undefined {
  const [body, checksum] = text.split('\n')
  if (body === '' || checksum !== String(crc32(body))) return undefined
  const { version, names, tiers }: Stored = JSON.parse(body)
  if (version > formats.metricsHistory.current) return undefined
  const pointOf = ([at, ...values]: readonly (number | null)[]): Point => ({
    at: at!,
    values: Object.fromEntries(values.flatMap((value, i) => (value === null ? [] : [[names[i], value]]))),
  })
  return new MetricsHistory(tiers.map((points) => points.map(pointOf)))
}

/** Starts an empty history if the file is absent or unreadable. */
export async function readHistory(io: Io, directory: string): Promise<MetricsHistory> {
  const path = `${directory}/${fileName}`
  try {
    const history = decodeHistory(await readText(io, path))
    if (history !== undefined) return history
  } catch (error) {
    if (!(error instanceof DbError)) throw error
    if (error.code === 'undefined_file') return new MetricsHistory()
  }
  io.log.warn('metrics-history-unreadable', { path, hint: 'The history starts again. No table data is affected.' })
  return new MetricsHistory()
}

export async function writeHistory(io: Io, directory: string, history: MetricsHistory): Promise<void> {
  const path = `${directory}/${fileName}`
  try {
    await writeText(io, `${path}.new`, encodeHistory(history))
    await io.disk.rename(`${path}.new`, path)
  } catch (error) {
    if (!(error instanceof DbError)) throw error
    io.log.info('metrics-history-not-written', { path, reason: error.message })
  }
}
