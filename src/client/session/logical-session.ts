/**
 * Makes a pool behave as one connection for sequential calls, while concurrent calls still run in parallel.
 *
 *   transaction blocks   a call that leaves one open pins its session; all calls queue for it until the block ends
 *   settings and role    follow the client to every session (session-settings.ts)
 *   session objects      stay on the pool's preferred session, which a call gets whenever it is idle
 */
import { DbError } from '../../base/index.ts'
import type { Channel } from '../connection/channel.ts'
import type { Pool } from '../connection/pool.ts'
import { forgetConsistency, useConsistency } from './consistency.ts'
import { SessionSettings } from './session-settings.ts'
import {
  abandonsBlock,
  createsSessionObject,
  endsBlock,
  isPlain,
  ordersLaterCalls,
  resetsSettings,
} from './statement-traits.ts'
import type { Lease } from './statements.ts'
import { Turns } from './turns.ts'

export class LogicalSession {
  readonly #pool: Pool
  readonly settings = new SessionSettings()
  /** Held by calls inside the block, and by statements that later calls must wait for. */
  readonly #turns = new Turns()
  /** The session of the open transaction block. It stays when lost, so that the rest of the block cannot autocommit. */
  #block: Channel | undefined

  constructor(pool: Pool) {
    this.#pool = pool
  }

  get inBlock(): boolean {
    return this.#block !== undefined
  }

  /** A session for one call. */
  async lend(text: string, values: readonly unknown[]): Promise<Lease> {
    const plain = isPlain(text)
    const ordered = !plain && ordersLaterCalls.test(text)
    if (ordered || this.#block !== undefined || this.#turns.taken) {
      const turn = this.#turns.take()
      if (turn !== undefined) await turn
      if (this.#block?.broken && abandonsBlock.test(text)) this.dropBlock()
      if (this.#block !== undefined) {
        if (!plain) this.observe(this.#block, text, values)
        return this.#leaseInBlock(this.#block, text)
      }
      if (!ordered) this.#turns.pass()
    }
    let channel: Channel
    try {
      channel = await this.checkOut(text, this.#pool.keyRoutes?.addressFor(text, values))
    } catch (error) {
      if (ordered) this.#turns.pass()
      throw error
    }
    if (!plain) this.observe(channel, text, values)
    const release = () => this.#afterCall(channel, text)
    return { channel, release: ordered ? () => release().finally(() => this.#turns.pass()) : release }
  }

  /** The block's session again, for a cursor that was opened on it. */
  async lendAgain(channel: Channel): Promise<Lease> {
    await this.#turns.take()
    if (this.#block === channel) return this.#leaseInBlock(channel, '')
    this.#turns.pass()
    throw new DbError('no_active_sql_transaction', "the cursor's transaction has ended")
  }

  #leaseInBlock(channel: Channel, text: string): Lease {
    const release = (): Promise<void> | void => {
      const hasEnded = this.#block === channel && (channel.broken ? endsBlock.test(text) : channel.status === 'I')
      if (!hasEnded) return this.#turns.pass()
      this.#block = undefined
      return this.checkIn(channel).then(() => this.#turns.pass())
    }
    return { channel, release }
  }

  #afterCall(channel: Channel, text: string): Promise<void> {
    return channel.status === 'I' ? this.checkIn(channel) : this.#afterBegin(channel, text)
  }

  async #afterBegin(channel: Channel, text: string): Promise<void> {
    // A failed 'BEGIN; …; COMMIT' script has no caller who would roll it back.
    if (channel.status === 'E' && endsBlock.test(text)) await channel.script('ROLLBACK').catch(() => {})
    if (channel.status === 'I' || channel.broken) return this.checkIn(channel)
    if (this.#block === undefined) {
      this.#block = channel
      return
    }
    this.#pool.release(channel)
    throw new DbError('active_sql_transaction', 'the transaction was rolled back: a concurrent call opened another', {
      hint: 'Use transaction() or begin() for concurrent transactions.',
    })
  }

  /** A pooled session with this client's settings, for the caller alone until `checkIn`. */
  async checkOut(text = '', address?: string): Promise<Channel> {
    const channel = await this.#pool.acquire(address)
    if (this.settings.areAppliedTo(channel)) return channel
    forgetConsistency(channel)
    try {
      await this.settings.applyTo(channel)
    } catch (error) {
      // RESET is the way out when a setting has become invalid.
      if (resetsSettings.test(text)) return channel
      this.#pool.release(channel)
      throw error
    }
    return channel
  }

  /** Call with each statement that runs on a checked-out session, unless it `isPlain`. */
  observe(channel: Channel, text: string, values: readonly unknown[]): void {
    this.settings.observe(channel, text, values)
    if (createsSessionObject.test(text)) this.#pool.prefer(channel)
  }

  /** Never throws: the caller's statement has already taken effect. A failed capture is retried after the next call. */
  async checkIn(channel: Channel): Promise<void> {
    if (this.settings.needsCapture(channel) && channel.status === 'I' && !channel.broken) {
      await this.#capture(channel).catch(() => {})
    }
    this.#pool.release(channel)
  }

  /** One call's consistency level must not be adopted as a setting. */
  async #capture(channel: Channel): Promise<void> {
    await useConsistency(channel, '', undefined)
    await this.settings.capture(channel)
  }

  /** Rolls the open block back, if there is one, by closing its session. */
  dropBlock(): void {
    if (this.#block !== undefined) this.#pool.release(this.#block)
    this.#block = undefined
  }
}
