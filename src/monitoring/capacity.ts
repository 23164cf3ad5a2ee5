/** The capacity plan: when each disk fills, and how many nodes would avoid it. */
import { daysUntil, forecast, horizonDays, minObservations } from './forecast.ts'
import type { MetricsHistory } from './metrics-history.ts'

export interface DiskForecast {
  readonly usedBytes: number
  readonly capacityBytes: number
  readonly historyDays: number
  /** Absent while the history is too short. */
  readonly fit?: {
    readonly model: string
    readonly growthPerDay: number
    readonly error: number
    readonly naiveError: number
    readonly daysLeft: number | undefined
    /** The peak usage within the planning period. */
    readonly plannedBytes: number
  }
}

const planningDays = 30
/** Compaction and the repair of a lost node need the rest. */
const targetUse = 0.8

export function forecastDisk(
  history: MetricsHistory,
  now: number,
  usedBytes: number,
  capacityBytes: number,
): DiskForecast {
  const today = now / 86_400
  const data = history.hourly
    .flatMap(({ at, values }) =>
      values.disk_used_bytes === undefined || at >= now ? [] : [{ day: at / 86_400, value: values.disk_used_bytes }],
    )
    .concat({ day: today, value: usedBytes })
  const known = { usedBytes, capacityBytes, historyDays: today - data[0].day }
  const fitted = forecast(data)
  if (fitted === undefined) return known
  const { model, growthPerDay, error, naiveError, predict } = fitted
  const planned = Array.from({ length: planningDays * 24 + 1 }, (_, hour) => predict(today + hour / 24))
  const daysLeft = daysUntil(fitted, today, capacityBytes)
  return { ...known, fit: { model, growthPerDay, error, naiveError, daysLeft, plannedBytes: Math.max(...planned) } }
}

/** The disk space that the nodes lack in total to stay at the target use for the planning period. */
function missingBytes(disks: readonly DiskForecast[]): number {
  const missing = (disk: DiskForecast): number =>
    (disk.fit?.plannedBytes ?? disk.usedBytes) / targetUse - disk.capacityBytes
  return Math.max(
    0,
    disks.reduce((sum, disk) => sum + missing(disk), 0),
  )
}

/** Assumes new nodes of average size, and even rebalancing. */
export function nodesToAdd(disks: readonly DiskForecast[]): number {
  const average = disks.reduce((sum, { capacityBytes }) => sum + capacityBytes, 0) / disks.length
  return Math.ceil(missingBytes(disks) / average)
}

const counted = (count: number, unit: string): string => `${count} ${unit}${count === 1 ? '' : 's'}`

/** @param nodes the result of `nodesToAdd`; undefined on a standalone node */
export function summarize(disk: DiskForecast, nodes: number | undefined): string {
  if (disk.fit === undefined) return `not enough history: a forecast needs ${minObservations - 1} hours`
  const { daysLeft } = disk.fit
  const gigabytes = Math.ceil(missingBytes([disk]) / 1e9)
  const remedy = nodes ? `; add ${counted(nodes, 'node')}` : gigabytes > 0 ? `; add ${gigabytes} GB of disk` : ''
  if (daysLeft === undefined) return `disk not full within ${horizonDays} days${remedy}`
  const left = daysLeft < 2 ? counted(Math.round(daysLeft * 24), 'hour') : counted(Math.round(daysLeft), 'day')
  return `disk full in ${left}${remedy}`
}
