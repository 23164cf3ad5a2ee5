/**
 * Linearizable reads from a follower's replica: Raft's ReadIndex, once per partition and statement.
 *
 *   1. The leaseholder moves its clock past the snapshot, waits for writes in flight below it, and returns its applied index.
 *   2. The follower applies up to that index, and waits for its prepares at or below the snapshot. Its copy of the spans is then final at the snapshot.
 *
 * If a new snapshot meets an uncertain version, it moves to the highest of the leaseholders' clocks, above which none can be.
 * A partition that does not respond quickly is left out, and is read through its leaseholder as usual.
 */

import { ROW, type Timestamp, WAIT } from '../../../base/index.ts'
import { type Codec, i64, listOf, struct } from '../../../encoding/codec.ts'
import { covers, coversSpan, type PartitionReplica } from '../../../replication/index.ts'
import { intersection, type Span } from '../../../storage/index.ts'
import { span as spanCodec } from '../codec.ts'
import type { Leaseholder } from '../leaseholder.ts'
import { Misrouted } from '../misrouted.ts'
import { intersect } from './scan-part.ts'

type BarrierParts = Pick<Leaseholder, 'host' | 'leases' | 'pending'>

export interface BarrierRequest {
  /** All in one partition. */
  readonly spans: readonly Span[]
  /** `chooseTimestamp` asks for the leaseholder's current time. */
  readonly at: Timestamp
  /** A version above `at` and up to this makes the read uncertain. */
  readonly uncertainTo: Timestamp
  /** The node that chose `at`. */
  readonly chosenBy: number
}

export interface BarrierResponse {
  readonly partition: number
  readonly index: number
  readonly at: Timestamp
  /** The leaseholder's clock, above every commit that it has acknowledged in the spans. */
  readonly clock: Timestamp
  readonly uncertain: boolean
  /** The applied index of the partition's carrier, or 0 if it is not attached. */
  readonly carrierIndex: number
}

export const barrierRequest = struct<BarrierRequest>({
  spans: listOf(spanCodec),
  at: i64,
  uncertainTo: i64,
  chosenBy: i64,
})
const position = struct({ partition: i64, index: i64, at: i64, clock: i64 })
const [isUncertain, isAttached] = [1, 2]
/** A clock may follow the response (routing.ts), so a flag tells whether it has the last field. */
export const barrierResponse: Codec<BarrierResponse> = {
  write(out, response) {
    const { uncertain, carrierIndex } = response
    position.write(out, response)
    out.u8((uncertain ? isUncertain : 0) | (carrierIndex > 0 ? isAttached : 0))
    if (carrierIndex > 0) out.i64(carrierIndex)
  },
  read(from) {
    const [fields, flags] = [position.read(from), from.u8()]
    return { ...fields, uncertain: (flags & isUncertain) !== 0, carrierIndex: flags & isAttached ? from.i64() : 0 }
  },
}

export async function serveBarrier(leaseholder: BarrierParts, request: BarrierRequest): Promise<BarrierResponse> {
  const { spans } = request
  const arrived = leaseholder.host.clock.last
  const at = leaseholder.leases.chosen(request.at)
  const found = leaseholder.host.engine.found()
  retry: for (;;) {
    const replica = leaseholder.leases.serving(spans[0].start, at)
    if (!spans.every((span) => coversSpan(replica.partition, span)))
      throw new Misrouted(leaseholder.host.routes.routeOf(replica))
    const to = leaseholder.leases.uncertaintyLimit(request, at, arrived)
    let uncertain = false
    for (const span of spans) {
      const blocking = leaseholder.pending.blockingSpan(span, at, 0, to)
      const step = blocking !== undefined || to <= at ? undefined : leaseholder.host.engine.changed(span, at, to, found)
      if (blocking !== undefined || step === WAIT) {
        await (blocking ?? found).ready()
        continue retry
      }
      uncertain ||= step === ROW
    }
    return {
      partition: replica.partition.id,
      index: replica.applied,
      at,
      clock: leaseholder.host.clock.last,
      uncertain,
      carrierIndex: replica.carrier?.applied ?? 0,
    }
  }
}

const isIntact = (replica: PartitionReplica): boolean => !(replica.removed || replica.installing || replica.damage)

/** The spans of this node's replicas that are final at one timestamp. */
export class FinalSpans {
  readonly #byReplica = new Map<PartitionReplica, Span[]>()
  /** The last result of `find`. */
  #lastReplica: PartitionReplica | undefined
  #lastSpan: Span | undefined

  add(replica: PartitionReplica, spans: readonly Span[]): void {
    const known = this.#byReplica.get(replica) ?? []
    this.#byReplica.set(replica, [...known, ...spans.filter((span) => !known.some((k) => coversSpan(k, span)))])
  }

  /** Returns the final span that has the key, if the replica still holds it. */
  find(replica: PartitionReplica | undefined, key: Uint8Array): Span | undefined {
    const spans = replica && this.#byReplica.get(replica)
    if (spans === undefined || !isIntact(replica!)) return undefined
    for (let i = 0; i < spans.length; i++) {
      if (!covers(spans[i], key)) continue
      this.#lastReplica = replica
      return (this.#lastSpan = spans[i])
    }
    return undefined
  }

  /** Whether the span that `find` last returned has this key too. It saves the search for the key's replica. */
  hasAgain(key: Uint8Array): boolean {
    const replica = this.#lastReplica
    return replica !== undefined && covers(this.#lastSpan!, key) && covers(replica.partition, key) && isIntact(replica)
  }

  /** Returns the spans that their replicas still hold. */
  all(): Span[] {
    return [...this.#byReplica].flatMap(([replica, spans]) =>
      isIntact(replica) ? spans.flatMap((span) => intersection(span, replica.partition) ?? []) : [],
    )
  }

  /** Returns the part of a scan that starts at `edge` and is final. */
  part(replica: PartitionReplica | undefined, edge: Uint8Array, scan: Span): Span | undefined {
    const final = this.find(replica, edge)
    return final && intersect(intersect(scan, final), replica!.partition)
  }
}
