/** The spans whose leases this node holds. Its clock is above every write and prepare in them. */
import type { Timestamp } from '../../../base/index.ts'
import { i64, listOf, struct } from '../../../encoding/codec.ts'
import { covers, coversSpan, firstKey } from '../../../replication/index.ts'
import { compareKeys, type Span } from '../../../storage/index.ts'
import { span } from '../codec.ts'
import type { LeaseHost } from '../leases.ts'
import { Misrouted } from '../misrouted.ts'

export interface ClockReading {
  readonly clock: Timestamp
  readonly spans: readonly Span[]
}

export const clockReading = struct<ClockReading>({ clock: i64, spans: listOf(span) })
const keyspace: Span = { start: firstKey, end: undefined }

/** A lease that had lapsed shows again after this time. */
const refreshMicros = 200_000

export class LeasedSpans {
  readonly #host: LeaseHost
  #spans: Span[] = []
  #isWhole = false
  #serial = -1
  #untilMicros = 0

  constructor(host: LeaseHost) {
    this.#host = host
  }

  /** Whether this node holds every lease of the cluster in this step. */
  get isWhole(): boolean {
    if (!this.#host.router.oneLeader) return false
    if (this.#isStale) this.#measure()
    return this.#isWhole
  }

  /** @param key throws Misrouted unless the spans contain it */
  read(key: Uint8Array | undefined): ClockReading {
    if (key !== undefined || this.#isStale) this.#measure()
    if (key !== undefined && !this.#spans.some((one) => covers(one, key)))
      throw new Misrouted(this.#host.router.find(key))
    return { clock: this.#host.clock.next(), spans: this.#spans }
  }

  get #isStale(): boolean {
    const host = this.#host
    return this.#serial !== host.leaseSerial || host.now() >= this.#untilMicros || !host.clockGuard.trusted
  }

  #measure(): void {
    const host = this.#host
    const held = [...host.replicas.values()].filter((replica) => replica.holdsLease(host.clock.last))
    this.#serial = host.leaseSerial
    this.#untilMicros = host.now() + refreshMicros
    // A split ends the lease on its right side as soon as it commits.
    for (const { frozen, leaseEndMicros } of held)
      this.#untilMicros = frozen ? 0 : Math.min(this.#untilMicros, leaseEndMicros)
    this.#spans = union(held.map(({ partition }) => partition))
    this.#isWhole = this.#spans.some((one) => coversSpan(one, keyspace))
  }
}

/** Returns the same keys as ascending spans that do not touch. */
export function union(spans: readonly Span[]): Span[] {
  const out: Span[] = []
  for (const { start, end } of spans.toSorted((a, b) => compareKeys(a.start, b.start))) {
    const last = out.at(-1)
    if (last === undefined || (last.end !== undefined && compareKeys(last.end, start) < 0)) out.push({ start, end })
    else if (!coversSpan(last, { start, end })) out[out.length - 1] = { start: last.start, end }
  }
  return out
}
