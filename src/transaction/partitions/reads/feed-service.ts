/**
 * The leaseholder's side of the change feed. Reading history up to T is a read at T: it advances the clock and waits for
 * in-flight and prepared writes at or below T, and the lease's ceiling keeps later leaseholders above T.
 *
 * A request may name spans of many partitions. The node must lead the first, and returns those that it does not lead.
 */

import type { Timestamp } from '../../../base/index.ts'
import { flag, i64, listOf, struct } from '../../../encoding/codec.ts'
import type { PartitionReplica } from '../../../replication/index.ts'
import { readChange, writeChange } from '../../feed/change-codec.ts'
import type { HistoryPage, HistoryRequest } from '../../feed/node-history.ts'
import type { SpanUpTo } from '../../feed/recent-writes.ts'
import { spanChecks } from '../codec.ts'
import type { Leaseholder } from '../leaseholder.ts'
import { Misrouted } from '../misrouted.ts'
import { intersect, rest } from './scan-part.ts'

type FeedParts = Pick<Leaseholder, 'host' | 'machine' | 'leases' | 'pending'>

export interface FeedResponse extends HistoryPage {
  /** The leaseholder's clock. */
  readonly clock: Timestamp
}

interface Division {
  readonly led: SpanUpTo[]
  readonly others: SpanUpTo[]
  readonly replicas: Set<PartitionReplica>
}

function divide(leaseholder: FeedParts, spans: readonly SpanUpTo[]): Division {
  const division: Division = { led: [], others: [], replicas: new Set() }
  leaseholder.leases.serving(spans[0].start, spans[0].at)
  for (const whole of spans) {
    const { at } = whole
    for (let left: SpanUpTo | undefined = whole; left !== undefined;) {
      const replica = leaseholder.leases.serves(left.start, at)
      if (replica === undefined) {
        division.others.push(left)
        break
      }
      const part = intersect(left, replica.partition)
      division.led.push({ ...part, at })
      division.replicas.add(replica)
      const next = rest(left, false, part, undefined)
      left = next && { ...next, at }
    }
  }
  return division
}

/** As `divide`, once every write to the led spans at or below their timestamps is applied. */
async function settle(leaseholder: FeedParts, spans: readonly SpanUpTo[]): Promise<Division> {
  for (;;) {
    const division = divide(leaseholder, spans)
    const blocked = division.led.find((part) => leaseholder.pending.blockingSpan(part, part.at, 0) !== undefined)
    if (blocked === undefined) return division
    await leaseholder.pending.blockingSpan(blocked, blocked.at, 0)!.ready()
  }
}

/** Returns a clock reading above the spans' timestamps and their acknowledged commits, some of which may still be prepared. */
export async function serveClock(leaseholder: FeedParts, { spans }: HistoryRequest): Promise<FeedResponse> {
  const at = leaseholder.host.clock.next()
  const settled = await settle(
    leaseholder,
    spans.map((one) => ({ ...one, at: Math.max(at, one.at) })),
  )
  const rest = settled.others.map((one) => ({ ...one, at: spans[0].at }))
  return { changes: [], rest, clock: leaseholder.host.clock.last }
}

export async function serveHistory(leaseholder: FeedParts, request: HistoryRequest): Promise<FeedResponse> {
  const { led, others, replicas } = await settle(leaseholder, request.spans)
  const generations = [...replicas].map((replica) => ({ replica, generation: replica.partition.generation }))
  const page = await leaseholder.machine.history.read({ ...request, spans: led })
  // The data of a replica that moved away during the read may have been deleted under it.
  if (generations.some(({ replica, generation }) => replica.removed || replica.partition.generation !== generation))
    throw new Misrouted(undefined)
  return { changes: page.changes, rest: [...page.rest, ...others], clock: leaseholder.host.clock.last }
}

export async function serveWatch(leaseholder: FeedParts, { spans, after }: HistoryRequest): Promise<void> {
  const { led, others } = divide(leaseholder, spans)
  if (others.length === 0) await leaseholder.machine.history.watch(led, after)
}

const changes = listOf({ write: writeChange, read: readChange })

export const feedRequest = struct<HistoryRequest>({ spans: spanChecks, after: i64, previous: flag })
export const feedResponse = struct<FeedResponse>({ clock: i64, rest: spanChecks, changes })
