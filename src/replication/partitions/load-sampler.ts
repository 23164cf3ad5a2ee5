/** Measures the requests that a leaseholder serves in one partition, and finds a key that would halve them. */
import { compareKeys } from '../../storage/index.ts'
import { Rates } from './rates.ts'

/** The lowest and the highest key of a commit. */
interface KeyRange {
  readonly low: Uint8Array
  readonly high: Uint8Array
}

export interface SplitPoint {
  readonly key: Uint8Array
  /** Many commits write on both sides, and would need two-phase commit after the split. */
  readonly straddled: boolean
}

const windowSamples = 32
/** One request in this many is sampled, on average. */
const sampleEvery = 4
/** The weight of the newest interval in the moving average. */
const smoothing = 0.2

export class LoadSampler {
  /** Requests per second. Undefined until a whole interval has been measured. */
  rate: number | undefined
  /** The part of `rate` that moves with the lease: all but the reads that a node serves from its own replica. */
  leaseRate = 0
  commitRate = 0
  /** `rate` by gateway node. */
  readonly origins = new Rates()
  /** The commits that this partition anchors, by the other partitions that take part. */
  readonly partners = new Rates()
  split: SplitPoint | undefined
  #leaseCount = 0
  #commitCount = 0
  #samples: Uint8Array[] = []
  /** The newest sampled commits. A window that is mostly reads has too few. */
  readonly #commits: KeyRange[] = []
  #candidate: Uint8Array | undefined
  #divided = false
  #sinceMicros: number | undefined
  #intervals = 0
  #random = 1
  #isUsed = false
  readonly #onUse: () => void

  /** @param onUse runs at the first request of an interval */
  constructor(onUse: () => void) {
    this.#onUse = onUse
  }

  /** Whether it has measured rates of zero. Then it needs no `measure` until `onUse` has run. */
  get isAtRest(): boolean {
    return this.rate === 0 && this.partners.byKey.size === 0 && this.leaseRate + this.commitRate < 0.5
  }

  note(origin: number, key: Uint8Array): void {
    if (this.#count(origin) && this.#samples.length < windowSamples) this.#samples.push(Uint8Array.from(key))
  }

  /** @param keys those written, as Latin-1 text and in any order */
  noteCommit(origin: number, written: readonly string[]): void {
    this.#commitCount++
    if (!this.#count(origin)) return
    // An addressed key is no place for a split.
    const keys = written.filter((key) => !key.startsWith('\0\0\0\0'))
    if (keys.length === 0) return
    const bytesOf = (text: string): Uint8Array => Uint8Array.from(text, (char) => char.charCodeAt(0))
    const low = bytesOf(keys.reduce((a, b) => (a < b ? a : b)))
    const high = bytesOf(keys.reduce((a, b) => (a > b ? a : b)))
    if (this.#samples.length < windowSamples) this.#samples.push(bytesOf(keys[0]))
    if (this.#commits.push({ low, high }) > windowSamples) this.#commits.shift()
  }

  /** Counts a request that needs the lease. Returns whether to sample it. */
  #count(origin: number): boolean {
    this.noteReplicaReads(origin, 1)
    this.#leaseCount++
    this.#random = (Math.imul(this.#random, 1_664_525) + 1_013_904_223) >>> 0
    return (this.#random >>> 16) % sampleEvery === 0
  }

  /** Counts reads that a node has served from its own replica. */
  noteReplicaReads(origin: number, count: number): void {
    this.origins.add(origin, count)
    if (!this.#isUsed) this.#onUse()
    this.#isUsed = true
  }

  /** Ends an interval. After a rest, it began at `previousMicros`. */
  measure(nowMicros: number, previousMicros: number): void {
    const seconds = (nowMicros - Math.max(this.#sinceMicros ?? nowMicros, previousMicros)) / 1e6
    this.#isUsed = false
    this.#sinceMicros = nowMicros
    const weight = seconds > 0 ? Math.max(smoothing, 1 / ++this.#intervals) : 0
    this.origins.measure(seconds, weight)
    this.partners.measure(seconds, weight)
    if (seconds > 0) {
      this.leaseRate += (this.#leaseCount / seconds - this.leaseRate) * weight
      this.commitRate += (this.#commitCount / seconds - this.commitRate) * weight
      this.rate = this.origins.total
    }
    this.#leaseCount = this.#commitCount = 0
    if (this.#samples.length >= windowSamples) this.#chooseSplit()
  }

  /** The median of one window must also divide the next, twice in a row. That rules out a single hot key and ascending inserts. */
  #chooseSplit(): void {
    const samples = this.#samples.sort(compareKeys)
    const key = this.#candidate
    this.#samples = []
    this.#candidate = samples[samples.length >> 1]
    this.split = undefined
    const divided = this.#divided
    this.#divided = false
    if (key === undefined) return
    const left = samples.filter((sample) => compareKeys(sample, key) < 0)
    if (Math.min(left.length, samples.length - left.length) < samples.length / 4) return
    this.#divided = true
    if (!divided) return
    const straddled = this.#commits.some(({ low, high }) => compareKeys(low, key) < 0 && compareKeys(high, key) >= 0)
    this.split = { key, straddled }
  }
}
