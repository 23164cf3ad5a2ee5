/** A log-linear latency histogram in microseconds: eight buckets for each power of two, so a quantile is off by at most 12.5 %. */

const bucketCount = 30 * 8
const maxMicros = 2 ** 32 - 1

function bucketOf(micros: number): number {
  if (micros < 8) return micros
  const shift = 28 - Math.clz32(micros)
  return 8 * shift + (micros >>> shift)
}

/** The smallest duration above the bucket. */
export function upperMicros(bucket: number): number {
  return bucket < 8 ? bucket + 1 : ((bucket & 7) + 9) * 2 ** ((bucket >> 3) - 1)
}

export interface HistogramDelta {
  readonly buckets: readonly (readonly [bucket: number, count: number])[]
  readonly sumMicros: number
}

export class Histogram {
  readonly counts = new Float64Array(bucketCount)
  sumMicros = 0

  /** @param micros a whole number */
  add(micros: number): void {
    this.counts[bucketOf(Math.min(micros, maxMicros))]++
    this.sumMicros += micros
  }

  /** Returns all observations, and forgets them. */
  take(): HistogramDelta {
    const { counts, sumMicros } = this
    const buckets: [number, number][] = []
    for (let bucket = 0; bucket < bucketCount; bucket++) if (counts[bucket] > 0) buckets.push([bucket, counts[bucket]])
    counts.fill(0)
    this.sumMicros = 0
    return { buckets, sumMicros }
  }

  merge({ buckets, sumMicros }: HistogramDelta): void {
    for (const [bucket, count] of buckets) this.counts[bucket] += count
    this.sumMicros += sumMicros
  }

  get count(): number {
    return this.countBelow(Number.POSITIVE_INFINITY)
  }

  /** Exact if `micros` is a power of two. */
  countBelow(micros: number): number {
    return this.counts.reduce((sum, count, bucket) => (upperMicros(bucket) <= micros ? sum + count : sum), 0)
  }

  /** Returns the observations since `earlier`, a copy of this histogram. Without it, returns a copy. */
  since(earlier?: Histogram): Histogram {
    const difference = new Histogram()
    difference.counts.set(this.counts.map((count, bucket) => count - (earlier?.counts[bucket] ?? 0)))
    difference.sumMicros = this.sumMicros - (earlier?.sumMicros ?? 0)
    return difference
  }

  /** Interpolates within the bucket. Undefined if the histogram is empty. */
  quantileMicros(quantile: number): number | undefined {
    let rank = quantile * this.count
    for (const [bucket, count] of this.counts.entries()) {
      if (count > 0 && rank <= count) {
        const lower = bucket === 0 ? 0 : upperMicros(bucket - 1)
        return lower + ((upperMicros(bucket) - lower) * rank) / count
      }
      rank -= count
    }
    return undefined
  }
}
