/**
 * A bounded pool of sessions, handed out first come, first served. An idle session is chosen in a fixed order, so that
 * sequential callers get the same one. With a balancer they take turns instead.
 *
 * Not here: what is done on them.
 */
import { DbError } from '../../base/index.ts'
import type { Balancer } from './balancer.ts'
import type { Channel } from './channel.ts'
import type { KeyRoutes } from './key-routes.ts'

interface Waiter {
  readonly resolve: (channel: Channel) => void
  readonly reject: (error: unknown) => void
}

export class Pool {
  /** Set with a balancer. */
  keyRoutes: KeyRoutes | undefined
  readonly #connect: (address?: string) => Promise<Channel>
  readonly #max: number
  readonly #balancer: Balancer | undefined
  readonly #idle = new Set<Channel>()
  /** Oldest first. */
  readonly #all = new Set<Channel>()
  #preferred: Channel | undefined
  readonly #waiting: Waiter[] = []
  /** The error of an idle session whose state was lost. The next call gets it. */
  #lostState: DbError | undefined
  #opening = 0
  #closed = false

  constructor(connect: (address?: string) => Promise<Channel>, max: number, balancer?: Balancer) {
    this.#balancer = balancer
    this.#connect = connect
    this.#max = max
  }

  /**
   * A session for the caller alone, until `release`.
   * @param address the node to prefer, if the caller need not wait for it
   */
  async acquire(address?: string): Promise<Channel> {
    if (this.#closed) throw closed()
    const lost = this.#lostState
    this.#lostState = undefined
    if (lost !== undefined) throw lost
    const preferred = this.#preferred
    if (preferred?.broken === false && this.#idle.delete(preferred)) return preferred
    if (address !== undefined) {
      const balancer = this.#balancer!
      for (const channel of this.#idle)
        if (balancer.addressOf(channel) === address && !channel.broken && this.#idle.delete(channel)) return channel
      if (this.#all.size + this.#opening < this.#max && balancer.hasRoom(address)) return this.#open(address)
    }
    for (const channel of this.#balancer === undefined && this.#idle.size > 1 ? this.#all : this.#idle) {
      if (!this.#idle.delete(channel)) continue
      if (!channel.broken) return channel
      this.#all.delete(channel)
    }
    if (this.#all.size + this.#opening < this.#max) return this.#open()
    return new Promise((resolve, reject) => this.#waiting.push({ resolve, reject }))
  }

  /** Makes a session the first choice for as long as it lives, unless another one already is. */
  prefer(channel: Channel): void {
    const current = this.#preferred
    if (current === undefined || current.broken || !this.#all.has(current)) this.#preferred = channel
  }

  async #open(address?: string): Promise<Channel> {
    this.#opening++
    let channel: Channel
    try {
      channel = await this.#connect(address)
    } catch (error) {
      this.#opening--
      this.#replace()
      throw error
    }
    this.#opening--
    if (this.#closed) {
      await channel.close()
      throw closed()
    }
    this.#all.add(channel)
    channel.onBroken = () => {
      if (this.#idle.has(channel)) this.#lostState ??= channel.lostState
    }
    return channel
  }

  /** Gives a session back. One that is lost, still in a transaction or on an overloaded node is closed. */
  release(channel: Channel): void {
    const usable = !channel.broken && channel.status === 'I' && !this.#closed
    if (!usable || this.#balancer?.completed(channel, channel === this.#preferred)) {
      this.#all.delete(channel)
      if (!channel.broken) void channel.close()
      this.#replace()
      return
    }
    const waiter = this.#waiting.shift()
    if (waiter === undefined) this.#idle.add(channel)
    else waiter.resolve(channel)
  }

  /** There is room for one more: opens it for whoever waits. */
  #replace(): void {
    const waiter = this.#closed ? undefined : this.#waiting.shift()
    if (waiter !== undefined) this.#open().then(waiter.resolve, waiter.reject)
  }

  async close(): Promise<void> {
    if (this.#closed) return
    this.#closed = true
    for (const waiter of this.#waiting.splice(0)) waiter.reject(closed())
    const all = [...this.#all]
    const idle = new Set(this.#idle)
    this.#idle.clear()
    this.#all.clear()
    await Promise.all(
      all.map((channel) => {
        if (!idle.has(channel)) channel.cancel()
        return channel.close()
      }),
    )
  }
}

export function closed(): DbError {
  return new DbError('connection_does_not_exist', 'the client is closed')
}
