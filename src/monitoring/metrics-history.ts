/** A round-robin database of metric samples, as in RRDtool: each tier averages over a longer step and reaches further back. */
import type { MetricName, MetricValues } from './metric-names.ts'

export interface Point {
  /** Wall clock, seconds since 1970: the mean time of the samples in the point. */
  at: number
  readonly values: MetricValues
}

export const sampleSeconds = 10

const tiers = [
  { stepSeconds: sampleSeconds, keptSeconds: 3600 },
  { stepSeconds: 300, keptSeconds: 86_400 },
  { stepSeconds: 3600, keptSeconds: 35 * 86_400 },
]

export class MetricsHistory {
  /** By tier, oldest first. The last point of a tier may still take samples. */
  readonly tiers: Point[][]
  /** By tier: how many samples its last point has, in all and by metric. */
  readonly #weights: { at: number; values: MetricValues }[] = tiers.map(() => ({ at: 1, values: {} }))

  constructor(stored: Point[][] = []) {
    this.tiers = tiers.map((_, tier) => stored[tier] ?? [])
  }

  add(at: number, values: MetricValues): void {
    for (const [tier, { stepSeconds, keptSeconds }] of tiers.entries()) {
      const points = this.tiers[tier]
      // The wall clock may have been set back.
      while (points.length > 0 && points.at(-1)!.at > at) points.pop()
      const last = points.at(-1)
      if (last !== undefined && tier > 0 && Math.floor(last.at / stepSeconds) === Math.floor(at / stepSeconds))
        this.#average(tier, last, at, values)
      else {
        points.push({ at, values: { ...values } })
        this.#weights[tier] = { at: 1, values: {} }
      }
      while (points[0].at < at - keptSeconds || points.length > keptSeconds / stepSeconds + 1) points.shift()
    }
  }

  #average(tier: number, point: Point, at: number, values: MetricValues): void {
    const weights = this.#weights[tier]
    point.at += (at - point.at) / ++weights.at
    for (const [name, value] of Object.entries(values) as [MetricName, number][]) {
      const mean = point.values[name]
      const weight = mean === undefined ? 1 : (weights.values[name] ?? 1) + 1
      weights.values[name] = weight
      point.values[name] = (mean ?? 0) + (value - (mean ?? 0)) / weight
    }
  }

  /** Returns the points from a time on, oldest first, each period at the finest step that is kept. */
  points(from = Number.NEGATIVE_INFINITY): Point[] {
    let merged: Point[] = []
    for (const points of this.tiers) {
      const covered = merged[0]?.at ?? Number.POSITIVE_INFINITY
      merged = [...points.filter(({ at }) => at < covered), ...merged]
    }
    return merged.filter(({ at }) => at >= from)
  }

  get hourly(): readonly Point[] {
    return this.tiers[2]
  }
}
