/**
 * Groups the updates of each identity into rounds. A round brings its queries to one timestamp and hands their results to the
 * client together, so a page never shows half of a commit. A query that waits or is slow leaves its round.
 */
import { knobs, probe, type Timestamp } from '../../base/index.ts'
import type { Tasks, Timer } from '../../io/index.ts'
import type { LiveMessage, Subscription } from './subscription.ts'

/** Messages that one call returns together. */
interface Delivery {
  readonly messages: LiveMessage[]
  /** Their queries, which may run again once the client has them. */
  readonly done: Subscription[]
}

export interface Round extends Delivery {
  readonly identity: string
  readonly target: Timestamp
  readonly running: Set<Subscription>
  /** The identity's queries that wait for the next round. */
  readonly next: Set<Subscription>
  readonly deadline: Timer
}

export interface RoundsHost {
  notify(): void
  /** The query may start another run. */
  review(subscription: Subscription): void
}

export class Rounds {
  /** The size of the messages that wait for the client. */
  bytes = 0
  readonly #host: RoundsHost
  readonly #tasks: Tasks
  /** By identity, until the client has the round's messages. */
  readonly #open = new Map<string, Round>()
  readonly #outbox = new Set<Delivery | Round>()

  constructor(host: RoundsHost, tasks: Tasks) {
    this.#host = host
    this.#tasks = tasks
  }

  get hasMessages(): boolean {
    return this.#outbox.size > 0
  }

  /** Returns false if the query has to wait for its identity's next round. */
  join(subscription: Subscription, target: Timestamp): boolean {
    const identity = subscription.query.identity.key
    const open = this.#open.get(identity)
    if (open !== undefined && (open.target !== target || open.running.size === 0)) {
      open.next.add(subscription)
      return false
    }
    subscription.round = open ?? this.#begin(identity, target)
    subscription.round.running.add(subscription)
    return true
  }

  finish(subscription: Subscription, messages: readonly LiveMessage[]): void {
    const delivery: Delivery = subscription.round ?? { messages: [], done: [] }
    subscription.state = 'done'
    delivery.messages.push(...messages)
    delivery.done.push(subscription)
    if (subscription.round === undefined) this.#publish(delivery)
    else this.leave(subscription)
  }

  leave(subscription: Subscription): void {
    const { round } = subscription
    subscription.round = undefined
    if (!round?.running.delete(subscription) || round.running.size > 0) return
    round.deadline.cancel()
    this.#publish(round)
  }

  /** Queues messages that come from no run. */
  send(messages: LiveMessage[]): void {
    this.#publish({ messages, done: [] })
  }

  /** Returns the messages for one call of the client. */
  take(): LiveMessage[] {
    const messages: LiveMessage[] = []
    const before = this.bytes
    for (const delivery of this.#outbox) {
      this.#outbox.delete(delivery)
      for (const message of delivery.messages) {
        messages.push(message)
        this.bytes -= message.json.length
      }
      this.#release(delivery)
      if (before - this.bytes > knobs.liveCallBytes) break
    }
    return messages
  }

  #begin(identity: string, target: Timestamp): Round {
    const running = new Set<Subscription>()
    const deadline = this.#tasks.after(knobs.liveRoundMs, () => {
      probe('liveRoundExpired')
      for (const subscription of running) this.leave(subscription)
    })
    const round: Round = { identity, target, running, deadline, next: new Set(), messages: [], done: [] }
    this.#open.set(identity, round)
    return round
  }

  #publish(delivery: Delivery): void {
    if (delivery.messages.length === 0) return this.#release(delivery)
    for (const { json } of delivery.messages) this.bytes += json.length
    this.#outbox.add(delivery)
    this.#host.notify()
  }

  #release(delivery: Delivery | Round): void {
    for (const subscription of delivery.done) {
      subscription.state = 'idle'
      this.#host.review(subscription)
    }
    if (!('identity' in delivery)) return
    this.#open.delete(delivery.identity)
    for (const subscription of delivery.next) this.#host.review(subscription)
  }
}
