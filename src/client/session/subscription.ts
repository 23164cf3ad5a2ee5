/**
 * LISTEN as an async iterator, on a session of its own.
 *
 * Not here: NOTIFY, delivery (the session).
 */
import { DbError } from '../../base/index.ts'
import type { Message, Subscription } from '../client.ts'
import type { Channel } from '../connection/channel.ts'
import { quoteIdentifier } from '../values/values.ts'

/** Messages kept for a reader that is slow; one more ends the subscription with an error. */
const keptMessages = 100_000

export class ChannelSubscription implements Subscription {
  readonly #channel: Channel
  readonly #ended: (subscription: Subscription) => void
  readonly #messages: Message[] = []
  #waiting: { resolve: (result: IteratorResult<Message>) => void; reject: (error: Error) => void } | undefined
  #error: Error | undefined
  #closed = false

  private constructor(channel: Channel, ended: (subscription: Subscription) => void) {
    this.#channel = channel
    this.#ended = ended
    channel.onMessage = (message) => this.#deliver(message)
    channel.onBroken = (error) => this.#fail(error)
  }

  /** @param ended called when it has been closed, or has failed */
  static async open(
    channel: Channel,
    name: string,
    ended: (subscription: Subscription) => void,
  ): Promise<ChannelSubscription> {
    const subscription = new ChannelSubscription(channel, ended)
    try {
      await channel.query(`LISTEN ${quoteIdentifier(name)}`, [], false)
    } catch (error) {
      await channel.close()
      throw error
    }
    return subscription
  }

  #deliver(message: Message): void {
    const waiting = this.#waiting
    this.#waiting = undefined
    if (waiting !== undefined) waiting.resolve({ done: false, value: message })
    else if (this.#messages.push(message) > keptMessages) {
      this.#fail(
        new DbError('program_limit_exceeded', `the subscription has more than ${keptMessages} unread notifications`),
      )
      void this.#channel.close()
    }
  }

  #fail(error: Error): void {
    this.#error ??= error
    this.#waiting?.reject(error)
    this.#waiting = undefined
    this.#ended(this)
  }

  [Symbol.asyncIterator](): AsyncIterator<Message> {
    return {
      next: () => {
        const message = this.#messages.shift()
        if (message !== undefined) return Promise.resolve({ done: false, value: message })
        if (this.#closed) return Promise.resolve({ done: true, value: undefined })
        if (this.#error !== undefined) return Promise.reject(this.#error)
        return new Promise((resolve, reject) => (this.#waiting = { resolve, reject }))
      },
      return: async () => {
        await this.close()
        return { done: true, value: undefined }
      },
    }
  }

  async close(): Promise<void> {
    if (this.#closed) return
    this.#closed = true
    this.#ended(this)
    this.#waiting?.resolve({ done: true, value: undefined })
    this.#waiting = undefined
    await this.#channel.close()
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close()
  }
}
