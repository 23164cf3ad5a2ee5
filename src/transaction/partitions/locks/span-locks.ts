/**
 * Lock escalation at a leaseholder, with de-escalation (Joshi, "Adaptive Locking Strategies in a Multi-node Data Sharing
 * Environment", 1991). A span lock lets a transaction's gateway grant row locks by itself (gateway-spans.ts). The gateway ends it
 * after a few milliseconds, by handing in those row locks. Until then, every other request for a lock in the span waits.
 */
import type { Timestamp } from '../../../base/index.ts'
import { block, i64, listOf, maybe, struct, u8, u32 } from '../../../encoding/codec.ts'
import { covers, coversSpan } from '../../../replication/index.ts'
import { intersection, type Span } from '../../../storage/index.ts'
import type { LockOwner } from '../../lock-table.ts'
import { leaseId, ownerId, span } from '../codec.ts'
import type { Leaseholder } from '../leaseholder.ts'
import type { LeaseId, OwnerId } from '../requests.ts'

export interface SpanLockRequest {
  readonly owner: OwnerId
  readonly span: Span
}

export interface SpanGrant {
  readonly node: number
  readonly lease: LeaseId
  readonly at: Timestamp
}

export interface SpanUnlockRequest extends SpanLockRequest {
  /** Of the grant. A delayed copy of the request must not end a later span lock. */
  readonly at: Timestamp
  readonly taken: readonly { readonly key: Uint8Array; readonly mode: number }[]
  readonly released: readonly Uint8Array[]
}

/** The responses to a `SpanUnlockRequest`. */
export const [uncontended, contended, lost] = [0, 1, 2]

export const spanLockRequest = struct<SpanLockRequest>({ owner: ownerId, span })
export const spanGrant = maybe(struct<SpanGrant>({ node: u32, lease: leaseId, at: i64 }))
export const spanUnlockRequest = struct<SpanUnlockRequest>({
  owner: ownerId,
  span,
  at: i64,
  taken: listOf(struct({ key: block, mode: u8 })),
  released: listOf(block),
})

/** Deadline: a delayed copy of a request can leave a span lock that its gateway does not know. */
const overdueMicros = 10_000_000

interface SpanLock {
  readonly owner: LockOwner
  readonly gateway: number
  readonly span: Span
  readonly at: Timestamp
  readonly ended: PromiseWithResolvers<void>
  isContended: boolean
}

export class SpanLocks {
  /** Invariant: the spans of different owners are disjoint. */
  #locks: readonly SpanLock[] = []

  /** Returns a wait if another owner's span lock has the key. */
  blocking(owner: LockOwner | undefined, key: Uint8Array): Promise<void> | undefined {
    for (const lock of this.#locks) if (lock.owner !== owner && covers(lock.span, key)) return contend(lock)
    return undefined
  }

  /** As `blocking`, for any key of a span. */
  blockingSpan(owner: LockOwner | undefined, span: Span): Promise<unknown> | undefined {
    const others = this.#locks.filter((lock) => lock.owner !== owner && intersection(lock.span, span) !== undefined)
    return others.length === 0 ? undefined : Promise.all(others.map(contend))
  }

  of(owner: LockOwner | undefined): SpanLock[] {
    return this.#locks.filter((lock) => lock.owner === owner)
  }

  /** Returns the gateways whose span locks are in the way, and that are silent or have failed to end them. */
  blockers(now: Timestamp, isSilent: (gateway: number) => boolean): number[] {
    return this.#locks.flatMap(({ gateway, at, isContended }) =>
      isContended && (isSilent(gateway) || now - at > overdueMicros) ? gateway : [],
    )
  }

  add(owner: LockOwner, gateway: number, span: Span, at: Timestamp): void {
    this.#locks = [...this.#locks, { owner, gateway, span, at, ended: Promise.withResolvers(), isContended: false }]
  }

  end(isChosen: (lock: SpanLock) => boolean): void {
    if (this.#locks.length === 0) return
    for (const lock of this.#locks) if (isChosen(lock)) lock.ended.resolve()
    this.#locks = this.#locks.filter((lock) => !isChosen(lock))
  }
}

function contend(lock: SpanLock): Promise<void> {
  lock.isContended = true
  return lock.ended.promise
}

type Parts = Pick<Leaseholder, 'host' | 'leases' | 'locks' | 'handover'>

/** Returns undefined unless no other transaction holds, awaits or may yet retake a lock in the span. Throws Misrouted. */
export function lockSpan(
  { host, leases, locks, handover }: Parts,
  { owner, span }: SpanLockRequest,
): SpanGrant | undefined {
  const replica = leases.serving(span.start, 0)
  const isSettled = !replica.frozen && !replica.merging && !handover.isAccepting(replica) && !locks.recalls.has(replica)
  if (!isSettled || !coversSpan(replica.partition, span)) return undefined
  if (locks.hasAnyIn(span, owner) || locks.hasWaiterIn(span)) return undefined
  const at = host.clock.next()
  locks.spans.add(locks.of(owner), owner.node, span, at)
  return { node: host.nodeId, lease: locks.leaseOf(replica), at }
}

/** Replaces the owner's span lock by row locks. A frozen replica does that too, because it waits for it. Throws Misrouted. */
export function unlockSpan({ leases, locks }: Parts, { owner, span, at, taken, released }: SpanUnlockRequest): number {
  const own = locks.spans
    .of(locks.ownerOf(owner))
    .filter((lock) => lock.at <= at && intersection(lock.span, span) !== undefined)
  if (own.length === 0) {
    leases.serving(span.start, 0)
    return lost
  }
  locks.release({ owner, keys: released })
  const areHeld = taken.every(({ key, mode }) => locks.restore(owner, key, mode, own[0].at))
  locks.spans.end((lock) => own.includes(lock))
  return !areHeld ? lost : own.some(({ isContended }) => isContended) ? contended : uncontended
}
