/** The peer registry. Heartbeats carry it, and each entry's newest sighting or removal wins. */
import type { Timestamp } from '../../base/index.ts'
import type { Clock } from '../../io/index.ts'
import type { Vector } from './version-vector.ts'

export type PeerState =
  'offline' | 'recovery' | 'checkpoint sync' | 'log sync' | 'catch-up' | 'online' | 'duplicate' | 'left'

/** Deadline: a peer is live for this long after its last heartbeat. */
export const liveMs = 5_000

export interface Member {
  readonly id: number
  readonly name: string
  /** The time of its newest known heartbeat, by its own clock. */
  readonly seenAt: Timestamp
  /** It has left or was removed. A later heartbeat registers it again. */
  readonly removed: boolean
}

export interface Heartbeat {
  readonly name: string
  readonly state: PeerState
  readonly sentAt: Timestamp
  /** The start of this run of the peer, with random low digits. Of two peers with one identity, the later one yields. */
  readonly instance: number
  /** The end of its log, and of the part that the broker has acknowledged. */
  readonly head: Timestamp
  readonly published: Timestamp
  /** Its positions in the logs of other peers. */
  readonly positions: Vector
  /** It has applied these changes, and every write that it made before is at or below `head`. */
  readonly acknowledged: Vector
  /** See `Progress.generation` and `TableProgress.pulled`. */
  readonly generation: Timestamp
  readonly pulled: Vector
  /** The time of its last checkpoint sync. Other peers check their tables when it changes. */
  readonly recoveredAt: Timestamp
  readonly problem?: string | undefined
  /** It applies backfills, which amend versions that it has seen. */
  readonly amends?: boolean
  readonly members: readonly Member[]
}

export interface Peer extends Member {
  readonly heartbeat?: Heartbeat | undefined
  /** On the local monotonic clock. */
  readonly heardMicros?: number | undefined
}

export const peerIdText = (id: number): string => id.toString(16).padStart(12, '0')

export class Registry {
  /** Counts joins, removals and renames. */
  changes = 0
  readonly #self: number
  readonly #clock: Clock
  readonly #peers = new Map<number, Peer>()

  constructor(self: number, clock: Clock, members: readonly Member[]) {
    this.#self = self
    this.#clock = clock
    for (const member of members) this.#peers.set(member.id, member)
  }

  get members(): Member[] {
    return [...this.#peers.values()].map(({ id, name, seenAt, removed }) => ({ id, name, seenAt, removed }))
  }

  /** The other registered peers. */
  get peers(): Peer[] {
    return [...this.#peers.values()].filter((peer) => !peer.removed)
  }

  get live(): Peer[] {
    return this.peers.filter((peer) => this.isLive(peer.id))
  }

  get(id: number): Peer | undefined {
    return this.#peers.get(id)
  }

  isLive(id: number): boolean {
    const { heardMicros, removed } = this.#peers.get(id) ?? {}
    return heardMicros !== undefined && !removed && this.#clock.monotonicMicros() - heardMicros < liveMs * 1000
  }

  /** Registers the origin of a change. */
  notice(id: number, name: string): void {
    if (!this.#peers.has(id)) this.#set({ id, name, seenAt: 0, removed: false })
  }

  hear(id: number, heartbeat: Heartbeat): void {
    const known = this.#peers.get(id)
    const { name, sentAt, state, instance } = heartbeat
    if (known?.heartbeat?.instance === instance && sentAt <= known.heartbeat.sentAt) return
    const seenAt = Math.max(sentAt, (known?.seenAt ?? 0) + 1)
    this.#set({ id, name, seenAt, removed: state === 'left', heartbeat, heardMicros: this.#clock.monotonicMicros() })
    for (const member of heartbeat.members) {
      const own = this.#peers.get(member.id)
      if (own === undefined || member.seenAt > own.seenAt || (member.seenAt === own.seenAt && member.removed))
        this.#set({ ...own, ...member })
    }
  }

  remove(id: number): void {
    this.#set({ ...this.#peers.get(id)!, removed: true })
  }

  #set(peer: Peer): void {
    if (peer.id === this.#self) return
    const before = this.#peers.get(peer.id)
    if (before?.removed !== peer.removed || before.name !== peer.name) this.changes++
    this.#peers.set(peer.id, peer)
  }
}
